"""The commands of docs/guides/deploy.md, on a stack that has no parameters yet."""

import os
import pathlib
import re
import shlex
import subprocess

import isolation
from cloud import ENDPOINT, PATIENCE, REGION, ROOT, client
from credentials import allowing

GUIDE = (ROOT / "docs" / "guides" / "deploy.md").read_text()
# The last step of scripts/deploy. tests/e2e/deploy-scripts runs the whole script.
FIRST_RESOURCE = """
import os, pathlib
from deploying import account, deployment, stacks
stack = stacks.find("plumbline")
stack.outputs["Api"] = os.environ["API"]
deployed = deployment.Deployment(stack, pathlib.Path("first"))
deployed.put_settings(deployment.first_settings(account.connect().principal, os.environ["MIRROR"]), {})
deployed.apply_first_resource()
"""
# The emulator gets the stack's parameters from this file.
DEPLOY = 'scripts/deploy() { printf "%s\\n" "$@" >"$HOME/parameters"; }\n'


def commands(section):
    text = GUIDE.partition(f"\n## {section}. ")[2].partition("\n## ")[0]
    return "".join(re.findall(r"(?ms)^```sh\n(.*?)^```$", text))


def follow(scene):
    """The first resource, and steps 2 and 4. Only the API's address and the provider's source differ from what a user has."""
    cloud, home = scene.cloud, scene.folder / "administrator"
    home.mkdir()
    assert "--parameter" not in commands(1) and not cloud.parameters
    key, secret = cloud.user("administrator")
    client("iam").put_user_policy(UserName="administrator", PolicyName="all", PolicyDocument=allowing(Action="*", Resource="*"))
    environment = {
        "PATH": os.pathsep.join(map(str, [scene.programs, pathlib.Path(os.environ["STAND_INS_AWS"]).parent, os.environ["PATH"]])),
        "HOME": str(home), "AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": secret, "AWS_DEFAULT_REGION": REGION,
        "AWS_ENDPOINT_URL": ENDPOINT, "AWS_EC2_METADATA_DISABLED": "true",
        "BUCKET": cloud.bucket, "API": scene.remote(), "MIRROR": f"file://{os.environ['PROVIDERS_MIRROR']}", "PYTHONPATH": str(ROOT / "scripts"),
    }
    script = f"python3 -c {shlex.quote(FIRST_RESOURCE)}\necho @@@\n{commands(2)}echo @@@\n{DEPLOY}{commands(4)}"
    done = subprocess.run(["bash", "-euc", script], cwd=home, env=environment, text=True, check=False, timeout=PATIENCE,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert done.returncode == 0, done.stdout
    first_run, trial, _ = done.stdout.split("@@@")
    # The emulator's bucket policy lacks these two statements.
    assert trial.count(" succeeded in ") == 5 and not re.search(r"(?m)^  warning  (?!tls_only|conditional_writes|Runs can take)", trial), trial
    assert "ApiConcurrency" in trial, trial
    assert "time_static.first: Creation complete" in first_run and cloud.keys("providers/registry.terraform.io/hashicorp/time/"), first_run

    cloud.update(**dict(word.split("=") for word in (home / "parameters").read_text().split() if "=" in word))
    plan, apply = (isolation.session(cloud, function)("ec2") for function in ("Plan", "Apply"))
    vpc = apply.create_vpc(CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"]
    assert plan.describe_vpcs(VpcIds=[vpc])["Vpcs"]
    isolation.assert_denied(plan.delete_vpc, VpcId=vpc)
    apply.delete_vpc(VpcId=vpc)
    return "a stack without parameters passes the trial and applies an upload with a real provider; the example policies work"
