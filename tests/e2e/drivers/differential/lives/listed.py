"""The differences that docs/reference/compatibility.md lists. Each rule here has an entry there."""

import copy
import fnmatch
import itertools
import json
import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import NamedTuple

from .. import settings
from . import facts
from .model import Step, Trait
from .observe import Json, Observation, instance_address
from .order import reachable

ACTIONS_OF_EVENTS = {"BeforeCreate": "create", "BeforeUpdate": "update", "BeforeDestroy": "delete"}


class Call(NamedTuple):
    address: str
    action: str


class Pair(NamedTuple):
    theirs: Observation
    ours: Observation


def is_refused(theirs: Observation) -> bool:
    return theirs.plan_code != 0 or is_refused_needlessly(theirs)


def is_refused_needlessly(theirs: Observation) -> bool:
    """Whether Terraform has changed nothing, with an error that plumb need not have."""
    if "Moved resource instances excluded" in theirs.errors:
        excluded = re.findall(r'-target="(.*)"', theirs.errors)
        return all(re.search(r"\bdata\.", address) for address in excluded)
    return "Error: Cycle" in theirs.errors or "non-applyable plan" in theirs.errors


@dataclass
class Listed:
    """Recognises the listed differences of one step."""

    step: Step
    before: Pair
    now: Pair
    # Pairs of an instance and a dependency that only Terraform has kept through an empty update.
    obsolete: set[tuple[str, str]]

    @property
    def targets(self) -> tuple[str, ...]:
        flags = (flag.partition("=") for flag in self.step.flags)
        return tuple(value for name, _, value in flags if name == "-target")

    def masked(self) -> Pair:
        """The observations without the differences that leave the remote objects the same."""
        pair = copy.deepcopy(self.now)
        outputs = [name for name in differing_outputs(self.now) if self.may_differ(name)]
        # Only Terraform announces a change whose arguments have stayed unknown.
        unknown = re.findall(r"configuration for (\S+) still contains unknown", pair.theirs.errors)
        for seen in pair:
            seen.events = [it for it in seen.events if it[1] not in unknown or it[2] == "delete"]
            # An object is deposed with its recorded values.
            for _, it in seen.objects():
                if "deposed" in it:
                    it["attributes"].pop("tags", None)
            for name in differing_outputs(self.before):
                seen.outputs.pop(name, None)
                seen.plan.get("output_changes", {}).pop(name, None)
            for name in outputs:
                seen.state.get("outputs", {}).pop(name, None)
            # Data sources take no part in moves, and only plumb's destroy plan shows moves.
            for change in seen.changes:
                if change["action"] == "read" or "-destroy" in self.step.flags:
                    change.pop("previous_resource", None)
        # A targeted or failed apply may keep records of data sources that Terraform drops.
        if self.targets or pair.ours.apply_code:
            drop_extra_data(pair.ours, pair.theirs)
        # A failed destroy may also drop some that Terraform keeps.
        if pair.ours.apply_code and "-destroy" in self.step.flags:
            drop_extra_data(pair.theirs, pair.ours)
        self.hide_ignored_secrets(pair)
        self.hide_actions_after_provisioners(pair)
        hide_unstarted_changes(pair)
        hide_actions_of_empty_updates(pair)
        align_forgetting_changes(pair)
        for seen in pair:
            seen.message_keys = [key for key in seen.message_keys if self.compares_key(key, pair)]
            # Only Terraform 1.16 and plumb have this attribute.
            for change in seen.plan.get("resource_changes", []):
                if (change["change"]["after"] or {}).get("store", True) is None:
                    del change["change"]["after"]["store"]
        if drift := pair.ours.plan.get("resource_drift"):
            drift[:] = [it for it in drift if not self.repeats_unaccepted(it)]
        lines = pair.theirs.graph.splitlines()
        pair.theirs.graph = "\n".join(it for it in lines if not self.is_obsolete_wait(it))
        return pair

    def hide_ignored_secrets(self, pair: Pair) -> None:
        """Restores the marks that Terraform loses in the ignored argument of a replacement."""
        nodes = self.step.root.all_nodes()
        ignoring = {node.address for node in nodes if Trait.IGNORE_CHANGES in node.traits}
        theirs, ours = (
            {
                it["address"]: it["change"]["after_sensitive"]
                for it in seen.plan.get("resource_changes", [])
                if f"{it['type']}.{it['name']}" in ignoring
                and sorted(it["change"]["actions"]) == ["create", "delete"]
            }
            for seen in pair
        )
        for address, name in itertools.product(theirs.keys() & ours.keys(), ("input", "tags")):
            shown, hidden = theirs[address].get(name), ours[address].get(name)
            if set(facts.marked(shown)) < set(facts.marked(hidden)):
                theirs[address][name] = hidden

    def compares_key(self, key: str, masked: Pair) -> bool:
        command, path = key.split(" ")
        if path.startswith("diagnostic"):
            # The programs have different warnings.
            return all(f"{command} diagnostic" in seen.message_keys for seen in self.now)
        if path.startswith("apply_") and f"{command} action_errored" in self.now.theirs.message_keys:
            # Terraform reports a change as failed if one of its actions fails.
            return False
        if path.startswith("planned_change.change.previous_resource"):
            return any("previous_resource" in change for change in masked.theirs.changes)
        if path.startswith("refresh_") and self.targets and "-destroy" in self.step.flags:
            # `destroy -target` reads nothing for a target that does not exist.
            return bool(masked.theirs.changes)
        return is_shared_key(key)

    def hide_actions_after_provisioners(self, pair: Pair) -> None:
        """Drops the actions that only Terraform invokes after a provisioner has failed."""
        if not self.step.failing.startswith("create"):
            return
        tainted = {address for address, it in pair.ours.objects() if it.get("status") == "tainted"}
        for seen in pair:
            seen.message_keys = [key for key in seen.message_keys if " action_" not in key]
            seen.invocations = [
                line
                for line in seen.invocations
                if not any(f" AfterCreate {address} " in line for address in tainted)
            ]

    def obsolete_afterwards(self) -> set[tuple[str, str]]:
        """The value of `obsolete` for the next step."""
        theirs = self.now.theirs
        updated = {it["resource"]["addr"] for it in theirs.changes if it["action"] == "update"}
        uncalled = updated - {call.address for call in calls_with(theirs, "apply_start")}
        ours = recorded_dependencies(self.now.ours)
        # An update that a failure or a target has skipped drops nothing from plumb's record.
        if theirs.apply_code or self.targets:
            uncalled &= {address for address, _ in recorded_dependencies(self.before.ours) - ours}
        configured = self.step.root.dependencies()
        return {
            (address, on)
            for address, on in recorded_dependencies(theirs) - ours
            if (address in uncalled or (address, on) in self.obsolete)
            and on not in configured.get(without_keys(address), ())
        }

    def is_obsolete_wait(self, line: str) -> bool:
        """Whether a line of Terraform's graph is an edge for an obsolete dependency."""
        ends = re.findall(r'"\[root\] (\S+)(?: \(destroy[^)]*\))?"', line.replace("\\", ""))
        return any(
            (address, without_keys(on)) in self.obsolete
            and without_keys(on) not in self.step.root.dependencies().get(without_keys(address), ())
            for address, on in itertools.permutations(ends, 2)
        )

    def repeats_unaccepted(self, drift: Json) -> bool:
        """Whether a refresh shows a target's retagging again, which both sides have recorded."""
        address, change = drift["address"], drift["change"]
        is_named = address in self.targets or re.sub(r"\[[^[]*]$", "", address) in self.targets
        if not (is_named and "-refresh-only" in self.step.flags and change["after"]):
            return False
        tags = change["after"].get("tags")
        recorded = [
            it["attributes"].get("tags")
            for seen in self.before
            for at, it in seen.objects()
            if at == address and "deposed" not in it
        ]
        return bool(
            tags
            and tags["v"].endswith("+")
            and recorded == [tags, tags]
            and change["before"] | {"tags": tags} == change["after"]
        )

    def may_differ(self, output: str) -> bool:
        theirs, ours = (value_of(output, seen) for seen in self.now)
        their_old, our_old = (value_of(output, seen) for seen in self.before)
        # Root outputs use the values that the apply returned.
        if '""' in ours and theirs.replace('""', "null") == ours.replace('""', "null"):
            return True
        return ours == our_old and (
            (theirs == their_old and output in differing_outputs(self.before))
            # `destroy -target` does not evaluate outputs again.
            or (self.targets and "-destroy" in self.step.flags)
            # `-refresh-only` leaves an output that refers to a missing object.
            or ("-refresh-only" in self.step.flags and "null" in theirs)
        )

    def explanation(self, aspect: str, only_plumb: set[str]) -> str | None:
        """Names a listed difference after which the two sides have different objects."""
        if aspect == "planned actions" and not only_plumb and self.spares_former_dependents():
            return "destroy -target spares a former dependent"
        if self.keeps_replaced_objects():
            return "destroy = false keeps the old object of every replacement"
        if self.deletes_replaced_objects():
            return "Terraform 1.16.0 can skip the deletion of a replacement"
        if aspect in ("apply result", "calls") and self.applies_dependencies_of_targets():
            return "-target applies the changes of a target's dependencies"
        if aspect == "calls" and self.announces_stopped_deletion():
            return "the messages for a change come after its before actions"
        if aspect == "planned actions" and self.plans_skipped_deletions():
            return "-target in a nested module can plan deletions that the apply skips"
        if aspect == "plan result" and self.checks_imports_of_refresh():
            return "a refresh-only plan checks the targets of imports"
        if aspect == "plan result" and self.remembers_protection():
            return "prevent_destroy is remembered"
        if aspect in ("apply result", "calls") and self.finishes_replacements():
            return "-target finishes a replacement that it starts"
        if aspect == "recorded objects" and not only_plumb and self.drops_vanished_deposed():
            return "-target refreshes the deposed objects of dependencies"
        if self.follows_inherited_order(aspect, only_plumb):
            return "all instances inherit create_before_destroy"
        if aspect == "calls" and self.refuses_vanished():
            return "a saved plan checks that its objects exist"
        if aspect == "calls" and self.holds_back_related():
            return "a failure holds back more of the related changes"
        return None

    def keeps_replaced_objects(self) -> bool:
        """Whether only Terraform deletes the old object of a block with `destroy = false`."""
        theirs, ours = (set(calls_with(seen, "apply_start")) for seen in self.now)
        kept = {node.address for node in self.step.root.all_nodes() if Trait.KEPT in node.traits}
        # With create_before_destroy, Terraform calls the deletion "remove", and then fails.
        replaced = {
            Call(it["resource"]["addr"], action)
            for it, action in itertools.product(self.now.theirs.changes, ("delete", "remove"))
            if it["action"] == "replace" and without_keys(it["resource"]["resource"]) in kept
        }
        deposed = {address for address, it in self.now.theirs.objects() if "deposed" in it}
        is_left = any(call.address in deposed for call in replaced)
        # Or it fails, because it has not deleted the object that it planned to delete.
        is_left |= bool(replaced) and "from DeleteThenCreate to" in self.now.theirs.errors
        return not settings.reference().is_opentofu and bool((replaced & theirs) - ours or is_left)

    def deletes_replaced_objects(self) -> bool:
        """Whether only plumb tries to delete the old object of a replacement that both have made."""
        reference = settings.reference()
        if reference.is_opentofu or reference.version != (1, 16):
            return False
        theirs, ours = (calls_with(seen, "apply_start") for seen in self.now)
        replaced = {it["resource"]["addr"] for it in self.now.theirs.changes if it["action"] == "replace"}
        deletions = (Call(address, "delete") for address in replaced if Call(address, "create") in theirs)
        return any(ours.count(call) > theirs.count(call) for call in deletions)

    def applies_dependencies_of_targets(self) -> bool:
        """Whether only plumb makes planned changes of resources that no target names."""
        theirs, ours = (set(calls_with(seen, "apply_start")) for seen in self.now)
        extra = ours - theirs
        names_none = all(not call.address.startswith(self.targets) for call in extra)
        is_targeted = settings.reference().is_opentofu and self.targets
        return bool(is_targeted and extra and theirs <= ours and names_none)

    def announces_stopped_deletion(self) -> bool:
        """Whether Terraform only announces deletions that an action stops, beside deposed objects."""
        theirs, ours = (Counter(calls_with(seen, "apply_start")) for seen in self.masked())
        failures = [line for line in self.now.ours.invocations if line.startswith("action_errored")]
        stopped = {Call(line.split(" ")[3], "delete") for line in failures if " BeforeDestroy " in line}
        return not ours - theirs and set(theirs - ours) <= stopped

    def plans_skipped_deletions(self) -> bool:
        """Whether plumb only plans more deletions of removed blocks, and makes the same calls."""
        theirs, ours = (set(facts.planned_actions(seen)) for seen in self.now)
        return (
            any(target.count("module.") > 1 for target in self.targets)
            and theirs < ours
            and all(" delete delete_because_no_resource_config " in it for it in ours - theirs)
            and set(facts.calls(self.now.theirs)) == set(facts.calls(self.now.ours))
        )

    def checks_imports_of_refresh(self) -> bool:
        is_refresh = settings.reference().is_opentofu and "-refresh-only" in self.step.flags
        return is_refresh and "Configuration for import target does not exist" in self.now.ours.errors

    def remembers_protection(self) -> bool:
        """Whether plumb refuses to delete an object that was protected when it was last applied."""
        return "had lifecycle.prevent_destroy set when it was last applied" in self.now.ours.errors

    def spares_former_dependents(self) -> bool:
        """Whether only Terraform deletes objects that no block or record ties to a deleted one."""
        if not self.targets or "-destroy" not in self.step.flags:
            return False
        theirs, ours = ({it["resource"]["addr"] for it in seen.changes} for seen in self.now)
        deleted = set(map(without_keys, [*ours, *self.targets]))
        configured, records = self.step.root.dependencies(), dict(self.before.ours.objects())
        return theirs > ours and all(
            without_keys(address) in configured
            and deleted.isdisjoint(configured[without_keys(address)])
            and deleted.isdisjoint(records.get(address, {}).get("dependencies", []))
            for address in theirs - ours
        )

    def drops_vanished_deposed(self) -> bool:
        """Whether only Terraform still records deposed objects that were deleted outside."""
        drift, (theirs, ours) = self.step.drift, self.masked()
        if not (self.targets and drift and drift.deletes):
            return False
        shared = set(facts.recorded_objects(ours))
        return all(
            "deposed" in it and fnmatch.fnmatchcase(it["attributes"].get("name", ""), drift.names)
            for (_, it), fact in zip(theirs.objects(), facts.recorded_objects(theirs), strict=True)
            if fact not in shared
        )

    def finishes_replacements(self) -> bool:
        """Whether plumb only adds the creates of replaced objects that Terraform just deletes."""
        theirs, ours = self.now
        replaced = (it["resource"]["addr"] for it in theirs.changes if it["action"] == "replace")
        skipped = {
            (address, "create")
            for address in replaced
            if ["apply_complete", address, "delete"] in theirs.events
            and ["apply_start", address, "create"] not in theirs.events
        }
        differing = set(facts.calls(theirs)) ^ set(facts.calls(ours))
        calls = {tuple(call.split()[:2]) for call in differing}
        failed = {tuple(call) for kind, *call in ours.events if kind == "apply_errored"}
        has_same_result = theirs.apply_code == ours.apply_code
        return bool(
            self.targets
            and calls
            and calls <= skipped
            and (has_same_result or (failed and failed <= skipped))
        )

    def follows_inherited_order(self, aspect: str, only_plumb: set[str]) -> bool:
        """Whether the step deletes an object that only plumb records as created first."""
        theirs = self.now.theirs
        inherited = created_first(self.before.ours) - created_first(self.before.theirs)
        deleted = [
            change["resource"]["addr"]
            for change in theirs.changes
            if change["action"] in ("delete", "replace")
            and change.get("previous_resource", change["resource"])["addr"] in inherited
        ]
        if aspect == "order":
            return any(f"{it} (destroy" in violation for it in deleted for violation in only_plumb)
        # After a failure, the order decides which calls are still made.
        return bool(aspect == "calls" and theirs.apply_code and deleted)

    def refuses_vanished(self) -> bool:
        """Whether plumb fails before any call, because objects of an unrefreshed plan are gone."""
        ours = self.now.ours
        return (
            "-refresh=false" in self.step.flags
            and self.step.saves_plan
            and "(was present, now gone)" in ours.errors
            and not any(facts.calls(ours))
        )

    def holds_back_related(self) -> bool:
        """Whether both applies fail, and plumb only omits calls that may wait for its failures."""
        theirs, ours = self.masked()
        started = [Counter(calls_with(seen, "apply_start")) for seen in (theirs, ours)]
        if not (theirs.apply_code and ours.apply_code) or started[1] - started[0]:
            return False
        unmade = Counter(planned_calls(ours)) - started[1]
        failed = calls_with(ours, "apply_errored")
        return set(started[0] - started[1]) <= waiting_for(failed, unmade, self.dependencies())

    def dependencies(self) -> dict[str, set[str]]:
        """The configured and recorded dependencies of each resource, after the planned moves."""
        names: dict[str, set[str]] = defaultdict(set)
        for change in self.now.ours.changes:
            if origin := change.get("previous_resource"):
                names[without_keys(origin["addr"])].add(without_keys(change["resource"]["addr"]))
        found = defaultdict(set, self.step.root.dependencies())
        for address, record in self.before.ours.objects():
            resource = without_keys(address)
            for name in {resource, *names[resource]}:
                for dependency in record.get("dependencies", []):
                    found[name] |= {dependency, *names[dependency]}
        return found


def hide_unstarted_changes(pair: Pair) -> None:
    """Drops the changes that only Terraform announces before an action that then fails."""
    if not pair.ours.apply_code:
        return
    planned = [line.split(" ") for line in pair.ours.invocations if line.startswith("planned")]
    stopped = {Call(words[3], ACTIONS_OF_EVENTS.get(words[2], "")) for words in planned}
    stopped -= set(calls_with(pair.ours, "apply_start"))
    stopped -= set(calls_with(pair.theirs, "apply_complete"))
    if stopped & set(calls_with(pair.theirs, "apply_start")):
        pair.theirs.events = [it for it in pair.theirs.events if Call(it[1], it[2]) not in stopped]
        for seen in pair:
            seen.message_keys = [key for key in seen.message_keys if " apply_" not in key]


def hide_actions_of_empty_updates(pair: Pair) -> None:
    """Drops the actions around an update that has turned out to change nothing."""
    updated = {it["resource"]["addr"] for it in pair.theirs.changes if it["action"] == "update"}
    for address in updated - {call.address for seen in pair for call in calls_with(seen, "apply_start")}:
        lines = [it for it in pair.ours.invocations if it.startswith("action_") and f"Update {address} " in it]
        pair.ours.invocations = [line for line in pair.ours.invocations if line not in lines]
        for seen in pair if lines else []:
            seen.message_keys = [key for key in seen.message_keys if " action_" not in key]


def align_forgetting_changes(pair: Pair) -> None:
    """Hides OpenTofu's reasons for forgetting, and its names for a replacement that forgets."""
    forgotten = set()
    # Before a migration, OpenTofu runs on both sides.
    for change in pair.theirs.changes + pair.ours.changes:
        reason = change.get("reason", "")
        if reason.startswith("forgot_because_"):
            forgotten.add(change["resource"]["addr"])
        elif reason and change["action"] in ("noop", "move", "import") and settings.reference().is_opentofu:
            change["action"] = "replace"
    for seen in pair:
        for change in seen.changes:
            if change["action"] == "remove" and change["resource"]["addr"] in forgotten:
                change.pop("reason", None)
        if forgotten:
            seen.message_keys = [key for key in seen.message_keys if not key.endswith("change.reason")]


def is_shared_key(message_key: str) -> bool:
    """Whether both programs are expected to have a key of a message."""
    own = ["version.plumbline"]
    reference = settings.reference()
    if reference.is_opentofu:
        own += ["version.tofu", "version.terraform", "changes.forget", "changes.action_invocation"]
    if reference.is_opentofu or reference.version < (1, 16):
        own.append("changes.action_fail")
    return not message_key.endswith(tuple(own))


def calls_with(seen: Observation, event: str) -> list[Call]:
    calls = (Call(address, action) for kind, address, action in seen.events if kind == event)
    return [call for call in calls if call.action != "read"]


def planned_calls(seen: Observation) -> Iterator[Call]:
    for change in seen.changes:
        actions = ["delete", "create"] if change["action"] == "replace" else [change["action"]]
        yield from (Call(change["resource"]["addr"], action) for action in actions)


def waiting_for(
    failed: list[Call], unmade: Iterable[Call], dependencies: dict[str, set[str]]
) -> set[Call]:
    """The unmade calls that may wait for a failed one, directly or through each other."""

    def depends(call: Call, on: Call) -> bool:
        return without_keys(on.address) in reachable(dependencies, without_keys(call.address))

    def may_wait(call: Call, on: Call) -> bool:
        # A call waits for a dependent, or for its own instance, only if one of the two deletes.
        deletes = "delete" in (call.action, on.action)
        return depends(call, on) or (deletes and (call.address == on.address or depends(on, call)))

    pending, left = list(failed), set(unmade)
    found: set[Call] = set()
    while pending:
        awaited = pending.pop()
        waiting = {call for call in left - found if may_wait(call, awaited)}
        found |= waiting
        pending += waiting
    return found


def drop_extra_data(seen: Observation, other: Observation) -> None:
    """Drops the records of data sources that the other side lacks."""
    shared = {address for address, _ in other.objects()}
    for resource in seen.state.get("resources", []):
        if resource["mode"] == "data":
            kept = (it for it in resource["instances"] if instance_address(resource, it) in shared)
            resource["instances"] = list(kept)


def without_keys(address: str) -> str:
    return re.sub(r"\[.*?]", "", address)


def value_of(output: str, seen: Observation) -> str:
    return json.dumps(seen.recorded_outputs.get(output, {}).get("value"), sort_keys=True)


def differing_outputs(pair: Pair) -> set[str]:
    theirs, ours = (set(facts.recorded_outputs(seen)) for seen in pair)
    return {fact.split()[0] for fact in theirs ^ ours}


def recorded_dependencies(seen: Observation) -> set[tuple[str, str]]:
    return {(address, on) for address, it in seen.objects() for on in it.get("dependencies", [])}


def created_first(seen: Observation) -> set[str]:
    return {address for address, it in seen.objects() if it.get("create_before_destroy")}
