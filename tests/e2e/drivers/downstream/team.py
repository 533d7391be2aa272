"""A team that opens and merges pull requests, and the comparison of a comment with its merge."""

import contextlib
import dataclasses
import json
import os
import pathlib
import re
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator

sys.path.append(str(pathlib.Path(__file__).parents[1] / "review"))
import host
from server import ENDED, WAITING, Server

Files = dict[str, str]
# The attributes of each object, by its estate and address.
Objects = dict[tuple[str, str], dict]
# The actions that a comment may show for one that is applied. An unknown value may force less than it could.
COVERED_BY = {"create": {"create"}, "destroy": {"destroy"}, "replace": {"replace"}, "update": {"update", "replace"}}
# A deployment that has had no run for this long starts no more.
IDLE_SECONDS = 30


def project(estates: dict[str, list[str]], extra: str = "") -> Files:
    """A plumb.toml with these estates and their `depends_on`."""
    tables = (f'[estates.{name}]\ndirectory = "{name}"\ndepends_on = {json.dumps(on)}\n{extra}' for name, on in estates.items())
    return {"plumb.toml": '[store.dir]\npath = ".plumb"\n' + "".join(tables)}


def is_its_turn(run: dict) -> bool:
    """A removal can be approved while it waits for its readers, but would not end before them."""
    return run["status"] == WAITING and not run.get("waiting_for")


@dataclasses.dataclass
class Preview:
    pull: host.PullRequest
    is_green: bool
    comment: str

    def section(self, estate: str) -> str:
        parts = self.comment.split("<summary><code>")
        return next((part for part in parts if part.startswith(f"{estate}</code>")), "")

    def listed(self, estate: str, heading: str) -> list[str]:
        return "".join(re.findall(rf"{heading} .*:\n((?:  \S+\n)+)", self.section(estate))).split()

    def promised(self) -> set[str]:
        """The estates of which the comment says that a review is enough."""
        lines = [line for line in self.comment.splitlines() if "without another approval" in line]
        return set(re.findall(r"`(\w+)`", "".join(lines)))

    def covers(self, estate: str, address: str, action: str) -> bool:
        is_shown = any(f"# {verb} {address}\n" in self.section(estate) for verb in COVERED_BY[action])
        return is_shown or re.sub(r"\[.*?\]", "", address) in self.listed(estate, "planned after")


class Team(Server):
    """Applies merges without approvals or, with `by_review`, on their reviews. It approves any run that waits."""

    def __init__(self, plumb: str, folder: str, github: host.GitHub, variables: dict[str, str], settings: str) -> None:
        self.settings = settings
        self.estate_settings: dict[str, str] = {}
        self.by_review = False
        self.approve_waiting: Callable[[dict], object] = lambda run: self.approve(run, "lin")
        self.program, self.root, self.host = plumb, pathlib.Path(folder), github
        self.environment = {"PATH": os.environ["PATH"], "HOME": folder, "NO_COLOR": "1"} | variables
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        self.check_out()
        self.enable(github.main, is_combined=True)

    def enable(self, sha: str, is_combined: bool) -> None:
        self.estates = re.findall(r"\[estates\.(\w+)\]", self.host.commits[sha].files["plumb.toml"])
        self.configure(by_review=json.dumps(self.by_review), combined_status=json.dumps(is_combined))

    def write(self, name: str, text: str) -> None:
        """Adds the team's settings. The server may read a file at any time, so it is replaced whole."""
        if name.endswith("deployment.toml"):
            text = text.replace("[approvals]\n", f"[approvals]\nrequired = {json.dumps(self.by_review)}\n") + self.settings
            for estate, lines in self.estate_settings.items():
                text = text.replace(f"[estates.{estate}]\n", f"[estates.{estate}]\n{lines}")
        super().write(f"{name}.new", text)
        (self.root / f"{name}.new").replace(self.root / name)

    def restart(self) -> None:
        """A server that starts finishes interrupted requests, and runs the branch check."""
        self.__exit__()
        self.__enter__()

    def propose(self, files: Files, is_combined: bool = False) -> Preview:
        pull = self.host.open(files, "ada")
        self.enable(pull.head, is_combined)
        self.send(*self.host.pull_event(pull))
        return self.previewed(pull, 1 if is_combined else len(self.estates))

    def previewed(self, pull: host.PullRequest, contexts: int) -> Preview:
        """Waits for the statuses, and checks that none follows once they all have a result."""

        def first_verdict() -> list[tuple[str, str]] | None:
            sent = list(self.host.statuses.get(pull.head, []))
            prefixes = (sent[:count] for count in range(1, len(sent) + 1))
            return next((it for it in prefixes if len(dict(it)) == contexts and "pending" not in dict(it).values()), None)

        verdict = self.until("the statuses of a pull request", first_verdict)
        self.until("the end of all runs", lambda: all(run["status"] in ENDED for run in self.all_runs()))
        comment = self.until("a comment", lambda: pull.comments and "No result yet" not in pull.comments[0]["body"] and pull.comments[0])
        later = self.host.statuses[pull.head][len(verdict) :]
        assert set(later) <= set(dict(verdict).items()), f"a verdict came too early: {verdict}, then {later}"
        return Preview(pull, set(dict(verdict).values()) == {"success"}, comment["body"])

    def all_runs(self) -> list[dict]:
        return [run for estate in self.estates for run in self.runs(estate)]

    def roll_out(self, pull: host.PullRequest) -> bool:
        """Merges a pull request, and returns whether all its runs succeed."""
        self.enable(pull.head, is_combined=True)
        self.merge(pull)

        def state() -> str | None:
            runs = self.all_runs()
            for run in runs:
                if is_its_turn(run):
                    self.approve_waiting(run)
            status = dict(self.host.statuses.get(pull.merge_commit, [])).get("plumbline", "pending")
            return status if status != "pending" and all(run["status"] in ENDED for run in runs) else None

        return self.until("the end of a rollout", state) == "success"

    def has_result(self, sha: str) -> bool:
        return dict(self.host.statuses.get(sha, [])).get("plumbline", "pending") != "pending"

    def settle(self, is_done: Callable[[], bool]) -> None:
        """Approves what waits, until all runs have ended and `is_done` holds, or the deployment stays idle."""
        last_busy = time.monotonic()

        def is_settled() -> bool:
            nonlocal last_busy
            runs = self.all_runs()
            for run in runs:
                if is_its_turn(run):
                    self.approve_waiting(run)
            if any(run["status"] not in ENDED for run in runs):
                last_busy = time.monotonic()
                return False
            return (is_done() and runs == self.all_runs()) or time.monotonic() > last_busy + IDLE_SECONDS

        self.until("the end of all runs", is_settled)

    def failures(self) -> str:
        failed = [run for run in self.all_runs() if run["status"] == "failed"]
        return "\n".join(self.api(f"/runs/{run['run']}?estate={run['estate']}")["text"] for run in failed)

    def objects(self, *estates: str) -> Objects:
        self.check_out()
        found = {}
        for estate in (it for it in estates or self.estates if (self.root / it).exists()):
            for resource in json.loads(self.plumb(estate, "state", "pull") or "{}").get("resources", []):
                block = ".".join(resource[it] for it in ("module", "type", "name") if it in resource)
                for instance in resource["instances"] if resource["mode"] == "managed" else []:
                    key = f"[{json.dumps(instance['index_key'])}]" if "index_key" in instance else ""
                    found[estate, block + key] = without_empty(instance["attributes"])
        return found

    def check_merge(self, preview: Preview) -> dict[tuple[str, str], str]:
        """Merges a pull request, compares the result with its preview, and returns the applied actions."""
        before = self.objects()
        has_applied = self.roll_out(preview.pull)
        assert has_applied == preview.is_green, f"green: {preview.is_green}, applied: {has_applied}\n{preview.comment}\n{self.failures()}"
        if not has_applied:
            return {}
        after = self.objects()
        applied = {key: action(before.get(key), after.get(key)) for key in before | after if before.get(key) != after.get(key)}
        hidden = {key: (before.get(key), after.get(key)) for key, it in applied.items() if not preview.covers(*key, it)}
        assert not hidden, f"the comment neither showed nor deferred {hidden}\n{preview.comment}"
        return applied


def without_empty(value: object) -> object:
    """A refresh turns null into an empty collection, which is no action."""
    if isinstance(value, dict):
        return {name: without_empty(it) for name, it in value.items() if it not in (None, {}, [])}
    return [without_empty(it) for it in value] if isinstance(value, list) else value


def action(before: dict | None, after: dict | None) -> str:
    if before is None:
        return "create"
    if after is None:
        return "destroy"
    return "update" if before["id"] == after["id"] else "replace"


@contextlib.contextmanager
def deployed(plumb: str, files: Files, variables: dict[str, str] | None = None, settings: str = "", kind: type = host.GitHub) -> Iterator[Team]:
    """A team whose deployment has applied these files."""
    with kind({"plumb.toml": files["plumb.toml"]}) as github, tempfile.TemporaryDirectory() as folder:
        try:
            with Team(plumb, folder, github, variables or {}, settings) as team:
                assert team.roll_out(github.open(files, "ada")), team.failures()
                yield team
        finally:
            github.shutdown()
