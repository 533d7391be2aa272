"""Generates calls and comparisons with nulls of several types, and with sensitive values."""

from random import Random

from .. import settings
from .case import Case
from .features import NULL_ARGUMENTS

NULL_OBJECTS = ["(true ? null : {a = 1})", '(true ? null : {a = "x", b = []})']
NULLS = ["null", "tostring(null)", "tonumber(null)", "tolist(null)", *NULL_OBJECTS]
SCALARS = ['"a"', '"1"', "1", "true", 'sensitive("a")']
MAPPINGS = [
    *["{}", "{a = 2}", "{a = null}", '{a = "y", b = []}', "{b = sensitive(1)}", "tomap({})"],
    *["tomap({a = 3})", "sensitive({c = 1})", "null", "(true ? null : tomap({a = 1}))", "[]"],
]


def contains(random: Random) -> Case:
    items = random.choices([*SCALARS, *NULLS], k=random.randint(0, 3))
    collection = random.choice(["", "", "tolist", "toset"]) + f"([{', '.join(items)}])"
    if random.random() < 0.1:
        collection = random.choice([*NULLS, *MAPPINGS, '"a"'])
    wanted = random.choice([*SCALARS, *NULLS, "sensitive(tostring(null))"])
    needs = NULL_ARGUMENTS if "null" in wanted else None
    # For a null without a type, the references return an unknown value that no apply resolves.
    hidden_as = "(known after apply)" if wanted == "null" else None
    return Case("contains", f"contains({collection}, {wanted})", needs=needs, hidden_as=hidden_as)


def merge(random: Random) -> Case:
    arguments = random.choices([*MAPPINGS, *NULL_OBJECTS * 3], k=random.randint(1, 3))
    needs = NULL_ARGUMENTS if set(arguments) & set(NULL_OBJECTS) else None
    return Case("merge", f"merge({', '.join(arguments)})", needs=needs)


def comparison(random: Random) -> Case:
    """The console shows whether the result is sensitive."""
    operands = [_nested(random, 2), random.choice([*NULLS, "sensitive(null)", _nested(random, 1)])]
    random.shuffle(operands)
    form = random.choice([" == ", " != "]).join(operands)
    if random.random() < 0.3:
        return Case("== null", f"nonsensitive({form})")
    # OpenTofu's changelog says that nested marks do not count here, but its 1.12.6 keeps them.
    ignores_marks = (
        settings.reference().is_opentofu
        and any(operand in NULLS for operand in operands)
        and not any(operand.startswith("sensitive") for operand in operands)
    )
    return Case("== null", form, hidden_as="(sensitive value)" if ignores_marks else None)


def _nested(random: Random, depth: int) -> str:
    if depth == 0 or random.random() < 0.2:
        return random.choice([*SCALARS, "sensitive(1)", "null"])
    container = random.choice(["[@]", "{a = @}", "tolist([@])", "toset([@])", "sensitive([@])"])
    return container.replace("@", _nested(random, depth - 1))
