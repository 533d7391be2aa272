"""Usage: python3 -m service_drift [kubernetes] [vault]. FAULT_SEED selects the changes and their order."""

import itertools
import os
import random
import sys
import tempfile
from pathlib import Path

from .estate import Estate
from .revoked import restored_policy_is_reported
from .services import KUBERNETES, VAULT, Change, Service

OUTSIDE_CHANGES = 20
ROUTINE_ROUNDS = 10


class Search:
    def __init__(self, service: Service, estate: Estate, seed: int) -> None:
        self.service, self.estate = service, estate
        self.random = random.Random(seed)
        self.numbers = itertools.count(101)
        self.faults = 0
        # For each apply without history, whether it fitted the deadline.
        self.fitted: list[bool] = []

    def say(self, text: str) -> None:
        print(f"{self.service.name}: {text}", flush=True)

    def check(self, holds: bool, fault: str) -> None:
        if not holds:
            self.faults += 1
            self.say(f"FAULT: {fault}")

    def make(self, changes: list[Change]) -> None:
        for change in changes:
            change.make(next(self.numbers))
        self.service.settle()

    def expect_quiet(self, when: str, *also: str) -> None:
        findings = self.estate.findings(*also)
        self.check(not findings, f"findings {when}: {findings}")

    def apply_saved(self, when: str) -> None:
        plumb = self.estate.plumb
        ran = plumb.run("apply", "-deadline=15m", "saved")
        self.fitted.append(
            ran.returncode == 0 or "may take" not in ran.stdout + ran.stderr
        )
        if not self.fitted[-1]:
            ran = plumb.run("apply", "saved")
        self.check(
            ran.returncode == 0,
            f"a saved plan failed {when}:\n{ran.stdout[-2000:]}{ran.stderr}",
        )
        if ran.returncode != 0:
            plumb.succeed("apply", "-auto-approve")
        self.service.settle()

    def routine_round(self, release: int) -> None:
        """Normal operation between a plan and its apply refuses nothing and causes no finding."""
        self.estate.forget_history()
        self.estate.configure(release=release, size=self.random.randint(1, 4))
        replaced = (
            [f"-replace={self.random.choice(self.service.replaceable)}"]
            if release % 3 == 0
            else []
        )
        self.estate.plumb.succeed("plan", "-out=saved", *replaced)
        changes = self.random.sample(
            self.service.routine, len(self.service.routine) // 2
        )
        when = f"in round {release}, after {[change.name for change in changes]}"
        self.make(changes)
        self.apply_saved(when)
        self.make([change for change in self.service.routine if change not in changes])
        self.expect_quiet(when, "pending")

    def outside_round(self, changes: list[Change]) -> None:
        """A change that Terraform sees is reported until it is reverted or accepted."""
        before = self.estate.refreshed()
        self.make(changes)
        after, findings = self.estate.refreshed(), self.estate.findings()
        seen = [it for it in changes if before[it.address] != after.get(it.address)]
        for change in changes:
            self.say(
                f"{'seen' if change in seen else 'not seen'} by the provider: {change.name}"
            )
        for change in seen:
            self.check(change.address in findings, f"not reported: {change.name}")
        unchanged = [at for at in findings if before.get(at) == after.get(at)]
        self.check(not unchanged, f"reported, but not changed: {unchanged}")

        self.estate.plumb.succeed("apply", "-auto-approve")
        self.service.settle()
        applied, findings = self.estate.refreshed(), self.estate.findings()
        for change in seen:
            at = change.address
            if applied[at] == after.get(at):
                self.check(at in findings, f"accepted by an apply: {change.name}")
            elif applied[at] == before[at]:
                self.check(
                    at not in findings, f"reported after its revert: {change.name}"
                )
        if findings:
            self.estate.plumb.succeed(
                "apply",
                "-auto-approve",
                "-refresh-only",
                *(f"-target={at}" for at in findings),
            )
            self.expect_quiet("after all were accepted")

    def run(self) -> None:
        self.estate.plumb.succeed("plan", "-out=saved")
        self.apply_saved("in a new estate")
        self.expect_quiet("after the first apply")
        if self.service is VAULT:
            self.check(
                restored_policy_is_reported(self.estate),
                "not reported: a revoked policy that came back",
            )
        for release in range(1, ROUTINE_ROUNDS + 1):
            self.routine_round(release)
        self.say(
            f"{sum(self.fitted)} of {len(self.fitted)} applies fit 15 minutes without history"
        )
        self.check(
            sum(self.fitted) >= 0.9 * len(self.fitted),
            "fewer than 90 % of the applies fit",
        )
        left = self.random.sample(self.service.outside, OUTSIDE_CHANGES)
        while left:
            # A round changes each object once, so that one finding cannot hide a missing one.
            changes = list({change.address: change for change in left}.values())
            left = [change for change in left if change not in changes]
            self.outside_round(changes)


def main() -> int:
    seed, faults = int(os.environ.get("FAULT_SEED", "1")), 0
    services = {service.name: service for service in (KUBERNETES, VAULT)}
    for name in sys.argv[1:] or services:
        with tempfile.TemporaryDirectory() as root:
            search = Search(
                services[name],
                Estate(Path(root), Path(__file__).with_name(f"{name}.tf")),
                seed,
            )
            search.say(f"FAULT_SEED={seed}")
            search.run()
            faults += search.faults
    print(f"{faults} faults")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
