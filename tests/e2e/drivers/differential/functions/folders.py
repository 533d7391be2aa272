"""Makes cases from a folder's YAML, JSON and CSV files, and the patterns in its .tf files."""

import json
import re
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from random import Random

from . import patterns
from .case import Case, some, words

BATCH = 2000
STRING = r'"(?:[^"\\\n]|\\.)*"'
PATTERN = re.compile(rf'\bregex(?:all)?\(\s*({STRING})|("/(?:[^"\\\n]|\\.)+/")')
SUBJECTS = [
    *words("""web my-bucket-01 My_Name 123456789012 10.0.0.0/16 eu-west-1a v1.2.3 a@example.com t3.micro
    arn:aws:iam::123456789012:role/a https://example.com/a.git projects/p/locations/l Zürich
    01234567-89ab-cdef-0123-456789abcdef /subscriptions/a/resourceGroups/b 30s"""),
    *["", "two words\n"],
]


def batches(folder: Path) -> Iterator[list[Case]]:
    cases: dict[Case, None] = {}
    for path in sorted(folder.rglob("*")):
        if path.suffix in {".yaml", ".yml", ".json", ".csv", ".tf"} and path.is_file():
            for case in _cases(path.suffix, path.read_bytes().decode(errors="replace")):
                cases[replace(case, origin=str(path))] = None
    distinct = list(cases)
    for start in range(0, len(distinct), BATCH):
        yield distinct[start : start + BATCH]


def _cases(suffix: str, text: str) -> Iterator[Case]:
    if suffix == ".tf":
        yield from _pattern_cases(text)
    elif suffix == ".csv":
        yield Case("CSV files", "csvdecode(«0»)", (text,))
    elif suffix == ".json":
        yield Case("JSON files", "[for it in [jsondecode(«0»)] : [it, jsonencode(it)]]", (text,))
    else:
        form = "[for it in [yamldecode(«0»)] : [it, yamlencode(it)]]"
        yield Case("YAML files", form, (text,))
        if "\n---\n" in text:
            yield from (Case("YAML documents", form, (part,)) for part in text.split("\n---\n"))


def _pattern_cases(text: str) -> Iterator[Case]:
    for argument, between_slashes in PATTERN.findall(text):
        literal = re.sub(r"(?<!\$)\$\{[^}]*\}", "web", argument or between_slashes)
        try:
            pattern = json.loads(literal, strict=False)
        except ValueError:
            pattern = literal[1:-1]
        pattern = pattern if argument else pattern[1:-1]
        random = Random(pattern)
        pieces = re.findall(r"[\w/:.-]+", pattern) + list("a1-")
        # Replacing each class with one character often gives a text that matches.
        outline = re.sub(r"\{[\d,]*\}|[\\^$()?*+]", "", re.sub(r"\[.*?\]|\\[dw]", "1", pattern))
        for subject in [*SUBJECTS, outline, *(some(random, pieces, 4) for _ in range(4))]:
            yield patterns.call(random, pattern, subject)
