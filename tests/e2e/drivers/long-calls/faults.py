"""Faults during the creation of 24 named AWS resources, on moto.

    faults.py PLUMB FAULTS        FAULT_SEED chooses their order and their moments

An estate takes one fault after another until it is complete, and then starts again from nothing. After each apply, every object
that moto lists must be recorded or in a doubt. Only an unfinished apply may leave a create in flight, for the next one.
"""

import collections
import json
import os
import pathlib
import random
import re
import signal
import sys
import tempfile
import time

from estate import Estate, adopt_commands, client, finish, flat, kill_provider

CONFIGURATION = pathlib.Path(__file__).with_name("faults.tf").read_text()
TYPES = re.findall(r'^resource "(\w+)"', CONFIGURATION, re.MULTILINE)
ADDRESSES = {f"{name}.named[{index}]" for name in TYPES for index in range(2)}
KILL, SIGTERM, DEAD_PROVIDER, LOST_RESPONSES = KINDS = ["kill -9", "SIGTERM", "killed provider", "lost responses"]
TO_BE_CONTINUED = 8

# By type: the service, its operation, the list in the response, and the field that ends with an object's name.
LISTINGS = {
    "aws_cloudwatch_log_group": ("logs", "describe_log_groups", "logGroups", "logGroupName"),
    "aws_ecr_repository": ("ecr", "describe_repositories", "repositories", "repositoryName"),
    "aws_iam_instance_profile": ("iam", "list_instance_profiles", "InstanceProfiles", "InstanceProfileName"),
    "aws_iam_policy": ("iam", "list_policies", "Policies", "PolicyName"),
    "aws_iam_role": ("iam", "list_roles", "Roles", "RoleName"),
    "aws_iam_user": ("iam", "list_users", "Users", "UserName"),
    "aws_launch_template": ("ec2", "describe_launch_templates", "LaunchTemplates", "LaunchTemplateName"),
    "aws_s3_bucket": ("s3", "list_buckets", "Buckets", "Name"),
    "aws_secretsmanager_secret": ("secretsmanager", "list_secrets", "SecretList", "Name"),
    "aws_security_group": ("ec2", "describe_security_groups", "SecurityGroups", "GroupName"),
    "aws_sns_topic": ("sns", "list_topics", "Topics", "TopicArn"),
    "aws_ssm_parameter": ("ssm", "describe_parameters", "Parameters", "Name"),
}


def existing():
    """The addresses of the objects that moto lists."""
    addresses = []
    for name, (service, operation, items, field) in LISTINGS.items():
        arguments = {"Scope": "Local"} if operation == "list_policies" else {}
        for item in getattr(client(service), operation)(**arguments)[items]:
            if item[field] != "default":
                addresses.append(f"{name}.named[{item[field][-1]}]")
    assert len(addresses) == len(set(addresses)), f"an object was created twice: {addresses}"
    return set(addresses)


class Fault:
    """Strikes once moto has made a number of changes, before the response to the last of them."""

    def __init__(self, kind, chance, process):
        self.kind, self.process, self.struck = kind, process, False
        self.changes_left = chance.randint(1, 6)
        self.responses_to_lose = chance.randint(1, 3) if kind == LOST_RESPONSES else 0

    def loses_response(self):
        self.changes_left -= 1
        if self.changes_left == 0:
            self.struck = True
            if self.kind == KILL:
                self.process.kill()
            elif self.kind == SIGTERM:
                self.process.terminate()
            elif self.kind == DEAD_PROVIDER:
                kill_provider(self.process)
        return 0 <= -self.changes_left < self.responses_to_lose


class Soak:
    def __init__(self, estate, chance):
        self.estate, self.chance = estate, chance
        self.counts = collections.Counter()
        self.false_doubts = []
        self.in_flight = set()

    def records(self):
        bodies = [json.loads(path.read_text()) for path in (self.estate.folder / ".plumb").rglob("*.record")]
        return {body["address"]: body for body in bodies if body.get("address") in ADDRESSES}

    def apply(self, kind):
        """Applies the saved plan with a fault, if `kind` names one, and checks the result. Returns whether the fault struck."""
        estate = self.estate
        process = estate.start("apply", "-parallelism=4", "plan.bin")
        fault = Fault(kind, self.chance, process)
        estate.gateway.loses_response = fault.loses_response if kind else None
        status, output = finish(process)
        estate.gateway.loses_response = None
        estate.gateway.wait_until_idle()
        assert status in (0, 1, TO_BE_CONTINUED, -signal.SIGKILL) and "panicked" not in output, f"exited with {status}:\n{output}"
        self.check(kind if fault.struck else "no fault", status, output)
        return fault.struck

    def check(self, kind, status, output):
        objects, records = existing(), self.records()
        recorded = {address for address, body in records.items() if "object" in body}
        doubts = {address for address, body in records.items() if "doubt" in body}
        in_flight = {address for address, body in records.items() if body.get("claim", {}).get("state") == "applying"} - recorded
        is_unfinished = status in (TO_BE_CONTINUED, -signal.SIGKILL)
        # SIGTERM cancels the calls that take more than a few seconds, and does not wait for those of an earlier apply.
        left = in_flight if is_unfinished or kind == SIGTERM else set()
        lost = objects - recorded - doubts - left
        assert not lost, f"{kind}: neither recorded nor in a doubt: {sorted(lost)}\n{output}"
        assert recorded <= objects, f"{kind}: recorded, but missing: {sorted(recorded - objects)}\n{output}"
        self.counts["objects left in flight, recorded by a later one"] += len(self.in_flight & recorded)
        self.counts["objects of killed providers, recorded by their apply"] += flat(output).count("Recovered an interrupted create")
        self.in_flight = in_flight & objects
        print(f"{kind}: exit {status}; {len(objects)} objects, {len(recorded)} recorded, {len(doubts)} in doubt, "
              f"{len(self.in_flight)} in flight", flush=True)
        # The same plan is resumed. Another one can take over only after a kill, because a paused apply keeps its claims.
        takes_over = status == -signal.SIGKILL and not doubts and self.chance.random() < 0.5
        if (is_unfinished or left) and not takes_over:
            return
        for address in sorted(doubts):
            self.resolve(address, records[address], address in objects, output)
        self.estate.must("plan", "-out=plan.bin")

    def resolve(self, address, record, exists, output):
        """Does what a person would. Only a create whose retry met its own object leaves a doubt here: nobody else uses the names."""
        reasons = [candidate["reason"] for candidate in record.get("doubt_details", {}).get("candidates", [])]
        print(f"  {address} is in doubt: {reasons}", flush=True)
        self.counts["doubts"] += 1
        if not (exists and any("the create reported an error" in reason for reason in reasons)):
            self.false_doubts.append(f"{address} (exists: {exists}): {reasons}\n{output}")
        if not exists:
            deadline = time.monotonic() + 300
            while (refusal := self.estate.run("dismiss", address))[0] != 0:
                assert "may still complete" in refusal[1] and time.monotonic() < deadline, refusal
                time.sleep(1)
            return
        commands = adopt_commands(output)
        assert address in commands, f"no command adopts {address}:\n{output}"
        self.estate.must(*commands[address])

    def is_complete(self):
        records = self.records()
        return all("object" in records.get(address, {}) for address in ADDRESSES)

    def create_estate(self, faults):
        """Takes faults from the list until all objects are recorded."""
        self.estate.reset(CONFIGURATION, TYPES)
        while not self.is_complete():
            if self.apply(faults[-1] if faults else None):
                self.counts[faults.pop()] += 1
        # A fault may have left an update undone, or an object that the provider returned with an error.
        if pending := self.estate.pending():
            print(f"  left to do: {pending}", flush=True)
            self.estate.must("apply", "-auto-approve")
            assert self.estate.pending() == {}
        assert existing() == ADDRESSES
        self.counts["complete estates"] += 1


def main():
    assert len(ADDRESSES) == 24 and sorted(TYPES) == sorted(LISTINGS)
    seed, began = int(os.environ.get("FAULT_SEED", "1")), time.monotonic()
    print(f"seed {seed}", flush=True)
    chance = random.Random(seed)
    faults = [KINDS[number % len(KINDS)] for number in range(int(sys.argv[2]))]
    chance.shuffle(faults)
    with tempfile.TemporaryDirectory() as folder:
        soak = Soak(Estate(os.path.abspath(sys.argv[1]), pathlib.Path(folder)), chance)
        while faults:
            soak.create_estate(faults)
    for name, count in sorted(soak.counts.items()):
        print(f"{count:4} {name}")
    assert not soak.false_doubts, "false doubts:\n" + "\n".join(soak.false_doubts)
    print(f"no object was lost or created twice, and no doubt was false ({time.monotonic() - began:.0f} s)")


main()
