"""Reduces a life to a smaller one that differs in the same aspect."""

import copy
from collections.abc import Callable, Iterator
from functools import partial

from .compare import Difference
from .model import Life, Step
from .render import reproduction


def shrink(
    life: Life, difference: Difference, check: Callable[[Life], Difference | None], trials: int
) -> tuple[Life, Difference]:
    """Tries each simplification once, and runs `check` at most `trials` times."""
    life = life[: difference.step + 1]
    for simplify in list(simplifications(life)):
        if trials == 0:
            break
        smaller = simplify(copy.deepcopy(life))
        if reproduction(smaller) == reproduction(life):
            continue
        trials -= 1
        found = check(smaller)
        if found and not found.listed_as and found.aspect == difference.aspect:
            life, difference = smaller[: found.step + 1], found
    return life, difference


def simplifications(life: Life) -> Iterator[Callable[[Life], Life]]:
    """The largest come first, because they make the later trials cheaper."""
    uids = dict.fromkeys(node.uid for step in life for node in step.root.all_nodes())
    for index in reversed(range(len(life) - 1)):
        yield partial(without_step, index)
    yield partial(in_each_step, drop_migration)
    for uid in uids:
        yield partial(without_node, uid)
    for edit in drop_blocks, drop_failure, drop_drift, drop_actions, drop_traits, drop_repeats, drop_edits:
        yield partial(in_each_step, edit)


def without_step(index: int, life: Life) -> Life:
    return life[:index] + life[index + 1 :]


def without_node(uid: int, life: Life) -> Life:
    for step in life:
        for module, _ in step.root.modules():
            module.nodes = [node for node in module.nodes if node.uid != uid]
    return life


def in_each_step(edit: Callable[[Step], None], life: Life) -> Life:
    for step in life:
        edit(step)
    return life


def drop_migration(step: Step) -> None:
    step.precedes_migration = False


def drop_blocks(step: Step) -> None:
    for module, _ in step.root.modules():
        module.blocks = []


def drop_failure(step: Step) -> None:
    step.failing = ""


def drop_drift(step: Step) -> None:
    step.drift = None


def drop_actions(step: Step) -> None:
    for node in step.root.all_nodes():
        node.triggers = []


def drop_traits(step: Step) -> None:
    for node in step.root.all_nodes():
        node.traits = set()


def drop_repeats(step: Step) -> None:
    for node in step.root.all_nodes():
        node.repeat = None


def drop_edits(step: Step) -> None:
    for node in step.root.all_nodes():
        node.updates = node.replacements = 0
