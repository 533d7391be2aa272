"""Finds the cases on which two programs differ, and makes them small."""

import re
from dataclasses import dataclass

from .case import Case
from .console import Console, Outcome, Stopped

SHRINKING_ROUNDS = 10
SHRUNK_OF_EACH_KIND = 4
MOST_DIGITS = 19_000


@dataclass(frozen=True)
class Difference:
    case: Case
    terraform: Outcome
    plumb: Outcome

    def is_listed(self) -> bool:
        """Whether the difference is a documented one, such as a limit in limits.md."""
        if not isinstance(self.plumb, Stopped):
            return self.case.hidden_as is not None and self.terraform == f"  {self.case.hidden_as},"
        message = " ".join(self.plumb.message.split())
        return (
            "(U+FEFF)" in message
            or (self.case.exceeds_limit and "limit" in message)
            or (f"limit of {MOST_DIGITS} digits" in message and _is_long_number(self.terraform))
        )

    def __str__(self) -> str:
        return (
            f"DIFFERENT: {self.case.kind}, {self.case.origin}\n"
            f"  {self.case.expression():.2000}\n"
            f"  terraform: {self.terraform!r:.600}\n"
            f"  plumb:     {self.plumb!r:.600}"
        )


def _is_long_number(outcome: Outcome) -> bool:
    """Whether the result is a number with too many digits before or after its point."""
    if isinstance(outcome, Stopped):
        return False
    number = re.fullmatch(r"-?(\d+)\.?(\d*),", outcome.strip())
    return number is not None and max(map(len, number.groups())) > MOST_DIGITS


@dataclass(frozen=True)
class Comparison:
    terraform: Console
    plumb: Console

    def differences(self, cases: list[Case]) -> list[Difference]:
        pairs = map(Difference, cases, self.terraform.evaluate(cases), self.plumb.evaluate(cases))
        return [it for it in pairs if it.terraform != it.plumb and not it.is_listed()]

    def shrunk(self, differences: list[Difference]) -> list[Difference]:
        """Shrinks the smallest differences of each kind, and lists them before the others."""
        kinds: dict[str, list[Difference]] = {}
        for difference in sorted(differences, key=lambda it: it.case.size()):
            kinds.setdefault(difference.case.kind, []).append(difference)
        best = [it for kind in kinds.values() for it in kind[:SHRUNK_OF_EACH_KIND]]
        others = [it for kind in kinds.values() for it in kind[SHRUNK_OF_EACH_KIND:]]
        # Each variant of a case that stops a program would need a process of its own.
        active = [
            index
            for index, it in enumerate(best)
            if isinstance(it.terraform, str) and isinstance(it.plumb, str)
        ]
        for _ in range(SHRINKING_ROUNDS):
            parents = {case: index for index in active for case in best[index].case.smaller()}
            found = sorted(self.differences(list(parents)), key=lambda it: -it.case.size())
            smallest = {parents[it.case]: it for it in found}
            best = [smallest.get(index, it) for index, it in enumerate(best)]
            active = list(smallest)
        return list(dict.fromkeys(best + others))
