"""Generates calls of the functions for templates, dates, addresses, numbers and strings."""

import base64
from random import Random

from .case import Case, some, with_typos, words
from .data import NUMBERS, PIECES, WORDS, text, value
from .features import WIDE_SUBNETS

VARIABLES = '{s = "a b", n = 1.5, t = true, l = ["x", "y"], m = {k = 1}, z = null}'
DATE_VERBS = "YYYY YY M MM MMM MMMM D DD EEE EEEE h hh H HH AA aa m mm s ss Z ZZZ ZZZZ ZZZZZ 'T' ''"
ADDRESSES = words("""10.0.0.0 10.1.2.3 172.16.0.0 192.168.001.0 0.0.0.0 255.255.255.255 :: fd00::
    2001:db8:0:1::1 2001:0DB8:0:0:1:0:0:0 ::ffff:10.0.0.0 64:ff9b::1.2.3.04 ffff:ffff::""")
ENCODINGS = words("""UTF-8 utf8 UTF-16 UTF-16LE UTF-16BE UTF-32 US-ASCII latin1 ISO-8859-2 ISO-8859-9
    ISO-8859-15 csISOLatinGreek windows-1250 windows-1252 KOI8-R macintosh Shift_JIS EUC-JP EUC-KR
    GBK GB18030""")


def _template(random: Random, depth: int) -> str:
    def tag(sign: str, content: str) -> str:
        return f"{sign}{{{random.choice(['', ' ', '~ '])}{content}{random.choice(['', ' ~'])}}}"

    result = ""
    for _ in range(random.randint(1, 3)):
        kind = random.randrange(5 if depth else 3)
        if kind < 2:
            result += some(random, [*"ab  \n\n\t$%\\\"\xa0", "\r\n", "$${", "%%{", "\n  "], 4)
        elif kind == 2:
            result += tag("$", random.choice([*"ssntz", "l[0]", "m.k", '" ${s} "', "n * 2"]))
        elif kind == 3:
            result += tag("%", "if " + random.choice(["t", "!t"])) + _template(random, depth - 1)
            result += random.choice(["", tag("%", "else") + _template(random, 0)])
            result += tag("%", "endif")
        else:
            result += tag("%", "for " + random.choice(["s in l", "n, s in m", "s in []"]))
            result += _template(random, depth - 1) + tag("%", "endfor")
    return result


def template(random: Random) -> Case:
    source = _template(random, random.randint(0, 2))
    if random.random() < 0.3:
        source = "${<<" + random.choice(["-", "-", ""]) + f"END\n  {source}\n  END\n}}"
    form = f"[for source in [«0»] : templatestring(source, {VARIABLES})][0]"
    return Case("template", form, (with_typos(random, source, "${}%~ \n"),))


def _timestamp(random: Random) -> str:
    year = random.choice([0, 1, 1969, 2000, 2023, 2024, 2100, 9999])
    day = f"{year:04}-{random.randint(1, 12):02}-{random.randint(1, 31):02}"
    hour = random.choice([f"{random.randint(0, 24):02}"] * 9 + ["7"])
    clock = f"{hour}:{random.randint(0, 60):02}:{random.randint(0, 60):02}"
    fraction = random.choice(["", "", "", "", ".5", ".9999999999", ",5"])
    zone = random.choice([*"ZZZZZ", "+00:00", "-00:30", "+05:45", "-08:00", "+24:00", "+01:60"])
    return with_typos(random, f"{day}T{clock}{fraction}{zone}", "0:-tz ")


def date(random: Random) -> Case:
    stamp = _timestamp(random)
    layout = random.choice("- :é").join(random.choices(DATE_VERBS.split(), k=3))
    units = words("1h 30m 1.5h .5s 1.s 8760h 2562047h 500ms 1µs 1ns 0.7m 0.35h 1d 0")
    duration = random.choice(["", "-", "+"]) + some(random, units, 3)
    function, *texts = random.choice([
        ("formatdate", with_typos(random, layout, "'YxM"), stamp),
        ("timeadd", stamp, duration),
        ("timecmp", stamp, _timestamp(random)),
    ])
    return Case(function, function + "(«0», «1»)", tuple(texts))


def network(random: Random) -> Case:
    address = random.choice(ADDRESSES)
    lengths = [0, 32, 48, 56, 64, 104, 128] if ":" in address else [0, 8, 16, 20, 24, 31, 32]
    prefix = with_typos(random, f"{address}/{random.choice(lengths)}", "0:./f ")
    bits = random.choices(words("0 1 1 2 2 4 4 8 8 16 32 33 64 72"), k=random.randint(1, 4))
    index = random.choice([0, 1, 2, 3, 15, 255, 256, -1, -2, -257, 1.5, 2**32, 2**64])
    form = random.choice([
        "cidrnetmask(«0»)",
        f"cidrhost(«0», {index})",
        f"cidrsubnet(«0», {bits[0]}, {index})",
        f"cidrsubnets(«0», {', '.join(bits)})",
    ])
    is_wide = form.startswith("cidrsubnets") and max(map(int, bits)) > 32
    return Case("cidr", form, (prefix,), needs=WIDE_SUBNETS if is_wide else None)


def formatted(random: Random) -> Case:
    layout, arguments = "", []
    for verb in random.choices("vvssqtddboxXeEffgG", k=random.randint(1, 2)):
        size = random.choice(["", "", "3", "12"]) + random.choice(["", "", ".", ".0", ".2", ".20"])
        layout += some(random, ["a", "%%", "é"], 1) + "%" + some(random, "0#-+ ", 2) + size
        layout += random.choice([""] * 9 + ["[1]"]) + verb
        arguments.append(value(random, verb == "v") if verb in "vsqt" else random.choice(NUMBERS))
    function = random.choice(["format", "format", "formatlist"])
    texts = (text(random), with_typos(random, layout, "%[].*"))
    return Case(function, f"{function}(«1», {', '.join(arguments)})", texts)


def number(random: Random) -> Case:
    digits = with_typos(random, random.choice([*NUMBERS, "Inf", "ff", "Zz"]), "+-._ xp")
    base = random.choice([2, 10, 16, 36, 62])
    return Case("number", random.choice(["tonumber(«0»)", f"parseint(«0», {base})"]), (digits,))


def power(random: Random) -> Case:
    """The last digit of a fractional power may differ, so only its failure is compared."""
    whole = words("0 -0 1 -1 2 -2 3 10 -8 64 1023 1024 -1075 1e400 -1e400 1/0")
    base = random.choice([*whole, "0.5", "-2.5", "1e-400", "null", '"2"'])
    form = random.choice([
        f"pow({base}, {random.choice(whole)})",
        f"can(pow({base}, {random.choice(['0.5', '-0.5', '1/3'])}))",
        f"log({base}, {random.choice([*whole, '0.5'])})",
    ])
    return Case("pow and log", form)


def string(random: Random) -> Case:
    unary = words("""upper lower title trimspace chomp strrev length urlencode base64encode base64gzip
        basename dirname""")
    binary = words("trim trimprefix trimsuffix strcontains startswith endswith")
    form = random.choice([
        *(f"{name}(«0»)" for name in unary),
        *(f"{name}(«0», «1»)" for name in binary),
        "split(«1», «0»)",
        'replace(«0», «1», "-")',
        f"indent({random.randint(-1, 4)}, «0»)",
        f"substr(«0», {random.randint(-9, 9)}, {random.randint(-2, 9)})",
    ])
    return Case("string", form, (text(random), some(random, PIECES, 2)))


def encoding(random: Random) -> Case:
    name, plain = random.choice(ENCODINGS), some(random, [*WORDS, *"€ßłЖ\n"], 3)
    raw = plain.encode(random.choice(["utf-8", "utf-16", "cp1252"]), errors="replace")
    encoded = with_typos(random, base64.b64encode(raw).decode(), "=\n -")
    form, source = random.choice([
        (f'textencodebase64(«0», "{name}")', plain),
        (f'urlencode(textdecodebase64(«0», "{name}"))', encoded),
        ("base64decode(«0»)", encoded),
    ])
    return Case("encoding", form, (source,))
