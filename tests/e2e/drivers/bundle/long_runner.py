"""Cases in which a step does not fit into a Lambda invocation, with the test provider."""

import contextlib
import json
import pathlib

from cloud import client

THING = 'resource "test_thing" "one" {\n  name = "one"\n  size = %d\n}\n'
# A recorded duration applies only to calls that set the same attributes.
QUICK_THING = 'resource "test_thing" "quick" {\n  name = "quick"\n  slow_ms = 1\n}\n'
SLOW_THING = 'resource "test_thing" "slow" {\n  name = "slow"\n  slow_ms = %d\n}\n'
AFTER_THING = 'resource "test_thing" "after" {\n  name = "after"\n  tags = { before = test_thing.one.id }\n}\n'
# The timeout of plan and validate in `slow_reads`, in seconds. Each is interrupted after 15, and has the rest to respond.
READ_TIMEOUT = 22
SLOW_READS = 'environment.TEST_PROVIDER_READ_MS = "16000"\n'


def runners(run, step):
    """Where a step of a run ran, in order."""
    return [location["runner"] for location in run["ran_on"] if location["step"] == step]


@contextlib.contextmanager
def limited(scene, **limits):
    """Gives the account these limits of CodeBuild (see emulator.py), and shortens the wait after a refusal."""
    states = {name: state for name, state in scene.cloud.definition["States"].items() if name.endswith("OnLongRunner")}
    scene.cloud.alter(**{name: {"Retry": [{**state["Retry"][0], "IntervalSeconds": 1, "MaxAttempts": 1}, *state["Retry"][1:]]}
                         for name, state in states.items()})
    client("ssm").put_parameter(Name="/emulator/codebuild", Type="String", Value=json.dumps(limits))
    try:
        yield
    finally:
        client("ssm").delete_parameter(Name="/emulator/codebuild")
        scene.cloud.alter()


def new_account(scene, estate):
    """A call may take two hours, in an account that refuses builds, and then in one that ends them after 45 minutes."""
    for size, limits, code, named in [(1, {"refusals": 2, "builds": 0}, "build_quota", "Concurrently running builds for"),
                                      (2, {"minutes": 45}, "too_long", "after 45 minutes")]:
        with limited(scene, **limits):
            waiting, _ = scene.planned(estate, THING % size)
            failed = scene.wait(estate, scene.approve(waiting), "failed")
        assert failed["code"] == code and named in failed["text"], failed
        assert not scene.things(estate) and not scene.cloud.keys(f"records/{estate}/t/")
    return "an account that refuses builds, or ends them early, fails the run before its first write"


def overrun(scene, estate):
    """A type that was fast in an earlier run takes longer than an invocation."""
    first, _ = scene.apply(estate, QUICK_THING)
    assert runners(first, "apply") == ["lambda", "codebuild"], "a type that nothing is known about counts as slow"
    assert 'in deployment.toml:\n  test_thing = "1m"' in first["text"], first

    waiting, _ = scene.planned(estate, QUICK_THING + SLOW_THING % 600_000)
    failed = scene.wait(estate, scene.approve(waiting), "failed")
    assert runners(failed, "apply") == ["lambda"], failed
    assert failed["code"] == "apply" and "test_thing.slow" in failed["text"], failed

    # The estimate depends on which attributes are set, not on their values, so the next calls need not be slow.
    scene.meddle(estate, "slow", slow_ms=1)
    again, _ = scene.apply(estate, QUICK_THING + SLOW_THING % 1)
    assert runners(again, "apply") == ["lambda", "codebuild"], again
    assert (again["changes"]["add"], again["changes"]["destroy"]) == (1, 1), "the interrupted object is tainted, and is replaced"
    assert len(list((scene.world(estate) / "test_thing").glob("*.json"))) == 2
    return "a call that overruns its estimate fails the run, and the next run makes it on the long runner"


def handed_over(scene, run):
    """When the apply of a run moved to the long runner."""
    [moment] = [event["timestamp"].timestamp() for event in scene.cloud.events_of(run["run"])
                if event.get("stateEnteredEventDetails", {}).get("name") == "ApplyOnLongRunner"]
    return moment


def whole_plan(scene, estate):
    """Each of two calls is expected to fit into an invocation, but not one after the other."""
    applied, _ = scene.apply(estate, THING % 1 + AFTER_THING)
    assert runners(applied, "apply") == ["lambda", "codebuild"], applied
    creates = [call for call in scene.calls(estate) if (call["call"], call["phase"]) == ("create", "started")]
    assert len(creates) == 2 and len({call["pid"] for call in creates}) == 1, creates
    transactions = scene.assert_settled(estate)
    assert [body["attempt"] for body in transactions.values()] == [1], "Lambda began no transaction"
    return "a plan that does not fit into one invocation as a whole is applied on the long runner from its first call"


def slow_reads(scene, estate):
    """Reading the estate takes longer than plan and validate have. No other case may run at the same time."""
    scene.apply(estate, THING % 1)
    for function in ("Preview", "Plan", "Validate"):
        scene.cloud.configure(function, timeout=READ_TIMEOUT)
    try:
        with limited(scene, refusals=2, builds=1):
            preview = scene.submitted(estate, scene.commit(estate, THING % 2))
            applied, _ = scene.apply(estate, THING % 2 + "# Pushed.\n")
            preview = scene.wait(estate, preview, "told")
    finally:
        for function in ("Preview", "Plan", "Validate"):
            scene.cloud.configure(function, timeout=900)
    assert preview["ran_on"][-1]["build"].startswith("plumbline-preview:"), preview
    assert runners(applied, "plan") == runners(applied, "validate") == ["lambda", "codebuild"], applied
    assert runners(applied, "apply") == ["codebuild"], "apply repeats the reads of validate, so it does not try Lambda"
    for location in applied["ran_on"]:
        assert location["runner"] == "lambda" or location["build"].startswith(f"plumbline-{location['step']}:"), location
    assert applied["text"].count("waits for other builds") == 3 and "own timeout" not in applied["text"], applied["text"]
    assert scene.things(estate)["one"][1]["size"] == 2
    alive = [call for call in scene.calls(estate) if pathlib.Path(f"/proc/{call['pid']}").exists()]
    assert not alive, f"an abandoned step left its provider running: {alive}"
    return "a preview, a plan and a validation that do not finish in one invocation wait for a build, each under its own role"


def turned_off(scene, estate):
    """The stack is updated to have no long runner. This has to be the last case."""
    scene.cloud.update(LongRunner="disabled")
    assert client("codebuild").list_projects()["projects"] == []
    run, sha = scene.pushed(estate, THING % 1)
    rejected = scene.wait(estate, run, "rejected")
    assert rejected["code"] == "too_long", rejected
    assert "test_thing.one" in rejected["text"] and "LongRunner to enabled" in rejected["text"], rejected["text"]
    assert not scene.cloud.has_asked(run) and not scene.things(estate)
    assert scene.reported(sha, estate, "failure").startswith("Failed (too_long)")
    return "without a long runner, a plan that would need it is rejected before anybody is asked to approve it"
