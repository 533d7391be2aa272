"""Generates regular expressions, and calls that use them."""

from random import Random

from .case import Case, some, with_typos, words

CLASSES = words(r"""\d \D \w \W \s \S \pL \p{L} \p{L} \p{Lu} \p{Ll} \PL \p{N} \p{Z} \p{P} \p{^L} \p{C}
    \p{Greek} \p{Han} \p{latin} \p{Letter} \p{Any} \p{ASCII}""")
RARE = words(r"""\p{Alphabetic} \p{Latn} \p{IsL} \p{Cs} \p{Assigned} \p{Old_Italic} \p{Decimal-Number}
    \Qa.\E \Q\E \x41 \x{e9} \x{d800} \101 \0 \1 \Z \_ \< \h (?=a) (?<!a) (?ii) (?i-i) (?)
    { } ] a{,2} a{01} \n \t \/ \- [^\s\S]""")
MEMBERS = [*CLASSES, *words(r"a-z A-Z 0-9 a b k _ . - ^ [ \] && -- ~~ é [:alpha:] [:^upper:]")]
ANCHORS = words(r"^ $ \b \B \A \z (?i) (?m) (?s) (?U) (?-i)")
REPEATS = words("* * + + ? ? *? +? ?? {0} {1} {2} {0,} {2,} {0,2} {1,3} {1,3}?")
LETTERS = [*"aaaabbbcABk01 -_.\n", *"éÉαΣςſ日😀٣\t\r\v\xa0"]
REFERENCES = words("$0 $1 $2 ${1} $1a $01 $x ${x} ${y $$ $ $1² $é - \\1")


def generated(random: Random) -> Case:
    pattern = _alternatives(random, random.randint(0, 3), is_named=random.random() < 0.2)
    if random.random() < 0.5:
        pattern = with_typos(random, pattern, "()[]{}\\|*?,-:")
    if random.random() < 0.02:
        pattern = f"^{_class(random)}{{1,{random.choice([63, 128, 255, 512, 1000, 1024])}}}"
    return call(random, pattern, some(random, random.choice([LETTERS, "ab"]), 9))


def call(random: Random, pattern: str, subject: str) -> Case:
    function = random.choice(["regex", "regexall", "regexall", "replace"])
    if function == "replace":
        texts = (subject, f"/{pattern}/", f"<{some(random, REFERENCES, 2)}>")
        return Case(function, "replace(«0», «1», «2»)", texts)
    return Case(function, function + "(«0», «1»)", (pattern, subject))


def _class(random: Random) -> str:
    members = "".join(random.choices(MEMBERS, k=random.randint(1, 4)))
    return f"[{random.choice(['', '', '^'])}{members}]"


def _alternatives(random: Random, depth: int, is_named: bool) -> str:
    def item() -> str:
        if depth > 0 and random.random() < 0.4:
            capture = random.choice(["?P<x>", "?<y>", "?P<1>"]) if is_named else ""
            opening = random.choice([capture, capture, capture, "?:", "?:", "?i:"])
            atom = f"({opening}{_alternatives(random, depth - 1, is_named)})"
        else:
            kinds = ["ab.", LETTERS, CLASSES, ANCHORS, [_class(random)], RARE]
            atom = random.choice(random.choices(kinds, [16, 3, 3, 3, 3, 1])[0])
        return atom + random.choice(["", random.choice(REPEATS)])

    lengths = random.choices([0, 1, 1, 1, 2, 2, 3], k=random.choice([1, 1, 2, 3]))
    return "|".join("".join(item() for _ in range(length)) for length in lengths)
