"""template.yaml on a stand-in for AWS: packed and deployed as an administrator does it, and looked at from outside."""

import functools
import gzip
import http.client
import json
import os
import pathlib
import re
import shlex
import subprocess
import time
import typing
import urllib.parse
import zipfile
import zlib

import boto3
import botocore.auth
import botocore.awsrequest
import botocore.credentials
from botocore.exceptions import ClientError

ROOT = pathlib.Path(__file__).resolve().parents[4]
ENDPOINT = os.environ["MINISTACK_IAM_ENDPOINT"]
REGION, ACCOUNT = "us-east-1", "000000000000"
STACK = "plumbline"
ADMINISTRATOR = ("test", "test")
# Enough for a busy machine.
PATIENCE = 900
API_TIMEOUT = 110
SOAK = "PLUMB_TEST_SOAK" in os.environ


@functools.cache
def client(service, keys=ADMINISTRATOR, region=REGION):
    return boto3.client(service, endpoint_url=ENDPOINT, region_name=region,
                        aws_access_key_id=keys[0], aws_secret_access_key=keys[1])


def until(what, look, patience=PATIENCE, pause=0.2):
    """What `look` finds, once it finds something. The pauses grow with the wait."""
    began = time.monotonic()
    while not (found := look()):
        if (waited := time.monotonic() - began) > patience:
            raise AssertionError(f"this did not come about: {what}")
        time.sleep(max(pause, min(waited / 10, 10 * pause)))
    return found


def plan_contents(file):
    """The uncompressed contents of a plan file, which follow a prefix and a header."""
    return zlib.decompressobj(-15).decompress(file[14 + int.from_bytes(file[10:14], "big"):])


class Release(typing.NamedTuple):
    """A checkout, and a folder with the functions that were built from it."""

    sources: pathlib.Path
    programs: pathlib.Path


def launcher(program):
    """A script that executes a program. Packing, uploading and unpacking a debug build would take seconds each time."""
    return f'#!/bin/sh\nexec {shlex.quote(str(pathlib.Path(program).resolve()))} "$@"\n'


def write_zip(path, name, script):
    entry = zipfile.ZipInfo(name)
    entry.external_attr = 0o100755 << 16
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr(entry, script)


def pack(release, functions, output):
    """Fills `output` with the zips in the folder FUNCTION_ZIPS, or else with launchers of the release's programs."""
    if release.sources == ROOT and "FUNCTION_ZIPS" in os.environ:
        output.symlink_to(pathlib.Path(os.environ["FUNCTION_ZIPS"]).resolve())
        return
    output.mkdir(parents=True)
    for name in functions:
        write_zip(output / f"{name}.zip", "bootstrap", launcher(release.programs / name))


def reachable(states, start):
    """The states that an execution can reach. Step Functions refuses a definition that has others."""
    found, waiting = set(), [start]
    while waiting:
        name = waiting.pop()
        if name is None or name in found:
            continue
        found.add(name)
        state = states[name]
        waiting += [state.get("Next"), state.get("Default")]
        waiting += [branch["Next"] for branch in state.get("Choices", []) + state.get("Catch", [])]
    return {name: state for name, state in states.items() if name in found}


class Cloud:
    """The stack, once it is deployed."""

    def __init__(self, release, folder, parameters):
        self.s3, self.states = client("s3"), client("stepfunctions")
        self.resources, self.outputs, self.parameters = {}, {}, parameters
        # The objects that `objects` has read, by key and ETag.
        self.read = {}
        self.s3.create_bucket(Bucket="code")
        self.package(release, folder)
        self.change_stack("create")

    def package(self, release, folder):
        """One zip per function, uploaded as `sam package` would."""
        template = (release.sources / "template.yaml").read_text()
        functions = set(re.findall(r"CodeUri: dist/(\w+)\.zip", template))
        pack(release, functions, folder / "dist")
        (folder / "template.yaml").write_text(template)
        (folder / "functions").mkdir()
        definition = (release.sources / "functions" / "run.asl.json").read_bytes()
        (folder / "functions" / "run.asl.json").write_bytes(definition)
        environment = {**os.environ, "AWS_ENDPOINT_URL": ENDPOINT, "AWS_DEFAULT_REGION": REGION,
                       "AWS_ACCESS_KEY_ID": ADMINISTRATOR[0], "AWS_SECRET_ACCESS_KEY": ADMINISTRATOR[1]}
        subprocess.run([os.environ["STAND_INS_AWS"], "cloudformation", "package", "--template-file", folder / "template.yaml",
                        "--s3-bucket", "code", "--output-template-file", folder / "packaged.yaml"],
                       check=True, env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.s3.put_object(Bucket="code", Key="template.yaml", Body=(folder / "packaged.yaml").read_bytes())

    def update(self, **parameters):
        """Deploys the same template with other parameters."""
        self.parameters |= parameters
        self.change_stack("update")

    def upgrade(self, programs, folder):
        """Deploys this checkout over an earlier release. The parameters keep their values, as with `sam deploy`."""
        self.package(Release(ROOT, pathlib.Path(programs)), folder)
        known = client("cloudformation").describe_stacks(StackName=STACK)["Stacks"][0]["Parameters"]
        self.change_stack("update", [{"ParameterKey": parameter["ParameterKey"], "UsePreviousValue": True} for parameter in known])

    def change_stack(self, operation, parameters=None):
        cloudformation = client("cloudformation")
        getattr(cloudformation, f"{operation}_stack")(
            StackName=STACK, TemplateURL=f"{ENDPOINT}/code/template.yaml",
            Capabilities=["CAPABILITY_IAM", "CAPABILITY_AUTO_EXPAND"],
            Parameters=parameters or [{"ParameterKey": key, "ParameterValue": value} for key, value in self.parameters.items()])

        def ended():
            stack = cloudformation.describe_stacks(StackName=STACK)["Stacks"][0]
            return None if stack["StackStatus"].endswith("IN_PROGRESS") else stack

        stack = until("a deployed stack", ended)
        if stack["StackStatus"] != f"{operation.upper()}_COMPLETE":
            events = cloudformation.describe_stack_events(StackName=STACK)["StackEvents"]
            failed = [event for event in events if "FAILED" in event["ResourceStatus"]]
            raise AssertionError(f"{stack['StackStatus']}: {failed}")
        self.outputs = {output["OutputKey"]: output["OutputValue"] for output in stack["Outputs"]}
        resources = cloudformation.describe_stack_resources(StackName=STACK)["StackResources"]
        self.resources = {resource["LogicalResourceId"]: resource["PhysicalResourceId"] for resource in resources}
        self.bucket, self.machine = self.outputs["Bucket"], self.resources["Run"]
        self.definition = json.loads(self.states.describe_state_machine(stateMachineArn=self.machine)["definition"])
        self.make_up_for_the_stand_in()

    def make_up_for_the_stand_in(self):
        """What this one does not do of a bucket's properties, and what of its policy it would read wrongly: it does not know the
        conditions s3:if-match and s3:if-none-match, and is spoken to without TLS."""
        s3, bucket = self.s3, self.bucket
        # First, because TlsOnly also denies the requests below to the account's root.
        policy = json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"])
        if kept := [statement for statement in policy["Statement"] if statement["Sid"] not in ("TlsOnly", "ConditionalWrites")]:
            s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({**policy, "Statement": kept}))
        else:
            s3.delete_bucket_policy(Bucket=bucket)
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
        s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={
            "BlockPublicAcls": True, "IgnorePublicAcls": True, "BlockPublicPolicy": True, "RestrictPublicBuckets": True})
        s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [
            {"ID": "records", "Status": "Enabled", "Filter": {"Prefix": "records/"},
             "NoncurrentVersionExpiration": {"NoncurrentDays": 90}},
            {"ID": "artifacts", "Status": "Enabled", "Filter": {"Prefix": "artifacts/"}, "Expiration": {"Days": 14},
             "NoncurrentVersionExpiration": {"NoncurrentDays": 1}}]})
        s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": [{
            "BucketKeyEnabled": True,
            "ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": self.resources["DataKey"]}}]})
        # A server that is not Amazon's is tried before it is trusted with conditions.
        probes = {"Version": "2012-10-17", "Statement": [{
            "Effect": "Allow", "Action": ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"],
            "Resource": f"arn:aws:s3:::{bucket}/*~probe/*"}]}
        functions = [name.removesuffix("Function") for name in self.resources if name.endswith("Function")]
        for role in (self.resources[f"{function}Role"] for function in functions):
            client("iam").put_role_policy(RoleName=role, PolicyName="probes", PolicyDocument=json.dumps(probes))

    def invoke(self, function, event):
        """A function's response to an event. It must not be an error."""
        response = client("lambda").invoke(FunctionName=self.resources[f"{function}Function"], Payload=json.dumps(event).encode())
        answer = json.load(response["Payload"])
        assert "FunctionError" not in response, answer
        return answer

    def configure(self, function, timeout=None, variables=None):
        """Another time-out, or more variables, for a function."""
        name, functions = self.resources[f"{function}Function"], client("lambda")
        known = functions.get_function_configuration(FunctionName=name)
        changes = {"Timeout": timeout} if timeout else {}
        if variables:
            changes["Environment"] = {"Variables": {**known["Environment"]["Variables"], **variables}}
        functions.update_function_configuration(FunctionName=name, **changes)

    def alter(self, **changes):
        """The definition with other fields in some states, for executions that begin from now on."""
        states = {name: {**state, **changes.get(name, {})} for name, state in self.definition["States"].items()}
        for state in states.values():
            if state.get("TimeoutSeconds"):  # A fixed timeout replaces that of the input.
                state.pop("TimeoutSecondsPath", None)
        definition = json.dumps({**self.definition, "States": reachable(states, self.definition["StartAt"])})
        self.states.update_state_machine(stateMachineArn=self.machine, definition=definition)

    def user(self, name):
        """Somebody whose requests API Gateway lets through; what they may do there is the deployment's to say."""
        iam = client("iam")
        iam.create_user(UserName=name)
        arn = f"arn:aws:execute-api:{REGION}:{ACCOUNT}:{self.resources['HttpApi']}/*"
        policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "execute-api:Invoke", "Resource": arn}]}
        iam.put_user_policy(UserName=name, PolicyName="api", PolicyDocument=json.dumps(policy))
        key = iam.create_access_key(UserName=name)["AccessKey"]
        return key["AccessKeyId"], key["SecretAccessKey"]

    def ask(self, method, path, body=None, headers=None, keys=None):
        """A request to the API, signed where somebody asks: status, and the answer."""
        address = urllib.parse.urlsplit(ENDPOINT)
        host = f"{self.resources['HttpApi']}.execute-api.localhost:{address.port}"
        body = body if isinstance(body, bytes) or body is None else json.dumps(body).encode()
        request = botocore.awsrequest.AWSRequest(method, f"http://{host}{path}", data=body, headers=headers or {})
        if keys:
            credentials = botocore.credentials.Credentials(*keys)
            botocore.auth.SigV4Auth(credentials, "execute-api", REGION).add_auth(request)
        connection = http.client.HTTPConnection(address.hostname, address.port, timeout=API_TIMEOUT + 10)
        try:
            connection.request(method, path, body, {"Host": host, **dict(request.headers.items())})
            answer = connection.getresponse()
            text = answer.read().decode()
        finally:
            connection.close()
        try:
            return answer.status, json.loads(text)
        except json.JSONDecodeError:
            return answer.status, text

    def listed(self, prefix):
        pages = self.s3.get_paginator("list_objects_v2").paginate(Bucket=self.bucket, Prefix=prefix)
        return [(entry["Key"], entry["ETag"]) for page in pages for entry in page.get("Contents", [])]

    def keys(self, prefix):
        return [key for key, _ in self.listed(prefix)]

    def objects(self, prefix):
        """All objects below a prefix of the bucket."""
        listed = self.listed(prefix)
        for key, tag in listed:
            if (key, tag) not in self.read:
                self.read[key, tag] = self.s3.get_object(Bucket=self.bucket, Key=key)["Body"].read()
        return {key: self.read[key, tag] for key, tag in listed}

    def records(self, estate):
        """An estate's records, with its snapshot unpacked."""
        return {key: gzip.decompress(body) if "/snapshot" in key else body for key, body in self.objects(f"records/{estate}/").items()}

    def body(self, key):
        """An object, as JSON; `None` where there is none."""
        try:
            return json.loads(self.s3.get_object(Bucket=self.bucket, Key=key)["Body"].read())
        except ClientError as error:
            if error.response["Error"]["Code"] != "NoSuchKey":
                raise
            return None

    def executions(self):
        pages = self.states.get_paginator("list_executions").paginate(stateMachineArn=self.machine)
        return [execution for page in pages for execution in page["executions"]]

    def wait_until_idle(self):
        """Returns when no execution is running. One that starts another does so before it ends."""
        until("the end of all executions", lambda: all(execution["status"] != "RUNNING" for execution in self.executions()))

    def execution_arn(self, name):
        return f"{self.machine.replace(':stateMachine:', ':execution:')}:{name}"

    def executions_of(self, run):
        """Oldest first. The one that the API starts has the run's name, and those of later jobs have a suffix."""
        own = [execution for execution in self.executions() if f"{execution['name']}-".startswith(f"{run}-")]
        return sorted(own, key=lambda execution: execution["startDate"])

    def wait_for_end(self, name):
        """Returns when a run has no execution left, which is also so while it waits."""
        def has_ended():
            statuses = {execution["status"] for execution in self.executions_of(name)}
            return statuses and "RUNNING" not in statuses

        until(f"the end of {name}", has_ended)

    def history(self, run):
        pages = self.states.get_paginator("get_execution_history").paginate(executionArn=self.execution_arn(run))
        return [event for page in pages for event in page["events"]]

    def maps(self, sweep):
        """The executions that the map of a sweep made."""
        runs = self.states.list_map_runs(executionArn=self.execution_arn(sweep))["mapRuns"]
        pages = [page for run in runs
                 for page in self.states.get_paginator("list_executions").paginate(mapRunArn=run["mapRunArn"])]
        return [self.states.describe_execution(executionArn=execution["executionArn"])
                for page in pages for execution in page["executions"]]

    def looks(self, sweep):
        """The runs of a sweep: executions of the state machine, one for each that its map made."""
        named = {json.loads(execution["input"])["run"]["run"] for execution in self.maps(sweep)}
        return [execution for execution in self.executions() if execution["name"] in named]

    def events_of(self, run):
        """The histories of all executions of a run."""
        return [event for execution in self.executions_of(run) for event in self.history(execution["name"])]

    def visited(self, run):
        """The states that a run's executions entered, in order."""
        entered = [event.get("stateEnteredEventDetails") for event in self.events_of(run)]
        return [details["name"] for details in entered if details]

    def has_asked(self, run):
        """Whether an execution of a run has ended because the run waits for an approval."""
        entered = [event.get("stateEnteredEventDetails", {}) for event in self.events_of(run)]
        return any(json.loads(details["input"])["answer"] == "awaits_approval" for details in entered if details.get("name") == "JobAnswer")

    def logs(self):
        """All lines of all groups."""
        logs, lines = client("logs"), []
        groups = [group for page in logs.get_paginator("describe_log_groups").paginate() for group in page["logGroups"]]
        for group in groups:
            pages = logs.get_paginator("filter_log_events").paginate(logGroupName=group["logGroupName"])
            lines += [f"{group['logGroupName']}: {event['message']}" for page in pages for event in page["events"]]
        return lines

    def listen(self):
        """Queues for what the topic and the event bus tell."""
        queues, topics, bus = client("sqs"), client("sns"), client("events")
        for name in ("topic", "bus"):
            url = queues.create_queue(QueueName=name)["QueueUrl"]
            arn = queues.get_queue_attributes(QueueUrl=url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
            service = "sns" if name == "topic" else "events"
            policy = {"Version": "2012-10-17", "Statement": [{
                "Effect": "Allow", "Principal": {"Service": f"{service}.amazonaws.com"}, "Action": "sqs:SendMessage",
                "Resource": arn}]}
            queues.set_queue_attributes(QueueUrl=url, Attributes={"Policy": json.dumps(policy)})
            if name == "topic":
                topics.subscribe(TopicArn=self.outputs["Topic"], Protocol="sqs", Endpoint=arn)
            else:
                bus.put_rule(Name="runs", EventPattern=json.dumps({"source": ["plumbline"]}))
                bus.put_targets(Rule="runs", Targets=[{"Id": "queue", "Arn": arn}])

    def heard(self, name):
        """What came to one of these queues; each message once."""
        queues = client("sqs")
        url, messages = queues.get_queue_url(QueueName=name)["QueueUrl"], []
        while found := queues.receive_message(QueueUrl=url, MaxNumberOfMessages=10).get("Messages"):
            for message in found:
                body = json.loads(message["Body"])
                messages.append(json.loads(body["Message"]) if name == "topic" else body)
                queues.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
        return messages
