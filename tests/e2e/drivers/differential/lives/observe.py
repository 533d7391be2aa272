"""Runs a life under one program, and records what each step does."""

import json
import re
import subprocess
import tempfile
from collections.abc import Container, Generator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from ..folder import Folder
from . import render
from .model import Life, Step
from .provider import Provider

RANDOM_ID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
ENVIRONMENT = {
    "CHECKPOINT_DISABLE": "1",
    # These save CPU time in Terraform's short processes.
    "TF_DISABLE_PLUGIN_TLS": "1",
    "GOGC": "off",
    "GOMEMLIMIT": "1GiB",
    "GOMAXPROCS": "1",
}

Json = dict[str, Any]


@dataclass
class Observation:
    """The results of one step. Random ids are replaced by the place where they first appeared."""

    plan_code: int
    apply_code: int = 0
    errors: str = ""
    plan: Json = field(default_factory=dict)
    # The type, address and action of each start and end of a change, in order.
    events: list[list[str]] = field(default_factory=list)
    # The apply graph in DOT. Only Terraform's is recorded.
    graph: str = ""
    state: Json = field(default_factory=dict)


def observe(
    life: Life, folder: Folder, is_terraform: bool, unapplied: Container[int] = ()
) -> Generator[Observation, None, None]:
    """Runs the steps on demand. Those whose index is in `unapplied` are only planned."""
    with tempfile.TemporaryDirectory() as world:
        provider = Provider(Path(world))
        session = Session(folder, is_terraform, provider)
        for index, (step, files) in enumerate(zip(life, render.configurations(life), strict=True)):
            if step.drift:
                provider.change(step.drift)
            done = session.plan(files, step)
            if done.returncode or index in unapplied:
                yield Observation(done.returncode, errors=done.stderr)
            else:
                yield session.apply(step, index)


def instance_address(resource: Json, instance: Json) -> str:
    mode = "data" if resource["mode"] == "data" else None
    parts = [resource.get("module"), mode, resource["type"], resource["name"]]
    key = f"[{json.dumps(instance['index_key'])}]" if "index_key" in instance else ""
    return ".".join(filter(None, parts)) + key


class Session:
    def __init__(self, folder: Folder, is_terraform: bool, provider: Provider) -> None:
        self.folder = folder
        self.is_terraform = is_terraform
        self.environment = ENVIRONMENT | provider.environment
        self.ids: dict[str, str] = {}
        self.installed: set[tuple[str, str]] | None = None

    def run(self, *arguments: str, failing: str = "") -> subprocess.CompletedProcess[str]:
        return self.folder.run(arguments, self.environment | {"FAIL": failing})

    def read(self, *arguments: str) -> str:
        done = self.run(*arguments)
        if done.returncode:
            raise RuntimeError(f"{self.folder.program} {' '.join(arguments)}: {done.stderr}")
        return done.stdout

    def plan(self, files: dict[str, str], step: Step) -> subprocess.CompletedProcess[str]:
        self.folder.write(files)
        calls = {(path, it) for path in files for it in re.findall(r'module ".*', files[path])}
        if self.installed is None or not calls <= self.installed:
            done = self.run("init", "-no-color")
            if done.returncode:
                self.installed = None
                return done
            self.installed = calls
        return self.run("plan", "-no-color", f"-out={self.folder.plan_file}", *step.flags)

    def apply(self, step: Step, index: int) -> Observation:
        file = self.folder.plan_file
        seen = Observation(plan_code=0, plan=self.with_stable_ids(self.read("show", "-json", file)))
        actions = [it["change"]["actions"] for it in seen.plan.get("resource_changes", [])]
        if self.is_terraform and sum(len(it) for it in actions if it != ["no-op"]) > 1:
            seen.graph = self.run("graph", f"-plan={file}").stdout
        done = self.run("apply", "-json", "-parallelism=30", file, failing=step.failing)
        seen.apply_code, seen.errors = done.returncode, done.stderr
        for event in (json.loads(it) for it in done.stdout.splitlines() if it.startswith("{")):
            if event["type"] in ("apply_start", "apply_complete", "apply_errored"):
                hook = event["hook"]
                seen.events.append([event["type"], hook["resource"]["addr"], hook["action"]])
            elif event["type"] == "diagnostic" and event["@level"] == "error":
                seen.errors += f"{event['@message']}: {event['diagnostic']['detail']}\n"
        seen.state = self.state(index)
        return seen

    def state(self, index: int) -> Json:
        file = self.folder.directory / "terraform.tfstate"
        is_local = self.is_terraform and file.exists()
        text = (file.read_text() if is_local else self.run("state", "pull").stdout) or "{}"
        for resource in json.loads(text).get("resources", []):
            for instance in resource["instances"]:
                place = instance_address(resource, instance).replace('"', "")
                self.ids.setdefault(instance["attributes"]["id"], f"{place}@{index}")
        return self.with_stable_ids(text)

    def with_stable_ids(self, text: str) -> Json:
        return dict(json.loads(RANDOM_ID.sub(lambda found: self.ids.get(found[0], "?"), text)))
