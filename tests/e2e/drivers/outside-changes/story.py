"""One seed's story, which plumb and Terraform live on twin objects."""

import shlex
from collections import Counter
from pathlib import Path
from random import Random

from edits import Edit, Leaf, in_random_order, leaves, possible_edits
from oracle import Change, Oracle
from service import Rejected, Service
from twin import CommandFailed, Twin

# The apply that follows the outside changes. Consecutive seeds take these in turn.
APPLIES = (
    ("saved", "target"),
    ("saved",),
    ("saved", "replace"),
    ("-refresh=false",),
    ("target",),
    ("-refresh-only",),
    ("replace",),
    ("saved", "-refresh=false"),
    (),
    ("saved", "-refresh-only"),
)


class Abandoned(Exception):
    """The twins can no longer be compared."""


class Story:
    def __init__(self, service: Service, schemas: dict, seed: int, root: Path, counts: Counter[str]) -> None:
        self.service = service
        self.schemas = schemas
        self.counts = counts
        self.random = Random(seed)
        self.options = APPLIES[seed % len(APPLIES)]
        # In every seventh story, no person changes anything.
        self.changed_share = 0 if seed % 7 == 0 else 0.75
        # A person's change of a planned object may refuse the whole plan, so most stories avoid that.
        self.avoids_conflicts = seed % 3 != 0
        self.plumb = Twin("plumb", service, root)
        self.terraform = Twin("terraform", service, root)
        # Terraform goes first, so a failure of plumb is one that Terraform did not have.
        self.twins = (self.terraform, self.plumb)
        self.oracle = Oracle(self.plumb, self.terraform, counts)

    def run(self) -> None:
        with self.service.scope(self.plumb.scope), self.service.scope(self.terraform.scope):
            try:
                self.live()
            except CommandFailed as failure:
                if failure.program == "terraform":
                    raise Abandoned(failure) from failure
                self.oracle.fault("a command fails only with plumb", None, str(failure))

    def live(self) -> None:
        first = {
            "children": [self.random.randint(0, 2) for _ in range(self.service.copies)],
            "releases": [0] * self.service.copies,
            "unrelated": 0,
        }
        self.apply(first)
        self.oracle.check_new_objects()

        second = first if "-refresh-only" in self.options else self.edited(first)
        flags = self.choose_flags()
        addresses = self.some(sorted(self.terraform.remotes), self.changed_share)
        if "saved" in self.options:
            self.change_around_saved_plan(addresses, first, second, flags)
        else:
            self.change_by_person(addresses)
            self.change_by_service(sparing=addresses)
            self.oracle.check_outside_changes()
            self.apply(second, *flags)
        self.oracle.accepted = "-refresh-only" in flags
        self.oracle.check_after_apply()

        self.apply({**second, "unrelated": 2})
        self.oracle.check_repaired()
        self.oracle.check_after_apply()

    def some(self, items: list[str], share: float) -> list[str]:
        return [item for item in items if self.random.random() < share]

    def edited(self, variables: dict) -> dict:
        """Adds or removes children of most copies, and updates a few copies."""
        return {
            "children": [abs(count + self.random.choice((-1, 0, 1, 1))) for count in variables["children"]],
            "releases": [self.random.choice((0, 0, 0, 1)) for _ in variables["releases"]],
            "unrelated": 1,
        }

    def choose_flags(self) -> list[str]:
        flags = [option for option in self.options if option.startswith("-")]
        addresses = sorted(self.oracle.first_plan.reads)
        if "target" in self.options:
            resources = sorted({address.partition("[")[0] for address in addresses})
            targets = [self.random.choice(resources), *self.random.sample(addresses, 2)]
            flags += [f"-target={target}" for target in targets]
        if "replace" in self.options:
            replaceable = [address for address in addresses if address.startswith(self.service.replaceable)]
            flags += [f"-replace={address}" for address in self.random.sample(replaceable, 3)]
        return flags

    def configure(self, variables: dict) -> None:
        for twin in self.twins:
            twin.configure(variables)

    def apply(self, variables: dict, *flags: str) -> None:
        self.configure(variables)
        self.oracle.note(f"{shlex.join(['apply', *flags])} with {variables}")
        for twin in self.twins:
            twin.apply("-auto-approve", *flags)

    def change_around_saved_plan(self, addresses: list[str], first: dict, second: dict, flags: list[str]) -> None:
        early = self.some(addresses, 0.3)
        self.change_by_service(sparing=addresses)
        self.change_by_person(early)
        self.configure(second)
        self.oracle.note(f"{shlex.join(['plan', '-out=saved', *flags])} with {second}")
        planned = self.terraform.planned_addresses("-out=saved", *flags)
        self.plumb.run("plan", "-out=saved", *flags)
        avoided = planned if self.avoids_conflicts else set()
        late = [address for address in addresses if address not in early and address not in avoided]
        self.change_by_person(late)
        self.change_by_service(sparing=early + late)
        self.configure(first)
        self.oracle.check_outside_changes()
        self.configure(second)

        self.oracle.note("apply saved")
        try:
            self.plumb.apply("saved")
        except CommandFailed as failure:
            unseen = early + late if "-refresh=false" in flags else late
            if any(address in failure.output for address in [*unseen, *self.oracle.changed_parts]):
                self.counts["saved plans that a person's change stopped"] += 1
                self.oracle.note("plumb refuses it because of a person's change, so both plan again")
                self.apply(second, *flags)
                return
            self.terraform.apply("saved")
            self.oracle.fault("a saved plan is refused without a person's change", None, str(failure))
            raise Abandoned("only Terraform applied the saved plan") from failure
        self.terraform.apply("saved")
        self.counts["saved plans applied"] += 1

    def change_by_service(self, sparing: list[str]) -> None:
        for address in self.some(sorted(self.terraform.remotes), 0.8):
            if address not in sparing and self.change(address, by_service=True):
                self.oracle.changed_by_service.add(address)

    def change_by_person(self, addresses: list[str]) -> None:
        """Changes each object once, so that one finding cannot hide a missing one."""
        for address in addresses:
            if change := self.change(address, by_service=False):
                self.oracle.changes[address] = change

    def change(self, address: str, by_service: bool) -> Change | None:
        """Tries generated edits until one has an effect."""
        random = Random(self.random.random())
        remote = self.terraform.remotes[address]
        live = self.terraform.live(address)
        shape = self.service.shape(self.schemas[remote.type]["block"], live)
        edits = [edit for edit in possible_edits(shape, live, random) if self.service.is_own_change(edit) == by_service]
        for edit in in_random_order(edits, random):
            effect = self.try_edit(self.terraform, address, edit)
            if effect is None:
                self.counts["edits rejected or ignored"] += 1
                continue
            twin_effect = self.try_edit(self.plumb, address, edit)
            if twin_effect is None:
                raise Abandoned(f"only one twin of {address} accepted: {edit}")
            actor = "the service" if by_service else "a person"
            self.counts[f"edits by {actor}"] += 1
            self.oracle.note(f"{actor}: {address}: {edit}", address)
            return Change(address, edit, {"terraform": effect, "plumb": twin_effect})
        return None

    def try_edit(self, twin: Twin, address: str, edit: Edit) -> dict[Leaf, int] | None:
        before = Counter(leaves(twin.live(address)))
        try:
            self.service.edit(twin.remotes[address], edit)
        except Rejected:
            return None
        after = Counter(leaves(twin.live(address)))
        return {leaf: after[leaf] for leaf in before | after if before[leaf] != after[leaf]} or None
