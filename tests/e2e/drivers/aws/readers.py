#!/usr/bin/env python3
"""Has tools that others wrote read `show -json` of plans: they have to find in it what they found in Terraform's.

    readers.py FOLDER            exit 1, naming each difference; FOLDER is what `PLANS=FOLDER scripts/demo-aws` filled
    readers.py --write FOLDER    writes what they find as what is expected: for the plans of a Terraform

Run it under `scripts/stand-ins run --servers checkov,plan-reader --`; where one is missing, it exits with 77 after the other.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

from compare import differences, load, recorded_by_apply

EXPECTED = Path(__file__).parent / "expected"


def checkov(plans):
    """Which checks each resource passes and fails. Some follow references, through the plan's `configuration`."""
    command = [os.environ["CHECKOV"], "--file", plans / "create.json", "--framework", "terraform_plan", "--output", "json",
               "--skip-download", "--soft-fail"]
    # It would ask PyPI for its newest version.
    environment = {**os.environ, "CKV_SKIP_PACKAGE_UPDATE_CHECK": "true"}
    results = json.loads(subprocess.check_output(command, env=environment, stdin=subprocess.DEVNULL))["results"]
    found = {}
    for outcome in ("passed", "failed"):
        for check in results[f"{outcome}_checks"]:
            found.setdefault(f"{check['resource_address']} {outcome}", set()).add(check["check_id"])
    return {resource: " ".join(sorted(checks)) for resource, checks in found.items()}


def resources(module):
    """How many a module has, with those of the modules in it."""
    children = module.get("child_modules", []) + [call["module"] for call in module.get("module_calls", {}).values()]
    return len(module.get("resources", [])) + sum(map(resources, children))


def terraform_json(plans):
    """How much there is in each part of each plan, once it went through the types of terraform-json."""
    found = {}
    for path in plans.glob("*.json"):
        plan = json.loads(subprocess.check_output([os.environ["PLAN_READER"]], input=path.read_bytes()))
        parts = {part: len(plan.get(part, [])) for part in ("variables", "resource_changes", "resource_drift", "output_changes")}
        drifted = [drift["address"] for drift in plan.get("resource_drift", [])]
        parts["resource_drift"] += len(recorded_by_apply(load(EXPECTED / path.name), drifted))
        parts |= {part: resources(plan[part]["root_module"]) for part in ("planned_values", "configuration")}
        parts["prior_state"] = resources(plan.get("prior_state", {}).get("values", {}).get("root_module", {}))
        found[path.stem] = parts
    return found


def main(arguments):
    status = 0
    for name, variable, read in (("checkov", "CHECKOV", checkov), ("terraform-json", "PLAN_READER", terraform_json)):
        if name == "checkov" and variable not in os.environ and "PLUMB_TEST_SOAK" not in os.environ:
            print("only in scripts/soak: checkov")
            continue
        if variable not in os.environ:
            print(f"skipped: {name} reads no plans: {os.environ.get('STAND_INS_MISSING')}")
            status = 77
            continue
        found, expected = read(Path(arguments[-1])), EXPECTED / f"read-by-{name}.json"
        if "--write" in arguments:
            expected.write_text(json.dumps(found, indent=1, sort_keys=True) + "\n")
        if different := list(differences(load(expected), found, name)):
            return "\n".join(different)
        print(f"{name} finds in the plans what it finds in Terraform's")
    return status


sys.exit(main(sys.argv[1:]))
