"""Generates YAML documents in all styles, some with typing errors."""

from random import Random

from .case import Case, some, with_typos, words
from .data import NUMBERS, UNUSUAL, WORDS
from .features import MERGE_LISTS

PLAIN = [
    *NUMBERS,
    *WORDS * 4,
    *words("""~ null Null yes No ON off y n True 010 0o17 0x1F -0x1F 0b11 1_000 +1 .5 5. .5p2 1:30 1.2.3
    .inf -.INF .nan inf 0xFFFFFFFFFFFFFFFFF 2024-02-29 2023-02-29 2024-1-2 2024-01-02T03:04:05Z
    2024-1-2t3:4:5.5+01:00 2024-01-02T03:04:05,5-24:00 2024-01-02T03:04:05 << = aGk= a#b -a :a a:
    https://example.com/a?b=c arn:aws:s3::: ${a} a,b 50% a[0]"""),
    *["", "two words", "2024-01-02 03:04:05", "2024-01-02  3:04:05.25"],
]
ESCAPES = ["\\" + it for it in [*"0abtnvfre \"'/\\N_LP\t\n", "x41", "u00e9", "U0001F600", "ud83d"]]
TAGS = words("""!!str !!str !!int !!float !!bool !!null !!binary !!timestamp !!map !!seq !!set ! !Ref
    !e!str !!s%74r !<tag:yaml.org,2002:str>""")
STARTS = [
    *["---\n", "--- ", "# comment\n", "\n", "\ufeff", "...\n", "%YAML 1.1\n---\n"],
    *["%YAML 1.2\n---\n", "%TAG !e! tag:yaml.org,2002: # comment\n---\n"],
]
ENDS = ["\n\n", "\n  ", "\n...\n", "\n...\n...", "\n---\n", "\n# comment", "\n\t\n", " ", "\t"]
SYNTAX = [*" \n\t" * 3, *":-?,[]{}#&*!|>'\"%@\\", ": ", "- ", "? ", "\n  ", "---", "a", "b"]
MERGE_KEYS = [*["<<"] * 8, '"<<"', "!!merge <<", "!!merge x", "!!str <<", "&k <<", "x", "y", "z"]
MERGED = [*["*a", "*b"] * 8, "*both", "{x: 3}", "{}", "{<<: [*b, *a]}", "~", "<<", "!!merge <<"]


def decode(random: Random) -> Case:
    if random.random() < 0.1:
        return Case("yamldecode", "yamldecode(«0»)", (some(random, SYNTAX, 9),))
    body = _block(random, random.randint(0, 3), 0)
    if "*" in body:
        body = "\nfirst: &a {x: 1, a: 2}\nsecond: &b b\nthird:" + body.replace("\n", "\n  ")
    text = _rarely(random, STARTS, 0.2) + body[1:] + random.choice(["", "\n", random.choice(ENDS)])
    text = with_typos(random, text, SYNTAX * 2 + UNUSUAL)
    if random.random() < 0.1:
        text = text.replace("\n", "\r\n")
    needs = MERGE_LISTS if "<<" in text else None
    return Case("yamldecode", "yamldecode(«0»)", (text,), needs=needs)


def merge_keys(random: Random) -> Case:
    """A mapping whose merge keys have mappings, lists of them, and other values."""
    text = "a: &a {x: 1, y: a}\nb: &b {y: b, z: [2]}\nboth: &both [*a, *b]\nmerged:"
    for _ in range(random.randint(1, 3)):
        items = random.choices(MERGED, k=random.randint(0, 3))
        value = random.choice([
            " " + random.choice(MERGED),
            f" [{', '.join(items)}]",
            "".join(f"\n  - {item}" for item in items),
        ])
        text += f"\n  {random.choice(MERGE_KEYS)}:{value}"
    text = with_typos(random, text, SYNTAX)
    return Case("merge keys", "yamldecode(«0»)", (text,), needs=MERGE_LISTS)


def _rarely(random: Random, choices: list[str], chance: float) -> str:
    return random.choice(choices) if random.random() < chance else ""


def _properties(random: Random) -> str:
    return _rarely(random, [" &a", " &b"], 0.06) + _rarely(random, [" " + it for it in TAGS], 0.05)


def _line_break(random: Random, indent: int) -> str:
    return "\n" + " " * random.choice([indent, indent, indent, indent + 2, 0])


def _key(random: Random) -> str:
    if random.random() < 0.15:
        return _flow(random, 0, 0)
    return random.choice(["a", "b", "name", "x y", '"a"', "'c'", "80"])


def _flow(random: Random, depth: int, indent: int) -> str:
    line_break = _line_break(random, indent)
    if depth == 0 or random.random() < 0.5:
        pieces = [*WORDS, line_break, line_break, "\t", random.choice(PLAIN)]
        return random.choice([
            *random.choices(PLAIN, k=6),
            some(random, pieces, 5),
            "'" + some(random, [*pieces, "''"], 5) + "'",
            '"' + some(random, pieces + random.choices(ESCAPES, k=4), 5) + '"',
            random.choice(["*a", "*b", '"<<"']),
        ])
    brackets = random.choice(["[]", "{}"])
    items = []
    for _ in range(random.randint(0, 3)):
        key = _rarely(random, ["? "], 0.1) + _key(random) + random.choice([": ", ": ", ":", " : "])
        key = _rarely(random, [key], 0.9 if brackets == "{}" else 0.15)
        items.append(key + f"{_properties(random)} {_flow(random, depth - 1, indent)}"[1:])
    comma = random.choice([", ", ",", "," + line_break, ", # comment" + line_break])
    return brackets[0] + comma.join(items) + _rarely(random, [",", line_break], 0.3) + brackets[1]


def _block(random: Random, depth: int, indent: int) -> str:
    """A node that can follow `key:` or `-`. It starts with a space or a line break."""
    text, margin = _properties(random), "\n" + " " * indent
    if depth == 0 or random.random() < 0.2:
        if random.random() < 0.7:
            return f"{text} {_flow(random, 2, indent)}" + _rarely(random, [" # c", "\t", "\n"], 0.1)
        text += " " + random.choice("|>") + _rarely(random, [*"--+12", "2-", "+1", " # c"], 0.6)
        for _ in range(random.randint(0, 3)):
            line = margin + " " + _rarely(random, [" ", "\t", "# "], 0.2) + random.choice(PLAIN)
            text += _rarely(random, ["\n", margin], 0.2) + line
        return text
    is_sequence = random.random() < 0.4
    for _ in range(random.randint(1, 3)):
        inner = _block(random, depth - 1, indent + random.choice([2, 2, 2, 2, 4, 0]))
        if is_sequence:
            text += margin + "-" + random.choice([inner, " " + inner.lstrip()])
        elif random.random() < 0.1:
            text += margin + "<<:" + random.choice([" *a", " *a", " [*a]", inner])
        elif random.random() < 0.1:
            text += f"{margin}?{_block(random, 0, indent + 2)}{margin}:{inner}"
        else:
            text += f"{margin}{_key(random)}:{inner}"
    return text
