"""Long and interrupted calls of hashicorp/aws 6.x, on moto.

    check.py PLUMB            estimates, and creates whose answers are lost
    check.py PLUMB TRIALS     that many applies of 30 resources, each killed at a random time
"""

import json
import os
import pathlib
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.request
import zipfile

import boto3
from gateway import Gateway

NAMED = pathlib.Path(__file__).with_name("named.tf").read_text()
TYPES = re.findall(r'^resource "(\w+)"', NAMED, re.MULTILINE)
MOTO = f"http://127.0.0.1:{os.environ['MOTO_PORT']}"
KEYS = {"aws_access_key_id": "test", "aws_secret_access_key": "test"}

PROVIDER = """
terraform {
  required_providers {
    aws = { source = "hashicorp/aws", version = "~> 6.0" }
  }
}
provider "aws" {
  region            = "us-east-1"
  s3_use_path_style = true

  # With an account id, bucket tags are read from a host name that starts with it.
  skip_credentials_validation = true
  skip_requesting_account_id  = true
}
"""

DATABASE = """
resource "aws_db_instance" "app" {
  identifier          = "app"
  engine              = "postgres"
  instance_class      = "db.t3.micro"
  allocated_storage   = 20
  username            = "app"
  password            = "not-a-secret"
  skip_final_snapshot = true
}
"""

# Settings belong to objects that exist already, so that all creates are in flight at once.
INDEPENDENT = """
locals {
  bucket     = "existing"
  role       = "existing"
  user       = "existing"
  repository = "existing"
  log_group  = "existing"
}
"""

DEPENDENT = """
locals {
  bucket     = aws_s3_bucket.assets.id
  role       = aws_iam_role.app.name
  user       = aws_iam_user.deployer.name
  repository = aws_ecr_repository.images.name
  log_group  = aws_cloudwatch_log_group.app.name
}
"""

# One resource for each kind of lookup.
SAMPLE = [
    "aws_cloudwatch_log_group.app",
    "aws_db_instance.app",
    "aws_s3_bucket_versioning.assets",
    "aws_security_group.closed",
    "aws_sns_topic.elsewhere",
    "aws_sqs_queue.elsewhere",
]

SLOW = DATABASE + """
resource "aws_dsql_cluster" "framework" {}

resource "aws_s3_bucket" "configured" {
  bucket = "configured"
  timeouts {
    create = "25m"
  }
}

resource "aws_s3_bucket" "fast" {
  bucket = "fast"
}
"""


def client(service):
    return boto3.client(service, endpoint_url=MOTO, region_name="us-east-1", **KEYS)


class Estate:
    def __init__(self, plumb, folder):
        self.plumb, self.folder, self.gateway = plumb, folder, Gateway(int(os.environ["MOTO_PORT"]))
        with zipfile.ZipFile(folder / "handler.zip", "w") as archive:
            archive.writestr("index.py", "def handler(event, context): pass\n")
        (folder / "main.tf").write_text(PROVIDER)
        self.must("init")

    def reset(self, configuration, fast_types=(), targets=()):
        """Empties moto and the records, and saves a plan of the configuration."""
        urllib.request.urlopen(urllib.request.Request(f"{MOTO}/moto-api/reset", method="POST")).close()
        shutil.rmtree(self.folder / ".plumb", ignore_errors=True)
        self.gateway.changes.clear()
        (self.folder / "main.tf").write_text(PROVIDER + configuration)
        # moto finishes every create at once, so an unanswered one need not be waited out for minutes.
        durations = "".join(f'{name} = "1s"\n' for name in sorted(set(fast_types)))
        (self.folder / "plumb.toml").write_text(f'[transactions]\nmargin = "1s"\n[durations]\n{durations}')
        self.targets = [f"-target={address}" for address in targets]
        self.must("plan", "-out=plan.bin", *self.targets)

    def start(self, *arguments):
        environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(self.folder),
            "TF_CLI_CONFIG_FILE": os.environ["TF_CLI_CONFIG_FILE"],
            "NO_COLOR": "1",
            "AWS_ENDPOINT_URL": self.gateway.url,
            "AWS_EC2_METADATA_DISABLED": "true",
            **{name.upper(): value for name, value in KEYS.items()},
        }
        return subprocess.Popen([self.plumb, *arguments], cwd=self.folder, env=environment, text=True,
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def run(self, *arguments):
        return finish(self.start(*arguments))

    def must(self, *arguments):
        status, output = self.run(*arguments)
        assert status == 0, f"{arguments} exited with {status}:\n{output}"
        return output

    def pending(self):
        """The actions of a new plan, by address."""
        messages = map(json.loads, self.must("plan", "-json", *self.targets).splitlines())
        changes = [message["change"] for message in messages if message["type"] == "planned_change"]
        return {change["resource"]["addr"]: change["action"] for change in changes}


def finish(process):
    output, _ = process.communicate(timeout=600)
    return process.returncode, output


def flat(output):
    return " ".join(output.replace("│", " ").split())


def make_existing():
    trust = {"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"Service": "lambda.amazonaws.com"}}
    read = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}
    iam = client("iam")
    iam.create_role(RoleName="existing", AssumeRolePolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": [trust]}))
    iam.create_policy(PolicyName="existing", PolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": [read]}))
    iam.create_user(UserName="existing")
    client("s3").create_bucket(Bucket="existing")
    client("ecr").create_repository(repositoryName="existing")
    client("logs").create_log_group(logGroupName="existing")


def creates(gateway):
    """The requests that make an object rather than overwrite a setting."""
    pattern = r"Create(?!Tags)|POST /2015-03-31/functions/?\?$|PUT /assets/?\?$"
    return {name: count for name, count in gateway.changes.items() if re.match(pattern, name)}


def assert_complete():
    """Checks what the provider does after the first request of a create, and no plan would show."""
    groups = client("ec2").describe_security_groups(GroupNames=["closed"])["SecurityGroups"]
    assert [group["IpPermissionsEgress"] for group in groups] == [[]], groups
    logs = client("logs").describe_log_groups(logGroupNamePrefix="/app")["logGroups"]
    assert [group.get("retentionInDays") for group in logs] == [7], logs


def slow_calls_are_not_started(estate):
    estate.reset(SLOW)
    status, output = estate.run("apply", "-deadline=14m", "plan.bin")
    assert status == 1 and output.count("Error:") == 1, output
    for expected in [
        "aws_db_instance.app may take 1h to create (the built-in estimate",
        "aws_dsql_cluster.framework may take 30m to create (the built-in estimate",
        "aws_s3_bucket.configured may take 25m to create (its timeouts block)",
    ]:
        assert expected in flat(output), f"{expected!r} is missing in:\n{output}"
    assert list(estate.gateway.changes) == ["PUT /fast?"], estate.gateway.changes


def all_in_flight(estate, targets=()):
    """An apply whose creates have all reached moto, none of them answered."""
    estate.reset(NAMED + INDEPENDENT + DATABASE, TYPES, targets)
    make_existing()
    estate.gateway.withhold()
    process = estate.start("apply", "-parallelism=40", "-verdict-exitcode", "plan.bin")
    estate.gateway.wait_for_changes(len(targets) or len(TYPES) + 1, process)
    return process, creates(estate.gateway)


def assert_only_the_database_is_in_doubt(estate, made, status, output):
    command = re.search(r"plumb adopt 'aws_db_instance.app' '([^']+)'", flat(output))
    assert status == 7 and command, output
    assert creates(estate.gateway) == made, (made, estate.gateway.changes)
    estate.must("adopt", "aws_db_instance.app", command[1])
    pending = estate.pending()
    assert pending in ({}, {"aws_db_instance.app": "update"}), f"{pending}\n{output}"
    assert_complete()


def the_same_plan_finds_what_a_killed_apply_made(estate):
    process, made = all_in_flight(estate)
    process.kill()
    finish(process)
    estate.gateway.release()
    status, output = estate.run("apply", "-parallelism=40", "-verdict-exitcode", "plan.bin")
    assert output.count("Error:") == 1, output
    assert_only_the_database_is_in_doubt(estate, made, status, output)


def the_apply_finds_what_its_dead_provider_made(estate):
    process, made = all_in_flight(estate, SAMPLE)
    children = " ".join(path.read_text() for path in pathlib.Path(f"/proc/{process.pid}/task").glob("*/children"))
    providers = [pid for pid in children.split() if "terraform-provider-aws" in os.readlink(f"/proc/{pid}/exe")]
    assert len(providers) == 1, children
    os.kill(int(providers[0]), signal.SIGKILL)
    estate.gateway.release()
    status, output = finish(process)
    assert output.count("Plugin did not respond") == 1, output
    assert_only_the_database_is_in_doubt(estate, made, status, output)


def another_plan_finds_what_a_killed_apply_made(estate):
    process, made = all_in_flight(estate, SAMPLE)
    process.kill()
    finish(process)
    estate.gateway.release()
    estate.must("plan", "-out=other.bin", *estate.targets)
    status, output = estate.run("apply", "-verdict-exitcode", "other.bin")
    # The records of the adopted objects also make the plan stale.
    assert status in (3, 7), output
    assert_only_the_database_is_in_doubt(estate, made, 7, output)


def killed_at_random(estate, trials):
    seed = int(os.environ.get("FAULT_SEED", "1"))
    chance = random.Random(seed)
    estate.gateway.delay = 0.3
    expected = requests = None
    # The first apply is not killed, and says which requests to expect.
    for trial in range(trials + 1):
        estate.reset(NAMED + DEPENDENT, TYPES)
        make_existing()
        process = estate.start("apply", "plan.bin")
        if expected is None:
            status, output = finish(process)
            expected, requests = creates(estate.gateway), estate.gateway.changes.total()
        else:
            point = chance.randrange(1, requests)
            estate.gateway.wait_for_changes(point, process)
            time.sleep(chance.uniform(0, estate.gateway.delay))
            process.kill()
            assert finish(process)[0] == -signal.SIGKILL
            status, output = estate.run("apply", "-verdict-exitcode", "plan.bin")
            print(f"seed {seed}, trial {trial}: killed after request {point} of {requests}, resumed with {status}", flush=True)
        assert status == 0, output
        assert creates(estate.gateway) == expected, (expected, estate.gateway.changes)
        assert estate.pending() == {}
        assert_complete()


def main():
    assert len(TYPES) == 30, len(TYPES)
    with tempfile.TemporaryDirectory() as folder:
        estate = Estate(os.path.abspath(sys.argv[1]), pathlib.Path(folder))
        if len(sys.argv) > 2:
            killed_at_random(estate, int(sys.argv[2]))
            return
        for check in [
            slow_calls_are_not_started,
            the_same_plan_finds_what_a_killed_apply_made,
            the_apply_finds_what_its_dead_provider_made,
            another_plan_finds_what_a_killed_apply_made,
        ]:
            began = time.monotonic()
            check(estate)
            print(f"ok: {check.__name__.replace('_', ' ')} ({time.monotonic() - began:.0f} s)", flush=True)


main()
