"""Runs one part of the search with the given arguments, or every part with the gate's seeds."""

import importlib
import sys

PARTS = ("lives", "surroundings", "functions")


def run(part: str, argv: list[str]) -> int:
    return int(importlib.import_module(f"differential.{part}").main(argv))


def main(argv: list[str]) -> int:
    if not argv:
        return max(run(part, []) for part in PARTS)
    if argv[0] not in PARTS:
        print(f'There is no part named "{argv[0]}". Use {", ".join(PARTS)}.', file=sys.stderr)
        return 2
    return run(argv[0], argv[1:])


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
