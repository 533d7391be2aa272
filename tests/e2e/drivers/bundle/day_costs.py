"""Writes the large team's tables in docs/reference/cost.md, from the counts of a simulated day.

day_costs.py ESTATES < OUTPUT_OF_THE_TEST        started by scripts/count-costs
"""

import collections
import sys

from prices import PRICES, price, table, write_tables

FULL = 1000
# The default memory in template.yaml.
MEGABYTES = collections.defaultdict(lambda: 3008, Api=1769, Fetch=2048)
# The steps that sign or verify a plan. The simulation does that without KMS.
SIGNING = ("Plan deploy", "Report render", "Validate deploy", "Apply deploy")
# The simulated estates have no provider. Real ones warm `plan` after these fetches, and `validate` and `apply` for each validation.
WARMINGS = {"Fetch deploy": 1, "Validate deploy": 2}
WARMING_SECONDS = 0.1
HOST_LIMITS = {
    "requests in an hour": 5000,
    "requests at once": 100,
    "points in a minute": 900,
    "writes in an hour": 500,
    "writes in a minute": 80,
}

Counts = dict[str, collections.Counter[str]]


def billed(counts: Counts) -> dict[str, float]:
    def total(*units: str) -> int:
        return sum(counts[unit].total() for unit in units)

    warmings = sum(counts["Invocations"][step] * workers for step, workers in WARMINGS.items())
    times = [*counts["Milliseconds"].items(), ("Worker", warmings * WARMING_SECONDS * 1000)]
    return {
        "Executions": total("Executions"),
        # Step Functions also charges for the start and the end.
        "Transitions": total("Transitions") + 2 * total("Executions"),
        "Invocations": total("Invocations") + warmings,
        "GB-seconds": sum(time / 1000 * MEGABYTES[step.split()[0]] / 1024 for step, time in times),
        "S3 reads": total("StoreReads"),
        "S3 writes and lists": total("StoreWrites", "Listings", "FurtherPages"),
        "KMS and secrets": total("SecretReads") + sum(counts["Invocations"][it] for it in SIGNING),
    }


def number(value: float) -> str:
    return f"{value:,.0f}".replace(",", " ")


def main() -> None:
    estates = int(sys.argv[1])
    scale = FULL / estates
    counts: Counts = collections.defaultdict(collections.Counter)
    for line in sys.stdin:
        if line.count("\t") == 2:
            unit, subject, value = line.split("\t")
            counts[unit][subject] = int(value)
    if not counts:
        sys.exit("The input has no counts. Run scripts/count-costs day.")
    bill = billed(counts)
    # Each retry of a throttled step is a transition too.
    bill["Transitions"] += counts["Throttles"].total()

    def row(name: str, count: float, last: str) -> list[str]:
        return [name, number(count), number(count * scale), last]

    sizes = [f"Counted for {estates} estates", f"Scaled to {number(FULL)}"]
    costs = [row(name, it, f"${it * scale * PRICES[name]:.2f}") for name, it in bill.items()]
    costs.append(["**Total**", "", "", f"**${price(bill) * scale:.2f}**"])
    peaks = [
        row(f"Most {name}", counts["PeakUse"][name], number(limit))
        for name, limit in HOST_LIMITS.items()
    ]
    write_tables(
        {
            "day": table(["One day", *sizes, "Cost"], costs),
            "host": table(["GitHub", *sizes, "Limit"], peaks),
        }
    )


if __name__ == "__main__":
    main()
