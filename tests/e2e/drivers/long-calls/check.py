"""Long and interrupted calls of hashicorp/aws 6.x, on moto.

    check.py PLUMB
"""

import json
import os
import pathlib
import re
import signal
import sys
import tempfile
import time

from estate import Estate, adopt_commands, client, finish, flat, kill_provider

NAMED = pathlib.Path(__file__).with_name("named.tf").read_text()
TYPES = re.findall(r'^resource "(\w+)"', NAMED, re.MULTILINE)
IN_DOUBT = 7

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

# One resource for each kind of lookup.
SAMPLE = [
    "aws_cloudwatch_log_group.app",
    "aws_db_instance.app",
    "aws_s3_bucket_versioning.assets",
    "aws_security_group.closed",
    "aws_sns_topic.elsewhere",
    "aws_sqs_queue.elsewhere",
]

# Those whose creates return at once, and make further requests after the first.
QUICK = ["aws_cloudwatch_log_group.app", "aws_security_group.closed"]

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


def a_plan_with_slow_calls_is_refused(estate):
    estate.reset(SLOW)
    status, output = estate.run("apply", "-deadline=14m", "plan.bin")
    assert status == 1 and output.count("Error:") == 1, output
    for expected in [
        "aws_db_instance.app may take 1h to create (the built-in estimate",
        "aws_dsql_cluster.framework may take 30m to create (the built-in estimate",
        "aws_s3_bucket.configured may take 25m to create (its timeouts block)",
        "Nothing was changed, and the plan is still usable",
    ]:
        assert expected in flat(output), f"{expected!r} is missing in:\n{output}"
    assert not estate.gateway.changes, estate.gateway.changes


def all_in_flight(estate, targets=()):
    """An apply whose creates have all reached moto, none of them answered."""
    estate.reset(NAMED + INDEPENDENT + DATABASE, TYPES, targets)
    make_existing()
    estate.gateway.withhold()
    process = estate.start("apply", "-parallelism=40", "-verdict-exitcode", "plan.bin")
    estate.gateway.wait_for_changes(len(targets) or len(TYPES) + 1, process)
    return process, creates(estate.gateway)


def assert_only_the_database_is_in_doubt(estate, made, status, output):
    """The database is too slow to be adopted. After the command that its doubt offers, nothing is left to do."""
    command = ["adopt", "aws_db_instance.app", "app"]
    assert status == IN_DOUBT and adopt_commands(output) == {"aws_db_instance.app": command}, f"{status}\n{output}"
    assert "its type is slow to create" in flat(output) and "tainted" not in output, output
    estate.must(*command)
    assert creates(estate.gateway) == made, (made, estate.gateway.changes)
    pending = estate.pending()
    assert pending == {}, f"{pending}\n{output}"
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
    kill_provider(process)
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
    assert "Plan rejected by the records check (in_doubt)" in output, output
    assert_only_the_database_is_in_doubt(estate, made, status, output)


def an_interrupt_lets_creates_finish(estate):
    process, made = all_in_flight(estate, QUICK)
    process.send_signal(signal.SIGINT)
    assert any("Interrupt received." in line for line in process.stdout)
    estate.gateway.release()
    output = process.stdout.read()
    process.wait()
    assert output.count("Creation complete") == len(QUICK), output
    assert creates(estate.gateway) == made, (made, estate.gateway.changes)
    assert estate.pending() == {}, output
    assert_complete()


def main():
    assert len(TYPES) == 30, len(TYPES)
    with tempfile.TemporaryDirectory() as folder:
        estate = Estate(os.path.abspath(sys.argv[1]), pathlib.Path(folder))
        checks = [a_plan_with_slow_calls_is_refused, the_same_plan_finds_what_a_killed_apply_made]
        # In the gate, workflow-tests covers these with the test provider.
        if "PLUMB_TEST_SOAK" in os.environ:
            checks += [
                the_apply_finds_what_its_dead_provider_made,
                another_plan_finds_what_a_killed_apply_made,
                an_interrupt_lets_creates_finish,
            ]
        for check in checks:
            began = time.monotonic()
            check(estate)
            print(f"ok: {check.__name__.replace('_', ' ')} ({time.monotonic() - began:.0f} s)", flush=True)


main()
