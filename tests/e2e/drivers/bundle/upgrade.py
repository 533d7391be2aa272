#!/usr/bin/env python3
"""A stack of an earlier release, with records and a run that waits for approval, is updated in place.

    upgrade.py PROGRAMS RELEASED_SOURCES RELEASED_PROGRAMS        inside `scripts/stand-ins run --servers ministack-iam`
"""

import json
import pathlib
import re
import sys

from cases import planned_again
from cloud import ROOT, STACK, Release, client
from long_runner import THING, runners
from scene import FAST, Scene, main

ESTATE = "network"
# A call that the estate has never made, so that its apply needs the long runner.
SECOND = THING % 2 + 'resource "test_thing" "two" {\n  name = "two"\n  slow_ms = 1\n}\n'
KEPT = ["Bucket", "DataKey", "PlanKey", "Topic", "HttpApi", "Run", "PreviewRole", "PlanRole", "ValidateRole", "ApplyRole"]
# All releases accept a bare * in a list of secrets.
PARAMETERS = {"WebhookSecretArns": "*"}


class ReleasedScene(Scene):
    def deployment(self):
        """Only settings that the first release knows. They are not changed by the update."""
        return super().deployment().replace(FAST, "").replace(', "resources", "acknowledge"', "")


def reserved_for_apply(cloud):
    """The stack's parameter, because the emulator does not reserve concurrency."""
    [stack] = client("cloudformation").describe_stacks(StackName=STACK)["Stacks"]
    return int(next(it["ParameterValue"] for it in stack["Parameters"] if it["ParameterKey"] == "ApplyConcurrency"))


def story(scene, programs, release):
    cloud = scene.cloud
    assert release.sources != ROOT, "the stack is not of an earlier release"
    released = json.loads((release.sources / "functions" / "run.asl.json").read_text())
    assert cloud.definition["States"].keys() == released["States"].keys()
    template = (release.sources / "template.yaml").read_text()
    reserved = int(re.search(r"\n  ApplyConcurrency:.*?Default: (\d+)", template, re.DOTALL)[1])
    first, _ = scene.apply(ESTATE, THING % 1)
    waiting, sha = scene.planned(ESTATE, SECOND)
    resources, outputs, records = cloud.resources, cloud.outputs, cloud.objects("records/")
    assert records and reserved_for_apply(cloud) == reserved
    scene.say("the released stack has applied a push, and another one waits for approval")

    cloud.upgrade(programs, scene.folder / "upgrade")
    assert [name for name in KEPT if name in resources and cloud.resources[name] != resources[name]] == []
    assert [name for name, value in outputs.items() if not cloud.outputs[name].startswith(value)] == []
    assert cloud.objects("records/") == records
    assert reserved_for_apply(cloud) == reserved, "the default of the release still holds"
    scene.say("it is updated with its previous parameters, and keeps its bucket, keys, roles, address and reserved concurrency")

    shown = scene.look(ESTATE, waiting["run"])
    assert shown["plan_digest"] == waiting["plan_digest"] and "test_thing.two" in shown["text"], shown
    if "BeginJob" not in released["States"]:
        # The conversion to the board replaces a waiting run. The branch check starts the new one.
        cloud.invoke("Report", {"reconcile": {"id": "1" * 32}, "machine": cloud.machine})
        scene.wait(ESTATE, waiting["run"], "superseded")
        waiting = planned_again(scene, ESTATE, first["run"], waiting["run"])
        assert "the deployment was upgraded" in json.dumps(waiting) and waiting["changes"] == shown["changes"], waiting
    applied = scene.wait(ESTATE, scene.approve(waiting), "applied")
    assert runners(applied, "apply") == ["lambda", "codebuild"], applied
    scene.reported(sha, ESTATE, "success")
    assert scene.things(ESTATE)["one"][1]["size"] == 2 and "two" in scene.things(ESTATE)
    scene.say("the push that waited is approved and applied")

    applied, _ = scene.apply(ESTATE, SECOND.replace("size = 2", "size = 3"))
    assert applied["changes"] == {"add": 0, "change": 1, "destroy": 0, "import": 0}, applied
    assert "Planned" in cloud.visited(applied["run"]) and scene.things(ESTATE)["one"][1]["size"] == 3
    scene.say("a new push is planned from the old records and applied")

    scene.github.branches["change"] = scene.github.branches["main"]
    [run] = scene.pull_request(scene.commit(ESTATE, THING % 3, "change"), base="main")[1]["runs"]
    assert scene.wait(ESTATE, run, "told")["changes"]["destroy"] == 1 and "Preview" in cloud.visited(run)
    scene.assert_settled(ESTATE)
    scene.say("a pull request is planned by the preview function")


def run(programs, folder):
    release = Release(pathlib.Path(sys.argv[2]), pathlib.Path(sys.argv[3]))
    scene = ReleasedScene(programs, folder, {ESTATE: ""}, release, PARAMETERS)
    try:
        story(scene, programs, release)
    except Exception:
        print("\n".join(scene.cloud.logs()), flush=True)
        raise


if __name__ == "__main__":
    main(run)
