"""The programs and seeds of a search."""

import functools
import os
import re
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Reference:
    """The release of Terraform or OpenTofu that plumb is compared with."""

    program: Path
    is_opentofu: bool
    # The major and minor version.
    version: tuple[int, int]
    # The variables that make plumb follow the same dialect.
    environment: dict[str, str]


def program(variable: str) -> Path:
    """The program that an environment variable names: PLUMB or TERRAFORM."""
    found = shutil.which(os.environ.get(variable, ""))
    if found is None:
        raise SystemExit(f"{variable} names no program. Set it, or run tests/e2e/differential.")
    return Path(found).absolute()


@functools.cache
def reference() -> Reference:
    """The program that TERRAFORM names, which may be OpenTofu."""
    path = program("TERRAFORM")
    environment = os.environ | {"CHECKPOINT_DISABLE": "1"}
    printed = subprocess.check_output([path, "version"], env=environment, text=True)
    found = re.match(r"(Terraform|OpenTofu) v(\d+)\.(\d+)", printed)
    if found is None:
        raise SystemExit(f"{path} is neither Terraform nor OpenTofu. Set TERRAFORM to one of them.")
    version = int(found[2]), int(found[3])
    dialect = {"PLUMB__LANGUAGE__DIALECT": found[1].lower()}
    return Reference(path, found[1] == "OpenTofu", version, dialect)


def test_provider() -> Path:
    """The program that TEST_PROVIDER names, or else the one that was built with plumb."""
    if "TEST_PROVIDER" in os.environ:
        return program("TEST_PROVIDER")
    return program("PLUMB").with_name("terraform-provider-test")


def seeds(text: str) -> list[int]:
    """Parses seeds and inclusive ranges, such as `7` or `1..20,35`."""
    ranges = (part.partition("..") for part in text.split(","))
    return [seed for first, _, last in ranges for seed in range(int(first), int(last or first) + 1)]
