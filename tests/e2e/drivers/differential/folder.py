"""How a configuration is laid out on disk, and how a command is run on it."""

import os
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path


class Folder:
    """A plain working directory of one program. Subclasses vary the layout and the invocation."""

    plan_file = "plan"

    def __init__(self, program: Path, directory: Path) -> None:
        self.program = program
        self.directory = directory
        directory.mkdir(parents=True, exist_ok=True)

    def write(self, files: Mapping[str, str]) -> None:
        """Writes the root module `main.tf` and the child modules `mN/main.tf`."""
        for name, text in files.items():
            path = self.directory / name
            path.parent.mkdir(exist_ok=True)
            path.write_text(text)

    def run(
        self, arguments: Sequence[str], environment: Mapping[str, str]
    ) -> subprocess.CompletedProcess[str]:
        """Runs the program with these additional environment variables."""
        return subprocess.run(
            [self.program, *arguments],
            cwd=self.directory,
            env={**os.environ, **environment},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=600,
            check=False,
        )
