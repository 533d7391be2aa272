"""Finds the first difference between the two programs in a life."""

import contextlib
import json
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from ..folder import Folder
from . import order
from .model import Life
from .observe import Observation, instance_address, observe


@dataclass
class Difference:
    step: int
    aspect: str
    only_terraform: set[str]
    only_plumb: set[str]

    def __str__(self) -> str:
        lines = [f"step {self.step + 1} differs in {self.aspect}"]
        for name, facts in ("terraform", self.only_terraform), ("plumb", self.only_plumb):
            lines += [f"  only {name}: {' '.join(it.split())[:400]}" for it in sorted(facts)[:3]]
        return "\n".join(lines)


def record(life: Life, terraform: Folder) -> list[Observation]:
    return list(observe(life, terraform, is_terraform=True))


def compare(life: Life, expected: list[Observation], plumb: Folder) -> Difference | None:
    """Runs the life under plumb until it departs from Terraform's record."""
    refused = {index for index, seen in enumerate(expected) if seen.plan_code}
    with contextlib.closing(observe(life, plumb, is_terraform=False, unapplied=refused)) as actual:
        for index, (theirs, ours) in enumerate(zip(expected, actual, strict=True)):
            for aspect, their_facts, our_facts in aspects(theirs, ours):
                if their_facts != our_facts:
                    only = their_facts - our_facts, our_facts - their_facts
                    return Difference(index, aspect, *only)
    return None


def aspects(theirs: Observation, ours: Observation) -> Iterator[tuple[str, set[str], set[str]]]:
    """The facts to compare, causes before effects."""

    def of(facts: Callable[[Observation], Iterator[str]]) -> tuple[str, set[str], set[str]]:
        return facts.__name__.replace("_", " "), set(facts(theirs)), set(facts(ours))

    # compatibility.md lists the cycles that only Terraform has.
    if theirs.plan_code != ours.plan_code and "Error: Cycle" not in theirs.errors:
        yield of(plan_result)
    if theirs.plan_code:
        return
    yield from map(of, [planned_actions, output_actions])
    if theirs.plan:
        yield from map(of, [planned_values, planned_outputs])
    if theirs.apply_code != ours.apply_code:
        yield of(apply_result)
    yield of(calls)
    tolerated = order.violations(theirs.graph, theirs.events)
    yield "order", set(), order.violations(theirs.graph, ours.events) - tolerated
    yield from map(of, [recorded_objects, recorded_outputs])


def fact(*parts: object) -> str:
    return " ".join(it if isinstance(it, str) else json.dumps(it, sort_keys=True) for it in parts)


def marked(mask: Any, path: str = "") -> list[str]:
    """The paths at which a mask such as `after_unknown` is true."""
    if isinstance(mask, dict | list):
        items = sorted(mask.items()) if isinstance(mask, dict) else enumerate(mask)
        return [found for key, inner in items for found in marked(inner, f"{path}.{key}")]
    return [path] if mask else []


def plan_result(seen: Observation) -> Iterator[str]:
    yield fact("exit code", seen.plan_code, seen.errors if seen.plan_code else "")


def apply_result(seen: Observation) -> Iterator[str]:
    yield fact("exit code", seen.apply_code, seen.errors)


def planned_actions(seen: Observation) -> Iterator[str]:
    for it in seen.changes:
        origin = it.get("previous_resource", {}).get("addr") or it.get("importing")
        # Terraform gives some creates a reason to replace.
        reason = it.get("reason") if it["action"] != "create" else None
        yield fact(it["resource"]["addr"], it["action"], reason, origin)


def output_actions(seen: Observation) -> Iterator[str]:
    return (fact(name, action) for name, action in seen.outputs.items() if action != "noop")


def planned_values(seen: Observation) -> Iterator[str]:
    for it in seen.plan.get("resource_changes", []):
        change = it["change"]
        if change["actions"] == ["no-op"]:
            continue
        name = it["address"] + (" (deposed)" if "deposed" in it else "")
        yield fact(name, change["actions"], (change["before"] or {}).get("id"))
        for attribute, value in (change["after"] or {}).items():
            yield fact(name, attribute, "=", [value])
        for mask in "after_unknown", "after_sensitive":
            yield fact(name, mask, marked(change.get(mask)))


def planned_outputs(seen: Observation) -> Iterator[str]:
    for name, it in seen.plan.get("output_changes", {}).items():
        if it["actions"] != ["no-op"]:
            yield fact(name, it["actions"], [it.get("after")], marked(it.get("after_unknown")))


def calls(seen: Observation) -> Iterator[str]:
    started = Counter(fact(*call) for kind, *call in seen.events if kind == "apply_start")
    return (fact(call, count) for call, count in started.items() if not call.endswith(" read"))


def recorded_objects(seen: Observation) -> Iterator[str]:
    for resource in seen.state.get("resources", []):
        for it in resource["instances"]:
            name = instance_address(resource, it) + (" (deposed)" if "deposed" in it else "")
            values = {key: value for key, value in it["attributes"].items() if value is not None}
            yield fact(name, it.get("status", ""), values)


def recorded_outputs(seen: Observation) -> Iterator[str]:
    for name, it in seen.state.get("outputs", {}).items():
        yield fact(name, [it["value"]], it.get("sensitive", False))
