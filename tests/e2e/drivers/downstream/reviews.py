"""Merges a reviewed pull request, and judges what is applied on the review alone.

The oracle is the estates' objects. Whatever no review has covered leaves a trace in them: the
word UNREVIEWED, or the random ID of an object that a person's approval or the CLI has created.
"""

import json
import random
import re
from collections.abc import Callable

from team import COVERED_BY, Objects, Preview, Team, action

UNREVIEWED = "UNREVIEWED"
# The files of each estate that no pull request edits.
NOTES = {
    "note.tf": 'variable "note" {}\nlocals { note = "plain" }\n',
    "note.auto.tfvars": 'note = "plain"\n',
    "note.txt": "plain",
    "note_output.tf": 'output "note" { value = "plain" }\n',
}


def ids(objects: Objects) -> set[str]:
    return {attributes["id"] for attributes in objects.values()}


class ReviewedMerge:
    def __init__(self, team: Team, preview: Preview, dice: random.Random) -> None:
        assert preview.is_green, preview.comment
        self.team, self.preview, self.dice = team, preview, dice
        self.unreviewed = {UNREVIEWED}
        # The text of each run that has asked for an approval, by estate.
        self.asked: dict[str, str] = {}
        self.changed_by_hand: set[str] = set()
        self.while_waiting: Callable[[str], None] = lambda estate: None
        team.host.review(preview.pull, "grace")

    def interferences(self) -> list[Callable[[], None]]:
        return [self.after_another_merge, self.after_another_merge, self.after_a_hotfix, self.with_a_hotfix_in_between]

    def undisturbed(self) -> None:
        self.merge()
        broken = {estate: text for estate, text in self.asked.items() if estate in self.preview.promised()}
        assert not broken, f"the comment said that a review is enough: {broken}\n{self.preview.comment}"
        if "planned after" not in self.preview.comment:
            assert not self.asked, f"nothing was deferred, but one review was not enough: {self.asked}\n{self.preview.comment}"
            shown = {estate for estate in self.team.estates if "```diff" in self.preview.section(estate)}
            assert shown == self.preview.promised(), self.preview.comment

    def after_another_merge(self) -> None:
        """An input changes that the comment does not show, because it is joined to an unknown value."""
        host = self.team.host
        name = self.dice.choice(list(NOTES))
        paths = [path for path in host.commits[host.main].files if path.endswith(f"/{name}")]
        assert self.team.roll_out(host.open(dict.fromkeys(paths, NOTES[name].replace("plain", UNREVIEWED)), "ada"))
        self.merge()

    def after_a_hotfix(self) -> None:
        """The first estate's plan differs from the reviewed one, so a person approves it."""
        self.team.check_out()
        first = self.first_changed()
        if (self.team.root / first).exists():
            self.apply_by_hand(first, 'resource "terraform_data" "hotfix" {}\n')
        self.merge()

    def with_a_hotfix_in_between(self) -> None:
        """The first estate's outputs change again after its apply, while a later estate waits for a person."""
        first = self.first_changed()
        later = [estate for estate in self.team.estates if estate != first and self.preview.section(estate)]
        self.team.check_out()
        if later and (self.team.root / later[0]).exists():
            self.apply_by_hand(later[0], 'resource "terraform_data" "hotfix" {}\n')

        def replace_all(waiting: str) -> None:
            if waiting != first and first not in self.changed_by_hand:
                self.changed_by_hand.add(first)
                self.apply_by_hand(first, "", *(f"-replace={address}" for _, address in self.team.objects(first)))

        self.while_waiting = replace_all
        self.merge()

    def first_changed(self) -> str:
        return next(estate for estate in self.team.estates if self.preview.section(estate))

    def apply_by_hand(self, estate: str, extra: str, *options: str) -> None:
        before = self.team.objects(estate)
        self.team.write(f"{estate}/hotfix.tf", extra)
        self.team.plumb(estate, "init")
        self.team.plumb(estate, "apply", "-auto-approve", *options)
        (self.team.root / estate / "hotfix.tf").unlink()
        self.unreviewed |= ids(self.team.objects(estate)) - ids(before)

    def approve(self, run: dict) -> None:
        estate = run["estate"]
        self.asked[estate] = self.team.api(f"/runs/{run['run']}?estate={estate}")["text"]
        self.while_waiting(estate)
        before = self.team.objects(estate)
        self.team.approve(run, "lin")
        self.unreviewed |= ids(self.team.objects(estate)) - ids(before)

    def merge(self) -> None:
        team, comment = self.team, self.preview.comment
        before = team.objects()
        usual, team.approve_waiting = team.approve_waiting, self.approve
        assert team.roll_out(self.preview.pull), team.failures()
        team.approve_waiting = usual
        print(f"  promised: {sorted(self.preview.promised())}, asked: {sorted(self.asked)}", flush=True)
        after = team.objects()
        for estate, address in before | after:
            old, new = before.get((estate, address)), after.get((estate, address))
            if old == new or estate in self.asked or estate in self.changed_by_hand:
                continue
            applied = action(old, new)
            is_shown = any(f"# {verb} {address}\n" in self.preview.section(estate) for verb in COVERED_BY[applied])
            assert is_shown, f"{estate} applied an action that the comment did not show: {applied} {address}\n{comment}"
            traces = self.unreviewed.intersection(re.findall(rf"{UNREVIEWED}|[0-9a-f]{{8}}(?:-[0-9a-f]{{4}}){{3}}-[0-9a-f]{{12}}", json.dumps(new)))
            assert not traces, f"{estate} applied a value that no review covers: {address} = {new}\n{comment}"
