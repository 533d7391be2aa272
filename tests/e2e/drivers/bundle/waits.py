"""Runs that wait for an upstream estate: a push's run without an execution, and a preview with a task token."""

from cloud import until
from long_runner import THING
from scene import HEADER, Scene

BRANCH = "waits"
UPSTREAM = "waits-upstream"
SETTINGS = f'branch = "{BRANCH}"\n'
PULL_REQUEST = 51
ABSENT = "arn:aws:lambda:us-east-1:000000000000:function:absent"


def commit(scene: Scene, estate: str, size: int, branch: str) -> str:
    """Changes the estate, and the one that it depends on."""
    files = {"plumb.toml": f'[estates.{UPSTREAM}]\ndirectory = "{UPSTREAM}"\n'
                           f'[estates.{estate}]\ndirectory = "{estate}"\ndepends_on = ["{UPSTREAM}"]\n'}
    for name in (UPSTREAM, estate):
        files[f"{name}/main.tf"] = HEADER % scene.world(name) + THING % size
        files[f"{name}/.terraform.lock.hcl"] = scene.lock
    return str(scene.github.commit(files, branch))


def in_order(scene: Scene, estate: str, runs: list[str]) -> list[str]:
    """The two runs of a webhook, with the upstream estate's first."""
    def started() -> list[str]:
        found = [run for name in (UPSTREAM, estate) for run in runs if scene.cloud.body(f"runs/{name}/{run}/state")]
        return found if len(found) == 2 else []

    return list(until("the runs of both estates", started))


def fail_early_plan(scene: Scene, estate: str) -> None:
    cloud = scene.cloud
    cloud.alter(PlanEarly={"Parameters": {**cloud.definition["States"]["PlanEarly"]["Parameters"], "FunctionName": ABSENT}})
    status, response = scene.push(estate, commit(scene, estate, 1, BRANCH), also=[UPSTREAM])
    assert status == 202, response
    first, second = in_order(scene, estate, response["runs"])
    waiting = scene.wait(UPSTREAM, first, "waiting_for_approval")
    until("the failure of the early plan", lambda: "NoEarlyPlan" in cloud.visited(second), pause=1)
    cloud.wait_for_end(second)
    assert UPSTREAM in scene.look(estate, second)["waits_for"] and "Plan" not in cloud.visited(second), cloud.visited(second)
    scene.wait(UPSTREAM, scene.approve(waiting), "applied")
    scene.wait(estate, scene.approve(scene.wait(estate, second, "waiting_for_approval")), "applied")


def end_waiting_previews(scene: Scene, estate: str) -> None:
    cloud = scene.cloud
    activity = cloud.states.create_activity(name="preview")["activityArn"]
    # A preview never needs the state Validate, which therefore serves as a pause before it plans.
    choices = cloud.definition["States"]["UpstreamAnswer"]["Choices"]
    cloud.alter(UpstreamAnswer={"Choices": [{**it, "Next": "Validate"} if it["Next"] == "Preview" else it for it in choices]},
                Validate={"Resource": activity, "ResultPath": None, "Next": "Preview"})
    scene.github.branches["waits-change"] = scene.github.branches[BRANCH]

    def previews(size: int, action: str) -> tuple[str, str, str]:
        """The paused preview with its token, and the one that waits for it."""
        head = commit(scene, estate, size, "waits-change")
        status, response = scene.pull_request(head, base=BRANCH, number=PULL_REQUEST, action=action)
        assert status == 202, response
        first, second = in_order(scene, estate, response["runs"])
        until("a paused preview", lambda: "Validate" in cloud.visited(first), pause=1)
        until("a preview that waits", lambda: cloud.body(f"runs/{estate}/{second}/state").get("task_token"), pause=1)
        return first, cloud.states.get_activity_task(activityArn=activity)["taskToken"], second

    _, older_token, older = previews(2, "opened")
    paused, token, newer = previews(3, "synchronize")
    # The functions send this error only to a run from before the board.
    cloud.states.send_task_failure(taskToken=cloud.body(f"runs/{estate}/{older}/state")["task_token"], error="Superseded")
    scene.wait(estate, older, "superseded")
    status, response = cloud.ask("POST", f"/runs/{newer}/cancel", {"estate": estate}, keys=scene.keys["grace"])
    assert status == 202, response
    scene.wait(estate, newer, "cancelled")
    for each in (older_token, token):
        cloud.states.send_task_success(taskToken=each, output='{"Payload": {}}')
    scene.wait(UPSTREAM, paused, "told")
    for run, state in ((older, "Superseded"), (newer, "Cancelled")):
        cloud.wait_for_end(run)
        visited = cloud.visited(run)
        assert state in visited and "Preview" not in visited and visited[-1] == "Done", visited


def story(scene: Scene, estate: str) -> str:
    """It alters the state machine, so no other case may run at the same time."""
    try:
        fail_early_plan(scene, estate)
        end_waiting_previews(scene, estate)
    finally:
        scene.cloud.alter()
    return "a run whose early plan fails still takes its turn, and a preview that waits is superseded or cancelled"
