"""Checks each data file whose provider is in a mirror, and names the files that it cannot check.

Usage: check.py PLUMB [MIRROR...]
"""

import json
import os
import re
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path

from names import RESOURCE, Json, matching, mentions, unknown_names

FILES = Path(__file__).resolve().parents[4] / "shared/engine_model/providers"

# Names that only some major versions have.
VERSION_SPECIFIC = {
    "cloudflare": {
        "cloudflare_access_service_token",
        "cloudflare_certificate_pack.wait_for_active_status",
        "cloudflare_custom_hostname.wait_for_ssl_pending_validation",
        "cloudflare_teams_list",
        "cloudflare_worker_version",
    },
    "github": {"github_actions_hosted_runner", "github_branch_default.wait_for_rename"},
    "helm": {"provider.registry.username", "provider.registry.password"},
}


def newest_release(name: str, mirrors: list[str]) -> Path | None:
    """The folder MIRROR/HOST/NAMESPACE/NAME/VERSION."""
    releases = [it for mirror in mirrors for it in Path(mirror).resolve().glob(f"*/*/{name}/*/")]
    return max(releases, key=lambda it: [int(n) for n in re.findall(r"\d+", it.name)], default=None)


def schema_of(plumb: str, release: Path) -> Json:
    source, mirror = "/".join(release.parts[-4:-1]), json.dumps(str(release.parents[3]))
    required = {release.parent.name: {"source": source, "version": release.name}}
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "main.tf.json").write_text(json.dumps({"terraform": {"required_providers": required}}))
        settings = Path(folder, "cli.tfrc")
        settings.write_text(f"provider_installation {{\n  filesystem_mirror {{ path = {mirror} }}\n}}\n")
        environment = {**os.environ, "TF_CLI_CONFIG_FILE": str(settings)}
        subprocess.check_output([plumb, "init"], cwd=folder, env=environment)
        shown = subprocess.check_output([plumb, "providers", "schema", "-json"], cwd=folder, env=environment)
    return json.loads(shown)["provider_schemas"][source]


def unknown_aws_types(facts: Json) -> set[str]:
    """The generated table lists every resource type, so this needs no provider."""
    known = dict.fromkeys(re.findall(r"^\w+", (FILES / "derived_aws.txt").read_text(), re.MULTILINE))
    return {ty for it in mentions(facts) if it.kind == RESOURCE for ty in it.types if not matching(known, ty)}


def check_planted_mistakes(kubernetes: Json) -> None:
    rows = [{"types": ["kubernetes_pod"], "paths": ["spec.node_name", "spec.node"]}]
    facts = {"set_by_service": rows, "credentials": ["exec.envs"], "durations": {"kubernetes_pot_*": {}}}
    found = unknown_names(facts, kubernetes)
    assert found == {"kubernetes_pod.spec.node", "provider.exec.envs", "kubernetes_pot_*"}, found


def main(plumb: str, *more_mirrors: str) -> int:
    mirrors = [path for name, path in os.environ.items() if re.fullmatch(r"(\w+_PROVIDER|PROVIDERS)_MIRROR", name)]
    assert newest_release("kubernetes", mirrors), "run this through tests/e2e/provider-facts"
    mistakes, unchecked = [], []
    for file in sorted(FILES.glob("*.toml")):
        name, facts = file.stem, tomllib.loads(file.read_text())
        unknown = unknown_aws_types(facts) if name == "aws" else set()
        if release := newest_release(name, [*mirrors, *more_mirrors]):
            schema = schema_of(plumb, release)
            unknown |= unknown_names(facts, schema) - VERSION_SPECIFIC.get(name, set())
            if name == "kubernetes":
                check_planted_mistakes(schema)
            print(f"checked {file.name} against version {release.name}")
        else:
            unchecked.append(name)
        mistakes += [f"{file.name}: the provider has no {it}" for it in sorted(unknown)]
    print(f"not checked against a schema, because no mirror has them: {', '.join(unchecked)}", *mistakes, sep="\n")
    return 1 if mistakes else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
