"""Generated estates that hand IDs down, and their objects in the test provider's simulated cloud."""

import contextlib
import dataclasses
import itertools
import json
import pathlib
import random
import subprocess
import sys
import tempfile
from collections.abc import Iterator

from team import Files, Team, deployed, project

sys.path.append(str(pathlib.Path(__file__).parents[1]))
from differential.lives import provider

# The attributes of each object by its name. `test_thing.a` of the estate `e0` has the name `e0.a`.
Things = dict[str, dict]
# The ways to hold an ID. A change of the first is an update, and of the second a replacement.
HOLDERS = ["tags = { holds = ID }", "kind = ID"]


def thing(estate: str, label: str, arguments: str = "") -> str:
    return f'resource "test_thing" "{label}" {{\n name = "{estate}.{label}"\n {arguments}\n}}\n'


def held_id(attributes: dict) -> str | None:
    return attributes["kind"] or (attributes["tags"] or {}).get("holds")


def estate_of(name: str) -> str:
    return name.split(".")[0]


@dataclasses.dataclass
class Link:
    """An object in the first estate of a route, whose ID is used in the later ones. Each has one file for it."""

    name: str
    route: list[str]
    holder: str
    # Whether a middle estate hands on the ID that it reads. Otherwise it has an object of its own.
    forwards: bool
    # Whether the last estate's object also exists without the link.
    keeps_user: bool
    is_present: bool = True
    # The output is the ID of the last source.
    sources: int = 1
    users: int = 1

    def source(self) -> str:
        return f"{self.name}_source{self.sources}"

    def files(self) -> Files:
        first, last = self.route[0], self.route[-1]
        texts = dict.fromkeys(self.route, "\n")
        if self.is_present:
            texts[first] = "".join(thing(first, f"{self.name}_source{number + 1}") for number in range(self.sources))
            texts[first] += self.output(f"test_thing.{self.source()}.id")
            for upstream, reader in itertools.pairwise(self.route):
                texts[reader] = self.reader(upstream, reader)
        elif self.keeps_user:
            texts[last] = thing(last, f"{self.name}_user1")
        return {f"{estate}/{self.name}.tf": text for estate, text in texts.items()}

    def output(self, value: str) -> str:
        return f'output "{self.name}" {{ value = {value} }}\n'

    def reader(self, upstream: str, estate: str) -> str:
        text = f'data "terraform_remote_state" "{self.name}" {{\n backend = "local"\n config = {{ path = "../{upstream}/terraform.tfstate" }}\n}}\n'
        value = f"data.terraform_remote_state.{self.name}.outputs.{self.name}"
        holder = self.holder.replace("ID", value)
        if estate == self.route[-1]:
            return text + "".join(thing(estate, f"{self.name}_user{number + 1}", holder) for number in range(self.users))
        if self.forwards:
            return text + self.output(value)
        return text + thing(estate, self.name, holder) + self.output(f"test_thing.{self.name}.id")


class Stack:
    """Three layers, and estates that have nothing to do with them."""

    def __init__(self, dice: random.Random) -> None:
        self.dice = dice
        self.layers = ["e0", "e1", "e2"]
        # A webhook starts the runs of more than five estates in another way.
        self.others = [f"other{number}" for number in range(dice.choice([1, 1, 3]))]
        self.declares = dice.random() < 0.5
        self.links: list[Link] = []

    def add_link(self, is_present: bool = True) -> Link:
        dice = self.dice
        route = sorted(dice.sample(self.layers, dice.choice([2, 3])))
        link = Link(f"link{len(self.links)}", route, dice.choice(HOLDERS), dice.random() < 0.5, dice.random() < 0.5, is_present)
        self.links.append(link)
        print(f"  {link}", flush=True)
        return link

    def files(self) -> Files:
        estates = {name: [] for name in self.layers + self.others}
        if self.declares:
            estates |= {name: self.layers[:at] for at, name in enumerate(self.layers)}
        files = project(estates) | {f"{name}/own.tf": thing(name, "own") for name in estates}
        for link in self.links:
            files |= link.files()
        return files


class Cloud:
    def __init__(self, folder: str) -> None:
        self.folder = pathlib.Path(folder)

    def things(self, estate: str | None = None) -> Things:
        found = {}
        for file in self.folder.glob("test_thing/*.json"):
            # Another estate may be destroying it.
            with contextlib.suppress(FileNotFoundError):
                attributes = json.loads(file.read_text())
                assert attributes["name"] not in found, f"{attributes['name']} exists twice"
                if estate in (None, estate_of(attributes["name"])):
                    found[attributes["name"]] = attributes
        return found

    def edit(self, name: str, **attributes: object) -> None:
        """Changes an object, as a person in the console would."""
        for file in self.folder.glob("test_thing/*.json"):
            stored = json.loads(file.read_text())
            if stored["name"] == name:
                file.write_text(json.dumps(stored | attributes))

    def calls(self) -> list[tuple[str, str]]:
        """The kind and the object of each change and invocation, in the order in which they have finished."""
        calls = map(json.loads, (self.folder / "calls.log").read_text().split("\n")[:-1])
        kinds = {"create", "update", "delete", "invoke"}
        return [(call["call"], call["object"]) for call in calls if call["call"] in kinds and call["phase"] == "finished"]

    @contextlib.contextmanager
    def holding(self, name: str) -> Iterator[None]:
        """Keeps the create of an object from returning."""
        marker = self.folder / f"held-{name}"
        marker.touch()
        try:
            yield
        finally:
            marker.unlink()


@contextlib.contextmanager
def in_cloud(plumb: str, files: Files) -> Iterator[tuple[Team, Cloud]]:
    """A team whose deployment has applied these files, with the test provider in every estate."""
    with tempfile.TemporaryDirectory() as folder:
        world = pathlib.Path(folder)
        (world / "provider.tf").write_text(f'provider "test" {{ world = "{world}" }}\n')
        variables = {"HOME": folder, "TF_CLI_CONFIG_FILE": str(provider.install(world))}
        subprocess.run([plumb, "init"], cwd=world, env=variables, check=True, stdout=subprocess.DEVNULL)
        estates = {path.split("/")[0] for path in files if "/" in path}
        common = {f"{estate}/{name}": (world / name).read_text() for estate in estates for name in ("provider.tf", ".terraform.lock.hcl")}
        sources = f'[[provider_sources]]\ninclude = ["registry.terraform.io/hashicorp/test"]\nmirror = "{world.as_uri()}/mirror"\n'
        with deployed(plumb, files | common, settings=sources) as team:
            yield team, Cloud(folder)
