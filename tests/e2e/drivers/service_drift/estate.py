"""An estate that plumb applies, and Terraform's independent view of its objects."""

import json
import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

# The values of one object, by path.
Leaves = dict[str, object]

# Kubernetes changes these with every edit, so they do not show that a provider has seen the edit.
COUNTERS = ("resource_version", "generation", "deployment.kubernetes.io/revision")


def leaves(value: object, path: str = "") -> Iterator[tuple[str, object]]:
    if isinstance(value, dict):
        for key, member in value.items():
            yield from leaves(member, f"{path}.{key}")
    elif isinstance(value, list):
        for index, element in enumerate(value):
            yield from leaves(element, f"{path}[{index}]")
    elif value not in (None, "") and not path.endswith(COUNTERS):
        yield path, value


class Folder:
    """A copy of a configuration, and the program that runs in it."""

    def __init__(self, program: str, path: Path, configuration: Path) -> None:
        self.program, self.path = program, path
        path.mkdir()
        shutil.copy(configuration, path)
        mirror = json.dumps(os.environ[f"{configuration.stem.upper()}_PROVIDER_MIRROR"])
        (path / "cli.tfrc").write_text(
            f"provider_installation {{\n  filesystem_mirror {{ path = {mirror} }}\n}}\n"
        )
        self.succeed("init")

    def run(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [self.program, *arguments],
            cwd=self.path,
            env={
                **os.environ,
                "NO_COLOR": "1",
                "TF_CLI_CONFIG_FILE": str(self.path / "cli.tfrc"),
            },
            capture_output=True,
            text=True,
            timeout=900,
            check=False,
        )

    def succeed(self, *arguments: str) -> str:
        ran = self.run(*arguments)
        assert ran.returncode == 0, (
            f"{ran.args} failed:\n{ran.stdout[-3000:]}{ran.stderr}"
        )
        return ran.stdout


class Estate:
    def __init__(self, root: Path, configuration: Path) -> None:
        self.plumb = Folder(os.environ["PLUMB"], root / "plumb", configuration)
        self.terraform = Folder(
            os.environ["TERRAFORM"], root / "terraform", configuration
        )

    def configure(self, **variables: int) -> None:
        for folder in self.plumb, self.terraform:
            (folder.path / "terraform.tfvars.json").write_text(json.dumps(variables))

    def findings(self, *also: str) -> dict[str, str | None]:
        """The addresses with an outside change or another given kind, each with one attribute."""
        found = json.loads(self.plumb.succeed("drift", "-json"))["estates"][0].get(
            "findings", []
        )
        return {
            it["address"]: it.get("attribute")
            for it in found
            if it["kind"] in ("changed", "deleted", *also)
        }

    def refreshed(self) -> dict[str, Leaves]:
        """The objects as Terraform reads them now."""
        (self.terraform.path / "terraform.tfstate").write_text(
            self.plumb.succeed("state", "pull")
        )
        self.terraform.succeed("plan", "-refresh-only", "-out=refreshed")
        plan = json.loads(self.terraform.succeed("show", "-json", "refreshed"))
        resources = plan["prior_state"]["values"]["root_module"]["resources"]
        return {it["address"]: dict(leaves(it["values"])) for it in resources}

    def forget_history(self) -> None:
        """Moves the state into new records, which know no durations."""
        (self.plumb.path / "pulled").write_text(self.plumb.succeed("state", "pull"))
        shutil.rmtree(self.plumb.path / ".plumb")
        self.plumb.succeed("init", "-reconfigure")
        self.plumb.succeed("state", "push", "pulled")
