"""The cases of each seed."""

from collections.abc import Iterator
from dataclasses import replace
from random import Random

from .. import settings
from . import data, nulls, opentofu, patterns, texts, yaml
from .case import Case

CASES_OF_A_SEED = 2000
WEIGHTS = {
    yaml.decode: 10,
    yaml.merge_keys: 1,
    data.encode: 3,
    data.jsondecode: 2,
    data.csvdecode: 1,
    patterns.generated: 8,
    texts.template: 3,
    texts.date: 2,
    texts.network: 2,
    texts.formatted: 3,
    texts.number: 1,
    texts.string: 3,
    texts.encoding: 1,
    texts.power: 1,
    nulls.contains: 1,
    nulls.merge: 1,
    nulls.comparison: 1,
    opentofu.assumption: 1,
}
# The console also puts each case inside `try`.
WRAPPERS = ["«form»", "can(«form»)", "try(try(«form»), [])"]
WRAPPER_WEIGHTS = [30, 1, 1]


def batches(seeds: range) -> Iterator[list[Case]]:
    """Yields distinct cases for each seed, and one that exceeds a limit in a batch of its own."""
    reference = settings.reference()
    for seed in seeds:
        random, origin = Random(seed), f"seed {seed}"
        cases: dict[Case, None] = {}
        while len(cases) < CASES_OF_A_SEED:
            [generate] = random.choices(list(WEIGHTS), list(WEIGHTS.values()))
            case = generate(random)
            if case.needs is None or case.needs.is_in(reference):
                form = random.choices(WRAPPERS, WRAPPER_WEIGHTS)[0].replace("«form»", case.form)
                cases[replace(case, form=form, origin=origin)] = None
        yield list(cases)
        yield [Case("limit", f"can({_oversized(random)})", origin=origin, exceeds_limit=True)]


def _oversized(random: Random) -> str:
    number = f'"{random.randint(1, 9)}e{random.randint(20_000, 99_999)}"'
    return random.choice([
        f'split("", format("%{random.randint(1_050_000, 1_100_000)}s", ""))',
        f"{random.choice(['tonumber', 'jsondecode', 'yamldecode', 'abs'])}({number})",
        f"{number} > 0",
        f'parseint(format("1%0{random.randint(20_000, 30_000)}d", 0), 10)',
    ])
