"""Kills one apply for each seed, and reports the faults and the share of kills that needed a person."""

import argparse
import collections
import concurrent.futures
import dataclasses
import os
import pathlib
import resource
import sys
import tempfile
import threading
import time
import traceback

from account import Account
from catalogue import DRAWN
from trial import Trial
from workspace import Workspace

# Most of a seed's time is waiting, and each seed holds a provider in memory meanwhile.
SEEDS_AT_ONCE = 10


@dataclasses.dataclass
class Outcome:
    seed: int
    faults: dict[str, str]
    notes: list[str]
    was_killed: bool
    needed_person: bool


def seed_range(text: str) -> range:
    first, _, last = text.partition("..")
    return range(int(first), int(last or first) + 1)


def run_seed(seed: int, options: argparse.Namespace, turns: threading.Semaphore, cache: str) -> Outcome:
    began = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="killed-creates-") as folder:
        # The folder is also HOME. With one cache, the provider's schema is read once for all seeds.
        pathlib.Path(folder, ".cache").symlink_to(cache)
        account = Account(seed)
        workspace = Workspace(os.path.abspath(options.plumb), pathlib.Path(folder), account.id, turns)
        trial = Trial(seed, account, workspace, options.only[seed % len(options.only)] if options.only else None)
        try:
            trial.run()
        except Exception as error:  # noqa: BLE001 - The other seeds go on.
            workspace.transcript.append(traceback.format_exc())
            trial.fault("the trial could not finish", repr(error)[:500])
    if options.logs:
        options.logs.mkdir(parents=True, exist_ok=True)
        (options.logs / f"{seed}.log").write_text("\n".join(workspace.transcript))
    decisions = ", ".join(trial.decisions) or "no person"
    verdict = "; ".join(f"FAULT {kind} ({example})" for kind, example in trial.faults.items()) or "ok"
    seconds = time.monotonic() - began
    sys.stdout.write(f"seed {seed}: {len(trial.units)} resources, killed {trial.moment or 'never'}; {decisions}; {verdict} [{seconds:.0f} s]\n")
    sys.stdout.flush()
    return Outcome(seed, trial.faults, trial.notes, bool(trial.moment), bool(trial.decisions))


def summarize(outcomes: list[Outcome]) -> None:
    seeds = collections.defaultdict(list)
    for outcome in outcomes:
        for kind in outcome.faults:
            seeds[f"fault: {kind}"].append(outcome.seed)
        for note in outcome.notes:
            seeds[f"note: {note}"].append(outcome.seed)
    for kind, numbers in sorted(seeds.items()):
        print(f"{kind}: seeds {', '.join(map(str, numbers))}")
    kills = sum(outcome.was_killed for outcome in outcomes)
    persons = sum(outcome.needed_person for outcome in outcomes)
    faulty = sum(bool(outcome.faults) for outcome in outcomes)
    print(f"{persons} of {kills} kills needed a person ({persons / max(kills, 1):.0%}); {faulty} of {len(outcomes)} seeds had a fault")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("plumb")
    parser.add_argument("seeds", nargs="?", type=seed_range, default="1..10", help="FIRST..LAST, or one seed")
    parser.add_argument("--logs", type=pathlib.Path, help="a folder for each seed's configuration, commands and output")
    parser.add_argument("--busy", type=int, default=max(1, (os.cpu_count() or 1) // 2), help="how many commands may compute at once")
    parser.add_argument("--only", nargs="+", choices=DRAWN, metavar="UNIT", help="give each seed one of these resources, in turn")
    options = parser.parse_args()
    began = time.monotonic()
    turns = threading.Semaphore(options.busy)
    with tempfile.TemporaryDirectory() as cache, concurrent.futures.ThreadPoolExecutor(SEEDS_AT_ONCE * options.busy) as pool:
        outcomes = list(pool.map(lambda seed: run_seed(seed, options, turns, cache), options.seeds))
    summarize(outcomes)
    usages = [resource.getrusage(who) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN)]
    cpu = sum(usage.ru_utime + usage.ru_stime for usage in usages)
    print(f"{time.monotonic() - began:.0f} s, and {cpu:.0f} s of CPU time without moto and killed providers")
    return int(any(outcome.faults for outcome in outcomes))


sys.exit(main())
