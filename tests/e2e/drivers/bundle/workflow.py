#!/usr/bin/env python3
"""The deployed bundle on a stand-in for AWS: the main job, everything that goes wrong, and what must never be told.

    workflow.py FOLDER_WITH_PROGRAMS [CASE...]        started by tests/e2e/deployed-bundle
"""

import concurrent.futures
import functools
import gzip
import json
import os
import pathlib
import re
import sys
import traceback
import uuid

import guide
import isolation
import layers
import main_job
import team
import units
import waits
from cases import CASES, ONE
from cloud import ROOT, SOAK, client, until
from isolation import SESSION
from scene import APPLY_TIMEOUT, CANARIES, Scene, main

# Bytes of what one state hands to the next.
LARGEST_PAYLOAD = 8_192
# Cases that run at the same time, beside other suites. Each starts several processes, and too many make the functions time out.
AT_ONCE = 4
# Cases that need the timeout of apply to pass.
HURRIED = {"four", "killed", "overrun"}
# Cases that change the functions or the stack, so that each runs by itself.
ALONE = ["logs", "unconfigured", "waits", "scheduled", "preview-role", "plan-role", "reads", "quotas", "off"]
TRIALS = ["trial", "trial-each"]
# Cases that run only if they are named, because they need a stack in which no other run waits.
NAMED_ONLY = [*TRIALS, "logs"]
# Cases that run only if named, in scripts/soak or with EVERY_CASE, each with the case or suite that covers its mechanism in the gate.
REPETITIONS = {"stale": "busy", "four": "killed", "limited": "hosts", "whole": "overrun", "failing": "secrets", "bundles": "main",
               "units": "tests/e2e/terragrunt", "layers": "tests/e2e/downstream", "descriptors": "tests/e2e/clones"}
# The estates of the drift scan: one that has drifted, those with secrets, some that cannot be checked, a Terragrunt unit, and those of
# `plumb setup`. The others would repeat the first, so they have a schedule that no case makes due, except in scripts/soak.
SCANNED = {"main", "secrets", "credentials", "denied", "scheduled", "units", team.UPSTREAM, team.DOWNSTREAM}
NEVER_DUE = 'schedule = "cron(0 6 2 2 ? *)"\n'


def last_state(scene, name, payload):
    """Runs an execution, and returns its last state."""
    scene.cloud.states.start_execution(stateMachineArn=scene.cloud.machine, name=name, input=json.dumps(payload))
    scene.cloud.wait_for_end(name)
    return scene.cloud.visited(name)[-1]


def window(scene, estate, name):
    """Executes a window of CloudTrail events, and returns its last state."""
    return last_state(scene, name, {"window": {"id": name, "estate": estate}})


def cancelled_before_its_wait(scene, estate):
    """A run is cancelled after its plan is made, but before the board has that plan."""
    cloud = scene.cloud
    activity = cloud.states.create_activity(name="pause")["activityArn"]
    # This run never needs the state Validate, which therefore serves as a pause that the test ends.
    cloud.alter(PlanAnswer={"Default": "Validate"}, Validate={"Resource": activity, "ResultPath": None, "Next": "Planned"})
    run, _ = scene.pushed(estate, ONE % 5)
    until("the pause", lambda: "Validate" in cloud.visited(run))
    token = cloud.states.get_activity_task(activityArn=activity)["taskToken"]
    status, found = cloud.ask("POST", f"/runs/{run}/cancel", {"estate": estate}, keys=scene.keys["grace"])
    assert status == 202, (status, found)
    cloud.states.send_task_success(taskToken=token, output='{"Payload": {}}')
    scene.wait(estate, run, "cancelled")
    cloud.wait_for_end(run)
    assert "Planned" in cloud.visited(run) and not cloud.has_asked(run), cloud.visited(run)
    assert {execution["status"] for execution in cloud.executions_of(run)} == {"SUCCEEDED"}, "a failed execution raises an alarm"
    scene.announced(run)


def expired(scene, estate):
    """The branch check ends a run whose plan has not been approved in time."""
    scene.create_branches()
    with isolation.settings(scene.cloud, lambda text: re.sub(r"(?m)^\[plans\]\n(.+\n)*", "", text) + '\n[plans]\nexpiry = "1s"\n'):
        run, _ = scene.pushed(estate, ONE % 1)
        until("the request for an approval", lambda: scene.cloud.has_asked(run), pause=1)

    def is_expired():
        check = uuid.uuid4().hex
        assert last_state(scene, check, {"reconcile": {"id": check}}) == "Done"
        return scene.look(estate, run)["status"] != "waiting_for_approval"

    until("the expiry of the plan", is_expired, pause=1)
    assert scene.wait(estate, run, "timed_out")["plan_digest"]


def altered(scene, estate):
    """Ways out that take a day, or a fault of ours: the definition with other times and functions, one after the other."""
    alter, definition = scene.cloud.alter, scene.cloud.definition

    def function(name, absent):
        parameters = definition["States"][name]["Parameters"]
        return {"Parameters": {**parameters, "FunctionName": absent}}

    absent = "arn:aws:lambda:us-east-1:000000000000:function:absent"
    expired(scene, estate)
    cancelled_before_its_wait(scene, estate)
    alter(Plan=function("Plan", absent))
    run, sha = scene.pushed(estate, ONE % 2)
    broken = scene.wait(estate, run, "failed")
    assert broken["code"].startswith("Lambda."), broken
    scene.reported(sha, estate, "failure")
    alter(Fetch={"Type": "Pass", "Parameters": {"run.$": "$.run", "answer": "unheard of"}, "OutputPath": "$"})
    run, _ = scene.pushed(estate, ONE % 3)
    assert scene.wait(estate, run, "failed")["code"] == "unexpected_answer"
    alter(Plan=function("Plan", absent), Report=function("Report", absent))
    run, _ = scene.pushed(estate, ONE % 4)
    event = scene.announced(run)
    assert event["detail-type"] == "Run ended without a report" and event["detail"]["outcome"] == "failed", event
    # A sweep of no estates, as somebody who may administer the stack starts it.
    alter(ReportDrift=function("ReportDrift", absent))
    key = "runs/~drift/none"
    scene.cloud.s3.put_object(Bucket=scene.cloud.bucket, Key=key, Body=b"[]")
    scene.cloud.states.start_execution(stateMachineArn=scene.cloud.machine, name="none",
                                       input=json.dumps({"drift": {"id": "none", "runs": key}}))
    [event] = until("the event of a sweep that is not reported", lambda: [
        event for event in scene.swept()[2] if event["detail"]["drift"] == "none"])
    assert event["detail-type"] == "Looked for drift without a report", event
    alter()
    assert window(scene, estate, "1" * 32) == "Done", "a window that is no longer open ends"
    alter(CollectEvents=function("CollectEvents", absent))
    assert window(scene, estate, "2" * 32) == "EventsNotChecked"
    alter(Reconcile=function("Reconcile", absent))
    assert last_state(scene, "3" * 32, {"reconcile": {"id": "3" * 32}}) == "NotReconciled"
    alter(StartRuns=function("StartRuns", absent))
    assert last_state(scene, "4" * 32, {"start_runs": "4" * 32}) == "RunsNotStarted"
    alter()
    return "nobody answering within a day, a function that fails, an answer nobody knows and a report that fails are told as such"


def payloads(events):
    """What states were entered and left with."""
    for event in events:
        for name, details in event.items():
            if name.endswith("EventDetails"):
                for key in ("input", "output", "parameters"):
                    if isinstance(details.get(key), str):
                        yield event["type"], details[key]


@functools.cache
def histories(cloud):
    """The events of each execution, and the executions of its map. Call it when all cases have ended."""
    found = {execution["name"]: cloud.history(execution["name"]) for execution in cloud.executions()}
    return [(events, cloud.maps(name) if any(event.get("stateEnteredEventDetails", {}).get("name") == "LookForDrift" for event in events) else []) for name, events in found.items()]


def assert_references(scene):
    """Histories hold references, and small ones."""
    visited = set()
    for events, of_map in histories(scene.cloud):
        visited |= {event["stateEnteredEventDetails"]["name"] for event in events if "stateEnteredEventDetails" in event}
        handed_on = list(payloads(events))
        for made in of_map:
            handed_on += [("of a map", made[key]) for key in ("input", "output", "cause") if made.get(key)]
            # What its executions enter is not in this stand-in's histories, but how they end.
            visited |= {"LookAtEstate"} | ({"LookedAt"} if made["status"] == "SUCCEEDED" else set())
        for kind, payload in handed_on:
            assert len(payload) <= LARGEST_PAYLOAD, (kind, len(payload))
            for word in ("test_thing", "resource", "variable", "registry.terraform.io"):
                assert word not in payload, (kind, payload)
    definition = json.loads((ROOT / "functions" / "run.asl.json").read_text())
    inner = [state["ItemProcessor"]["States"] for state in definition["States"].values() if "ItemProcessor" in state]
    # Events concern only resources of AWS providers, so tests/e2e/deployed-aws checks that this state is entered.
    missed = set(definition["States"]).union(*inner) - visited - {"WaitForEvents"}
    # tests/e2e/protected-estates enters the generated copies of these states.
    missed = {name for name in missed if not name.startswith("Protected")}
    assert not missed, f"no case leads to {sorted(missed)}"
    return "execution histories hold references alone, and every state was entered"


def assert_discreet(scene):
    """No secret has left the functions but for where it belongs: the records, the plans, and the bundles."""
    cloud = scene.cloud
    told = {
        "execution histories": [json.dumps(history, default=str) for history in histories(cloud)],
        "logs": cloud.logs(),
        "events": [json.dumps(event) for event in scene.listen("bus")],
        "the topic": [json.dumps(report) for report in scene.listen("topic")],
        "the notified address": [f"{headers} {body.decode()}" for headers, body in scene.github.told],
        "commit statuses": [json.dumps(status) for status in scene.github.statuses],
        "comments": [text for _, text in scene.github.comments.values()],
        "states of runs": [(gzip.decompress(body) if key.endswith(".gz") else body).decode() for key, body in cloud.objects("runs/").items()],
        "notes": [body.decode() for body in cloud.objects("artifacts/notes/").values()],
        "answers and reports": scene.said,
    }
    for name in scene.estates:
        status, found = cloud.ask("GET", f"/runs?estate={name}", keys=scene.keys["grace"])
        assert status == 200, (status, found)
        told["answers and reports"] = told["answers and reports"] + [json.dumps(found)]
        told["answers and reports"] += [json.dumps(scene.look(name, run["run"])) for run in found["runs"]]
    for where, texts in told.items():
        assert texts or sys.argv[2:], f"there are no {where}"
        for canary in CANARIES:
            hits = [text for text in texts if canary in text]
            assert not hits, f"{canary} is in {where}:\n{hits[0][:2000]}"
    plain = [line for line in told["logs"] if "test_thing" in line]
    assert not plain, f"the log speaks of what is planned: {plain[:3]}"
    amount = sum(len(text) for texts in told.values() for text in texts)
    return f"no secret is in {', '.join(told)} ({amount >> 10} KiB searched)"


def assert_permitted():
    """Functions ignore the failure of some writes, so a missing permission might not fail any case."""
    denied = pathlib.Path(os.environ["DENIED_REQUESTS"]).read_text().splitlines()
    # A plan tries to create a new estate's record, and does without it if it may only read. The case `logs` plants a denial.
    expected = re.compile(f"/{SESSION} |:user/eve |-PlanRole-.* s3:PutObject .*/records/[^/]+/estate$|-ApplyRole-.* .*/records/logs/r/")
    of_functions = sorted({line for line in denied if not expected.search(line)})
    assert not of_functions, "\n".join(of_functions)
    return "no function was denied a request to the bucket"


def stop_scheduled_checks(cloud):
    """Cases start the branch check themselves. At other moments, it would act on their unpushed commits and temporary settings."""
    known = client("scheduler").get_schedule(Name=cloud.resources["EstateSchedules"])
    kept = {key: known[key] for key in ("Name", "ScheduleExpression", "FlexibleTimeWindow", "Target")}
    client("scheduler").update_schedule(**kept, State="DISABLED")


def run(programs, folder):
    left_out = NAMED_ONLY if SOAK or "EVERY_CASE" in os.environ else [*NAMED_ONLY, *REPETITIONS]
    wanted = sys.argv[2:] or ["main", *(name for name in CASES if name not in left_out), "altered"]
    estates = {name: CASES[name][1] if name in CASES else "" for name in wanted if name != "guide"}
    if "ordered" in wanted:
        estates[team.UPSTREAM] = None
    if "waits" in wanted:
        estates[waits.UPSTREAM] = waits.SETTINGS
    if "layers" in wanted:
        estates[layers.UPSTREAM] = layers.SETTINGS
    if "units" in wanted:
        estates |= dict.fromkeys(units.CHAIN, units.SETTINGS)
        estates["units"] += units.tool(folder)
    estates = {name: more if SOAK or name in SCANNED else NEVER_DUE + more for name, more in estates.items()}
    scene = Scene(programs, folder, estates, first=guide.follow if "guide" in wanted else None,
                  more_settings=team.set_up if "ordered" in wanted else None)
    scene.say("template.yaml is deployed")
    stop_scheduled_checks(scene.cloud)
    failures = []

    def case(name, work, *arguments):
        try:
            scene.say(f"{name}: {work(*arguments)}")
        except Exception:
            failures.append(f"{name} FAILED\n{traceback.format_exc()}")
            scene.say(f"{name} FAILED")

    def together(names):
        with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
            concurrent.futures.wait([pool.submit(case, name, CASES[name][0], scene, name) for name in wanted if name in names])

    scene.cloud.configure("Apply", timeout=900)
    # The first one sees the deployment before anybody else.
    if "main" in wanted:
        case("main", lambda: main_job.story(scene) and "done")
    together(CASES.keys() - HURRIED - {*ALONE, *TRIALS})
    for name in TRIALS:
        together([name])
    scene.cloud.configure("Apply", timeout=APPLY_TIMEOUT)
    together(HURRIED)
    scene.cloud.configure("Apply", timeout=900)
    if "main" in wanted:
        case("drift", lambda: main_job.drift(scene) and "done")
    if "altered" in wanted:
        case("altered", altered, scene, "altered")
    for name in ALONE:
        together([name])
    for name in wanted:
        # What is only planned makes no records.
        if name not in ("altered", "pull", "denied", "app", "quotas", "off", "unconfigured", "guide", *TRIALS):
            case(name, lambda: scene.assert_settled(name) and "no claim has outlived its transaction")
    if not sys.argv[2:]:
        case("histories", assert_references, scene)
    case("permissions", assert_permitted)
    case("discretion", assert_discreet, scene)
    if scene.github.mistakes:
        failures.append(f"GitHub would have refused {scene.github.mistakes}")
    if failures:
        # The causes come last, because CI may keep only the end of the output.
        print("\n".join(scene.cloud.logs()), flush=True)
        sys.exit("\n".join(failures))


if __name__ == "__main__":
    main(run)
