"""Secrets and roles that deployment.toml gives to an estate, under the policies of the stack."""

import json

import boto3

import logs
from cloud import ACCOUNT, ENDPOINT, REGION, client, plan_contents
from scene import CANARIES, REFERRED

SETTINGS = f"""
variables.password = {{ secret = "estates/database", key = "password" }}
variables.world = {{ parameter = "/estates/world" }}
environment.API_TOKEN = {{ parameter = "/estates/token" }}
plan.role = "arn:aws:iam::{ACCOUNT}:role/reader"
apply.role = "arn:aws:iam::{ACCOUNT}:role/writer"
apply.environment.API_TOKEN = {{ secret = "apply/token" }}
mirror.s3 = {{ bucket = "states", key = "terraform.tfstate" }}
"""

CONFIGURATION = """
variable "password" {
  sensitive = true
}

variable "world" {
  ephemeral = true
}

provider "test" {
  alias = "secret"
  world = var.world
}

resource "test_thing" "database" {
  provider = test.secret
  name     = "database"
  size     = %d
  secret   = var.password
}
"""

TALKATIVE = """
resource "terraform_data" "talkative" {
  provisioner "local-exec" {
    command = "echo $API_TOKEN $AWS_ACCESS_KEY_ID $AWS_SECRET_ACCESS_KEY $AWS_SESSION_TOKEN | tee %s; exit 1"
  }
}
"""


def allowing(**statement):
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **statement}]})


def create_roles(scene):
    """The roles `reader` and `writer`, which plan and apply may assume."""
    for role, output in (("reader", "PlanPrincipals"), ("writer", "ApplyPrincipal")):
        # Only one of them lets its sessions be tagged, and both have to work.
        actions = ["sts:AssumeRole", "sts:TagSession"] if role == "writer" else "sts:AssumeRole"
        trust = allowing(Action=actions, Principal={"AWS": scene.cloud.outputs[output].split(",")})
        client("iam").create_role(RoleName=role, AssumeRolePolicyDocument=trust)


def prepare(scene, estate):
    """What an administrator makes."""
    secrets, parameters, iam = client("secretsmanager"), client("ssm"), client("iam")
    scene.world(estate).mkdir(parents=True)
    world = scene.folder / f"{REFERRED}-ephemeral"
    world.symlink_to(scene.world(estate))
    secrets.create_secret(Name="estates/database", SecretString=json.dumps({"password": f"{REFERRED}-password"}))
    secrets.create_secret(Name="apply/token", SecretString=f"{REFERRED}-token-to-write")
    parameters.put_parameter(Name="/estates/token", Type="SecureString", Value=f"{REFERRED}-token-to-read")
    parameters.put_parameter(Name="/estates/world", Type="SecureString", Value=str(world))
    create_roles(scene)
    scene.cloud.s3.create_bucket(Bucket="states")
    iam.put_role_policy(RoleName="writer", PolicyName="states", PolicyDocument=allowing(Action="s3:*", Resource="arn:aws:s3:::states*"))


def given(scene, estate):
    """They are used; what is ephemeral or of the environment is kept nowhere."""
    prepare(scene, estate)
    scene.apply(estate, CONFIGURATION % 1)
    assert scene.things(estate)["database"][1]["secret"] == f"{REFERRED}-password"
    state = json.load(scene.cloud.s3.get_object(Bucket="states", Key="terraform.tfstate")["Body"])
    assert [resource["name"] for resource in state["resources"]] == ["database"], state

    seen = scene.folder / "seen"
    waiting, _ = scene.planned(estate, CONFIGURATION % 2 + TALKATIVE % seen)
    failed = scene.wait(estate, scene.approve(waiting), "failed")
    assert failed["code"] == "apply", failed
    token, key, secret, session = seen.read_text().split()
    CANARIES.extend([secret, session])
    assert token == f"{REFERRED}-token-to-write", token
    sts = boto3.client("sts", endpoint_url=ENDPOINT, region_name=REGION,
                       aws_access_key_id=key, aws_secret_access_key=secret, aws_session_token=session)
    assert sts.get_caller_identity()["Arn"].endswith(f"assumed-role/writer/plumbline-{failed['run']}")

    stored = scene.stored_plans(estate)
    masks = [stored.pop(key) for key in list(stored) if key.endswith(".masks")]
    plans = [plan_contents(plan) for plan in stored.values()]
    assert len(plans) == 2 and all(b"database" in plan for plan in plans)
    for kept in [*plans, *masks, *scene.cloud.records(estate).values()]:
        assert not [word for word in (f"{REFERRED}-ephemeral", f"{REFERRED}-token", secret) if word.encode() in kept], kept
    return "variables, environments and roles are read by reference; apply has its own, and writes the state's mirror with them"


def denied(scene, estate):
    """Settings that would give to plan what is for apply."""
    client("secretsmanager").create_secret(Name="apply/denied", SecretString=f"{REFERRED}-denied")
    run, _ = scene.pushed(estate, "")
    failed = scene.wait(estate, run, "failed")
    assert failed["code"] == "credentials" and "is not allowed to read it" in failed["text"], failed
    logs.assert_denial(scene, "secretsmanager:GetSecretValue", "apply/denied", step="plan", estate=estate, run=run)
    return "plan may not read a secret that is for apply"
