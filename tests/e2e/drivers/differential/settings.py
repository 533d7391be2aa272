"""The programs and seeds of a search."""

import os
import shutil
from pathlib import Path


def program(variable: str) -> Path:
    """The program that an environment variable names: PLUMB or TERRAFORM."""
    found = shutil.which(os.environ.get(variable, ""))
    if found is None:
        raise SystemExit(f"{variable} names no program. Set it, or run tests/e2e/differential.")
    return Path(found).absolute()


def test_provider() -> Path:
    """The program that TEST_PROVIDER names, or else the one that was built with plumb."""
    if "TEST_PROVIDER" in os.environ:
        return program("TEST_PROVIDER")
    return program("PLUMB").with_name("terraform-provider-test")


def seeds(text: str) -> list[int]:
    """Parses seeds and inclusive ranges, such as `7` or `1..20,35`."""
    ranges = (part.partition("..") for part in text.split(","))
    return [seed for first, _, last in ranges for seed in range(int(first), int(last or first) + 1)]
