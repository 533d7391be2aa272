"""Protects production in a stack that has applied it, and takes a push through both sets of workers.

tests/e2e/protected-estates starts this with the folder of the programs.
"""

import os
import pathlib
import re
from typing import Any

from cloud import ACCOUNT, ADMINISTRATOR, API_TIMEOUT, REGION, client, until
from credentials import allowing
from isolation import SESSION, allowed_everything, assert_denied, session
from long_runner import AFTER_THING, QUICK_THING, THING, runners
from scene import Scene, main

STAGING, PRODUCTION, MONITOR = "app-staging", "app-production", "monitor"
# This estate has its own branch, and becomes protected during an apply.
BUSY = "billing"
WORKERS = ["Preview", "Plan", "Validate", "Apply"]
ROLE = f"arn:aws:iam::{ACCOUNT}:role/"
SECRET = f"estates/{PRODUCTION}"
# The standard lists cover production too, before and after it is protected.
WILDCARDS = {"PlanRoleArns": f"{ROLE}*-plan", "ApplyRoleArns": f"{ROLE}*-apply"}
PROTECTION = {
    "ProtectedEstates": f"core_db,{BUSY},*-production",
    "ProtectedPlanRoleArns": f"{ROLE}{PRODUCTION}-plan",
    "ProtectedApplyRoleArns": f"{ROLE}{PRODUCTION}-apply",
    "ProtectedEstateSecretArns": f"arn:aws:secretsmanager:{REGION}:{ACCOUNT}:secret:{SECRET}*",
}
SETTINGS = f"""branch = "main"
plan.role = "{ROLE}ESTATE-plan"
apply.role = "{ROLE}ESTATE-apply"
environment.API_TOKEN = {{ secret = "estates/ESTATE" }}
durations = {{ test_thing = "1s", terraform_data = "2h" }}
"""
ESTATES = {
    STAGING: SETTINGS.replace("ESTATE", STAGING) + "approvals.required = false\n",
    PRODUCTION: SETTINGS.replace("ESTATE", PRODUCTION) + f'readers = ["{MONITOR}"]\n',
    MONITOR: 'branch = "main"\napprovals.required = false\n',
}
STAGES = "".join(f'[[stages]]\nname = "{name}"\nestates = ["{name}"]\n' for name in (STAGING, PRODUCTION))
CHECKER = f'[principals."arn:aws:iam::{ACCOUNT}:user/barbara"]\nestates = ["*"]\nactions = ["drift"]\n'
OUTPUT = 'output "size" {\n  value = test_thing.one.size\n}\n'
READER = """
data "terraform_remote_state" "upstream" {
  backend = "local"
  config  = { path = "../%s/terraform.tfstate" }
}

resource "test_thing" "copy" {
  name = "copy"
  size = data.terraform_remote_state.upstream.outputs.size
}
"""
LONG_CALL = 'resource "terraform_data" "long" {}\n'


def commit(scene: Scene, size: int, more: str = "", branch: str = "main") -> str:
    """Changes both stages. Production reads staging's output, and the monitor reads production's."""
    scene.commit(MONITOR, READER % PRODUCTION + f"# {size}\n", branch)
    scene.commit(STAGING, THING % size + OUTPUT, branch)
    return scene.commit(PRODUCTION, THING % size + OUTPUT + READER % STAGING + more, branch)


def runs_by_estate(scene: Scene, runs: list[str]) -> dict[str, str]:
    def started() -> dict[str, str] | None:
        keys = [key.split("/") for key in scene.cloud.keys("runs/~origins/")]
        found = {estate: run for *_, estate, run in keys if run in runs}
        return found if len(found) == len(runs) else None

    return until("the runs of a webhook", started)


def push(scene: Scene, size: int, more: str = "") -> dict[str, str]:
    before = scene.github.branches.get("main", "0" * 40)
    status, response = scene.push(STAGING, commit(scene, size, more), also=[PRODUCTION, MONITOR], before=before)
    assert status == 202, response
    runs = runs_by_estate(scene, response["runs"])
    scene.wait(STAGING, runs[STAGING], "applied")
    return runs


def roll_out(scene: Scene, size: int, more: str = "") -> dict[str, dict[str, Any]]:
    runs = push(scene, size, more)
    scene.approve(scene.wait(PRODUCTION, runs[PRODUCTION], "waiting_for_approval"))
    applied = {estate: scene.wait(estate, runs[estate], "applied") for estate in ESTATES}
    assert {thing["size"] for estate in ESTATES for _, thing in scene.things(estate).values()} == {size}
    scene.cloud.wait_until_idle()
    return applied


def workers_of(scene: Scene, run: str) -> set[str]:
    return {state for state in scene.cloud.visited(run) if state.removeprefix("Protected") in WORKERS}


def doctor_warns(scene: Scene) -> bool:
    """Whether `plumb doctor` finds that staging can act for production."""
    scene.keys["administrator"] = ADMINISTRATOR
    output = scene.plumb("administrator", STAGING, "doctor", f"-bucket={scene.cloud.bucket}")[1]
    return "share their workers" in " ".join(output.split())


def assert_production_is_denied(scene: Scene) -> None:
    cloud = scene.cloud
    folders = [f"{folder}/{PRODUCTION}/" for folder in ("records", "artifacts", "runs", "runs/~origins", "runs/~inventory/resources")]
    folders += [f"{folder}/~protected" for folder in ("artifacts/notes", "artifacts/bundles", "artifacts/~previews", "providers/~schemas")]
    keys = [cloud.keys(folder)[0] for folder in folders]
    mac = {"KeyId": cloud.resources["ProtectedPlanKey"], "Message": b"plan", "MacAlgorithm": "HMAC_SHA_256"}
    for worker in WORKERS:
        with allowed_everything(cloud, worker):
            s3, secrets, sts, kms = map(session(cloud, worker), ("s3", "secretsmanager", "sts", "kms"))
            s3.get_object(Bucket=cloud.bucket, Key=f"records/{STAGING}/estate")
            secrets.get_secret_value(SecretId=f"estates/{STAGING}")
            sts.assume_role(RoleArn=f"{ROLE}{STAGING}-plan", RoleSessionName=SESSION)
            for key in keys:
                for request in (s3.get_object, s3.put_object, s3.delete_object):
                    assert_denied(request, Bucket=cloud.bucket, Key=key)
            assert_denied(s3.put_object, Bucket=cloud.bucket, Key=f"records/~shared/{PRODUCTION}")
            assert_denied(secrets.get_secret_value, SecretId=SECRET)
            for step in ("plan", "apply"):
                assert_denied(sts.assume_role, RoleArn=f"{ROLE}{PRODUCTION}-{step}", RoleSessionName=SESSION)
            assert_denied(kms.generate_mac, **mac)


def assert_nothing_needed_was_denied(denied: list[str]) -> None:
    """Functions ignore some failures, so a missing permission might not fail a run."""
    expected = re.compile("-Protected.*/records/~owners/")
    unexpected = sorted({line for line in denied if not expected.search(line)})
    assert not unexpected, "\n".join(unexpected)


def assert_retry_names_the_interrupted_create(scene: Scene, run: str) -> None:
    status, retry = scene.cloud.ask("POST", f"/runs/{run}/retry", {"estate": BUSY}, keys=scene.keys["grace"])
    assert status == 202, retry
    text = scene.wait(BUSY, scene.approve(scene.wait(BUSY, retry["run"], "waiting_for_approval")), "rejected")["text"]
    assert "2 to add" in text and "-adopt='test_thing.one'" in text, text
    assert len(list((scene.world(BUSY) / "test_thing").glob("*.json"))) == 2


def story(scene: Scene) -> None:
    cloud, denials = scene.cloud, pathlib.Path(os.environ["DENIED_REQUESTS"])
    # The roles trust the whole account, so only the stack's policies keep a worker out.
    trust = allowing(Action=["sts:AssumeRole", "sts:TagSession"], Principal={"AWS": f"arn:aws:iam::{ACCOUNT}:root"})
    for estate in (STAGING, PRODUCTION):
        client("secretsmanager").create_secret(Name=f"estates/{estate}", SecretString=f"token-of-{estate}")
        for step in ("plan", "apply"):
            client("iam").create_role(RoleName=f"{estate}-{step}", AssumeRolePolicyDocument=trust)
    assert not [name for name in cloud.resources if "Protected" in name]
    assert doctor_warns(scene)
    first = roll_out(scene, 1)[PRODUCTION]
    waiting = scene.wait(PRODUCTION, push(scene, 2)[PRODUCTION], "waiting_for_approval")
    scene.say("without the option, one push is applied, and another waits for production's approval")

    plan, _ = scene.planned(BUSY, QUICK_THING + THING % 1 + AFTER_THING)
    with scene.holding(BUSY, "one"):
        interrupted = scene.approve(plan)
        until("a create in progress", lambda: "one" in scene.things(BUSY))
        until("a recorded create", lambda: "object" in cloud.body(f"records/{BUSY}/r/i/test_5fthing.quick"))
        resources, records = cloud.resources, cloud.objects("records/")
        cloud.update(**PROTECTION)
    cloud.configure("Api", timeout=API_TIMEOUT)
    assert resources.items() <= cloud.resources.items()
    assert cloud.objects("records/") == records
    assert scene.look(PRODUCTION, first["run"])["text"] == first["text"]
    assert not doctor_warns(scene)
    failed = scene.wait(PRODUCTION, scene.approve(waiting), "failed")
    assert scene.things(PRODUCTION)["one"][1]["size"] == 1 and failed["code"] == "artifact", failed
    assert "added to the stack's parameter ProtectedEstates" in failed["text"] and "Nothing was changed" in failed["text"], failed
    failed = scene.wait(BUSY, interrupted, "failed")
    assert "count as interrupted" in failed["text"] and set(scene.things(BUSY)) == {"quick", "one"}, failed
    cloud.wait_until_idle()
    scene.say("the option keeps all resources, records and logs, and IAM stops the runs that began on the standard workers")

    denials.write_text("")
    applied = roll_out(scene, 3, LONG_CALL)
    assert workers_of(scene, applied[STAGING]["run"]) == {"Plan", "Apply"}
    assert workers_of(scene, applied[PRODUCTION]["run"]) == {"ProtectedPlan", "ProtectedValidate", "ProtectedApply"}
    assert applied[PRODUCTION]["changes"] == {"add": 1, "change": 2, "destroy": 0, "import": 0}, applied
    assert "codebuild" in runners(applied[PRODUCTION], "apply")
    history = {key: body for key, body in records.items() if key.startswith(f"records/{PRODUCTION}/h/")}
    assert history and history.items() < cloud.objects(f"records/{PRODUCTION}/h/").items()
    scene.say("one push goes through staging, the protected production and its reader, and continues production's history")

    scene.github.branches["change"] = scene.github.branches["main"]
    previews = runs_by_estate(scene, scene.pull_request(commit(scene, 4, LONG_CALL, "change"), base="main")[1]["runs"])
    changes = {estate: scene.wait(estate, run, "told")["changes"]["change"] for estate, run in previews.items()}
    assert changes == {STAGING: 1, PRODUCTION: 2, MONITOR: 1}, changes
    assert workers_of(scene, previews[PRODUCTION]) == {"ProtectedPreview"}
    scene.meddle(PRODUCTION, "one", size=9)
    check = cloud.ask("POST", f"/estates/{PRODUCTION}/drift", {}, keys=scene.keys["barbara"])[1]["run"]
    assert "test_thing.one" in scene.wait(PRODUCTION, check, "told")["text"]
    assert workers_of(scene, check) == {"ProtectedPlan"}
    cloud.wait_until_idle()
    denied_in_runs = denials.read_text().splitlines()
    scene.say("previews pass planned outputs between the sets, and a drift check runs on the protected workers")

    assert_production_is_denied(scene)
    scene.say("the standard roles are denied production's objects, secret, roles and plan key, even with a policy that allows everything")

    calls = scene.calls(STAGING)
    cloud.alter(Fetch={"Next": "ProtectedFetchAnswer"})
    with allowed_everything(cloud, "ProtectedPlan"):
        check = cloud.ask("POST", f"/estates/{STAGING}/drift", {}, keys=scene.keys["barbara"])[1]["run"]
        scene.wait(STAGING, check, "failed")
    assert workers_of(scene, check) == {"ProtectedPlan"} and scene.calls(STAGING) == calls
    scene.say("if the selection is wrong, a protected worker cannot run staging's code")
    assert_nothing_needed_was_denied(denied_in_runs)

    assert_retry_names_the_interrupted_create(scene, interrupted)
    scene.say("a retry of the interrupted apply keeps the finished create, and asks for the other instead of repeating it")


def run(programs: str, folder: str) -> None:
    scene = Scene(programs, folder, ESTATES | {BUSY: ""}, parameters=WILDCARDS, more_settings=lambda _: STAGES + CHECKER)
    try:
        story(scene)
    except Exception:
        print("\n".join(scene.cloud.logs()), flush=True)
        raise


if __name__ == "__main__":
    main(run)
