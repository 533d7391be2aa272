"""Finds the first difference between the two programs in a life."""

import contextlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from ..folder import Folder
from . import facts, listed, order
from .model import Life
from .observe import Observation, observe


@dataclass
class Difference:
    step: int
    aspect: str
    only_terraform: set[str]
    only_plumb: set[str]
    # The entry in the manual that explains it. The life cannot continue either way.
    listed_as: str | None

    def __str__(self) -> str:
        lines = [f"step {self.step + 1} differs in {self.aspect}"]
        for name, only in ("terraform", self.only_terraform), ("plumb", self.only_plumb):
            lines += [f"  only {name}: {' '.join(it.split())[:400]}" for it in sorted(only)[:3]]
        return "\n".join(lines)


def record(life: Life, terraform: Folder) -> list[Observation]:
    return list(observe(life, terraform, is_terraform=True))


def compare(life: Life, expected: list[Observation], plumb: Folder) -> Difference | None:
    """Runs the life under plumb until it departs from Terraform's record."""
    refused = {index for index, seen in enumerate(expected) if listed.is_refused(seen)}
    before = listed.Pair(Observation(), Observation())
    obsolete: set[tuple[str, str]] = set()
    protected: set[str] = set()
    with contextlib.closing(observe(life, plumb, is_terraform=False, unapplied=refused)) as actual:
        for index, (step, theirs, ours) in enumerate(zip(life, expected, actual, strict=True)):
            now = listed.Pair(theirs, ours)
            known = listed.Listed(step, before, now, obsolete, protected)
            for aspect, their_facts, our_facts in aspects(*known.masked()):
                if their_facts != our_facts:
                    only = their_facts - our_facts, our_facts - their_facts
                    return Difference(index, aspect, *only, known.explanation(aspect, only[1]))
            if index not in refused:
                before, obsolete = now, known.obsolete_afterwards()
                protected = known.protected_afterwards()
    return None


def aspects(theirs: Observation, ours: Observation) -> Iterator[tuple[str, set[str], set[str]]]:
    """The facts to compare, causes before effects."""

    def of(aspect: Callable[[Observation], Iterator[str]]) -> tuple[str, set[str], set[str]]:
        return aspect.__name__.replace("_", " "), set(aspect(theirs)), set(aspect(ours))

    is_accepted = ours.plan_code == 0 and listed.is_refused_needlessly(theirs)
    if theirs.plan_code != ours.plan_code and not is_accepted:
        yield of(facts.plan_result)
    if listed.is_refused(theirs):
        return
    yield from map(of, [facts.planned_actions, facts.output_actions])
    if theirs.plan:
        yield from map(of, [facts.planned_values, facts.planned_outputs, facts.drift])
    if theirs.apply_code != ours.apply_code:
        yield of(facts.apply_result)
    yield from map(of, [facts.calls, facts.replacement_order, facts.invocations])
    tolerated = order.violations(theirs.graph, theirs.events)
    yield "order", set(), order.violations(theirs.graph, ours.events) - tolerated
    yield from map(of, [facts.recorded_objects, facts.sensitive_paths, facts.recorded_outputs])
    yield of(facts.kept_objects)
    # In some lives, only plumb saves its plans.
    if bool(theirs.plan) == bool(ours.plan):
        yield of(facts.message_keys)
