#!/usr/bin/env python3
"""The main job of the deployed bundle, from a push to a changed world, and a drift that a schedule finds.

    main_job.py FOLDER_WITH_PROGRAMS        inside `scripts/stand-ins run --servers ministack-iam`
"""

import hashlib
import hmac
import json

from cloud import client, until
from scene import GRACE, NOTIFICATION_SECRET, Scene, main

ESTATE = "main"
CONFIGURATION = """
resource "test_thing" "network" {
  name = "network"
  size = %d
}

resource "test_thing" "server" {
  name = "server"
  size = 1
  tags = {
    network = test_thing.network.id
  }
}

output "network" {
  value = test_thing.network.id
}
"""


def story(scene):
    """A push is planned, approved and applied."""
    say, cloud = scene.say, scene.cloud
    sha = scene.commit(ESTATE, CONFIGURATION % 1)
    status, found = scene.push(ESTATE, sha, secret="another secret")
    assert status == 401 and not cloud.executions(), (status, found)
    say("a push whose signature is forged is refused, and begins nothing")

    status, found = scene.push(ESTATE, sha, repository="mallory/infra")
    assert status == 403, (status, found)
    status, found = scene.push(ESTATE, sha)
    assert status == 202, (status, found)
    [run] = found["runs"]
    waiting = scene.wait(ESTATE, run, "waiting_for_approval")
    assert waiting["changes"] == {"add": 2, "change": 0, "destroy": 0, "import": 0}, waiting
    assert "test_thing.network" in waiting["text"] and not scene.things(ESTATE), waiting["text"]
    description = scene.reported(sha, ESTATE, "pending")
    assert description == "Waiting for approval: 2 to add, 0 to change, 0 to destroy", description
    cloud.wait_for_end(run)
    assert cloud.has_asked(run) and cloud.visited(run)[-1] == "Done", "a run that waits has no execution"
    say(f"a push is fetched and planned, and waits; its commit says: {description}")

    def refused(expected, **arguments):
        asked = {"estate": ESTATE, "run": run, "digest": waiting["plan_digest"], **arguments}
        status, found = scene.decide(**asked)
        assert status == expected, (arguments, status, found)
        return found["error"] if isinstance(found, dict) and "error" in found else found

    refused(403, who="eve")
    assert "author" in refused(403, who="ada")
    assert "digest" in refused(409, digest="0" * 64)
    status, found = cloud.ask("POST", f"/runs/{run}/approve", {"estate": ESTATE, "plan_digest": waiting["plan_digest"]})
    assert status in (401, 403), (status, found)
    assert scene.look(ESTATE, run)["status"] == "waiting_for_approval"
    say("an approval by nobody, by a stranger, by the author, or of another digest is refused")

    status, said = scene.plumb("ada", ESTATE, "approve", run, answer="yes\n")
    assert status == 1 and "author" in said, said
    status, said = scene.plumb("grace", ESTATE, "approve", run, answer="no\n")
    assert status == 1 and "Confirmation cancelled" in said, said
    status, said = scene.plumb("grace", ESTATE, "approve", run, answer="yes\n")
    assert status == 0 and "test_thing.network" in said and "is approved" in said, said
    applied = scene.wait(ESTATE, run, "applied")
    description = scene.reported(sha, ESTATE, "success")
    assert description == "Applied: 2 to add, 0 to change, 0 to destroy", description
    assert {"network", "server"} == set(scene.things(ESTATE)), scene.things(ESTATE)
    event = scene.announced(run)
    assert event["detail-type"] == "Run ended" and event["detail"]["outcome"] == "applied", event
    [journal] = [json.loads(body) for body in cloud.objects(f"records/{ESTATE}/j/").values()]
    assert journal["approved_by"] == GRACE and journal["principal"] == "git:ada", journal
    status, said = scene.plumb("grace", ESTATE, "runs", "show", f"-remote={scene.remote()}", run)
    assert status == 0 and f"{run}  " in said and ": applied" in said and "Apply complete" in said, said
    say(f"approved by somebody else, it is validated and applied; its commit says: {description}")

    before = len(cloud.executions())
    status, found = scene.push(ESTATE, sha)
    assert (status, found["runs"]) == (202, [run]) and len(cloud.executions()) == before, found
    assert scene.look(ESTATE, run)["status"] == "applied"
    say("the same delivery again is the same run")

    told = until("the signed notification", lambda: [
        (headers, body) for headers, body in scene.github.told if json.loads(body).get("status") == "applied"
        and json.loads(body)["run"] == run])
    headers, body = told[0]
    headers = {name.lower(): value for name, value in headers.items()}
    mac = hmac.new(NOTIFICATION_SECRET.encode(), body, hashlib.sha256).hexdigest()
    assert headers["x-plumbline-signature-256"] == f"sha256={mac}", headers
    topic = until("the topic", lambda: [report for report in scene.listen("topic") if report.get("run") == run
                                        and report["status"] == "applied"])
    assert topic[0]["estate"] == ESTATE, topic
    say("the topic and the signed webhook are told too")
    return applied


def drift(scene, meddle=True):
    """A schedule finds what was changed behind everybody's back."""
    cloud = scene.cloud
    if meddle:
        scene.meddle(ESTATE, "network", size=64)
    status, found = cloud.ask("GET", f"/estates/{ESTATE}/drift", keys=scene.keys["grace"])
    assert status == 200 and found["run"] is None, found
    schedules = client("scheduler")
    known = schedules.get_schedule(Name=cloud.resources["DriftSchedule"])
    kept = {key: known[key] for key in ("FlexibleTimeWindow", "Target")}
    # A copy of the stack's schedule whose only time has passed, so that the emulator fires it at once.
    schedules.create_schedule(**kept, Name="now", ScheduleExpression="at(2026-01-01T00:00:00)")
    event = until("the event of the sweep", lambda: scene.swept()[2], pause=1)[0]
    sweep = event["detail"]["drift"]
    cloud.wait_for_end(sweep)

    status, found = cloud.ask("GET", f"/estates/{ESTATE}/drift", keys=scene.keys["grace"])
    assert status == 200, (status, found)
    found = found["run"]
    assert found and found["status"] == "told" and found["has_changes"], found
    text = scene.look(ESTATE, found["run"])["text"]
    assert "size" in text and "64" in text and "test_thing.network" in text, text
    assert scene.things(ESTATE)["network"][1]["size"] == 64, "looking changes nothing"
    topic, posted, events = scene.swept()
    # One report of all estates, however many of them there are; those that could not be looked at are named with the others.
    assert len(topic) == len(posted) == len(events) == 1 and topic == posted, (topic, posted, events)
    [report] = topic
    assert event["detail-type"] == "Looked for drift" and event["detail"]["drift"] == report["drift"], event
    scanned = [name for name, settings in scene.estates.items() if "schedule = " not in (settings or "")]
    assert report["estates"] == len(scanned) == event["detail"]["estates"], (report, event)
    expected = {"estate": ESTATE, "run": found["run"], "outcome": "drifted", "objects": 1}
    assert any(expected.items() <= look.items() for look in report["looks"]), report
    assert not [told for told in scene.listen("topic") if told.get("run") == found["run"]], "it is told by the report alone"
    assert cloud.visited(sweep) == ["Begin", "LookForDrift", "ReportDrift", "AnnounceDrift", "Result",
                                    "NotDone" if report["not_checked"] else "Done"], cloud.visited(sweep)
    started = cloud.history(sweep)[0]["executionStartedEventDetails"]
    assert json.loads(started["input"])["concurrency"] == 4, "the default of DriftConcurrency"
    looked = {run["name"] for run in cloud.looks(sweep)}
    assert len(looked) == len(scanned) and found["run"] in looked, looked
    scene.say("the schedule looks for drift in every estate, and tells once which attribute was changed behind its back")
    return found


def demonstrate(programs, folder):
    scene = Scene(programs, folder, {ESTATE: ""})
    scene.say("template.yaml is deployed")
    story(scene)
    found = drift(scene)
    print(scene.look(ESTATE, found["run"])["text"])
    scene.assert_settled(ESTATE)


if __name__ == "__main__":
    main(demonstrate)
