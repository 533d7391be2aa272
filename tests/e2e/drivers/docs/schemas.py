"""Checks that the schemas accept the settings in the docs and those of `plumb setup`, and reject typos."""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Iterator
from pathlib import Path

from jsonschema import Draft7Validator

VALIDATORS = {
    f"{name}.toml": Draft7Validator(json.loads(Path(f"docs/schemas/{name}.schema.json").read_bytes()))
    for name in ("plumb", "deployment")
}
BLOCK = re.compile(r"^ *```toml\n(?:# (\w+\.toml)\n)?(.*?)^ *```$", re.MULTILINE | re.DOTALL)
HEREDOC = re.compile(r"^cat >(\w+\.toml) <<END\n(.*?)^END$", re.MULTILINE | re.DOTALL)

# Each line is valid with the left side of <RIGHT|WRONG>, and invalid with the right side.
TYPOS = {
    "plumb.toml": """
        <plans|plan>.expiry = "1h"
        plans.expiry = "<1h|1 hour>"
        store.<s3|S3>.bucket = "b"
        store.s3.<bucket|prefix> = "b"
        language.dialect = "<opentofu|tofu>"
        transactions.skew = <"0s"|0>
        limits = [{ concurrency = <1|0> }]
        estates.a.<var_files|var_file> = []
        estates.a.mirror = "<backend|back>"
        estates.a.mirror.<path|file> = "f"
        estates.a.policy.<time_out|timeout> = "9s"
    """,
    "deployment.toml": """
        <approvals|approval>.required = false
        estates.a.<read_only|readonly> = true
        estates.a.read_only = <true|"true">
        estates.a.variables.v = { secret = "s", <key|field> = "k" }
        estate_defaults = [{ estates = ["*"], <branch|brunch> = "b" }]
        estate_defaults = [{ <estates|paths> = ["*"] }]
        principals.p = { estates = ["*"], actions = ["<approve|aprove>"] }
        stages = [{ name = "s", estates = ["a"], <own_approval|own_approvals> = true }]
        provider_sources = [{ <include|includes> = ["a/b/*"] }]
    """,
}


def errors(name: str, text: str) -> list[str]:
    found = VALIDATORS[name].iter_errors(tomllib.loads(text))
    return [f"{name}: {error.json_path}: {error.message}" for error in found]


def documented() -> Iterator[tuple[str, str, str]]:
    """Each example's page, file name if it gives one, and text."""
    for page in [*Path().glob("*.md"), *Path("docs").rglob("*.md")]:
        if page.name == "provider-facts.md":  # Its examples are not settings.
            continue
        content = page.read_text(encoding="utf-8")
        for name, text in BLOCK.findall(content) + HEREDOC.findall(content):
            yield str(page), name, text


def written_by_setup(plumb: str, *options: str) -> Iterator[tuple[str, str, str]]:
    with tempfile.TemporaryDirectory() as home:
        clone = shutil.copytree("examples", Path(home, "clone"))
        for command in (
            ["git", "init", "-q", "-b", "main"],
            ["git", "remote", "add", "origin", "https://github.com/acme/infrastructure"],
            ["git", "add", "."],
            ["git", "-c", "user.name=Ada", "-c", "user.email=ada@example.com", "commit", "-qm", "Start"],
            [plumb, "setup", *options],
        ):
            environment = {"PATH": os.environ["PATH"], "HOME": home}
            subprocess.run(command, cwd=clone, env=environment, stdout=subprocess.DEVNULL, check=True)
        for name in VALIDATORS:
            (file,) = clone.rglob(name)
            yield f"plumb setup {' '.join(options)}", name, file.read_text(encoding="utf-8")


def main(plumb: str) -> None:
    for name, lines in TYPOS.items():
        Draft7Validator.check_schema(VALIDATORS[name].schema)
        for line in lines.strip().splitlines():
            right, wrong = (re.sub(r"<(.*)\|(.*)>", side, line) for side in (r"\1", r"\2"))
            assert not errors(name, right), errors(name, right)
            assert errors(name, wrong), f"the schema of {name} accepts {wrong.strip()}"
    files = list(documented())
    assert files, "the docs have no examples"
    files += written_by_setup(plumb, "-principal=ada")
    files += written_by_setup(plumb, "-bucket=acme", "-principal=arn:aws:iam::111122223333:user/ada")
    for source, name, text in files:
        found = [errors(candidate, text) for candidate in ([name] if name else VALIDATORS)]
        assert not all(found), f"{source}: {found}"
    print(f"ok: the schemas accept {len(files)} files, and reject typos")


if __name__ == "__main__":
    main(sys.argv[1])
