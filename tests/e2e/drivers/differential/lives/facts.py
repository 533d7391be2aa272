"""The aspects of an observation that are compared, each as lines of text."""

import json
from collections import Counter
from collections.abc import Iterator
from typing import Any

from .observe import Observation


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


def drift(seen: Observation) -> Iterator[str]:
    for it in seen.plan.get("resource_drift", []):
        if it["change"]["actions"] != ["no-op"]:
            yield fact(it["address"], it["change"]["actions"], it["change"]["after"])


def calls(seen: Observation) -> Iterator[str]:
    started = Counter(fact(*call) for kind, *call in seen.events if kind == "apply_start")
    return (fact(call, count) for call, count in started.items() if not call.endswith(" read"))


def invocations(seen: Observation) -> Iterator[str]:
    return (fact(line, count) for line, count in Counter(seen.invocations).items())


def message_keys(seen: Observation) -> Iterator[str]:
    return iter(seen.message_keys)


def replacement_order(seen: Observation) -> Iterator[str]:
    """A direct apply announces both kinds of replacement alike, so the calls must show the kind."""
    changes = Counter(it["resource"]["addr"] for it in seen.changes)
    for it in seen.changes:
        address = it["resource"]["addr"]
        # Events do not distinguish the deletion of an object that was deposed earlier.
        if it["action"] == "replace" and changes[address] == 1:
            started = [event[2] for event in seen.events if event[:2] == ["apply_start", address]]
            yield fact(address, started)


def recorded_objects(seen: Observation) -> Iterator[str]:
    for address, it in seen.objects():
        values = {key: value for key, value in it["attributes"].items() if value is not None}
        yield fact(address, "(deposed)" * ("deposed" in it), it.get("status", ""), values)


def kept_objects(seen: Observation) -> Iterator[str]:
    return (fact(address, it["attributes"]["id"]) for address, it in seen.objects() if it.get("skip_destroy"))


def sensitive_paths(seen: Observation) -> Iterator[str]:
    for address, it in seen.objects():
        if "deposed" not in it:
            yield from (fact(address, path) for path in it.get("sensitive_attributes", []))


def recorded_outputs(seen: Observation) -> Iterator[str]:
    for name, it in seen.recorded_outputs.items():
        yield fact(name, [it["value"]], it.get("sensitive", False))
