"""scripts/deploy and scripts/accept, judged by what the emulated account holds afterwards.

    deploy_scripts.py FOLDER_WITH_PROGRAMS [CASE...]        inside `scripts/stand-ins run`, as tests/e2e/deploy-scripts starts it
"""

import contextlib
import json
import pathlib
import re
import shutil
import signal
import sys
import tarfile
import threading
import time

from cloud import ACCOUNT, REGION, ROOT, client, until
from credentials import allowing
from scene import main
from terminal import ARCHITECTURE, SESSION, Deployed, Fault, Terminal, statuses

SETTINGS = "settings/deployment.toml"
KILLED = -signal.SIGKILL
# Each is a service, its request, and an expression for the names in the response.
LISTINGS = [
    ("s3", "list_buckets", "Buckets[].Name"),
    ("kms", "list_keys", "Keys[].KeyId"),
    ("iam", "list_roles", "Roles[].RoleName"),
    ("iam", "list_policies", "Policies[?!contains(Arn, ':aws:policy/')].Arn"),
    ("lambda", "list_functions", "Functions[].FunctionName"),
    ("logs", "describe_log_groups", "logGroups[].logGroupName"),
    ("stepfunctions", "list_state_machines", "stateMachines[].name"),
    ("apigatewayv2", "get_apis", "Items[].ApiId"),
    ("codebuild", "list_projects", "projects"),
    ("sqs", "list_queues", "QueueUrls"),
    ("sns", "list_topics", "Topics[].TopicArn"),
    ("cloudwatch", "describe_alarms", "MetricAlarms[].AlarmName"),
    ("scheduler", "list_schedules", "Schedules[].Name"),
    ("events", "list_rules", "Rules[].Name"),
    ("ssm", "describe_parameters", "Parameters[].Name"),
    ("secretsmanager", "list_secrets", "SecretList[].Name"),
]
READING = re.compile(r"aws (sts get|lambda get|service-quotas list|cloudformation (describe|get|list)|configure get|--version)"
                     r"|plumb (version|doctor -caller)")
BUILDING = "== Building the functions"
# A warning of plumb has only one space.
WARNING = "Warning:  "
ALL_STEPS = ["Stack", "Trial", "First resource", "Stale plan", "Drift report", "Killed apply", "Cleanup"]
FAILURE_LINES = ['{"level":"INFO","message":"a request to AWS failed"}', "REPORT RequestId: 1\tDuration: 29000.00 ms\tStatus: timeout"]
ROUTINE_LINES = ["START RequestId: 2 Version: $LATEST", '{"message":"step finished","answer":"success"}', "END RequestId: 2",
                 "REPORT RequestId: 2\tDuration: 9.00 ms\t\nXRAY TraceId: 1-2-3\tSampled: true"]


def inventory():
    """Everything in the account, from each service's own list."""
    found = {("cloudformation", name) for name in statuses()}
    for service, request, names in LISTINGS:
        found |= {(service, name) for name in client(service).get_paginator(request).paginate().search(names) if name}
    return found


def snapshot(name):
    """All that a person could lose of a stack. Its schedule may write to `runs/` at any time."""
    cloud = Deployed(name)
    versions = cloud.s3.list_object_versions(Bucket=cloud.bucket, Prefix="settings/")["Versions"]
    return {
        "parameters": cloud.parameters, "resources": cloud.resources, "tags": cloud.stack.get("Tags"),
        "settings": [version["VersionId"] for version in versions], "records": cloud.listed("records/"),
        "executions": {execution["name"] for execution in cloud.executions()},
        "keys": [client("kms").describe_key(KeyId=cloud.resources[key])["KeyMetadata"]["KeyState"] for key in ("DataKey", "PlanKey")],
    }


def first_resource(name):
    """The record of the first resource."""
    [record] = [body for key, body in Deployed(name).objects("records/first/r/i/").items() if "time" in key]
    assert b"rfc3339" in record, record
    return record


def real_stack(terminal):
    if "plumbline" not in statuses():
        one_command(terminal)


def kill(terminal):
    return lambda: terminal.signal(signal.SIGKILL)


def signal_when(terminal, number, what, has_happened):
    """Lets the command start, and signals it in the middle of its work."""
    def wait_and_signal():
        until(what, has_happened, pause=0.02)
        terminal.signal(number)

    return lambda: threading.Thread(target=wait_and_signal, daemon=True).start()


def refusals(terminal):
    other = {"Description": "The shop", "Resources": {"Queue": {"Type": "AWS::SQS::Queue"}}}
    for name in ("shop", "taken-code", "used-probe", "plumbline-accept-0123abcd"):
        client("cloudformation").create_stack(StackName=name, TemplateBody=json.dumps(other))
    until("the other stacks", lambda: set(statuses().values()) <= {"CREATE_COMPLETE", "UPDATE_COMPLETE"})
    damaged = shutil.copytree(terminal.folder / "dist" / "deploy", terminal.folder / "damaged")
    (damaged / "api.zip").write_text("damaged")
    edited = shutil.copytree(terminal.folder / "dist" / "deploy", terminal.folder / "edited")
    (edited / "template.yaml").write_text((edited / "template.yaml").read_text() + "# An edit\n")
    truncated = terminal.folder / "truncated.tar.gz"
    truncated.write_bytes(terminal.release.read_bytes()[:2000])
    before = inventory()

    def refused(script, *arguments, words, **options):
        output = terminal.with_release(script, *arguments, status=1, **options)
        assert words in output, output
        assert all(READING.match(command) for command in terminal.commands), terminal.commands
        return output

    for script, answer in (("deploy", "no\n"), ("deploy", ""), ("accept", "no\n")):
        output = refused(script, answer=answer, words="Nothing was created")
        assert f"Account:  {ACCOUNT}" in output.partition("Continue?")[0], output
    refused("deploy", "--stack-name=shop", words="Choose another name")
    refused("deploy", "--stack-name=taken", words="The stack taken-code exists")
    refused("deploy", "--stack-name=used", words="The stack used-probe exists")
    refused("deploy", "--parameter=WorkerTimeoutSeconds=30m", words="WorkerTimeoutSeconds must be a number from 900 to 1800")
    refused("deploy", "--parameter=LongRuner=disabled", words="no parameter LongRuner")
    refused("deploy", f"--parameter=Architecture={'arm64' if ARCHITECTURE == 'x86_64' else 'x86_64'}", words=f"are for {ARCHITECTURE}")
    refused("deploy", f"--from={damaged}", words="api.zip in")
    refused("deploy", "--parameter=LogRetentionDays=60", words="must be one of 7, 14, 30, 90, 180, 365, not '60'")
    output = refused("deploy", f"--from={edited}", "--parameter=ProviderStorage=9216", answer="no\n", words="Nothing was created")
    assert f"template.yaml in {edited} was edited" in output.partition("Continue?")[0], output
    refused("deploy", f"--from={truncated}", words="not a complete release")
    refused("deploy", environment={"AWS_REGION": ""}, words="Set AWS_REGION")
    refused("deploy", fault=Fault("before", "aws sts", lambda: "The token has expired"), words="Log in to AWS")
    refused("deploy", fault=Fault("before", "aws sts", lambda: json.dumps({"Account": "1", "Arn": "arn:aws:iam::1:user/ada"})),
            words="but plumb is arn:aws:sts::")
    refused("accept", "--delete=shop", words="does not delete it")
    refused("accept", "--delete=plumbline-accept-0123abcd", words="lacks the tag")
    assert inventory() == before and not list(terminal.home.glob("plumbline-accept-*.md"))
    return "a no, a mistake or somebody else's stack ends the scripts before their first write"


def other_template(terminal):
    """The stack is of a newer release, or a colleague has added to it."""
    cloudformation = client("cloudformation")
    template = {
        "Description": "Plumbline plans, and does more",
        "Parameters": {"Guarded": {"Type": "String", "Default": "billing"}, "Parallelism": {"Type": "Number", "Default": 3}},
        "Resources": {"Audit": {"Type": "AWS::SQS::Queue"}, "Undelivered": {"Type": "AWS::SQS::Queue"}},
    }

    def create(name):
        cloudformation.create_stack(StackName=name, TemplateBody=json.dumps(template))
        until(f"the stack {name}", lambda: statuses()[name] == "CREATE_COMPLETE")

    create("newer")
    output = terminal.with_release("deploy", "--stack-name=newer", "--parameter=Parallelism=4", status=1, answer="no\n")
    shown = output.partition("Continue?")[0]
    assert re.findall(r"(?m)^Remove: +(.*),", shown) == ["the parameter Guarded=billing", "the resource Audit"], output
    assert f"functions with those of {terminal.release}" in shown, output

    def create_after_the_question():
        terminal.fault = Fault("before", "aws sts", lambda: create("raced"))

    raced = Fault("after", "describe-stacks --stack-name=raced ", create_after_the_question)
    output = terminal.with_release("deploy", "--stack-name=raced", status=1, fault=raced)
    assert "The stack raced has changed" in output and "raced-code" not in statuses(), output
    return "it shows what an update replaces and removes, and leaves alone a stack that has appeared since its question"


def early_validation(terminal):
    """Unlike the emulator, AWS checks names and properties while it makes a change set."""
    event = {"EventType": "VALIDATION_ERROR", "LogicalResourceId": "RunLog", "ValidationStatusReason": "It already exists."}

    def refuse():
        template = {"Resources": {"Queue": {"Type": "AWS::SQS::Queue"}}}
        change_set = client("cloudformation").create_change_set(
            StackName="invalid-code", ChangeSetName="refused", ChangeSetType="CREATE", TemplateBody=json.dumps(template))
        request = f"describe-events --change-set-name={change_set['Id']} "
        terminal.fault = Fault("before", request, lambda: json.dumps({"OperationEvents": [{"EventType": "STACK_EVENT"}, event]}))
        return "The following hook(s)/validation failed: [AWS::EarlyValidation::ResourceExistenceCheck]."

    output = terminal.with_release("deploy", "--stack-name=invalid", status=1, fault=Fault("before", "deploy --stack-name=invalid-code ", refuse))
    assert "ResourceExistenceCheck].\n  RunLog: It already exists.\n\n" in output, output
    client("cloudformation").delete_stack(StackName="invalid-code")
    until("the deletion", lambda: "invalid-code" not in statuses())
    return "it names the resource for which CloudFormation has refused a change set"


@contextlib.contextmanager
def limited(terminal, concurrency=None, builds=1, **functions):
    """An account with these quotas, and with this largest `MemorySize` and `Timeout`."""
    values = {"/emulator/functions": json.dumps(functions), "/emulator/lambda": str(concurrency or 1000),
              "/emulator/codebuild": json.dumps({} if builds else {"refusals": 9, "builds": 0})}
    for name, value in values.items():
        client("ssm").put_parameter(Name=name, Type="String", Value=value)
    terminal.builds = builds
    try:
        yield
    finally:
        terminal.builds = 1
        client("ssm").delete_parameters(Names=list(values))


def clone_with_failing_build(terminal):
    clone = terminal.folder / "unbuilt"
    shutil.copytree(ROOT / "scripts", clone / "scripts", dirs_exist_ok=True)
    shutil.copy(ROOT / "template.yaml", clone)
    (clone / "scripts" / "package").write_text("raise SystemExit(1)\n")
    return clone


def limits(terminal):
    clone, before = clone_with_failing_build(terminal), inventory()

    def before_build(script, *arguments, fault=None, **account):
        with limited(terminal, **account):
            output = terminal.run(script, *(["--stack-name=limits"] if script == "deploy" else []), *arguments, status=1, root=clone, fault=fault)
        assert inventory() == before, inventory() ^ before
        return output.partition(BUILDING)

    for script, account, words in (
        ("deploy", {"MemorySize": 512}, ["FunctionMemory=512", "Ask AWS Support", "--parameter FunctionMemory=3008"]),
        ("deploy", {"concurrency": 10}, ["allows 10 concurrent executions", "L-B99A9384"]),
        ("deploy", {"builds": 0}, ["Concurrently running builds for ARM/Small environment"]),
        ("accept", {"Timeout": 900}, ["WorkerTimeoutSeconds=900", "refuses a timeout of 1800 seconds"]),
    ):
        shown, building, _ = before_build(script, **account)
        assert building and shown.count(WARNING) == 1 and all(word in shown for word in words), shown

    # CloudFormation would roll back each of these.
    for parameter, account, words in (
        ("FunctionMemory=1024", {"MemorySize": 1024}, "refuses 2048 MB"),
        ("WorkerTimeoutSeconds=1800", {"Timeout": 900}, "refuses a timeout of 1800 seconds"),
        ("ApiConcurrency=50", {"concurrency": 120}, "must leave 100 unreserved"),
    ):
        shown, building, _ = before_build("deploy", f"--parameter={parameter}", **account)
        assert not building and words in shown.partition("Error:")[2], shown

    both = ["--parameter=FunctionMemory=3008", "--parameter=WorkerTimeoutSeconds=1800"]
    for arguments, words in ((both[:1], "set both FunctionMemory"), (both, "could not be tried")):
        denial = Fault("before", "lambda update-function-configuration", lambda: "AccessDeniedException")
        shown, building, _ = before_build("deploy", *arguments, fault=denial)
        assert bool(building) == (arguments == both) and words in shown, shown
    assert not before_build("deploy", *both, Timeout=900)[1]
    return "each limit of an account is reported before the build, and the check leaves nothing behind"


def mfa_profile(terminal):
    iam = client("iam")
    iam.create_user(UserName="ada")
    iam.put_user_policy(UserName="ada", PolicyName="roles", PolicyDocument=allowing(Action="sts:AssumeRole", Resource="*"))
    key = iam.create_access_key(UserName="ada")["AccessKey"]
    trust = allowing(Action="sts:AssumeRole", Principal={"AWS": f"arn:aws:iam::{ACCOUNT}:root"},
                     Condition={"Bool": {"aws:MultiFactorAuthPresent": "true"}})
    role = iam.create_role(RoleName="WithMfa", AssumeRolePolicyDocument=trust)["Role"]["Arn"]
    config = terminal.folder / "mfa-config"
    config.write_text(f"[profile ada]\naws_access_key_id = {key['AccessKeyId']}\naws_secret_access_key = {key['SecretAccessKey']}\n"
                      f"[profile admin]\nsource_profile = ada\nrole_arn = {role}\nmfa_serial = GAHT12345678\n")
    profile = {"AWS_CONFIG_FILE": str(config), "AWS_PROFILE": "admin"}
    clone = clone_with_failing_build(terminal)
    output = terminal.run("deploy", status=1, root=clone, environment=profile | dict.fromkeys(terminal.credentials))
    assert "mfa_serial" in output and """eval "$(aws configure export-credentials --profile admin --format env)"\n""" in output, output
    assert BUILDING not in output, output
    # That command sets the session's keys, and leaves AWS_PROFILE set.
    assert "Continue?" in terminal.run("deploy", status=1, root=clone, environment=profile, answer="no\n")
    return "a profile that needs an MFA code is refused before the build, with the command that works"


def function_limits(cloud):
    configurations = {name.removesuffix("Function"): client("lambda").get_function_configuration(FunctionName=function)
                      for name, function in cloud.resources.items() if name.endswith("Function") and function}
    return {name: (configuration["MemorySize"], configuration["Timeout"]) for name, configuration in configurations.items()}


def new_account(terminal):
    with limited(terminal, concurrency=10, builds=0, MemorySize=512, Timeout=900):
        output = terminal.with_release("deploy", "--stack-name=small")
        assert first_resource("small") and output.partition("== Next steps")[2].count(WARNING) == 4, output
    found = function_limits(Deployed("small"))
    assert {memory for memory, _ in found.values()} == {512} and found["Apply"] == (512, 900), found

    # AWS has raised the limits. The stack changes only when it is asked to.
    assert "--parameter FunctionMemory=3008" in terminal.with_release("deploy", "--stack-name=small")
    assert function_limits(Deployed("small")) == found
    output = terminal.with_release("deploy", "--stack-name=small", "--parameter=FunctionMemory=3008", "--parameter=WorkerTimeoutSeconds=1800")
    found = function_limits(Deployed("small"))
    assert (found["Api"], found["Apply"]) == ((1769, 29), (3008, 1800)) and WARNING not in output, (found, output)
    return "an account with every low limit gets to an applied resource, and its stack can grow later"


def routes(terminal):
    real_stack(terminal)
    cloud, iam = Deployed("plumbline"), client("iam")
    keys = cloud.user("pipeline")
    api = f"arn:aws:execute-api:{REGION}:{ACCOUNT}:{cloud.resources['HttpApi']}/*"
    iam.put_user_policy(UserName="pipeline", PolicyName="api", PolicyDocument=allowing(Action="execute-api:Invoke", Resource=f"{api}/GET/estates*"))
    assert cloud.ask("GET", "/estates", keys=keys)[0] == 200
    # The gateway's errors have `message`, and the function's have `error`.
    for method, path, signer in (("GET", "/drift", keys), ("GET", "/", keys), ("GET", "/estates", None), ("POST", "/webhooks/other", None)):
        status, body = cloud.ask(method, path, keys=signer)
        assert status == 403 and "error" not in body, (path, status, body)
    # An extra slash must not get around a policy that denies a path.
    for path in ("/estates/first/other", "/estates/first/outputs/"):
        assert cloud.ask("GET", path, keys=keys)[0] == 404, path
    return "a policy still names single paths of the API, and only the webhooks need no signature"


def unpacked(terminal):
    with tarfile.open(terminal.release) as archive:
        archive.extractall(terminal.folder / "unpacked", filter="tar")
    [root] = (terminal.folder / "unpacked").iterdir()
    return root


def one_command(terminal):
    def wait_for_progress():
        polls = "aws cloudformation list-stack-resources --stack-name=plumbline "
        until("two looks at the stack", lambda: sum(command.startswith(polls) for command in terminal.commands) >= 2, patience=120)

    output = terminal.run("deploy", f"--provider-mirror={terminal.mirror}", root=unpacked(terminal),
                          fault=Fault("after", "deploy --stack-name=plumbline ", wait_for_progress))
    assert BUILDING not in output and WARNING not in output and re.search(r"\d\d resources are ready", output), output
    assert function_limits(Deployed("plumbline"))["Apply"] == (3008, 1800) and "plumbline-probe" not in statuses()
    assert output.count(" succeeded in ") == 5 and "Apply complete! Resources: 1 added" in output, output
    assert f"BUCKET={Deployed('plumbline').bucket} " in output and first_resource("plumbline"), output
    policy = client("s3").get_bucket_policy(Bucket=Deployed("plumbline").bucket)["Policy"]
    assert re.fullmatch(r"plumbline-\d+\.\d+\.\d+.*", json.loads(policy)["Id"]), "plumb settings reads the release there"
    return "one command of an unpacked archive takes an account without a stack to an applied resource"


def finished(terminal):
    real_stack(terminal)
    cloud = Deployed("plumbline")
    cloud.wait_until_idle()

    def run_again(*arguments, **options):
        before = snapshot("plumbline")
        output = terminal.run("deploy", "--yes", *arguments, answer="", **options)
        assert "Remove:" not in output, output
        assert not [command for command in terminal.commands if re.match("plumb (?!doctor -caller)|aws s3api put|.*-probe .*--template", command)], terminal.commands
        after = snapshot("plumbline")
        return {part: after[part] for part in after if after[part] != before[part]}

    release = f"--from={terminal.release}"
    assert run_again(release) == {}
    changed = {"DriftConcurrency": "7", "PlanRoleArns": f"arn:aws:iam::{ACCOUNT}:role/a,arn:aws:iam::*:role/b", "DriftScheduleExpression": ""}
    assert run_again(release, *(f"--parameter={name}={value}" for name, value in changed.items()))["parameters"] == cloud.parameters | changed

    cloud.s3.put_object(Bucket=cloud.bucket, Key=SETTINGS, Body=b"[estates.network]\n")
    kept = [{"ParameterKey": name, "UsePreviousValue": True} for name in cloud.parameters]
    client("cloudformation").update_stack(StackName="plumbline", UsePreviousTemplate=True, Parameters=kept, Tags=[{"Key": "Team", "Value": "a b"}],
                                          Capabilities=["CAPABILITY_IAM", "CAPABILITY_AUTO_EXPAND"])
    until("the tagged stack", lambda: statuses()["plumbline"] == "UPDATE_COMPLETE")
    # A clone whose build is replaced by a copy of the release, with other defaults.
    clone = terminal.folder / "clone"
    shutil.copytree(ROOT / "scripts", clone / "scripts")
    shutil.copy(ROOT / "template.yaml", clone)
    built = shutil.copytree(terminal.folder / "dist" / "deploy", clone / "built")
    template = (built / "template.yaml").read_text()
    assert "Default: 3008" in template
    (built / "template.yaml").write_text(template.replace("Default: 3008", "Default: 2048").replace("Applies a saved plan", "Applies a plan"))
    (built / "SHA256SUMS").write_text(re.sub(r".* template.yaml\n", "", (built / "SHA256SUMS").read_text()))
    (clone / "scripts" / "package").write_text(
        f"import shutil, sys\nassert sys.argv[1] == {ARCHITECTURE!r}\nshutil.copytree({str(built)!r}, {str(clone / 'dist' / 'deploy')!r})\n")
    assert run_again(root=clone) == {}
    assert client("lambda").get_function_configuration(FunctionName=cloud.resources["ApplyFunction"])["Description"] == "Applies a plan"
    return "on a finished stack, it keeps parameters, tags, settings and records, and starts no run, also with a newer template"


def interruptions(terminal):
    """Each attempt gets one stage further than the one before."""
    name = "second"

    def attempt(status, fault=None, *arguments):
        return terminal.with_release("deploy", f"--stack-name={name}", *arguments, status=status, fault=fault)

    def fail_and_kill(pattern):
        assert "run this command again" in attempt(1, Fault("before", pattern, lambda: "The connection was reset"))
        attempt(KILLED, Fault("after", pattern, kill(terminal)))

    fail_and_kill("lambda update-function-configuration")
    fail_and_kill(f"deploy --stack-name={name}-code ")
    assert f"{name}-probe" not in statuses()
    fail_and_kill("cloudformation package")

    taken = f"{name}-apply"
    client("codebuild").create_project(
        name=taken, source={"type": "NO_SOURCE", "buildspec": "version: 0.2"}, artifacts={"type": "NO_ARTIFACTS"}, serviceRole="nobody",
        environment={"type": "LINUX_CONTAINER", "image": "none", "computeType": "BUILD_GENERAL1_SMALL"})
    output = attempt(1)
    assert statuses()[name] == "ROLLBACK_COMPLETE" and re.search(r"ApplyLongRunner: .*already exists", output), output
    client("codebuild").delete_project(name=taken)
    creating = signal_when(terminal, signal.SIGKILL, "the creation", lambda: statuses().get(name, "").startswith("CREATE_"))
    assert "whose creation has failed" in attempt(KILLED, Fault("before", f"deploy --stack-name={name} ", creating))
    fail_and_kill("s3api put-object")

    cloud = Deployed(name)
    in_trial = signal_when(terminal, signal.SIGKILL, "the trial's second run", lambda: len(cloud.keys("runs/~origins/_7etrial/")) >= 2)
    attempt(KILLED, Fault("before", "plumb doctor -trial", in_trial))
    (terminal.folder / "empty").mkdir()
    assert "did not succeed. Correct" in attempt(1, None, f"--provider-mirror=file://{terminal.folder / 'empty'}")
    attempt(KILLED, Fault("after", "plumb submit", kill(terminal)))
    output = attempt(1, Fault("before", "plumb doctor -trial", lambda: "A role is open."))
    assert "applied a resource, but the trial has failed" in output, output
    record = first_resource(name)

    # The administrator uploads settings while the last attempt runs.
    own = b"[estates.network]\n"
    attempt(0, Fault("before", "s3api list-objects-v2", lambda: upload_later(terminal, cloud, own)))
    assert first_resource(name) == record and cloud.objects(SETTINGS)[SETTINGS] == own
    assert not cloud.keys("runs/~origins/_7etrial/") and all(execution["status"] != "RUNNING" for execution in cloud.executions())
    return "after a failure or a kill at each stage, the same command continues, and creates the resource once"


def upload_later(terminal, cloud, settings):
    """Uploads settings once the script has followed its own run."""
    def upload():
        cloud.wait_until_idle()
        cloud.s3.put_object(Bucket=cloud.bucket, Key=SETTINGS, Body=settings)

    terminal.fault = Fault("before", "s3api list-objects-v2", upload)


def assert_only_named_is_left(before, output):
    after = inventory()
    assert before <= after, before - after
    for service, name in after - before:
        assert service == "kms" and name in output, (service, name)
        assert client("kms").describe_key(KeyId=name)["KeyMetadata"]["KeyState"] == "PendingDeletion"


def read_report(terminal):
    report = (terminal.home / "report.md").read_text()
    for secret in (*terminal.credentials.values(), "canary", "127.0.0.1", ACCOUNT, SESSION, str(terminal.home)):
        assert secret not in report, (secret, report)
    return report, dict(re.findall(r"(?m)^- (.+): (passed|FAILED|interrupted|not run)", report))


def accept_with_tee(terminal):
    before = inventory()
    interrupt = Fault("before", "cloudformation package", lambda: terminal.signal(signal.SIGINT))
    terminal.with_release("accept", "--report=report.md", status=1, fault=interrupt, with_tee=True)
    report, results = read_report(terminal)
    assert (results["Stack"], results["Cleanup"]) == ("interrupted", "passed") and inventory() == before, report
    return "accept cleans up after a Ctrl-C that also ends the reader of its output"


def accepted(terminal):
    real_stack(terminal)
    client("ssm").put_parameter(Name="/plumbline-accept-0123abcd/value", Type="String", Value="somebody else's", Overwrite=True)
    before, real = inventory(), snapshot("plumbline")
    terminal.run("accept", "--report=report.md", f"--provider-mirror={terminal.mirror}", root=unpacked(terminal))
    report, results = read_report(terminal)
    assert results == dict.fromkeys(ALL_STEPS, "passed"), report
    assert_only_named_is_left(before, report)
    assert snapshot("plumbline") == real
    return "accept passes beside a real stack, leaves only the keys that it names, and reports no secret"


def accept_fails(terminal):
    real_stack(terminal)
    before, real = inventory(), snapshot("plumbline")
    keys = terminal.credentials
    mirror = f"file://{terminal.folder}/canary-token/"
    error = (f"SignatureDoesNotMatch for {keys['AWS_ACCESS_KEY_ID']} and {keys['AWS_SECRET_ACCESS_KEY']}\nx-amz-security-token:canary/1+=\n"
             f"https://ada:canary@mirror.example.com/p?token=canary {keys['AWS_SESSION_TOKEN']} {terminal.home}/.aws/config\n"
             f"could not query provider mirror {mirror} for hashicorp/time")

    def fail_all_of_plumb():
        log_a_failure_and_much_routine()
        terminal.fault = Fault("before", "plumb submit", lambda: error)
        return error

    terminal.with_release("accept", "--report=report.md", f"--provider-mirror={mirror}", status=1,
                          fault=Fault("before", "plumb doctor -trial", fail_all_of_plumb))
    report, results = read_report(terminal)
    assert [results[step] for step in ("Trial", "First resource", "Cleanup")] == ["FAILED", "FAILED", "passed"], report
    assert "SignatureDoesNotMatch" in report and "The end of ApplyLog" in report, report
    assert all(line in report for line in FAILURE_LINES) and "START RequestId" not in report, report
    assert_only_named_is_left(before, report)

    before = inventory()
    waiting = Fault("before", "plumb doctor -trial", lambda: interrupt_at(terminal, "plumb approve", signal.SIGINT))
    terminal.with_release("accept", "--report=report.md", status=1, fault=waiting)
    report, results = read_report(terminal)
    assert (results["Stale plan"], results["Killed apply"], results["Cleanup"]) == ("interrupted", "not run", "passed"), report
    assert '"answer":"approval_required"' in report, report
    assert_only_named_is_left(before, report)

    before = inventory()
    output = terminal.with_release("accept", status=KILLED, fault=Fault("after", "s3api put-object", kill(terminal)))
    delete = re.search(r"delete what it has made with: scripts/accept (--delete) (\S+)", output).groups()
    assert f"accept --delete {delete[1]}" in terminal.with_release("accept", status=1, answer="no\n")
    outputs = [terminal.run("accept", *delete, status=KILLED, fault=Fault("after", pattern, kill(terminal)))
               for pattern in ("delete-objects", "delete-stack", "delete-stack")]
    outputs.append(terminal.run("accept", *delete))
    assert_only_named_is_left(before, "".join(outputs))
    assert snapshot("plumbline") == real
    return "accept cleans up after a failure and after Ctrl-C, and with --delete after a kill, even if that is killed too"


def log_a_failure_and_much_routine():
    """On AWS, every poll of a run adds four lines to the API's log."""
    [name] = [name for name in statuses() if re.fullmatch(r"plumbline-accept-(?!0123abcd)\w+", name)]
    stream = {"logGroupName": Deployed(name).resources["ApiLog"], "logStreamName": "planted"}
    client("logs").create_log_stream(**stream)
    now = int(time.time() * 1000)
    client("logs").put_log_events(**stream, logEvents=[{"timestamp": now, "message": line} for line in FAILURE_LINES + 200 * ROUTINE_LINES])


def interrupt_at(terminal, pattern, number):
    """Skips the current command, to save time, and sends a signal before a later one."""
    terminal.fault = Fault("before", pattern, lambda: terminal.signal(number))
    return "This command is skipped."


CASES = {"limits": limits, "mfa-profile": mfa_profile, "one-command": one_command, "routes": routes, "new-account": new_account,
         "refusals": refusals, "other-template": other_template, "early-validation": early_validation,
         "finished": finished, "interruptions": interruptions, "accepted": accepted, "accept-fails": accept_fails,
         "accept-with-tee": accept_with_tee}


def run(programs, folder):
    terminal = Terminal(pathlib.Path(programs), pathlib.Path(folder))
    for name in sys.argv[2:] or CASES:
        print(f"{name}: {CASES[name](terminal)}", flush=True)


if __name__ == "__main__":
    main(run)
