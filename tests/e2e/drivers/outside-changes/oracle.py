"""The rules. They use only Terraform's plans, the live objects and what the story did."""

from collections import Counter
from dataclasses import dataclass, field

from edits import Edit, Kind, Leaf, leaves
from twin import Plan, Twin


@dataclass(frozen=True)
class Fault:
    kind: str
    address: str | None
    detail: str
    # How many lines the story had by then.
    step: int


@dataclass
class Change:
    """A person's edit of both twins of an object."""

    address: str
    edit: Edit
    # For each twin, the leaves that the edit added or removed, with their new counts.
    effects: dict[str, dict[Leaf, int]]
    # The leaves that it added to the provider's read.
    shown: Counter[Leaf] = field(default_factory=Counter)
    was_reported: bool = False

    def persists(self, twin: Twin) -> bool:
        if self.address not in twin.remotes:
            return False
        now = Counter(leaves(twin.live(self.address)))
        return all(now[leaf] == count for leaf, count in self.effects[twin.name].items())


class Oracle:
    def __init__(self, plumb: Twin, terraform: Twin, counts: Counter[str]) -> None:
        self.plumb = plumb
        self.terraform = terraform
        self.counts = counts
        # What happened, each line with the address that it concerns, if there is only one.
        self.lines: list[tuple[str | None, str]] = []
        self.faults: dict[tuple[str, str | None], Fault] = {}
        self.changes: dict[str, Change] = {}
        self.changed_by_service: set[str] = set()
        # Instances that are a part of another object, and whose read an outside change has altered.
        self.changed_parts: set[str] = set()
        # Whether a refresh-only apply has accepted the changes.
        self.accepted = False
        self.first_plan = Plan({}, set())
        self.last_plan = self.first_plan

    def note(self, text: str, address: str | None = None) -> None:
        self.lines.append((address, text))

    def fault(self, kind: str, address: str | None, detail: str) -> None:
        self.faults.setdefault((kind, address), Fault(kind, address, detail, len(self.lines)))

    def check_new_objects(self) -> None:
        self.first_plan = self.terraform.next_plan()
        assert not self.first_plan.changes, f"the configuration does not converge: {self.first_plan.changes}"
        self.check(self.first_plan)

    def check_outside_changes(self) -> None:
        """No apply has run since the first check, so each difference in a read comes from outside."""
        plan = self.terraform.next_plan()
        for address, before in self.first_plan.reads.items():
            after = plan.reads.get(address, Counter())
            if address in self.changes:
                self.changes[address].shown = after - before
            elif address not in self.terraform.remotes and after != before:
                self.changed_parts.add(address)
        self.check(plan)

    def check_after_apply(self) -> None:
        self.check(self.terraform.next_plan())

    def check_repaired(self) -> None:
        """Compares the live objects after an ordinary apply."""
        for address, change in self.changes.items():
            if (
                address in self.last_plan.changes
                and change.persists(self.plumb)
                and not change.persists(self.terraform)
            ):
                self.fault(
                    "an apply leaves a change that Terraform's repairs", address, "the live object still has the change"
                )

    def check(self, plan: Plan) -> None:
        self.last_plan = plan
        status, alarms = self.plumb.drift()
        if (status == 2) != bool(alarms):
            self.fault("the exit code contradicts the findings", None, f"exit code {status} with {alarms}")
        persisting = {address for address, change in self.changes.items() if change.persists(self.plumb)}
        self.check_repairs(plan.changes & (persisting | self.changed_parts), alarms)
        for address in sorted(persisting):
            if address not in plan.changes and not self.accepted:
                self.check_unrepaired(self.changes[address], plan, address in alarms)
        for address in sorted((plan.reads.keys() | alarms.keys()) - plan.changes - persisting - self.changed_parts):
            self.check_quiet(address, plan, alarms.get(address, []))

    def check_repairs(self, repairs: set[str], alarms: dict[str, list[str]]) -> None:
        planned = self.plumb.planned_addresses() if repairs else set()
        for address in sorted(repairs):
            self.counts["checks of a repair"] += 1
            if address not in planned:
                self.fault("a plan misses a change that Terraform repairs", address, "plumb plan has no change for it")
            elif address not in alarms:
                self.fault("a check misses a change that Terraform repairs", address, "no finding needs attention")

    def check_unrepaired(self, change: Change, plan: Plan, is_reported: bool) -> None:
        """A change that the provider reads, but that no plan repairs."""
        if not change.shown or not change.shown <= plan.reads.get(change.address, Counter()):
            return
        is_element = self.plumb.service.has_facts and change.edit.kind in (Kind.ADD, Kind.ADD_EMPTY)
        self.counts["checks of an added element"] += is_element
        shown = ", ".join(f"{'.'.join(path)} = {leaf!r}" for path, leaf in list(change.shown)[:3])
        detail = f"no finding needs attention, but Terraform reads {shown}"
        if is_reported:
            change.was_reported = True
        elif change.was_reported:
            self.fault("an apply hides a reported change", change.address, detail)
        elif is_element:
            self.fault("an added element is not reported", change.address, detail)

    def check_quiet(self, address: str, plan: Plan, alarms: list[str]) -> None:
        if address in self.changes:
            # A repair can leave traces, such as the defaults that the server added with the change.
            if plan.reads.get(address) != self.first_plan.reads[address]:
                return
            kind = "an alarm for a repaired object"
        elif address in self.changed_by_service:
            kind = "an alarm for an unset, computed value"
        else:
            kind = "an alarm without an outside change"
        self.counts["checks of a quiet object"] += 1
        if alarms:
            self.fault(kind, address, f"plumb drift reports {', '.join(alarms)}")
