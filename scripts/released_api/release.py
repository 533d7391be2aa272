"""The libraries of a released commit, as rustdoc's JSON describes them."""

import dataclasses
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Iterator
from typing import Any

Json = Any
# Identifies a definition across crates: its kind, and its path through private modules too.
Key = tuple[str, str]

# The version of the JSON that Rust 1.95 writes.
FORMAT = 57


def is_hidden(item: Json) -> bool:
    return {"other": "#[doc(hidden)]"} in item["attrs"]


class Crate:
    def __init__(self, file: pathlib.Path) -> None:
        self.json = json.loads(file.read_text())
        if self.json["format_version"] != FORMAT:
            sys.exit(f"{file} is not in format {FORMAT}. Remove it, and run this again with RUSTUP_TOOLCHAIN=1.95.")

    def item(self, number: int) -> "Item":
        return Item(self, self.json["index"][str(number)])

    def items(self) -> Iterator["Item"]:
        return (Item(self, item) for item in self.json["index"].values() if item["crate_id"] == 0)

    def key(self, number: int) -> Key:
        summary = self.json["paths"].get(str(number), {"kind": "private", "path": []})
        return summary["kind"], "::".join(summary["path"])


@dataclasses.dataclass
class Item:
    crate: Crate
    json: Json

    @property
    def name(self) -> str:
        return str(self.json["name"])

    @property
    def kind(self) -> str:
        return str(next(iter(self.json["inner"])))

    @property
    def inner(self) -> Json:
        return self.json["inner"][self.kind]

    @property
    def key(self) -> Key:
        return self.crate.key(self.json["id"])

    def visible(self, numbers: list[int | None]) -> list["Item"]:
        """The members that are neither private nor hidden."""
        members = [self.crate.item(number) for number in numbers if number is not None]
        return [member for member in members if not is_hidden(member.json)]


def libraries(commit: str) -> dict[str, bool]:
    """Says of each crate in shared/ whether it is public."""
    files = subprocess.check_output(["git", "ls-tree", "-r", "--name-only", commit, "shared"], text=True).splitlines()
    manifests = [subprocess.check_output(["git", "show", f"{commit}:{file}"], text=True) for file in files if file.endswith("/Cargo.toml")]
    packages = [tomllib.loads(manifest)["package"] for manifest in manifests]
    return {package["name"]: not package["description"].startswith("Internal") for package in packages}


def document(commit: str, names: list[str], target: pathlib.Path) -> None:
    # Hidden items are included, because a path that one release offered may be hidden in the next.
    flags = {"RUSTC_BOOTSTRAP": "1", "RUSTDOCFLAGS": "-Zunstable-options --output-format=json --document-hidden-items --cap-lints=allow"}
    with tempfile.TemporaryDirectory() as source:
        subprocess.run(["tar", "-x", "-C", source], input=subprocess.check_output(["git", "archive", commit]), check=True)
        command = ["cargo", "doc", "--locked", "--no-deps", "--lib", f"--target-dir={target}", *(f"--package={name}" for name in names)]
        subprocess.run(command, cwd=source, env=os.environ | flags, check=True)


class Release:
    def __init__(self, commit: str, target: pathlib.Path) -> None:
        is_public = libraries(commit)
        files = {name: target / "doc" / f"{name}.json" for name in is_public}
        if not all(file.exists() for file in files.values()):
            document(commit, list(files), target)
        self.crates = {name: Crate(file) for name, file in files.items()}
        self.definitions = {item.key: item for crate in self.crates.values() for item in crate.items()}
        self.roots = {name: crate.item(crate.json["root"]) for name, crate in self.crates.items() if is_public[name]}

    def paths(self, with_hidden: bool = False) -> dict[Key, list[str]]:
        """The public paths of each definition."""
        found: dict[Key, list[str]] = {}
        modules = list(self.roots.items())
        while modules:
            path, module = modules.pop()
            for name, key in self.exports(module, with_hidden):
                found.setdefault(key, []).append(f"{path}::{name}")
                if key[0] == "module" and key in self.definitions:
                    modules.append((f"{path}::{name}", self.definitions[key]))
        return found

    def exports(self, module: Item, with_hidden: bool) -> Iterator[tuple[str, Key]]:
        for item in map(module.crate.item, module.inner["items"]):
            if item.json["visibility"] != "public" or item.kind == "impl" or (is_hidden(item.json) and not with_hidden):
                continue
            if item.kind != "use":
                yield item.name, item.key
                continue
            key = item.crate.key(item.inner["id"])
            is_local = str(item.inner["id"]) in item.crate.json["index"]
            target = item.crate.item(item.inner["id"]) if is_local else self.definitions.get(key)
            if target and item.inner["is_glob"]:
                yield from self.exports(target, with_hidden)
            elif with_hidden or not (target and is_hidden(target.json)):
                yield item.inner["name"], key
