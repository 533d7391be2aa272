"""What the roles that run providers can do with their credentials, as a configuration could use them."""

import contextlib
import hashlib
import json
import re

import boto3
from botocore.exceptions import ClientError
from cloud import ACCOUNT, ENDPOINT, REGION, SOAK, client, plan_contents
from long_runner import THING

SETTINGS = "settings/deployment.toml"
SESSION = "configuration"
DIGEST = "d" * 64


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": list(statements)})


def session(cloud, function):
    """Makes clients that have a function's role. Only for this test, the role also trusts the account."""
    iam, name = client("iam"), cloud.resources[f"{function}Role"]
    role = iam.get_role(RoleName=name)["Role"]
    account = {"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": f"arn:aws:iam::{ACCOUNT}:root"}}
    iam.update_assume_role_policy(RoleName=name, PolicyDocument=policy(*role["AssumeRolePolicyDocument"]["Statement"], account))
    keys = client("sts").assume_role(RoleArn=role["Arn"], RoleSessionName=SESSION)["Credentials"]
    assumed = boto3.Session(keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"], REGION)
    return lambda service: assumed.client(service, endpoint_url=ENDPOINT)


@contextlib.contextmanager
def allowed_everything(cloud, function):
    """As with AdministratorAccess for PlanPolicyArn."""
    names = {"RoleName": cloud.resources[f"{function}Role"], "PolicyName": "everything"}
    client("iam").put_role_policy(**names, PolicyDocument=policy({"Effect": "Allow", "Action": "*", "Resource": "*"}))
    try:
        yield
    finally:
        client("iam").delete_role_policy(**names)


def assert_denied(request, **arguments):
    try:
        request(**arguments)
    except ClientError as error:
        assert error.response["Error"]["Code"].startswith(("AccessDenied", "UnauthorizedOperation")), (request.__name__, arguments, error)
    else:
        raise AssertionError(f"{request.__name__} was allowed: {arguments}")


def previewed(scene, estate, size):
    """The state of a pull request's run that has ended, and the plan file in its result. The estate has a branch of its name."""
    scene.github.branches["change"] = scene.github.branches[estate]
    before = scene.cloud.objects("artifacts/~previews/")
    [run] = scene.pull_request(scene.commit(estate, THING % size, "change"), base=estate, number=size)[1]["runs"]
    scene.wait(estate, run, "told")
    assert "Preview" in scene.cloud.visited(run) and "Plan" not in scene.cloud.visited(run), scene.cloud.visited(run)
    results = [body.split(b"\n", 1) for key, body in scene.cloud.objects("artifacts/~previews/").items() if key not in before]
    [plan] = [plan for header, plan in results if json.loads(header)["run"] == run]
    return scene.cloud.body(f"runs/{estate}/{run}/state"), plan


def assert_confined(scene, estate, role):
    cloud, s3 = scene.cloud, role("s3")
    assert_denied(role("kms").generate_mac, KeyId=cloud.outputs["PlanKey"], MacAlgorithm="HMAC_SHA_256", Message=b"plan")
    # One existing object of every kind of folder, and keys that a run of its own would need.
    names = re.compile("|".join(["[0-9a-f]{32,}", *(f"(?<=/){name}(?=/)" for name in scene.estates if name != "bundles")]))
    existing = {(key if SOAK else names.sub("", key)).rpartition("/")[0]: key for key in cloud.keys("")}.values()
    new = [f"runs/{estate}/forged/state", f"runs/{estate}/forged/approval", f"runs/~origins/{estate}/forged",
           f"artifacts/{estate}/plans/forged", f"records/{estate}/snapshot", f"artifacts/notes/{DIGEST}", "elsewhere"]
    for key in [*existing, *new]:
        if "~probe/" not in key:
            assert_denied(s3.delete_object, Bucket=cloud.bucket, Key=key)
            if not key.startswith("artifacts/~previews/"):
                assert_denied(s3.put_object, Bucket=cloud.bucket, Key=key, Body=b"{}")
    for folder in (f"artifacts/{estate}/plans/", "artifacts/notes/", "artifacts/~previews/", "artifacts/~rendered/"):
        assert_denied(s3.get_object, Bucket=cloud.bucket, Key=cloud.keys(folder)[0])
    assert_denied(s3.delete_bucket_policy, Bucket=cloud.bucket)
    assert_denied(role("kms").disable_key, KeyId=cloud.outputs["PlanKey"])
    assert_denied(role("lambda").invoke, FunctionName=cloud.resources["ApplyFunction"], Payload=b"{}")
    assert_denied(role("lambda").update_function_configuration, FunctionName=cloud.resources["PlanFunction"], Timeout=900)
    assert_denied(role("stepfunctions").start_execution, stateMachineArn=cloud.machine)
    assert_denied(role("secretsmanager").get_secret_value, SecretId=cloud.parameters["WebhookSecretArns"].split(",")[0])
    assert_denied(role("ssm").get_parameters_by_path, Path="/", Recursive=True)
    s3.put_object(Bucket=cloud.bucket, Key=f"artifacts/~previews/{DIGEST}", Body=b"")


def preview_role(scene, estate):
    """The role of preview, as the stack creates it and with a policy that allows everything."""
    scene.apply(estate, THING % 1)
    previewed(scene, estate, 2)
    role = session(scene.cloud, "Preview")
    assert_confined(scene, estate, role)
    with allowed_everything(scene.cloud, "Preview"):
        role("s3").create_bucket(Bucket="not-the-stacks")
        assert_confined(scene, estate, role)
    return "preview's role is denied a MAC, the stack, and every write outside its result, even with a policy that allows everything"


def signed(kms, key, plan):
    """A plan file with a new MAC, and the plan's digest. The file has a prefix, a JSON header and the compressed plan."""
    end = 14 + int.from_bytes(plan[10:14], "big")
    header = json.loads(plan[14:end])
    made = kms.generate_mac(KeyId=key, MacAlgorithm="HMAC_SHA_256", Message=b"plumbline saved plan\0" + bytes.fromhex(header["digest"]))
    header["signature"] = {"algorithm": "HMAC_SHA_256", "key": made["KeyId"], "mac": made["Mac"].hex()}
    text = json.dumps(header, separators=(",", ":")).encode()
    return plan[:10] + len(text).to_bytes(4, "big") + text + plan[end:], header["digest"]


@contextlib.contextmanager
def settings(cloud, change):
    """Changes deployment.toml for a while. `None` removes it."""
    original = cloud.objects(SETTINGS)[SETTINGS]
    if (changed := change(original.decode())) is None:
        cloud.s3.delete_object(Bucket=cloud.bucket, Key=SETTINGS)
    else:
        cloud.s3.put_object(Bucket=cloud.bucket, Key=SETTINGS, Body=changed.encode())
    try:
        yield
    finally:
        cloud.s3.put_object(Bucket=cloud.bucket, Key=SETTINGS, Body=original)


def plan_role(scene, estate):
    """The role of plan belongs to no estate, so code on any estate's branch can write plans and run states for this one."""
    cloud, role = scene.cloud, session(scene.cloud, "Plan")
    key = cloud.outputs["PlanKey"]
    scene.apply(estate, THING % 1)
    pull_request, unsigned = previewed(scene, estate, 64)
    waiting, _ = scene.planned(estate, THING % 2)
    push = cloud.body(f"runs/{estate}/{waiting['run']}/state")
    genuine = cloud.s3.get_object(Bucket=cloud.bucket, Key=f"artifacts/{push['plan']['artifact']['key']}")["Body"].read()
    assert signed(role("kms"), key, genuine)[0] == genuine, "this test signs as plan does"

    file, digest = signed(role("kms"), key, unsigned)
    artifact = {"key": f"{estate}/plans/forged", "digest": hashlib.sha256(file).hexdigest()}
    role("s3").put_object(Bucket=cloud.bucket, Key=f"artifacts/{artifact['key']}", Body=file)
    # The contents are MessagePack, and their first string of 32 digits is the plan's ID.
    plan = {"id": re.search(b"\xd9\x20([0-9a-f]{32})", plan_contents(file))[1].decode(), "plan_digest": digest, "artifact": artifact}
    assert_denied(role("s3").put_object, Bucket=cloud.bucket, Key=f"runs/~origins/{estate}/forged", Body=b"{}")

    def refusal(state, mode, status="validated"):
        """Writes a validated run with the forged plan, and invokes apply as the state machine does."""
        run = {"run": state["run"], "estate": estate, "mode": mode, "bundle": pull_request["bundle"], "plan": plan}
        state_key = f"runs/{estate}/{state['run']}/state"
        forged = {**state, **run, "status": status, "notes": []}
        role("s3").put_object(Bucket=cloud.bucket, Key=state_key, Body=json.dumps(forged).encode())
        answer = cloud.invoke("Apply", {"run": run})
        assert (answer["answer"], answer.get("code")) == ("failed", "unauthentic"), answer
        [note] = cloud.body(state_key)["notes"]
        cloud.s3.put_object(Bucket=cloud.bucket, Key=state_key, Body=json.dumps(state).encode())
        return cloud.s3.get_object(Bucket=cloud.bucket, Key=f"artifacts/{note['key']}")["Body"].read().decode()

    table = f"[estates.{estate}]\n"
    with settings(cloud, lambda text: text.replace(table, table + "approvals = { required = false }\n")):
        invented = {**push, "run": "forged"}
        for state in (push, invented):
            text = refusal(state, "deploy")
            assert "not this plan's turn" in text, text
        text = refusal(invented, "deploy", "applying")
        assert "no recorded origin" in text, text
        # The other checks hold even if the board has admitted the forged plan.
        origins = cloud.objects(f"runs/~origins/{estate}/")
        for name, origin in origins.items():
            cloud.s3.put_object(Bucket=cloud.bucket, Key=name, Body=json.dumps({**json.loads(origin), "admission": {"plan": digest}}).encode())
        for state, mode, reason in [(push, "deploy", "source archive does not match the run's origin"),
                                    (pull_request, "deploy", "mode does not match the run's origin"),
                                    (pull_request, "plan", "cannot apply a plan")]:
            text = refusal(state, mode)
            assert reason in text, text
        for name, origin in origins.items():
            cloud.s3.put_object(Bucket=cloud.bucket, Key=name, Body=origin)
    assert scene.things(estate)["one"][1]["size"] == 1
    scene.wait(estate, scene.approve(waiting), "applied")
    assert scene.things(estate)["one"][1]["size"] == 2
    return "apply refuses a plan that plan's role signed for another estate's run, for an invented run, and for a pull request's run"
