"""What the scripted stories of rollbacks and statuses share."""

import os
from collections.abc import Callable

from team import ENDED, Files, Team, project
from undoing import Undoing

OUTPUTS = "data.terraform_remote_state.net.outputs"
READS_NET = 'data "terraform_remote_state" "net" {\n backend = "local"\n config = { path = "../net/terraform.tfstate" }\n}\n'
TWO_LAYERS = project({"net": [], "app": ["net"]})


def newest(team: Team, estate: str, *statuses: str) -> dict:
    return team.until(f"{estate}: {statuses}", lambda: (run := team.runs(estate)[0])["status"] in statuses and run)


def merged(team: Team, files: Files) -> Undoing:
    """Returns the means to go back to the commit before."""
    undoing = Undoing(team, team.host.main, {})
    assert team.roll_out(team.host.open(files, "ada")), team.failures()
    return undoing


def reject(team: Team, run: dict) -> None:
    team.api(f"/runs/{run['run']}/reject", {"estate": run["estate"], "plan_digest": run["plan_digest"]}, "lin")
    team.until("the end of a rejected run", lambda: team.status(run) in ENDED)


def run_stories(stories: list[Callable[[str], None]], plumb: str, *names: str) -> None:
    # The test provider is found beside this program.
    os.environ["PLUMB"] = plumb
    for story in stories:
        if not names or story.__name__ in names:
            print(story.__name__, flush=True)
            story(plumb)
