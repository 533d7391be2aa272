"""The differences that compatibility.md and internals/differences.md list. Each rule here has an entry there."""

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

ACTIONS_OF_EVENTS = {"Create": "create", "Update": "update", "Destroy": "delete"}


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
    # The names of the blocks whose objects may be recorded with `prevent_destroy`.
    protected: set[str]

    @property
    def targets(self) -> tuple[str, ...]:
        flags = (flag.partition("=") for flag in self.step.flags)
        return tuple(value for name, _, value in flags if name == "-target")

    def masked(self) -> Pair:
        """The observations without the differences that leave the remote objects the same."""
        pair = copy.deepcopy(self.now)
        # Only OpenTofu checks the imports that no target needs.
        if self.targets and self.lacks_import_target(pair.theirs):
            pair.ours.plan_code = pair.theirs.plan_code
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
        # A failed destroy may also drop some that Terraform keeps, or leave their old values.
        if pair.ours.apply_code and "-destroy" in self.step.flags:
            for seen in pair:
                seen.state["resources"] = [it for it in seen.state.get("resources", []) if it["mode"] != "data"]
        self.hide_ignored_secrets(pair)
        hide_actions_after_provisioners(pair)
        hide_actions_before_replacements(pair)
        hide_unstarted_changes(pair)
        if settings.reference().is_opentofu:
            # Before a migration, OpenTofu runs on both sides.
            align_forgetting_changes(pair, pair if self.step.precedes_migration else [pair.theirs])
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
        if path.startswith("state_lock_"):
            # Terraform announces its lock only if that takes 400 ms, as on a busy machine.
            return False
        if path.startswith("outputs.") and differing_outputs(self.now):
            # `may_differ` judges the outputs themselves.
            return False
        if path.startswith("diagnostic"):
            # The programs have different warnings.
            return all(f"{command} diagnostic" in seen.message_keys for seen in self.now)
        if path.startswith("apply_") and f"{command} action_errored" in self.now.theirs.message_keys:
            # Terraform reports a change as failed if one of its actions fails.
            return False
        if path.startswith("planned_change.change.previous_resource"):
            moved = [it for it in masked.theirs.changes if "previous_resource" in it]
            if command == "apply" and masked.theirs.plan:
                # The apply of a saved plan does not announce plain moves again.
                return any(it["action"] != "move" for it in moved)
            return bool(moved)
        if path == "planned_change.change.reason":
            # Terraform gives some creates a reason to replace.
            return any("reason" in it and it["action"] != "create" for seen in masked for it in seen.changes)
        if path.startswith("refresh_") and self.targets and "-destroy" in self.step.flags:
            # `destroy -target` reads nothing for a target that does not exist, and only plumb refreshes dependents.
            return bool(masked.theirs.changes) and not all(re.search(r"\bdata\.", it) for it in self.targets)
        return is_shared_key(key)

    def protected_afterwards(self) -> set[str]:
        """The value of `protected` for the next step."""
        nodes = self.step.root.all_nodes()
        guarded = {node.name for node in nodes if Trait.GUARDED in node.traits and self.step.is_guarded}
        is_partial = self.now.ours.apply_code or self.targets or "-refresh-only" in self.step.flags
        return guarded | self.protected if is_partial else guarded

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
        # Only OpenTofu leaves an output that names a whole module with an untargeted, removed resource.
        if settings.reference().is_opentofu and theirs == their_old and self.leaves_removed_part_of_module():
            return True
        # OpenTofu skips the changes of an unchanged target's dependencies, and so their outputs.
        if settings.reference().is_opentofu and theirs == their_old and self.changes_only_dependencies():
            return True
        return ours == our_old and (
            (theirs == their_old and output in differing_outputs(self.before))
            # `destroy -target` does not evaluate outputs again.
            or (self.targets and "-destroy" in self.step.flags)
            # `-refresh-only` leaves an output that refers to a missing object.
            or ("-refresh-only" in self.step.flags and "null" in theirs)
            # Only OpenTofu records an output that names a whole module with untargeted resources.
            or (settings.reference().is_opentofu and self.leaves_out_part_of_module())
        )

    def changes_only_dependencies(self) -> bool:
        """Whether a targeted plan has changes, but none in a target."""
        changed = {without_keys(call.address) for call in planned_calls(self.now.theirs)}
        return bool(self.targets and changed) and not any(map(self.is_in_target, changed))

    def leaves_out_part_of_module(self) -> bool:
        """Whether no target needs some resource of a repeated module, which references name as a whole."""
        instances = [(node, without_keys(address)) for node, address, _ in self.step.root.instances()]
        modules = tuple(f"{address}." for node, address in instances if node.body and node.repeat is not None)
        parts = {address for node, address in instances if not node.body and address.startswith(modules)}
        left_out = parts - self.dependencies_of(filter(self.is_in_target, self.step.root.dependencies()))
        return bool(self.targets) and not all(map(self.is_in_target, left_out))

    def leaves_removed_part_of_module(self) -> bool:
        """Whether a targeted apply leaves a resource whose block is gone in a repeated module."""
        declared = self.step.root.dependencies()
        left = (address for address, _ in self.now.ours.objects() if re.match(r"module\.\w+\[", address))
        return bool(self.targets) and any(without_keys(address) not in declared for address in left)

    def dependencies_of(self, addresses: Iterable[str]) -> set[str]:
        """All that the configuration makes these nodes depend on."""
        dependencies = self.step.root.dependencies()
        return {dependency for address in addresses for dependency in dependencies[address]}

    def explanation(self, aspect: str, only_plumb: set[str]) -> str | None:
        """Names a listed difference after which the two sides have different objects."""
        if aspect == "planned actions" and not only_plumb and self.spares_former_dependents():
            return "destroy -target spares a former dependent"
        if aspect == "planned actions" and not only_plumb and self.keeps_deposed_in_modules():
            return "-target keeps the deposed objects of a module that a target depends on"
        if self.leaves_out_removed(aspect):
            return "since Terraform 1.16, a removed resource is no part of its module"
        if aspect == "planned actions" and self.deletes_removed_dependents():
            return "since Terraform 1.16, a removed target takes its removed dependents with it"
        if aspect in ("apply result", "calls", "invocations"):
            if self.invokes_once():
                return "an object that an earlier apply left deposed has no destroy actions"
            if self.invokes_for_former_keys():
                return "destroy actions with caller also run if a block gains or loses its keys"
        if aspect in ("apply result", "calls") and self.applies_dependencies_of_targets():
            return "-target applies the changes of a target's dependencies"
        if aspect in ("apply result", "calls", "recorded objects") and self.destroys_dependents_of_kept():
            return "destroy -target also destroys the dependents of an object that it forgets"
        if aspect == "recorded objects" and not only_plumb and self.forgets_dependents_of_targets():
            return "destroy -target also forgets the kept dependents of a target"
        if aspect == "kept objects" and self.keeps_marks():
            return "-refresh-only leaves more objects marked as kept"
        if aspect in ("plan result", "planned actions") and self.moves_outer_module():
            return "an implied move also applies to a module that only calls others"
        if aspect == "planned actions" and self.moves_into_recorded_module():
            return "an implied move also applies if the module's new address has other objects"
        if aspect == "planned actions" and self.plans_skipped_deletions():
            return "-target in a nested module can plan deletions that the apply skips"
        if aspect == "plan result" and "-refresh-only" in self.step.flags and self.lacks_import_target(self.now.ours):
            return "a refresh-only plan checks the targets of imports"
        if aspect == "plan result" and self.targets and self.lacks_import_target(self.now.ours) and "'to' expression" in self.now.ours.errors:
            return "a targeted plan checks the keys of all imports"
        if aspect == "plan result" and self.remembers_protection():
            return "prevent_destroy is remembered"
        if aspect in ("apply result", "calls") and self.finishes_replacements():
            return "-target finishes a replacement that it starts"
        if aspect == "recorded objects" and not only_plumb and self.drops_vanished_deposed():
            return "-target refreshes the deposed objects of dependencies"
        if aspect == "recorded objects" and only_plumb and self.keeps_refused_update():
            return "an update that fails on an unknown value keeps its record"
        if aspect == "recorded objects" and self.deposes_later():
            return "a replacement that fails before its create leaves the object current"
        if aspect == "recorded objects" and self.keeps_vanished_dependencies():
            return "destroy -target keeps the record of a vanished object that it evaluates"
        if self.follows_inherited_order(aspect, only_plumb):
            return "all instances inherit create_before_destroy"
        if aspect == "order" and self.follows_moved_dependencies(only_plumb):
            return "a recorded dependency on a moved resource orders deletions"
        if aspect == "calls" and self.refuses_vanished():
            return "a saved plan checks that its objects exist"
        if aspect == "calls" and self.holds_back_related():
            return "a failure holds back more of the related changes"
        if aspect == "recorded objects" and self.forgets_later():
            return "a failure can hold back the forgetting of an object"
        if aspect == "recorded objects" and not only_plumb and self.forgets_in_modules():
            return "a destroy forgets objects in modules without evaluating their arguments"
        return None

    def keeps_deposed_in_modules(self) -> bool:
        """Whether only OpenTofu plans to delete the deposed objects of untargeted resources in modules."""
        theirs, ours = (Counter(planned_calls(seen)) for seen in self.now)
        deposed = {address for address, it in self.before.ours.objects() if "deposed" in it and address.startswith("module.")}
        extra = theirs - ours
        return (
            settings.reference().is_opentofu
            and bool(self.targets and extra)
            and all(call.action == "delete" and call.address in deposed and not self.is_in_target(without_keys(call.address)) for call in extra)
        )

    def leaves_out_removed(self, aspect: str) -> bool:
        """Whether an older Terraform plans differently for a resource that has left its module."""
        reference = settings.reference()
        if reference.is_opentofu or reference.version >= (1, 16) or "-destroy" in self.step.flags:
            return False
        configured = self.step.root.dependencies()
        removed = {without_keys(address) for address, _ in self.before.ours.objects()} - configured.keys()
        modules = (re.match(r"(module\.\w+\.)*", address) for address in removed)
        if not any(module and module[0].rstrip(".") in configured for module in modules):
            return False
        theirs, ours = (set(planned_calls(seen)) for seen in self.now)
        if aspect == "planned actions":
            reads_later = any(call.action == "read" for call in theirs - ours)
            return reads_later or bool(self.targets and ours < theirs)
        # Only the outputs that depend on nothing but planned resources are planned.
        return bool(self.targets) and self.now.theirs.outputs.keys() != self.now.ours.outputs.keys()

    def deletes_removed_dependents(self) -> bool:
        """Whether an older Terraform only omits removed and deposed dependents of such targets."""
        reference = settings.reference()
        if reference.is_opentofu or reference.version >= (1, 16) or "-destroy" in self.step.flags:
            return False
        configured = self.step.root.dependencies()
        obsolete = {
            without_keys(address)
            for address, record in self.before.ours.objects()
            if "deposed" in record or without_keys(address) not in configured
        }
        targeted = set(filter(self.is_in_target, obsolete))
        dependencies = self.dependencies()

        def follows_target(change: str) -> bool:
            address, action = without_keys(change).split()[:2]
            is_dependent = not targeted.isdisjoint(reachable(dependencies, address))
            return action in ("delete", "remove") and address in obsolete and is_dependent

        theirs, ours = (set(facts.planned_actions(seen)) for seen in self.masked())
        return theirs < ours and all(map(follows_target, ours - theirs))

    def is_in_target(self, resource: str) -> bool:
        """Whether a target names an instance of a resource, or a module around it."""
        return f"{resource}.".startswith(tuple(f"{without_keys(target)}." for target in self.targets))

    def invokes_once(self) -> bool:
        """Whether only Terraform repeats a destroy action, for an instance that has deposed objects."""
        theirs, ours = (Counter(seen.invocations) for seen in self.now)
        deposed = {address for address, it in self.before.theirs.objects() if "deposed" in it}
        return any(
            line.startswith("action_start ")
            and line.split(" ")[2].endswith("Destroy")
            and line.split(" ")[3] in deposed
            and count > theirs[line.replace("action_start", "planned")] >= ours[line]
            for line, count in theirs.items()
        )

    def invokes_for_former_keys(self) -> bool:
        """Whether only plumb plans the destroy actions of a block that has gained or lost its keys."""
        theirs, ours = ({it for it in seen.invocations if it.startswith("planned")} for seen in self.now)
        nodes = {node.address: node for node in self.step.root.all_nodes()}
        resources = {it["resource"]["addr"]: it["resource"] for it in self.now.ours.changes}

        def has_former_key(line: str) -> bool:
            _, _, event, address, _ = line.split(" ")
            node = nodes[without_keys(resources[address]["resource"])]
            has_key = resources[address]["resource_key"] is not None
            uses_caller = any(trigger.uses_caller for trigger in node.triggers)
            return event.endswith("Destroy") and uses_caller and has_key == (node.repeat is None)

        return theirs < ours and all(map(has_former_key, ours - theirs))

    def applies_dependencies_of_targets(self) -> bool:
        """Whether only plumb changes dependencies of unchanged targets, or in other instances of their modules."""
        if not (settings.reference().is_opentofu and self.targets):
            return False
        theirs, ours = (set(calls_with(seen, "apply_start")) for seen in self.now)
        changed = {without_keys(it.address) for it in planned_calls(self.now.ours) if it.action != "delete"}
        targeted = set(filter(self.is_in_target, self.step.root.dependencies()))

        def is_skipped(address: str) -> bool:
            is_elsewhere = all(is_in_other_instance(address, target) for target in self.targets)
            return without_keys(address) in self.dependencies_of(targeted if is_elsewhere else targeted - changed)

        return theirs < ours and all(is_skipped(call.address) for call in ours - theirs)

    def destroys_dependents_of_kept(self) -> bool:
        """Whether OpenTofu only skips planned changes that depend on an object that is forgotten."""
        if not (settings.reference().is_opentofu and self.targets and "-destroy" in self.step.flags):
            return False
        theirs, ours = self.now
        their_calls, our_calls = (set(calls_with(seen, "apply_start")) for seen in self.now)
        their_objects, our_objects = ({address for address, _ in seen.objects()} for seen in self.now)
        planned = {it["resource"]["addr"] for it in theirs.changes}
        skipped = {call.address for call in our_calls - their_calls} | (their_objects - our_objects) & planned
        forgotten = {without_keys(it["resource"]["addr"]) for it in ours.changes if it["action"] == "remove"}
        dependencies = self.dependencies()
        depends = (forgotten & reachable(dependencies, without_keys(address)) for address in skipped)
        return bool(skipped) and their_calls <= our_calls and all(depends)

    def forgets_dependents_of_targets(self) -> bool:
        """Whether OpenTofu's destroy only keeps untargeted objects that it planned to forget."""
        if not (settings.reference().is_opentofu and self.targets and "-destroy" in self.step.flags):
            return False
        pair = self.masked()
        theirs, ours = (set(facts.recorded_objects(seen)) for seen in pair)
        planned = {it["resource"]["addr"] for it in pair.theirs.changes if it["action"] == "remove"}
        targets = tuple(target + end for target in self.targets for end in ".[")
        untargeted = {address for address in planned if not f"{address}.".startswith(targets)}
        return {fact.split()[0] for fact in theirs - ours} <= untargeted

    def keeps_marks(self) -> bool:
        """Whether plumb's refresh only leaves marks that it had before, or adds those of untargeted instances."""
        theirs, ours = (set(facts.kept_objects(seen)) for seen in self.now)
        their_addresses, our_addresses = ({fact.split()[0] for fact in kept} for kept in (theirs, ours))
        earlier = {fact.split()[0] for fact in facts.kept_objects(self.before.ours)}
        configured = {address + key for node, address, key in self.step.root.instances() if node.traits & {Trait.KEPT, Trait.KEPT_UNREPLACED}}
        untargeted = configured - set(self.targets) if self.targets else set()
        return "-refresh-only" in self.step.flags and their_addresses < our_addresses and our_addresses - their_addresses <= earlier | untargeted

    def moves_outer_module(self) -> bool:
        """Whether a module with objects only in its children gains or loses `count` under OpenTofu."""
        if not settings.reference().is_opentofu:
            return False
        resources = self.before.theirs.state.get("resources", [])
        recorded = {it.get("module", "") for it in resources if it["instances"]}
        outer = {it[: found.start()] for it in recorded for found in re.finditer(r"\.module\.", it)}
        calls = {node.name: node for node in self.step.root.all_nodes()}
        for module in outer - recorded:
            name, _, key = module.rpartition(".")[2].partition("[")
            if name not in calls:
                continue
            repeat = calls[name].repeat
            if (key == "" and isinstance(repeat, int)) or (key == "0]" and repeat is None):
                return True
        return False

    def moves_into_recorded_module(self) -> bool:
        """Whether the plans differ only in a module that is recorded both with and without the key 0."""
        resources = self.before.theirs.state.get("resources", [])
        recorded = {it.get("module", "") for it in resources if it["instances"]}
        theirs, ours = (set(facts.planned_actions(seen)) for seen in self.now)
        split = tuple(module for module in recorded if f"{module}[0]" in recorded)
        return settings.reference().is_opentofu and bool(split) and all(fact.startswith(split) for fact in theirs ^ ours)

    def plans_skipped_deletions(self) -> bool:
        """Whether plumb only plans more deletions of removed blocks, and makes the same calls."""
        theirs, ours = (set(facts.planned_actions(seen)) for seen in self.now)
        return (
            any(target.count("module.") > 1 for target in self.targets)
            and theirs < ours
            and all(" delete delete_because_no_resource_config " in it for it in ours - theirs)
            and set(facts.calls(self.now.theirs)) == set(facts.calls(self.now.ours))
        )

    def lacks_import_target(self, seen: Observation) -> bool:
        """Whether one side refuses a plan in OpenTofu's dialect for an import that has no target."""
        root = self.step.root
        imported = set(re.findall(r"import {\n  to = (.*)", "\n".join(root.blocks)))
        return (
            settings.reference().is_opentofu
            and any(error in seen.errors for error in ("Configuration for import target does not exist", "Invalid import 'to' expression"))
            and not imported <= {address + key for _, address, key in root.instances()}
        )

    def remembers_protection(self) -> bool:
        """Whether plumb only refuses to delete protected objects whose blocks are gone."""
        errors = self.now.ours.errors.splitlines()
        refused = re.findall(r"Resource (\S+) had lifecycle.prevent_destroy set when", "\n".join(errors))
        origins = {it["resource"]["addr"]: it.get("previous_resource") for it in self.now.theirs.changes}
        configured = self.step.root.dependencies()

        def is_remembered(address: str) -> bool:
            recorded = (origins.get(address) or {"addr": address})["addr"]
            name = without_keys(recorded).rpartition(".")[2]
            return name in self.protected and without_keys(address) not in configured

        return len(refused) == len(errors) > 0 and all(map(is_remembered, refused))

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

    def keeps_refused_update(self) -> bool:
        """Whether OpenTofu alone has dropped objects that it could not update for an unknown argument."""
        theirs, ours = ({address for address, _ in seen.objects()} for seen in self.now)
        updated = {call.address for call in planned_calls(self.now.theirs) if call.action == "update"}
        is_refused = all("Configuration contains unknown value" in seen.errors for seen in self.now)
        return settings.reference().is_opentofu and is_refused and theirs < ours and ours - theirs <= updated

    def deposes_later(self) -> bool:
        """Whether only Terraform has deposed objects whose successors neither side has begun to create."""
        theirs, ours = ({(address, "deposed" in it) for address, it in seen.objects()} for seen in self.now)
        current = {address for address, is_deposed in ours - theirs if not is_deposed}
        started = {call.address for seen in self.now for call in calls_with(seen, "apply_start")}
        return bool(current) and theirs - ours == {(address, True) for address in current} and not current & started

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

    def keeps_vanished_dependencies(self) -> bool:
        """Whether only plumb still records vanished objects that a target's `prevent_destroy` may need."""
        drift, pair = self.step.drift, self.masked()
        if not ("-destroy" in self.step.flags and drift and drift.deletes):
            return False
        guarded = {without_keys(address) for node, address, _ in self.step.root.instances() if Trait.GUARDED in node.traits}
        needed = self.dependencies_of(filter(self.is_in_target, guarded))
        theirs, ours = (set(facts.recorded_objects(seen)) for seen in pair)
        return theirs < ours and all(
            without_keys(address) in needed and fnmatch.fnmatchcase(it["attributes"].get("name", ""), drift.names)
            for (address, it), fact in zip(pair.ours.objects(), facts.recorded_objects(pair.ours), strict=True)
            if fact not in theirs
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

    def follows_moved_dependencies(self, violations: set[str]) -> bool:
        """Whether plumb only deletes objects before the moved ones that their records depend on."""
        origins = {
            it["resource"]["addr"]: without_keys(it["previous_resource"]["addr"])
            for it in self.now.ours.changes
            if "previous_resource" in it
        }
        recorded: dict[str, set[str]] = defaultdict(set)
        for address, on in recorded_dependencies(self.before.ours):
            recorded[without_keys(address)].add(on)

        def is_reversed(violation: str) -> bool:
            found = re.fullmatch(r"(\S+) \(destroy\) did not wait for (\S+) \(destroy\)", violation)
            if not found or origins.get(found[2]) in (None, without_keys(found[2])):
                return False
            return origins[found[2]] in reachable(recorded, origins.get(found[1], without_keys(found[1])))

        return all(map(is_reversed, violations))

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
        return set(started[0] - started[1]) <= self.held_back()

    def forgets_later(self) -> bool:
        """Whether only plumb still records objects, because a failure holds back their forgetting."""
        theirs, ours = (set(facts.recorded_objects(seen)) for seen in self.masked())
        # The calls are the same, so the reference has forgotten any object that it lacks.
        unfinished = {call.address for call in self.held_back() | set(failed_calls(self.now.ours))}
        forgetting = {it["resource"]["addr"] for it in self.now.ours.changes if it["action"] in ("remove", "replace")}
        return theirs < ours and {fact.split()[0] for fact in ours - theirs} <= unfinished & forgetting

    def forgets_in_modules(self) -> bool:
        """Whether OpenTofu's destroy keeps records in modules whose arguments name deleted objects."""
        theirs, ours = self.now
        their_objects, our_objects = ({address for address, _ in seen.objects()} for seen in self.masked())
        left = their_objects - our_objects
        forgotten = {it["resource"]["addr"] for it in ours.changes if it["action"] == "remove"}
        return (
            settings.reference().is_opentofu
            and "-destroy" in self.step.flags
            and "Invalid index" in theirs.errors
            and bool(left)
            and all(address in forgotten and address.startswith("module.") for address in left)
        )

    def held_back(self) -> set[Call]:
        """The calls that plumb has not made, and that may wait for its failures."""
        ours = self.now.ours
        unmade = Counter(planned_calls(ours)) - Counter(calls_with(ours, "apply_start"))
        return waiting_for(failed_calls(ours), unmade, self.dependencies())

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


def hide_actions_after_provisioners(pair: Pair) -> None:
    """Drops the actions that only Terraform invokes after a provisioner has failed."""
    failed = [call.address for call in calls_with(pair.ours, "apply_errored") if call.action == "create"]
    drop_invocations(pair.theirs, pair.ours, "AfterCreate", failed)


def hide_actions_before_replacements(pair: Pair) -> None:
    """Drops the actions that only plumb has invoked, because they precede a replacement's deletion."""
    if not pair.ours.apply_code:
        return
    replaced = (it["resource"]["addr"] for it in pair.theirs.changes if it["action"] == "replace")
    started = calls_with(pair.theirs, "apply_start")
    stopped = [it for it in replaced if Call(it, "delete") in started and Call(it, "create") not in started]
    drop_invocations(pair.ours, pair.theirs, "BeforeCreate", stopped)


def drop_invocations(seen: Observation, other: Observation, event: str, addresses: list[str]) -> None:
    """Drops one side's actions for an event of these instances, if the other has started none."""

    def started(side: Observation, address: str) -> list[str]:
        return [it for it in side.invocations if it.startswith("action_") and f" {event} {address} " in it]

    dropped = {line for it in addresses if not started(other, it) for line in started(seen, it)}
    if dropped:
        seen.invocations = [line for line in seen.invocations if line not in dropped]
        for side in seen, other:
            side.message_keys = [key for key in side.message_keys if " action_" not in key]


def hide_unstarted_changes(pair: Pair) -> None:
    """Drops the changes that only Terraform announces before an action that then fails."""
    if not pair.ours.apply_code:
        return
    started, completed = (
        Counter(calls_with(pair.theirs, event)) - Counter(calls_with(pair.ours, event))
        for event in ("apply_start", "apply_complete")
    )
    for call in set(triggering_calls(pair.ours, "planned", "Before")):
        if started[call] == 1 and not completed[call]:
            pair.theirs.events.remove(["apply_start", *call])
            for seen in pair:
                seen.message_keys = [key for key in seen.message_keys if " apply_" not in key]


def align_forgetting_changes(pair: Pair, of_opentofu: Iterable[Observation]) -> None:
    """Hides OpenTofu's reasons for forgetting, and its names for a replacement that forgets."""
    forgotten = set()
    for change in (change for seen in of_opentofu for change in seen.changes):
        reason = change.get("reason", "")
        if reason.startswith("forgot_because_"):
            forgotten.add(change["resource"]["addr"])
        elif reason and change["action"] in ("noop", "move", "import"):
            change["action"] = "replace"
    for seen in pair:
        for change in seen.changes:
            if change["action"] == "remove" and change["resource"]["addr"] in forgotten:
                change.pop("reason", None)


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


def triggering_calls(seen: Observation, kind: str, when: str) -> list[Call]:
    """The calls that have an action "Before" or "After" them, with a message of this kind."""
    found = (re.match(rf"{kind} \S+ {when}(\w+) (\S+)", line) for line in seen.invocations)
    return [Call(it[2], ACTIONS_OF_EVENTS[it[1]]) for it in found if it]


def failed_calls(seen: Observation) -> list[Call]:
    """The calls that have failed, or whose action has."""
    return [
        *calls_with(seen, "apply_errored"),
        *triggering_calls(seen, "action_errored", "Before"),
        *triggering_calls(seen, "action_errored", "After"),
    ]


def planned_calls(seen: Observation) -> Iterator[Call]:
    """The planned calls. In Terraform's dialect, forgetting an object is ordered like a deletion."""
    calls = {"replace": ["delete", "create"], "remove": [] if settings.reference().is_opentofu else ["delete"]}
    for change in seen.changes:
        actions = calls.get(change["action"], [change["action"]])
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


def is_in_other_instance(address: str, target: str) -> bool:
    """Whether two addresses are in different instances of one module call."""
    calls = zip(*(re.findall(r"module\.[^.]+", it) for it in (address, target)), strict=False)
    return next((without_keys(own) == without_keys(other) for own, other in calls if own != other), False)


def value_of(output: str, seen: Observation) -> str:
    return json.dumps(seen.recorded_outputs.get(output, {}).get("value"), sort_keys=True)


def differing_outputs(pair: Pair) -> set[str]:
    theirs, ours = (set(facts.recorded_outputs(seen)) for seen in pair)
    return {fact.split()[0] for fact in theirs ^ ours}


def recorded_dependencies(seen: Observation) -> set[tuple[str, str]]:
    return {(address, on) for address, it in seen.objects() for on in it.get("dependencies", [])}


def created_first(seen: Observation) -> set[str]:
    return {address for address, it in seen.objects() if it.get("create_before_destroy")}
