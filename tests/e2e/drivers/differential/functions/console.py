"""Evaluates many expressions in one `console` process, whose output also shows their types."""

import os
import re
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path

from .case import Case, quoted

SEPARATOR = "next case of the search"
LONGEST_LITERAL = 2000
EXPECTED_WARNINGS = {"Warning: Caught error depends on the dialect", "Warning: Result depends on the release"}


@dataclass(frozen=True)
class Stopped:
    """The program failed in a way that `try` did not catch."""

    status: int
    message: str


Outcome = str | Stopped


class Console:
    def __init__(self, program: Path, environment: dict[str, str]) -> None:
        self.program = program
        self.environment = {"PATH": os.environ["PATH"], "CHECKPOINT_DISABLE": "1", **environment}
        probe = self._run([Case("probe", "1")])
        if isinstance(probe, Stopped):
            raise ChildProcessError(f"{program} console does not work: {probe.message}")

    def evaluate(self, cases: list[Case]) -> list[Outcome]:
        """Splits a batch that stops the program until the responsible cases are alone."""
        result = self._run(cases) if cases else []
        if not isinstance(result, Stopped):
            return result
        if len(cases) == 1:
            return [result]
        middle = len(cases) // 2
        return self.evaluate(cases[:middle]) + self.evaluate(cases[middle:])

    def _run(self, cases: list[Case]) -> list[Outcome] | Stopped:
        with tempfile.TemporaryDirectory() as folder:
            _write_configuration(Path(folder), cases)
            process = subprocess.run(
                [self.program, "console", "-no-color"],
                input=b"local.cases\n",
                cwd=folder,
                env={"HOME": folder, **self.environment},
                capture_output=True,
                timeout=1800,
                check=False,
            )
        output = process.stdout.decode(errors="backslashreplace")
        results = re.split(f'\n  "{SEPARATOR}",\n', output)[1:-1]
        messages = process.stderr.decode(errors="replace").strip()
        if len(results) != len(cases) or not _is_expected(messages):
            return Stopped(process.returncode, messages)
        return list(results)


def _is_expected(messages: str) -> bool:
    """Whether standard error has nothing but Plumbline's warnings about caught errors."""
    headings = re.findall(r"^(?:Error|Warning): .*", messages, re.MULTILINE)
    return set(headings) <= EXPECTED_WARNINGS if headings else not messages


def _write_configuration(folder: Path, cases: list[Case]) -> None:
    files: dict[str, str] = {}

    def literal(text: str) -> str:
        if len(text) <= LONGEST_LITERAL:
            return quoted(text)
        return f'file("{files.setdefault(text, str(len(files)))}")'

    lines = "".join(f'try({it.expression(literal)}, "(error)"), "{SEPARATOR}",\n' for it in cases)
    (folder / "main.tf").write_bytes(f'locals {{\ncases = ["{SEPARATOR}",\n{lines}]\n}}\n'.encode())
    for text, name in files.items():
        (folder / name).write_bytes(text.encode())
