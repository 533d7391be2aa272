#!/usr/bin/env python3
"""A drift check of `plumb serve` ignores a local_file in the run's own checkout, and nothing else.

checkout_files.py PLUMB MIRROR
"""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).parents[1]))
import plumb_serve

CONFIGURATION = """
resource "local_file" "inside" {
  filename = "${path.module}/out/report.json"
  content  = "first"
}
resource "local_file" "outside" {
  filename = "OUTSIDE"
  content  = "kept"
}
data "local_file" "written" {
  filename = local_file.inside.filename
}
resource "terraform_data" "reader" {
  input            = local_file.inside.id
  triggers_replace = data.local_file.written.content
}
output "id" {
  value = local_file.inside.id
}
"""


def check(plumb: Path, mirror: Path, home: Path) -> None:
    clone, outside = home / "infra", home / "outside.txt"
    clone.mkdir()
    (home / "cli.tfrc").write_text(f'provider_installation {{\n  filesystem_mirror {{ path = "{mirror}" }}\n}}\n')
    environment = {
        "PATH": os.environ["PATH"],
        "HOME": str(home),
        "USER": "ada",
        "TF_CLI_CONFIG_FILE": str(home / "cli.tfrc"),
    }

    def run(*command: str | Path) -> str:
        done = subprocess.run(
            command, check=False, cwd=clone, env=environment, text=True, capture_output=True, timeout=300
        )
        assert done.returncode == 0, f"{command}:\n{done.stdout}{done.stderr}"
        return done.stdout

    def commit(content: str) -> None:
        (clone / "main.tf").write_text(CONFIGURATION.replace("OUTSIDE", str(outside)).replace("first", content))
        run("git", "add", "main.tf")
        run("git", "commit", "-m", content)

    def findings() -> list[str]:
        output = run(plumb, "-estate=default", "submit", "-follow", "-drift")
        return [line.strip().split(", since ")[0] for line in output.splitlines() if ", since " in line]

    run("git", "init", "-b", "main")
    run("git", "config", "user.name", "ada")
    run("git", "config", "user.email", "ada@example.com")
    commit("first")
    run(plumb, "setup", "-commit")
    settings = clone / ".plumb/serve/deployment.toml"
    settings.write_text(settings.read_text().replace("author_may_approve = true", "required = false"))
    with plumb_serve.running(plumb, clone, environment):
        run(plumb, "-estate=default", "submit", "-follow", "-apply", "main")
        assert (found := findings()) == [], found
        outside.unlink()
        commit("second")
        expected = ["local_file.outside (deleted outside)", "local_file.inside (pending, an apply replaces it)"]
        assert (found := findings())[:2] == expected, found


def main() -> None:
    plumb, mirror = (Path(argument).resolve() for argument in sys.argv[1:])
    with tempfile.TemporaryDirectory(prefix="checkout-files-") as home:
        check(plumb, mirror, Path(home))
    print("hashicorp/local: a file in a run's checkout is not drift")


main()
