"""Generates the edits of a JSON object from its shape, and measures their effects."""

import copy
import json
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum
from random import Random

from shapes import Shape

Steps = tuple[str | int, ...]
Leaf = tuple[tuple[str, ...], object]

EMPTY_ELEMENTS = {"object": {}, "map": {}, "list": [], "string": "", "number": 0, "bool": False}


class Kind(Enum):
    CHANGE = "change"
    SET = "set"
    REMOVE = "remove"
    ADD = "add"
    ADD_EMPTY = "add empty"


@dataclass(frozen=True)
class Edit:
    kind: Kind
    path: Steps
    value: object = None
    # Whether the path leads through an attribute that the provider computes.
    computed: bool = False

    def __str__(self) -> str:
        text = f"{self.kind.value} {'.'.join(map(str, self.path))}"
        return text if self.kind is Kind.REMOVE else f"{text} = {json.dumps(self.value)}"

    def applied_to(self, original: dict) -> dict:
        edited = copy.deepcopy(original)
        container = edited
        for step, following in zip(self.path, self.path[1:]):
            if isinstance(container, dict) and container.get(step) is None:
                container[step] = [] if isinstance(following, int) else {}
            container = container[step]
        last = self.path[-1]
        if self.kind is Kind.REMOVE:
            del container[last]
        elif last == len(container):
            container.append(self.value)
        else:
            container[last] = self.value
        return edited


def leaves(value: object, path: tuple[str, ...] = ()) -> Iterator[Leaf]:
    """The scalars and list elements of a value. Paths have no indexes, so the order of a list does not matter."""
    if isinstance(value, dict):
        for name, member in value.items():
            yield from leaves(member, (*path, name))
    elif isinstance(value, list):
        for element in value:
            if element is None or isinstance(element, dict | list):
                yield path, "(element)"
            yield from leaves(element, path)
    elif value is not None:
        yield path, value


def new_word(random: Random) -> str:
    return f"v{random.randrange(100, 1000)}"


def new_value(shape: Shape, random: Random, old: object = None) -> object:
    match shape.kind:
        case "bool":
            return not old
        case "number":
            # A count grows only a little. A new number may be a timeout, which must outlast the story.
            return old + 1 if old and isinstance(old, int) else random.randrange(4000, 9000)
        case "list":
            return [new_value(shape.element, random)]
        case "map":
            return {new_word(random): new_value(shape.element, random)}
        case "object":
            names = [*shape.required, random.choice(sorted(shape.fields))]
            return {name: new_value(shape.fields[name], random) for name in names}
    return random.choice(shape.choices) if shape.choices else new_word(random)


def possible_edits(
    shape: Shape, value: object, random: Random, path: Steps = (), computed: bool = False
) -> Iterator[Edit]:
    computed = computed or shape.computed
    if path and value not in (None, "", [], {}) and shape.kind not in ("list", "map"):
        yield Edit(Kind.REMOVE, path, None, computed)
    if shape.kind in ("list", "map"):
        members = dict(enumerate(value or [])) if shape.kind == "list" else value or {}
        added = (*path, len(members) if shape.kind == "list" else new_word(random))
        yield Edit(Kind.ADD, added, new_value(shape.element, random), computed)
        yield Edit(Kind.ADD_EMPTY, added, EMPTY_ELEMENTS[shape.element.kind], computed)
        for key in sorted(members):
            yield from possible_edits(shape.element, members[key], random, (*path, key), computed)
    elif shape.kind == "object" and value is not None:
        for name in sorted(shape.fields):
            yield from possible_edits(shape.fields[name], value.get(name), random, (*path, name), computed)
    else:
        yield Edit(Kind.CHANGE if value else Kind.SET, path, new_value(shape, random, value), computed)


def in_random_order(edits: list[Edit], random: Random) -> Iterator[Edit]:
    """Each kind is equally likely to come first, however many edits it has."""
    by_kind = defaultdict(list)
    for edit in edits:
        by_kind[edit.kind].append(edit)
    for kind in random.sample(list(Kind), len(Kind)):
        yield from random.sample(by_kind[kind], len(by_kind[kind]))
