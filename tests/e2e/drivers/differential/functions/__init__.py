"""Compares the functions that parse or format with Terraform's or OpenTofu's.

Arguments: none for the gate's seeds, FIRST..LAST for a range of seeds, or a folder of files.
PLUMB and TERRAFORM name the programs. Values, their types and failures are compared; the wording
of errors is not.
"""

import os
import re
import sys
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

from .. import settings
from . import folders, generated
from .case import Case
from .comparison import Comparison
from .console import Console

GATE_SEEDS = range(1, 3)


def main(argv: list[str]) -> int:
    """Returns 0 if the programs agree, 1 if they differ, and 2 for wrong arguments."""
    batches = _batches(argv)
    if batches is None or not {"PLUMB", "TERRAFORM"} <= os.environ.keys():
        print(__doc__, file=sys.stderr)
        return 2
    reference = settings.reference()
    plumb = Console(settings.program("PLUMB"), reference.environment)
    comparison = Comparison(Console(reference.program, {}), plumb)
    kinds: Counter[str] = Counter()
    differences = []
    for batch in batches:
        kinds.update(case.kind for case in batch)
        differences += comparison.differences(batch)
    for difference in comparison.shrunk(differences):
        print(difference)
    print("functions:", ", ".join(f"{count} {kind}" for kind, count in sorted(kinds.items())))
    print(f"functions: {kinds.total()} expressions, {len(differences)} differences")
    return 1 if differences or not kinds else 0


def _batches(argv: list[str]) -> Iterable[list[Case]] | None:
    match argv:
        case []:
            return generated.batches(GATE_SEEDS)
        case [text] if seeds := re.fullmatch(r"(\d+)\.\.(\d+)", text):
            return generated.batches(range(int(seeds[1]), int(seeds[2]) + 1))
        case [folder] if Path(folder).is_dir():
            return folders.batches(Path(folder))
    return None
