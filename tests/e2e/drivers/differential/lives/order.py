"""Checks the order of an apply's changes against Terraform's graph."""

import re
from collections import defaultdict


def violations(graph: str, events: list[list[str]]) -> set[str]:
    """The changes that started before the end of one that they wait for in the graph."""
    edges: dict[str, set[str]] = defaultdict(set)
    for later, earlier in re.findall(r'"\[root\] (.*)" -> "\[root\] (.*)"', graph):
        edges[later.replace("\\", "")].add(earlier.replace("\\", ""))
    vertices = set(edges).union(*edges.values())
    times: dict[str, list[int]] = defaultdict(list)
    for time, (_, address, action) in enumerate(events):
        deletes = [vertex for vertex in vertices if vertex.startswith(f"{address} (destroy")]
        named = deletes if action == "delete" else [address]
        # Events do not distinguish several deletes of one instance.
        if len(named) == 1:
            times[named[0]].append(time)
    return {
        f"{vertex} did not wait for {other}"
        for vertex in times
        for other in reachable(edges, vertex) & times.keys()
        if times[other][-1] > times[vertex][0]
    }


def reachable(edges: dict[str, set[str]], start: str) -> set[str]:
    found: set[str] = set()
    pending = [start]
    while pending:
        new = edges[pending.pop()] - found
        found |= new
        pending += new
    return found
