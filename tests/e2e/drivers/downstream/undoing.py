"""Undoes a merged change across layers, with `plumb rollback` or with a reverting commit.

The oracle is the simulated cloud: the order of its calls, and its objects before the change.
"""

import collections
import json
import random
import subprocess

from cloud import Cloud, Stack, Things, estate_of, held_id, in_cloud
from team import Files, Team

# What the change does to each of its links.
CHANGES = [["add"], ["add"], ["add"], ["remove"], ["repoint"], ["add", "add"], ["add", "repoint"], ["add", "remove"]]


def shape(team: Team, cloud: Cloud) -> dict[str, object]:
    """What each object holds, and each estate's outputs. Names stand for the IDs of existing objects."""
    things = cloud.things()
    names = {attributes["id"]: name for name, attributes in things.items()}
    values = {name: held_id(attributes) for name, attributes in things.items()}
    for estate in team.estates:
        outputs = json.loads(team.plumb(estate, "output", "-json"))
        values |= {f"{estate}.output.{name}": output["value"] for name, output in outputs.items()}
    return {name: names.get(value, value) for name, value in values.items()}


def destroyed_in_use(things: Things, calls: list[tuple[str, str]]) -> list[str]:
    """An object holds at most one ID, so any change of it lets go of that ID."""
    holders = {name: held_id(attributes) for name, attributes in things.items()}
    faults = []
    for kind, name in calls:
        holders.pop(name, None)
        if kind == "delete" and name in things:
            users = [user for user, held in holders.items() if held == things[name]["id"] and estate_of(user) != estate_of(name)]
            faults += [f"{name} was destroyed while {user} held its ID" for user in users]
    return faults


class Undoing:
    def __init__(self, team: Team, commit: str, files: Files) -> None:
        self.team, self.commit, self.files = team, commit, files
        self.approvals: collections.Counter[str] = collections.Counter()
        team.approve_waiting = self.approve

    def approve(self, run: dict) -> None:
        self.approvals[run["estate"]] += 1
        self.team.approve(run, "lin")

    def approve_rollout(self, run: dict) -> None:
        """This also approves the early plans of the runs that are queued."""
        self.approvals[run["estate"]] += 1
        self.confirm("lin", "rollout", "-approve", run["commit"]["sha"])
        self.team.until("the start of an apply", lambda: self.team.status(run) != run["status"])

    def confirm(self, person: str, verb: str, *arguments: str) -> str:
        team = self.team
        token = (team.root / ".plumb/serve/tokens" / person).read_text().strip()
        environment = team.environment | {"PLUMB_REMOTE": team.address, "PLUMB_TOKEN": token}
        command = [team.program, verb, *arguments]
        done = subprocess.run(command, cwd=team.root, env=environment, input="yes\n", capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"{command}: {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout

    def roll_back(self) -> None:
        self.confirm("ada", "rollback", f"-to={self.commit}")

    def roll_back_with_early_approvals(self) -> None:
        self.team.approve_waiting = self.approve_rollout
        self.roll_back()

    def revert(self) -> None:
        self.team.merge(self.team.host.open(self.files, "ada"))

    def revert_without_approvals(self) -> None:
        self.team.by_review = False
        self.team.enable(self.team.host.main, is_combined=True)
        self.revert()

    def revert_on_a_review(self) -> None:
        preview = self.team.propose(self.files, is_combined=True)
        assert preview.is_green, preview.comment
        self.team.host.review(preview.pull, "grace")
        self.team.merge(preview.pull)


def undone(plumb: str, seed: int) -> None:
    dice = random.Random(seed)
    stack = Stack(dice)
    changes = dice.choice(CHANGES)
    links = [stack.add_link(is_present=change != "add") for change in changes]
    # Without another link, the dependency itself may come and go.
    if dice.random() < 0.5:
        stack.add_link()
    files = stack.files()
    added = [link for link in links if not link.is_present]
    for change, link in zip(changes, links, strict=True):
        link.is_present = change != "remove"
        link.sources += change == "repoint"
    removed = [link for link in links if not link.is_present]
    rollbacks = [Undoing.roll_back, Undoing.roll_back_with_early_approvals]
    undo = dice.choice([*rollbacks, Undoing.revert, Undoing.revert_without_approvals, Undoing.revert_on_a_review])
    print(f"  {', '.join(changes)}; {undo.__name__}", flush=True)

    with in_cloud(plumb, files) as (team, cloud):
        team.check_out()
        commit, expected = team.host.main, shape(team, cloud)
        assert team.roll_out(team.host.open(stack.files(), "ada")), team.failures()
        things, earlier = cloud.things(), len(cloud.calls())
        team.by_review = True
        team.enable(team.host.main, is_combined=True)
        undoing = Undoing(team, commit, files)
        undo(undoing)
        team.settle(lambda: shape(team, cloud) == expected)
        calls = cloud.calls()[earlier:]
        print(f"  approvals: {dict(undoing.approvals)}, calls: {calls}", flush=True)

        found = shape(team, cloud)
        assert found == expected, f"the estates differ from the commit: {found}, not {expected}\n{team.failures()}"
        assert not team.failures(), team.failures()
        if len(changes) == 1:
            assert max(undoing.approvals.values(), default=0) <= 1, f"a layer needed several approvals: {undoing.approvals}"
        if undo in rollbacks:
            team.approve_waiting = undoing.approve
            assert team.roll_out(team.host.open(files, "ada")), team.failures()
            assert cloud.calls()[earlier:] == calls, "the revert after the rollback has changed objects"
        # A revert starts upstream like any merge, and so does a rollback that brings back an output.
        if undo in rollbacks and not removed:
            labels = tuple(link.name for link in added)
            faults = destroyed_in_use({name: it for name, it in things.items() if name.split(".")[1].startswith(labels)}, calls)
            assert not faults, faults
