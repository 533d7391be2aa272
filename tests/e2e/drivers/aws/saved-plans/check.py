"""Saves plans for main.tf, lets time pass or makes drift, and checks which plans apply.

    check.py PLUMB      under `scripts/stand-ins run`
"""

import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import boto3

PLUMB = sys.argv[1]
DRIFTED = 4
os.environ.update(
    AWS_ENDPOINT_URL=f"http://127.0.0.1:{os.environ['MOTO_PORT']}",
    AWS_ACCESS_KEY_ID="test",
    AWS_SECRET_ACCESS_KEY="test",
    AWS_REGION="us-east-1",
    AWS_DEFAULT_REGION="us-east-1",
    AWS_EC2_METADATA_DISABLED="true",
    NO_COLOR="1",
)


def plumb(*arguments, code=0):
    ran = subprocess.run([PLUMB, *arguments], capture_output=True, text=True, check=False)
    assert ran.returncode == code, f"{arguments}: exit code {ran.returncode}\n{ran.stdout}\n{ran.stderr}"
    return ran.stdout + ran.stderr


def flat(output):
    return " ".join(output.replace("│", " ").split())


def save_plan(*arguments):
    plumb("plan", "-out=saved.plan", *arguments)
    shown = json.loads(plumb("show", "-json", "saved.plan"))
    return {change["address"]: change["change"]["after"] for change in shown["resource_changes"]}


def findings(outcome, code=0):
    document = json.loads(plumb("validate", "-json", "-verdict-exitcode", "-plan=saved.plan", code=code))
    verdicts = [v for v in document["verdicts"] if v["outcome"] == outcome and "address" in v]
    return {v["address"] + v.get("path", "") for v in verdicts}


def assert_refused(cause):
    causes = findings("reject", code=DRIFTED)
    assert causes == {cause}, causes


def create_everything():
    role = boto3.client("iam").create_role(
        RoleName="deployer",
        AssumeRolePolicyDocument=json.dumps({
            "Version": "2012-10-17",
            "Statement": [{"Effect": "Allow", "Principal": {"Service": "lambda.amazonaws.com"}, "Action": "sts:AssumeRole"}],
        }),
    )
    planned = save_plan()
    assert "data.aws_caller_identity.current.arn" in findings("pass")
    plumb("apply", "saved.plan")
    parameter = boto3.client("ssm").get_parameter(Name="/cluster/administrator")
    assert parameter["Parameter"]["Value"] == role["Role"]["Arn"]
    print("ok: a new session name does not refuse a plan that uses the session's role")
    function = boto3.client("lambda").get_function_configuration(FunctionName="hello")
    assert function["Description"] == planned["aws_lambda_function.hello"]["description"]
    print("ok: a function whose packager returns the time gets the planned time")


def change_the_functions_code():
    save_plan("-target=aws_lambda_function.hello")
    pathlib.Path("hello.py").write_text("def handle(event, context):\n    return 2\n")
    package = pathlib.Path("hello.zip")
    planned = package.read_bytes()
    assert findings("reject") == set() and package.read_bytes() == planned
    print("ok: validation does not package edited code")
    package.unlink()
    assert_refused("aws_lambda_function.hello.source_code_hash")
    print("ok: a missing package that is built again with other code refuses the plan")


def tag_the_database():
    rds = boto3.client("rds")
    save_plan("-target=aws_db_instance.orders", "-var=team=blue")
    rds.modify_db_instance(DBInstanceIdentifier="orders", BackupRetentionPeriod=1, ApplyImmediately=True)
    assert_refused("aws_db_instance.orders[0].backup_retention_period")
    print("ok: a changed setting of the database refuses the plan")
    rds.modify_db_instance(DBInstanceIdentifier="orders", BackupRetentionPeriod=7, ApplyImmediately=True)
    assert "aws_db_instance.orders[0].latest_restorable_time" in findings("pass")
    plumb("apply", "saved.plan")
    [database] = rds.describe_db_instances()["DBInstances"]
    assert database["TagList"] == [{"Key": "team", "Value": "blue"}]
    print("ok: a tag change of a database applies although its latest restorable time moved")


def destroy_the_database_and_stamp_default_tags():
    pathlib.Path("plumb.toml").write_text('[language]\nread_again = ["external"]\n')
    planned = save_plan("-var=database=false", "-var=stamp_all_tags=true")
    applied = flat(plumb("apply", "saved.plan"))
    assert 'tags.built of provider["registry.terraform.io/hashicorp/aws"] differs on every read' in applied, applied
    assert boto3.client("rds").describe_db_instances()["DBInstances"] == []
    print("ok: a destroy of a database applies")
    tags = boto3.client("lambda").get_function(FunctionName="hello")["Tags"]
    assert tags == planned["aws_lambda_function.hello"]["tags_all"] and "built" in tags
    print("ok: a time in the provider's default tags keeps its planned value")


with tempfile.TemporaryDirectory() as folder:
    for name in ("main.tf", "package.py"):
        shutil.copy(pathlib.Path(__file__).with_name(name), folder)
    os.chdir(folder)
    pathlib.Path("hello.py").write_text("def handle(event, context):\n    return 1\n")
    plumb("init")
    create_everything()
    change_the_functions_code()
    tag_the_database()
    destroy_the_database_and_stamp_default_tags()
