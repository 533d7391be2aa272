"""Generates a life from a seed."""

import copy
import itertools
import random
from dataclasses import dataclass, field

from ..settings import Reference
from .model import (
    VARIABLE,
    Drift,
    Instances,
    Kind,
    Life,
    Link,
    Module,
    Node,
    Repeat,
    Step,
    Trait,
    Trigger,
    Use,
)

REPEATS: list[Repeat] = [None, None, None, None, 0, 1, 2, 3, ("a",), ("a", "b"), ("b", "c")]
TRAIT_CHANCES = {
    Trait.CREATE_BEFORE_DESTROY: 0.2,
    Trait.IGNORE_CHANGES: 0.08,
    Trait.PROVISIONERS: 0.4,
    Trait.SENSITIVE: 0.08,
    Trait.UNKNOWN: 0.08,
    Trait.OWN_OUTPUT: 0.3,
}
EVENTS = [f"{when}_{what}" for what in ("create", "update", "destroy") for when in ("before", "after")]


@dataclass(frozen=True)
class Language:
    """The constructs that only some releases of Terraform or OpenTofu have."""

    trait_chances: dict[Trait, float] = field(default_factory=dict)
    has_destroy_actions: bool = False
    has_module_imports: bool = False
    # Whether one life may have resources with and without `create_before_destroy`.
    mixes_orders: bool = True


COMMON_LANGUAGE = Language()


def language_of(reference: Reference) -> Language:
    if reference.is_opentofu and reference.version >= (1, 12):
        return Language({Trait.KEPT: 0.2, Trait.GUARDED: 0.15})
    if not reference.is_opentofu and reference.version >= (1, 16):
        store = {Trait.STORE: 0.25, Trait.STORE_VERSION: 0.4, Trait.STORE_REPLACES: 0.3}
        # Lives avoid two bugs of 1.16.0-rc2, which the manual lists. It destroys a kept object
        # that it replaces, and it reorders or skips deletions next to `create_before_destroy`.
        traits = {Trait.KEPT_UNREPLACED: 0.15} | store
        return Language(traits, has_destroy_actions=True, has_module_imports=True, mixes_orders=False)
    return COMMON_LANGUAGE


def generate(
    seed: int, steps: int = 5, with_provider: bool = True, language: Language = COMMON_LANGUAGE
) -> Life:
    """The first step creates everything, and each later one follows some random edits.

    The life of every third seed begins under Terraform.
    """
    author = Author(random.Random(seed), with_provider, language)
    life = [Step(copy.deepcopy(author.root))]
    life += [author.next_step() for _ in range(steps - 1)]
    if author.chance(0.25):
        life[-1].flags = ["-destroy"]
    for step in life:
        step.saves_plan = author.chance(0.3)
        step.is_guarded = Trait.GUARDED in language.trait_chances and author.chance(0.15)
    if seed % 3 == 0 and steps > 1:
        for step in life[: author.dice.randrange(1, steps)]:
            step.precedes_migration = True
    return life


@dataclass
class Place:
    module: Module
    depth: int
    node: Node

    def record_move(self, source: str, destination: str) -> None:
        if self.node.kind.is_movable:
            self.module.blocks.append(f"moved {{\n  from = {source}\n  to = {destination}\n}}")


class Author:
    """Writes a random configuration, and keeps editing it."""

    def __init__(self, dice: random.Random, with_provider: bool, language: Language) -> None:
        self.dice = dice
        self.language = language
        self.trait_chances = TRAIT_CHANCES | language.trait_chances
        self.toggled_traits = [Trait.CREATE_BEFORE_DESTROY, *self.trait_chances]
        self.common_traits: set[Trait] = set()
        if not language.mixes_orders:
            self.choose_one_order()
        self.uids = itertools.count(VARIABLE + 1)
        self.kinds = [Kind.BUILTIN] * 3 + [Kind.LOCAL]
        if with_provider and self.chance(0.6):
            self.kinds += [Kind.THING, Kind.DATA] + [dice.choice([Kind.THING, Kind.LEGACY])] * 2
        self.has_actions = language.has_destroy_actions and with_provider and self.chance(0.4)
        self.root = Module()
        for _ in range(dice.randint(4, 6)):
            self.add(self.root, 0)

    def chance(self, probability: float) -> bool:
        return self.dice.random() < probability

    def choose_one_order(self) -> None:
        """Gives `create_before_destroy` to all resources of the life, or to none."""
        del self.trait_chances[Trait.CREATE_BEFORE_DESTROY]
        if self.chance(0.3):
            self.common_traits.add(Trait.CREATE_BEFORE_DESTROY)
            # If a kept object is tainted, Terraform would depose it and forget its successor.
            del self.trait_chances[Trait.KEPT_UNREPLACED]
        self.toggled_traits = list(self.trait_chances)

    def next_step(self) -> Step:
        drift, before = self.drift(), copy.deepcopy(self.root)
        for module, _ in self.root.modules():
            module.blocks = [block for block in module.blocks if self.chance(0.4)]
        for _ in range(self.dice.randint(1, 4)):
            self.edit()
        flags = self.flags(before if self.chance(0.2) else self.root)
        return Step(copy.deepcopy(self.root), flags, self.failing(), drift)

    def flags(self, root: Module) -> list[str]:
        modes = [[], ["-refresh-only"], ["-refresh=false"], ["-destroy"]]
        flags: list[str] = self.dice.choices(modes, [75, 15, 5, 5])[0]
        instances = list(root.instances())
        managed = [address + key for node, address, key in instances if node.kind.is_managed]
        unreplaced = {at + key for node, at, key in self.root.instances() if Trait.KEPT_UNREPLACED in node.traits}
        managed = [address for address in managed if address not in unreplaced]
        if managed and not flags and self.chance(0.12):
            flags.append(f"-replace={self.dice.choice(managed)}")
        if instances and self.chance(0.3):
            for _, address, key in self.dice.choices(instances, k=self.dice.choice([1, 1, 2])):
                flags.append(f"-target={address}{self.dice.choice(['', key])}")
        return flags

    def failing(self) -> str:
        managed = [node for node in self.root.all_nodes() if node.kind.is_managed]
        uids = [str(node.uid) for node in managed if Trait.PROVISIONERS in node.traits]
        if not uids or self.chance(0.6):
            return ""
        when = self.dice.choice(["create", "create", "destroy"])
        return f"{when}{self.dice.choice([*uids, '*'])}-{self.dice.choice(['*', '[0a]', '[1b]'])}"

    def drift(self) -> Drift | None:
        nodes = [node for node in self.root.all_nodes() if node.kind in (Kind.THING, Kind.DATA)]
        if not nodes or self.chance(0.65):
            return None
        node = self.dice.choice(nodes)
        if node.kind is Kind.DATA:
            return Drift("shared", deletes=False)
        return Drift(f"{node.uid}-{self.dice.choice(['*', '[0a]'])}", deletes=self.chance(0.4))

    def add(self, module: Module, depth: int, kind: Kind | None = None) -> Node:
        uid = next(self.uids)
        if kind is None:
            kind = Kind.MODULE if self.chance(0.13 * (2 - depth)) else self.dice.choice(self.kinds)
        traits = {trait for trait, chance in self.trait_chances.items() if self.chance(chance)}
        node = Node(uid, kind, f"n{uid}", self.repetition(kind), traits | self.common_traits)
        while self.has_actions and kind.is_managed and self.chance(0.35):
            node.triggers.append(self.trigger())
        module.nodes.insert(self.dice.randint(len(module.nodes) // 2, len(module.nodes)), node)
        for _ in range(self.dice.randint(1, 2)):
            self.link(Place(module, depth, node))
        if kind is Kind.MODULE:
            node.body = Module()
            for _ in range(self.dice.randint(1, 3)):
                self.add(node.body, depth + 1)
        return node

    def trigger(self) -> Trigger:
        events = tuple(self.dice.sample(EVENTS, self.dice.randint(1, 4)))
        on_failure = self.dice.choice([None, "halt", "taint", "continue"])
        # The caller's id is unknown before its create, which fails the apply.
        uses_caller = self.chance(0.05 if "before_create" in events else 0.7)
        return Trigger(events, on_failure, fails=self.chance(0.15), uses_caller=uses_caller)

    def repetition(self, kind: Kind) -> Repeat:
        return None if kind is Kind.LOCAL else self.dice.choice(REPEATS)

    def edit(self) -> None:
        modules = self.root.modules()
        places = [Place(module, depth, node) for module, depth in modules for node in module.nodes]
        if not places:
            self.add(self.root, 0)
            return
        edits = [self.add_sibling, self.update, self.replace, self.repeat, self.delete] * 2
        edits += [self.replace, self.rename, self.toggle, self.link, self.unlink, self.reorder]
        edits += [self.move_into_module, self.move_out_of_module, self.add_import]
        self.dice.choice(edits)(self.dice.choice(places))

    def add_sibling(self, at: Place) -> None:
        self.add(at.module, at.depth)

    def update(self, at: Place) -> None:
        at.node.updates += 1

    def replace(self, at: Place) -> None:
        at.node.replacements += 1

    def delete(self, at: Place) -> None:
        at.module.nodes.remove(at.node)
        if at.node.kind.is_movable and self.chance(0.5):
            lifecycle = f"lifecycle {{ destroy = {self.dice.choice(['false', 'false', 'true'])} }}"
            at.module.blocks.append(f"removed {{\n  from = {at.node.address}\n  {lifecycle}\n}}")

    def rename(self, at: Place) -> None:
        old, at.node.name = at.node.address, f"n{next(self.uids)}"
        if self.chance(0.85):
            at.record_move(old, at.node.address)

    def repeat(self, at: Place) -> None:
        before, at.node.repeat = at.node.keys, self.repetition(at.node.kind)
        if self.chance(0.5):
            gone = [key for key in before if key not in at.node.keys]
            added = [key for key in at.node.keys if key not in before]
            for old, new in zip(gone, added, strict=False):
                at.record_move(at.node.address + old, at.node.address + new)

    def toggle(self, at: Place) -> None:
        at.node.traits ^= {self.dice.choice(self.toggled_traits)}

    def link(self, at: Place) -> None:
        earlier = [node.uid for node in at.module.nodes[: at.module.nodes.index(at.node)]]
        if at.depth:
            earlier.append(VARIABLE)
        if earlier:
            use = self.dice.choice([Use.UPDATING, Use.REPLACING, *Use])
            instances = self.dice.choice(list(Instances))
            at.node.links.append(Link(self.dice.choice(earlier), use, instances, self.chance(0.5)))

    def unlink(self, at: Place) -> None:
        del at.node.links[:1]

    def reorder(self, at: Place) -> None:
        at.module.nodes.remove(at.node)
        at.module.nodes.append(at.node)
        self.link(at)

    def move_into_module(self, at: Place) -> None:
        calls = [(node, node.body) for node in at.module.nodes if node.body and node.keys]
        if calls and at.node.kind.is_managed:
            call, body = self.dice.choice(calls)
            at.module.nodes.remove(at.node)
            body.nodes.append(at.node)
            at.record_move(at.node.address, f"{call.address}{call.keys[0]}.{at.node.address}")

    def move_out_of_module(self, at: Place) -> None:
        call = at.node
        if call.body and call.body.nodes and call.keys:
            inner = call.body.nodes.pop()
            at.module.nodes.append(inner)
            if inner.kind.is_movable:
                at.record_move(f"{call.address}{call.keys[0]}.{inner.address}", inner.address)

    def add_import(self, at: Place) -> None:
        module, depth = (at.module, at.depth) if self.language.has_module_imports else (self.root, 0)
        node = self.add(module, depth, Kind.BUILTIN)
        for key in node.keys[:1]:
            block = f'import {{\n  to = {node.address}{key}\n  id = "found{node.uid}"\n}}'
            module.blocks.append(block)
