"""Reads what a command's output tells a person to do about creates in doubt."""

import dataclasses
import re
import shlex
from collections.abc import Collection

from estate import flat

FOUND = re.compile(r'found "([^"]+)"')


@dataclasses.dataclass
class Advice:
    address: str
    command: list[str] | None = None  # The first complete `plumb adopt ADDRESS ID`.
    to_delete: list[str] = dataclasses.field(default_factory=list)
    named_ids: list[str] = dataclasses.field(default_factory=list)


def read_advice(output: str, addresses: Collection[str]) -> list[Advice]:
    advice: dict[str, Advice] = {}
    for diagnostic in re.split(r"\b(?:Error|Warning): ", flat(output))[1:]:
        if not re.search(r"plumb (adopt|dismiss) ", diagnostic):
            continue
        # A doubt's address is in a command, or in a list that is followed by commands with placeholders.
        for address in re.findall(r"(?:plumb adopt|plumb dismiss| -) '?(aws_\w+\.\w+)", diagnostic):
            if address in addresses:
                advice.setdefault(address, Advice(address)).named_ids += FOUND.findall(diagnostic)
        for text in re.findall(r"`plumb (adopt [^`]+)`", diagnostic):
            command = shlex.split(text)
            if len(command) == 3 and command[2] != "ID" and command[1] in advice:
                advice[command[1]].command = advice[command[1]].command or command
        for named, address in re.findall(r"created \"([^\"]+)\", that is of no use. Delete it, then run `plumb dismiss '?([\w.]+)", diagnostic):
            if address in advice:
                advice[address].to_delete.append(named)
    return list(advice.values())
