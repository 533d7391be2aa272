"""Runs the stories of some seeds, and reports the faults by kind."""

import argparse
import json
import sys
import tempfile
import textwrap
from collections import Counter, defaultdict
from pathlib import Path

from differential import settings
from groups import Groups
from kubernetes import Kubernetes
from oracle import Fault
from service import Service
from story import Abandoned, Story
from twin import Twin
from vault import Vault

SERVICES = {service.name: service for service in (Groups, Kubernetes, Vault)}
GATE_SEEDS = "1"
# Further faults of one kind and resource are only counted.
REPRODUCTIONS = 2


def resource_schemas(service: Service, root: Path) -> dict:
    output = Twin("terraform", service, root).run("providers", "schema", "-json")
    return json.loads(output)["provider_schemas"][f"registry.terraform.io/hashicorp/{service.name}"]["resource_schemas"]


def print_reproduction(story: Story, seed: int, fault: Fault) -> None:
    print(f"FAULT: {fault.kind}: {fault.address or 'the estate'}")
    print(f"  tests/e2e/outside-changes {story.service.name} {seed}")
    for address, text in story.oracle.lines[: fault.step]:
        if address in (None, fault.address) or address in fault.detail:
            print(f"    {text}")
    print(textwrap.indent(fault.detail, "  > "))


def search(service: Service, seeds: list[int], root: Path) -> bool:
    schemas = resource_schemas(service, root / "schema")
    counts: Counter[str] = Counter()
    # The seed of each fault, by its kind and resource.
    found: dict[str, dict[str, list[int]]] = defaultdict(lambda: defaultdict(list))
    completed = 0
    for seed in seeds:
        directory = root / f"seed-{seed}"
        story = Story(service, schemas, seed, directory, counts)
        try:
            story.run()
            completed += 1
        except Abandoned as reason:
            print(f"seed {seed} ended early: {reason}")
        (directory / "story.log").write_text("".join(f"{text}\n" for _, text in story.oracle.lines))
        for fault in story.oracle.faults.values():
            similar = found[fault.kind][(fault.address or "the estate").partition("[")[0]]
            similar.append(seed)
            if len(similar) <= REPRODUCTIONS:
                print_reproduction(story, seed, fault)
        print(f"seed {seed}: {len(story.oracle.faults)} faults", flush=True)

    print(f"\n{service.name}: {completed} of {len(seeds)} stories ran to their end")
    for name, count in sorted(counts.items()):
        print(f"{count:6} {name}")
    print(f"{len(found)} kinds of fault")
    for kind, resources in sorted(found.items()):
        print(f"  {kind}")
        for resource, failed in sorted(resources.items()):
            print(f"    {resource}: {len(failed)}, in seeds {','.join(map(str, sorted(set(failed))))}")
    if 2 * completed <= len(seeds):
        print("Too few stories ran to their end for the search to pass.")
        return False
    return not found


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/e2e/outside-changes", description=__doc__)
    parser.add_argument("part", choices=SERVICES)
    parser.add_argument("seeds", nargs="?", type=settings.seeds, default=GATE_SEEDS, help="such as 7 or 1..20,35")
    parser.add_argument(
        "--logs", type=Path, metavar="FOLDER", help="a new folder that keeps each seed's files, commands and output"
    )
    arguments = parser.parse_args()
    if arguments.logs and arguments.logs.exists():
        parser.error(f"{arguments.logs} exists. Give --logs a new folder.")
    with tempfile.TemporaryDirectory() as temporary:
        root = (arguments.logs or Path(temporary)).resolve()
        return 0 if search(SERVICES[arguments.part](), arguments.seeds, root) else 1


if __name__ == "__main__":
    sys.exit(main())
