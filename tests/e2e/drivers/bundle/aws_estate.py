"""The deployed template with hashicorp/aws 6.x: a database that takes longer than a Lambda invocation, and CloudTrail events.

    aws_estate.py FOLDER_WITH_PROGRAMS [CASE...]        inside `scripts/stand-ins run --servers moto,ministack-iam`

The stack runs on MiniStack. The estate's resources are created in moto, with roles that the stack assumes.
"""

import hashlib
import os
import pathlib
import sys
import time
import zipfile

import aws_events
import boto3
import cloudtrail
import credentials
from cloud import ACCOUNT, REGION, ROOT, SOAK, launcher, write_zip
from long_runner import handed_over, runners
from scene import FAST, Scene, main
from slow_rds import SlowRds

ESTATE = "shop"
# The timeout of apply, and how long the database stays "creating", in seconds.
INVOCATION, CREATING = 120, 125
PROVIDER = pathlib.Path(os.environ["AWS_PROVIDER"])
VERSION, PLATFORM = PROVIDER.parts[-3:-1]

HEADER = """
terraform {
  required_providers {
    aws = { source = "hashicorp/aws" }
  }
}

provider "aws" {
  region = "us-east-1"

  # Otherwise the bucket and the account become parts of host names.
  s3_use_path_style           = true
  skip_credentials_validation = true
  skip_requesting_account_id  = true
}
"""
CONFIGURATION = HEADER + """
resource "aws_vpc" "main" {
  cidr_block = "10.0.0.0/16"
}

resource "aws_s3_bucket" "receipts" {
  bucket = "shop-receipts"
}

resource "aws_sqs_queue" "orders" {
  name = "orders"
  tags = { Team = "%s" }
}

resource "aws_iam_role" "worker" {
  name = "worker"
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "lambda.amazonaws.com" } }]
  })
}

resource "aws_db_instance" "orders" {
  identifier          = "orders"
  engine              = "postgres"
  instance_class      = "db.t3.micro"
  allocated_storage   = 20
  username            = "shop"
  password            = "not-a-secret"
  skip_final_snapshot = true
}

resource "aws_ssm_parameter" "endpoint" {
  name           = "/shop/database"
  type           = "String"
  insecure_value = aws_db_instance.orders.endpoint
}
"""


def provider_package():
    """The provider as a registry offers it. Compressing it takes a while, so the archive is kept."""
    package = ROOT / ".cache" / "packages" / f"terraform-provider-aws_{VERSION}_{PLATFORM}.zip"
    if not package.exists():
        package.parent.mkdir(parents=True, exist_ok=True)
        partial = package.with_suffix(f".{os.getpid()}")
        with zipfile.ZipFile(partial, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as archive:
            archive.write(PROVIDER, PROVIDER.name)
        partial.replace(package)
    return package


def launcher_package(folder):
    """A package that only starts the provider, so that no function has to unpack and hash a gigabyte."""
    package = pathlib.Path(folder) / f"terraform-provider-aws_{VERSION}_{PLATFORM}.zip"
    write_zip(package, PROVIDER.name, launcher(PROVIDER))
    return package


def publish_provider(scene, package=None):
    """Puts the provider into the stack's mirror and returns a lock file for it."""
    package = package or provider_package()
    content = package.read_bytes()
    scene.cloud.s3.put_object(Bucket=scene.cloud.bucket, Key=f"providers/registry.terraform.io/hashicorp/aws/{package.name}", Body=content)
    digest = hashlib.sha256(content).hexdigest()
    return f'provider "registry.terraform.io/hashicorp/aws" {{\n  version = "{VERSION}"\n  hashes = ["zh:{digest}"]\n}}\n'


def push(scene, lock, configuration, estate=ESTATE):
    """Commits a configuration, delivers the signed webhook, and returns the run."""
    sha = scene.github.commit({
        "plumb.toml": "".join(f'[estates.{name}]\ndirectory = "{name}"\n' for name in scene.estates),
        f"{estate}/main.tf": configuration,
        f"{estate}/.terraform.lock.hcl": lock,
    }, scene.branch(estate))
    status, found = scene.push(estate, sha)
    assert status == 202, (status, found)
    return found["runs"][0]


def approve_and_apply(scene, run, estate=ESTATE):
    waiting = scene.wait(estate, run, "waiting_for_approval")
    return scene.wait(estate, scene.approve(waiting), "applied")


def moto(service):
    return boto3.client(service, endpoint_url=f"http://127.0.0.1:{os.environ['MOTO_PORT']}", region_name=REGION,
                        aws_access_key_id="test", aws_secret_access_key="test")


def slow_database(scene, aws, lock):
    scene.cloud.configure("Apply", timeout=INVOCATION)

    first = approve_and_apply(scene, push(scene, lock, CONFIGURATION % "checkout"))
    assert first["changes"]["add"] == 6 and runners(first, "apply") == ["lambda", "codebuild"], first
    [(key, created)] = aws.calls("CreateDBInstance")
    moved = handed_over(scene, first)
    assert moved < created < time.time() - CREATING, "the database was created on the long runner, which waited for it"
    early = [action for action, _, at in aws.requests if at < moved and action.startswith(("Create", "Put"))]
    bucket = moto("s3").list_buckets()["Buckets"][0]
    assert not early and bucket["CreationDate"].timestamp() >= int(moved), f"Lambda created something first: {early}, {bucket}"
    assert key.startswith("ASIA"), "the provider has temporary credentials"
    [database] = moto("rds").describe_db_instances()["DBInstances"]
    parameter = moto("ssm").get_parameter(Name="/shop/database")["Parameter"]["Value"]
    assert parameter == "{Address}:{Port}".format(**database["Endpoint"]), parameter
    [build] = [location["build"] for location in first["ran_on"] if "build" in location]
    _, page = scene.cloud.ask("GET", f"/runs/{first['run']}?estate={ESTATE}", headers={"accept": "text/html"}, keys=scene.keys["grace"])
    assert f"Lambda, then the long runner (CodeBuild build {build})" in page, page
    scene.say("everything was created on the long runner, the database once, and the parameter has its endpoint")

    scene.wait(ESTATE, push(scene, lock, CONFIGURATION % "checkout" + "# Unchanged.\n"), "nothing_to_do")
    scene.say("a second plan is clean")

    scene.cloud.configure("Apply", timeout=900)
    second = approve_and_apply(scene, push(scene, lock, CONFIGURATION % "billing"))
    assert {location["runner"] for location in second["ran_on"]} == {"lambda"}, second
    assert not [state for state in scene.cloud.visited(second["run"]) if "LongRunner" in state]
    queue = moto("sqs").get_queue_url(QueueName="orders")["QueueUrl"]
    assert moto("sqs").list_queue_tags(QueueUrl=queue)["Tags"] == {"Team": "billing"}
    assert len(aws.calls("CreateDBInstance")) == 1
    scene.assert_settled(ESTATE)
    scene.say("a push that changes a tag never leaves Lambda")


def events(scene, aws, lock):
    estate = aws_events.ESTATE
    scene.cloud.configure("Apply", timeout=900)
    approve_and_apply(scene, push(scene, lock, HEADER + aws_events.RESOURCES, estate), estate)
    aws_events.Story(scene, aws, moto("ec2")).run()
    scene.assert_settled(estate)


CASES = {"database": slow_database, "events": events}


def run(programs, folder):
    # In the gate, tests/e2e/deployed-bundle covers the long runner.
    cases = [CASES[name] for name in sys.argv[2:] or (CASES if SOAK else ["events"])]
    aws = SlowRds(int(os.environ["MOTO_PORT"]), CREATING)
    settings = f"""
plan.role = "arn:aws:iam::{ACCOUNT}:role/reader"
apply.role = "arn:aws:iam::{ACCOUNT}:role/writer"
environment = {{ AWS_ENDPOINT_URL = "{aws.url}", AWS_EC2_METADATA_DISABLED = "true" }}
"""
    estates = {ESTATE: settings, aws_events.ESTATE: settings + FAST + aws_events.PRINCIPAL}
    scene = Scene(programs, folder, estates, parameters=cloudtrail.PARAMETERS)
    try:
        credentials.create_roles(scene)
        lock = publish_provider(scene, None if SOAK else launcher_package(folder))
        for case in cases:
            case(scene, aws, lock)
    except Exception:
        print("\n".join(scene.cloud.logs()), flush=True)
        raise


if __name__ == "__main__":
    main(run)
