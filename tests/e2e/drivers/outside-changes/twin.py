"""One program's working directory, with its own copy of the story's objects."""

import json
import platform
import shlex
import shutil
import zipfile
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from differential import settings
from differential.folder import Folder
from differential.lives.provider import ARCHITECTURES
from edits import Leaf, leaves
from service import Remote, Service

# These change with every edit, so they do not show that a provider has seen the edit.
COUNTERS = ("etag", "resource_version", "generation", "deployment.kubernetes.io/revision")


class CommandFailed(Exception):
    def __init__(self, program: str, command: str, output: str) -> None:
        super().__init__(f"{program} {command}\n{output.strip()[-1200:]}")
        self.program = program
        self.output = output


@dataclass(frozen=True)
class Plan:
    # What the provider has read, by address.
    reads: dict[str, Counter[Leaf]]
    # The addresses that an apply would change.
    changes: set[str]


def instances(state: dict) -> Iterator[tuple[str, dict]]:
    """The address and values of each instance in a state file."""
    for resource in state["resources"]:
        for instance in resource["instances"]:
            address = f"{resource['type']}.{resource['name']}"
            if "index_key" in instance:
                address += f"[{json.dumps(instance['index_key'])}]"
            yield address, {name: without_type(value) for name, value in instance["attributes"].items()}


def without_type(value: object) -> object:
    """A state file stores a dynamic attribute together with its type."""
    return value["value"] if isinstance(value, dict) and value.keys() == {"type", "value"} else value


def install_provider(service: Service, directory: Path) -> Path:
    """Returns a CLI configuration whose mirror has a launcher, which is quicker to hash than the provider."""
    machine = platform.machine()
    system = f"{platform.system().lower()}_{ARCHITECTURES.get(machine, machine)}"
    version = service.provider.name.partition("_v")[2] or "1.0.0"
    mirror = directory / "mirror"
    package = mirror / "registry.terraform.io/hashicorp" / service.name / version / system
    package.mkdir(parents=True)
    launcher = package / f"terraform-provider-{service.name}"
    launcher.write_text(f"#!/bin/sh\nexec {shlex.quote(str(service.provider))}\n")
    launcher.chmod(0o755)
    configuration = directory / "cli.tfrc"
    configuration.write_text(
        f"provider_installation {{\n  filesystem_mirror {{ path = {json.dumps(str(mirror))} }}\n}}\n"
    )
    return configuration


class Twin:
    def __init__(self, name: str, service: Service, root: Path) -> None:
        self.name = name
        self.service = service
        self.scope = f"{root.name}-{name}"
        self.directory = root / name
        self.log = root / f"{name}.log"
        self.folder = Folder(settings.program(name.upper()), self.directory)
        self.remotes: dict[str, Remote] = {}
        self.environment = {
            **service.environment,
            "CHECKPOINT_DISABLE": "1",
            # Short-lived Go programs otherwise spend much of their time collecting garbage.
            "GOGC": "400",
            "TF_CLI_CONFIG_FILE": str(install_provider(service, self.directory)),
        }
        if name == "terraform":
            # Saves generating keys at each start of the provider, which listens on a Unix socket.
            self.environment["TF_DISABLE_PLUGIN_TLS"] = "1"
        for file in ("variables.tf", f"{service.name}.tf"):
            shutil.copy(Path(__file__).with_name(file), self.directory)
        self.run("init")

    def run_with_status(self, arguments: tuple[str, ...], expected: tuple[int, ...]) -> tuple[int, str]:
        result = self.folder.run(arguments, self.environment)
        command = shlex.join(arguments)
        with self.log.open("a") as log:
            log.write(f"$ {self.name} {command}\n{result.stdout}{result.stderr}\n")
        if result.returncode not in expected:
            raise CommandFailed(self.name, command, result.stdout + result.stderr)
        return result.returncode, result.stdout

    def run(self, *arguments: str) -> str:
        return self.run_with_status(arguments, (0,))[1]

    def configure(self, variables: dict) -> None:
        self.folder.write({"terraform.tfvars.json": json.dumps({"scope": self.scope, **variables})})

    def apply(self, *arguments: str) -> None:
        self.run("apply", "-no-color", *arguments)
        self.remotes = {}
        for address, values in instances(self.state()):
            type_, _, name = address.partition(".")
            if name != "unrelated" and (location := self.service.locate(type_, values, self.directory)):
                self.remotes[address] = Remote(type_, location)

    def state(self) -> dict:
        if self.name == "terraform":
            return json.loads((self.directory / "terraform.tfstate").read_text())
        return json.loads(self.run("state", "pull"))

    def live(self, address: str) -> dict:
        return self.service.read(self.remotes[address])

    def planned_addresses(self, *flags: str) -> set[str]:
        events = map(json.loads, self.run("plan", "-json", *flags).splitlines())
        return {event["change"]["resource"]["addr"] for event in events if event["type"] == "planned_change"}

    def next_plan(self) -> Plan:
        changes = self.planned_addresses("-out=next")
        # Terraform's plan file holds the refreshed state. `show -json` would start the provider again.
        with zipfile.ZipFile(self.directory / "next") as archive:
            state = json.loads(archive.read("tfstate"))
        reads = {}
        for address, values in instances(state):
            reads[address] = Counter((path, leaf) for path, leaf in leaves(values) if path[-1] not in COUNTERS)
        return Plan(reads, changes)

    def drift(self) -> tuple[int, dict[str, list[str]]]:
        """A check's exit code, and its findings that need attention, by address."""
        status, output = self.run_with_status(("drift", "-json", "-detailed-exitcode"), (0, 2))
        alarms: dict[str, list[str]] = {}
        for finding in json.loads(output)["estates"][0].get("findings", []):
            if finding["kind"] != "unmanaged":
                alarms.setdefault(finding["address"], []).append(
                    f"{finding.get('attribute', 'the object')} ({finding['kind']})"
                )
        return status, alarms
