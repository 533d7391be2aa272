"""Generates calls of the `assume…` functions, which are unknown to Terraform."""

from random import Random

from .case import Case
from .features import ASSUMPTIONS

VALUES = [
    *['"ab-c"', '"a"', '""', "1", '"1"', "null", "tostring(null)", "tolist(null)", "[]", "{}"],
    *['["a", "a"]', 'toset(["a", 1])', "{a = 1, b = 2}", "[sensitive(1)]", 'sensitive("a")'],
]
BOUNDS = ["0", "1", "2", "3", "-1", "1.5"]


def assumption(random: Random) -> Case:
    value = random.choice(VALUES)
    length = f"assume{random.choice(['list', 'set', 'map'])}length"
    form = random.choice([
        f"assumenotnull({value})",
        f"assumeequal({value}, {random.choice([value, random.choice(VALUES)])})",
        f"assumestringprefix({value}, {random.choice(VALUES)})",
        f"{length}({value}, {random.choice(BOUNDS)}, {random.choice(BOUNDS)})",
        f"{length}{random.choice(['min', 'max'])}({value}, {random.choice(BOUNDS)})",
    ])
    return Case("assumption", form, needs=ASSUMPTIONS)
