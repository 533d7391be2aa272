"""Generates values to encode, and JSON and CSV to decode."""

import json
from random import Random

from .case import Case, quoted, some, with_typos, words

WORDS = ["a", "b", "web", "Prod", "eu-west-1", "42", " ", " ", "é", "日本", "x_y"]
UNUSUAL = [*"\t\r\0\x1b\x7f\x85\xa0\u2028\u2029\ufeff\ufffd😀ßİǆΣſ绿！", "e\u0301", "\r\n"]
PIECES = [*WORDS * 5, *"\n" * 8, *"\"'\\<>&:#-,./$%{}[]+=~", *UNUSUAL]
NUMBERS = words("""0 1 -1 7 42 255 -0 0.5 -2.5 0.1 1.10 1e3 1E-7 1e21 123456789.125 0.000012345 999999.5
    9007199254740993 18446744073709551616 3.141592653589793238462643383279 1e100""")


def text(random: Random) -> str:
    if random.random() < 0.2:
        return some(random, [*WORDS * 3, random.choice(PIECES), random.choice(PIECES)], 90)
    return some(random, PIECES, 7)


def value(random: Random, depth: int) -> str:
    """An expression of any type, which may use the case's first text."""
    if depth == 0 or random.random() < 0.3:
        other = random.choice(["true", "false", "null", "tostring(null)", "1/3", "[]", "{}"])
        return random.choice(["«0»", quoted(text(random)), random.choice(NUMBERS), other])
    items = [value(random, depth - 1) for _ in range(random.randint(1, 3))]
    if random.random() < 0.5:
        return random.choice(["", "", "", "toset", "tolist"]) + f"([{', '.join(items)}])"
    keys = ["(«0»)", "a", "b", quoted(text(random))]
    return "{" + ", ".join(f"{random.choice(keys)} = {item}" for item in items) + "}"


def encode(random: Random) -> Case:
    function = random.choice(["yamlencode", "yamlencode", "jsonencode"])
    return Case(function, f"{function}({value(random, random.randint(0, 3))})", (text(random),))


def _json(random: Random, depth: int) -> str:
    if depth == 0 or random.random() < 0.3:
        string = json.dumps(text(random), ensure_ascii=random.random() < 0.5)
        return random.choice([string, string, random.choice(NUMBERS), "true", "null"])
    items = [_json(random, depth - 1) for _ in range(random.randint(0, 3))]
    comma = random.choice([",", ", ", ",\r\n\t"])
    if random.random() < 0.5:
        return f"[{comma.join(items)}]"
    return "{" + comma.join(f'"{random.choice(WORDS)}": {item}' for item in items) + "}"


def jsondecode(random: Random) -> Case:
    pieces = [*'{}[],:"\\ \n0-+.\ufeff', "\\ud800", "\\/", "//"]
    return Case("jsondecode", "jsondecode(«0»)", (with_typos(random, _json(random, 3), pieces),))


def csvdecode(random: Random) -> Case:
    def cell() -> str:
        return random.choice([some(random, WORDS, 3), '"' + text(random).replace('"', '""') + '"'])

    width, end = random.randint(1, 3), random.choice(["\n", "\r\n"])
    rows = [",".join(cell() for _ in range(width)) for _ in range(random.randint(1, 4))]
    table = with_typos(random, end.join(rows) + some(random, [end], 2), ',"\r\n \ufeff')
    return Case("csvdecode", "csvdecode(«0»)", (table,))
