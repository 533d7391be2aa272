"""Runs cases under both programs, and prints a small reproduction of each difference."""

import argparse
import contextlib
import textwrap
from dataclasses import dataclass

from .. import settings
from .case import READS_VALUES, Case
from .observe import Observation, observe

GATE_SEEDS = "7,12,17,22"


@dataclass
class Difference:
    case: Case
    # The commands up to the first whose results differ.
    commands: list[str]
    terraform: Observation
    plumb: Observation

    def __str__(self) -> str:
        lines = [f"{self.case}: `{self.commands[-1]}` differs"]
        common = self.terraform.facts & self.plumb.facts
        for name, seen in ("terraform", self.terraform), ("plumb", self.plumb):
            lines += [f"  only {name}: {it[:200]}" for it in sorted(seen.facts - common)[:4]]
            if "Error" in seen.output:
                error = seen.output[seen.output.index("Error") :]
                lines.append(f"  {name} says: {' '.join(error.split())[:300]}")
        return "\n".join(lines)

    def reproduction(self) -> str:
        start = ["TOP=$(mktemp -d) PROGRAM=plumb", self.case.settings(), self.case.layout()]
        return "\n".join([*start, *self.commands])


def compare(case: Case) -> Difference | None:
    commands = list(case.commands())
    with (
        contextlib.closing(observe(case, settings.program("TERRAFORM"))) as terraform,
        contextlib.closing(observe(case, settings.program("PLUMB"))) as plumb,
    ):
        for index, (theirs, ours) in enumerate(zip(terraform, plumb, strict=True)):
            # the manual lists the cycles that only Terraform has.
            if "Cycle: " in theirs.output:
                break
            if theirs.facts != ours.facts:
                return Difference(case, commands[: index + 1], theirs, ours)
            if commands[index] == READS_VALUES and "Error" in theirs.output:
                raise RuntimeError(f"Neither program applied {case}, so the search is broken.")
    return None


def shrink(found: Difference) -> Difference:
    """Drops the life, and then each choice, if the programs still differ without it."""
    found = compare(found.case.without_life()) or found
    for dimension in list(found.case.choices):
        found = compare(found.case.without(dimension)) or found
    return found


def main(argv: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="differential surroundings", description=__doc__)
    parser.add_argument("seeds", nargs="?", default=GATE_SEEDS, type=settings.seeds)
    parser.add_argument("--no-shrink", action="store_true", help="only list the differences")
    options = parser.parse_args(argv)
    failed = 0
    for seed in options.seeds:
        if not (found := compare(Case.of_seed(seed))):
            continue
        failed += 1
        if options.no_shrink:
            print(f"seed {seed}: {found}", flush=True)
        else:
            found = shrink(found)
            script = textwrap.indent(found.reproduction(), "  | ")
            print(f"seed {seed}: {found}\n{script}", flush=True)
    print(f"surroundings: {len(options.seeds) - failed} passed, {failed} failed")
    return int(failed > 0)
