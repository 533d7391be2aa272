"""The test provider and its remote objects."""

import fnmatch
import json
import platform
import shlex
from pathlib import Path

from .. import settings
from .model import Drift

ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
# The object that all data sources read.
SHARED = {"id": "shared", "name": "shared", "tags": {"v": "s"}}


def install(directory: Path, host: str = "registry.terraform.io") -> Path:
    """Writes a mirror that has only the test provider, and returns a CLI configuration for it."""
    machine = platform.machine()
    system = f"{platform.system().lower()}_{ARCHITECTURES.get(machine, machine)}"
    package = directory / "mirror" / host / "hashicorp/test/1.0.0" / system
    package.mkdir(parents=True)
    # Every command hashes the package, which is quicker for a script than for the program.
    launcher = package / "terraform-provider-test"
    launcher.write_text(f"#!/bin/sh\nexec {shlex.quote(str(settings.test_provider()))}\n")
    launcher.chmod(0o755)
    mirror = f"filesystem_mirror {{ path = {json.dumps(str(directory / 'mirror'))} }}"
    configuration = directory / "cli.tfrc"
    configuration.write_text(f"provider_installation {{\n  {mirror}\n}}\n")
    return configuration


class Provider:
    def __init__(self, world: Path) -> None:
        is_opentofu = settings.reference().is_opentofu
        configuration = install(world, "registry.opentofu.org") if is_opentofu else install(world)
        self.environment = {"TF_CLI_CONFIG_FILE": str(configuration), "TF_VAR_world": str(world)}
        self.objects = world / "test_thing"
        self.objects.mkdir()
        (self.objects / "shared.json").write_text(json.dumps(SHARED))

    def change(self, drift: Drift) -> None:
        for file in self.objects.glob("*.json"):
            thing = json.loads(file.read_text())
            if not fnmatch.fnmatchcase(thing["name"], drift.names):
                continue
            if drift.deletes:
                file.unlink()
            else:
                thing["tags"]["v"] += "+"
                file.write_text(json.dumps(thing))
