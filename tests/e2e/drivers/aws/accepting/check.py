"""Applies main.tf, makes ten changes outside, and checks that applies accept none of them.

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
os.environ.update(
    AWS_ENDPOINT_URL=f"http://127.0.0.1:{os.environ['MOTO_PORT']}",
    AWS_ACCESS_KEY_ID="test",
    AWS_SECRET_ACCESS_KEY="test",
    AWS_REGION="us-east-1",
    AWS_DEFAULT_REGION="us-east-1",
    AWS_EC2_METADATA_DISABLED="true",
    NO_COLOR="1",
)
PUBLIC = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "*", "Principal": "*", "Resource": "*"}]}
EVERYTHING = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]}
CHANGED = [
    ("aws_iam_role.app", "inline_policy"),
    ("aws_iam_role.app", "managed_policy_arns"),
    ("aws_network_acl.app", "ingress"),
    ("aws_route_table.app", "route"),
    ("aws_s3_bucket.invoices", "policy"),
    ("aws_s3_bucket_acl.invoices", "access_control_policy"),
    ("aws_security_group.web", "ingress"),
    ("aws_sns_topic.jobs", "policy"),
    ("aws_vpc.side[0]", "enable_dns_hostnames"),
    ("aws_vpc_peering_connection_options.link", "requester"),
]


def plumb(*arguments):
    ran = subprocess.run([PLUMB, *arguments], capture_output=True, text=True, check=False)
    assert ran.returncode == 0, f"{arguments}: exit code {ran.returncode}\n{ran.stdout}\n{ran.stderr}"
    return ran.stdout


def release(number):
    pathlib.Path("terraform.tfvars").write_text(f"release = {number}\n")


def findings():
    return json.loads(plumb("drift", "-json"))["estates"][0].get("findings", [])


def change_outside(ids):
    ec2, iam, s3 = (boto3.client(service) for service in ("ec2", "iam", "s3"))
    iam.put_role_policy(RoleName="app", PolicyName="extra", PolicyDocument=json.dumps(EVERYTHING))
    iam.attach_role_policy(RoleName="app", PolicyArn=ids["admin"])
    entry = {"RuleNumber": 50, "Protocol": "-1", "RuleAction": "allow", "Egress": False, "CidrBlock": "0.0.0.0/0"}
    ec2.create_network_acl_entry(NetworkAclId=ids["acl"], **entry)
    ec2.create_route(RouteTableId=ids["table"], DestinationCidrBlock="0.0.0.0/0", GatewayId=ids["gateway"])
    s3.put_bucket_policy(Bucket="invoices", Policy=json.dumps(PUBLIC))
    s3.put_bucket_acl(Bucket="invoices", ACL="public-read")
    ec2.authorize_security_group_ingress(GroupId=ids["group"], IpProtocol="tcp", FromPort=22, ToPort=22, CidrIp="0.0.0.0/0")
    boto3.client("sns").set_topic_attributes(TopicArn=ids["topic"], AttributeName="Policy", AttributeValue=json.dumps(PUBLIC))
    ec2.modify_vpc_attribute(VpcId=ids["vpc"], EnableDnsHostnames={"Value": True})
    ec2.modify_vpc_peering_connection_options(
        VpcPeeringConnectionId=ids["peering"], RequesterPeeringConnectionOptions={"AllowDnsResolutionFromRemoteVpc": True}
    )


def an_untouched_estate_has_no_findings():
    plumb("apply", "-auto-approve")
    found = findings()
    assert found == [], [(it["kind"], it["address"], it.get("attribute")) for it in found]
    print("ok: an estate with attachments has no findings after its first apply")


def outside_changes_outlast_applies():
    change_outside(json.loads(plumb("output", "-json", "ids")))
    release(2)
    plumb("apply", "-auto-approve")
    # This one updates the group and the VPC, and adds and deletes rules and attachments.
    release(3)
    plumb("plan", "-out=saved.plan")
    plumb("apply", "saved.plan")
    found = [(it["address"], it.get("attribute")) for it in findings()]
    assert found == CHANGED, found
    print("ok: ten outside changes are still reported after two applies, and nothing else is")


with tempfile.TemporaryDirectory() as folder:
    shutil.copy(pathlib.Path(__file__).with_name("main.tf"), folder)
    os.chdir(folder)
    plumb("init")
    an_untouched_estate_has_no_findings()
    outside_changes_outlast_applies()
