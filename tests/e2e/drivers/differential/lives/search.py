"""Compares the lives of the given seeds, and prints a reproduction of each difference."""

import argparse
import dataclasses
import hashlib
import json
import os
import tempfile
import textwrap
from pathlib import Path

from .. import settings
from ..folder import Folder
from .compare import Difference, compare, record
from .generate import generate, language_of
from .model import Life
from .observe import Observation
from .render import reproduction
from .shrink import shrink

# These have a destroy of a migrated state, a contradicted module output, a replaced dependency of a
# target, and null outputs.
GATE_SEEDS = "12,59,68,95"


def under_terraform(life: Life, cache: Path | None) -> list[Observation]:
    life = [dataclasses.replace(step, precedes_migration=False) for step in life]
    key = f"{settings.reference()}\n{reproduction(life)}"
    file = cache / hashlib.sha256(key.encode()).hexdigest() if cache else None
    if file and file.exists():
        return [Observation(**fields) for fields in json.loads(file.read_text())]
    with tempfile.TemporaryDirectory() as directory:
        expected = record(life, Folder(settings.program("TERRAFORM"), Path(directory)))
    if file:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(json.dumps([dataclasses.asdict(seen) for seen in expected]))
    return expected


def under_plumb(life: Life, expected: list[Observation]) -> Difference | None:
    with tempfile.TemporaryDirectory() as directory:
        return compare(life, expected, Folder(settings.program("PLUMB"), Path(directory)))


def parse(argv: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="differential lives", description=__doc__)
    add = parser.add_argument
    add("seeds", nargs="?", type=settings.seeds, default=GATE_SEEDS, help="such as 1..20,35")
    add("--shrink", type=int, default=25, metavar="N", help="the most trials for one difference")
    add("--cache", type=Path, metavar="DIR", help="keeps Terraform's results for later searches")
    return parser.parse_args(argv)


def main(argv: list[str]) -> int:
    options = parse(argv)

    def check(life: Life) -> Difference | None:
        return under_plumb(life, under_terraform(life, options.cache))

    differing = ended = applied = 0
    for seed in options.seeds:
        life = generate(seed, language=language_of(settings.reference()))
        expected = under_terraform(life, options.cache)
        applied += sum(seen.plan_code == 0 for seen in expected)
        difference = under_plumb(life, expected)
        if difference and difference.listed_as:
            ended += 1
            print(f"life {seed} ends at a listed difference: {difference.listed_as}", flush=True)
        elif difference:
            differing += 1
            life, difference = shrink(life, difference, check, options.shrink)
            print(f"life {seed}: {difference}")
            print(textwrap.indent(reproduction(life), "    "), flush=True)
    cost = f"{ended} end early, {applied} applies, {sum(os.times()[:4]):.0f} s of CPU"
    print(f"{differing} of {len(options.seeds)} lives differ ({cost})")
    # If Terraform refuses every step, the setup is broken and agreement proves nothing.
    return 1 if differing or not applied else 0
