"""Three layers with hashicorp/aws and `s3` backends. Usage: aws.py PLUMB, under `scripts/stand-ins run`"""

import os
import pathlib
import random
import subprocess
import sys
import tempfile

import boto3
from reviews import ReviewedMerge
from team import Files, Team, deployed, project

ENDPOINT = f"http://127.0.0.1:{os.environ['MOTO_PORT']}"
AWS = {
    "AWS_ENDPOINT_URL": ENDPOINT,
    "AWS_ACCESS_KEY_ID": "test",
    "AWS_SECRET_ACCESS_KEY": "test",
    "AWS_REGION": "us-east-1",
    "AWS_DEFAULT_REGION": "us-east-1",
    "AWS_EC2_METADATA_DISABLED": "true",
}
PROVIDER = """terraform {
  required_providers {
    aws = { source = "hashicorp/aws", version = "~> 6.0" }
  }
}
provider "aws" {
  skip_credentials_validation = true
  skip_metadata_api_check     = true
}
"""
LAYERS = {
    "network": """resource "aws_vpc" "main" { cidr_block = "10.0.0.0/16" }
resource "aws_subnet" "main" {
  for_each   = { a = "10.0.1.0/24", b = "10.0.2.0/24" }
  vpc_id     = aws_vpc.main.id
  cidr_block = each.value
}
output "vpc" { value = aws_vpc.main.id }
output "subnets" { value = { for key, subnet in aws_subnet.main : key => subnet.id } }
""",
    "platform": """resource "aws_security_group" "web" { vpc_id = local.upstream.vpc }
resource "aws_cloudwatch_log_group" "flows" {
  for_each = toset(values(local.upstream.subnets))
  name     = each.key
}
output "group" { value = aws_security_group.web.id }
output "subnets" { value = local.upstream.subnets }
""",
    "app": """resource "aws_instance" "web" {
  for_each               = local.upstream.subnets
  ami                    = "ami-12c6146b"
  instance_type          = "t3.micro"
  subnet_id              = each.value
  vpc_security_group_ids = [local.upstream.group]
}
""",
}
PLATFORM_WITHOUT_KEYS = """resource "aws_security_group" "web" {
  vpc_id = local.upstream.vpc
  tags   = { subnet = local.upstream.subnets.a }
  ingress {
    description = "From ${local.upstream.subnets.a}"
    protocol    = "tcp"
    from_port   = 443
    to_port     = 443
    cidr_blocks = ["10.0.0.0/16"]
  }
}
output "group" { value = aws_security_group.web.id }
output "subnets" { value = local.upstream.subnets }
"""


def backend(estate: str) -> str:
    return f'{{\n bucket = "states"\n key = "{estate}.tfstate"\n use_path_style = true\n endpoints = {{ s3 = "{ENDPOINT}" }}\n}}\n'


def environments(names: list[str], lock: str) -> Files:
    """No `depends_on` is set, so only the backends show the order."""
    files = project({f"{name}_{layer}": [] for name in names for layer in LAYERS})
    for name in names:
        upstream = ""
        for layer, text in LAYERS.items():
            estate = f"{name}_{layer}"
            files[f"{estate}/.terraform.lock.hcl"] = lock
            files[f"{estate}/provider.tf"] = PROVIDER
            files[f"{estate}/states.tf"] = f'terraform {{\n backend "s3" {backend(estate)}}}\n{upstream}'
            files[f"{estate}/main.tf"] = text
            upstream = f'data "terraform_remote_state" "up" {{\n backend = "s3"\n config = {backend(estate)}}}\n'
            upstream += "locals { upstream = data.terraform_remote_state.up.outputs }\n"
    return files


def lock_file(plumb: str) -> str:
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "main.tf").write_text(PROVIDER)
        subprocess.run([plumb, "init"], cwd=folder, check=True, stdout=subprocess.DEVNULL)
        return pathlib.Path(folder, ".terraform.lock.hcl").read_text()


def servers() -> set[str]:
    found = boto3.client("ec2").describe_instances(Filters=[{"Name": "instance-state-name", "Values": ["running"]}])
    return {instance["InstanceId"] for group in found["Reservations"] for instance in group["Instances"]}


def replace_subnet(team: Team, change: Files) -> None:
    preview, before = team.propose(change), servers()
    print(preview.comment)
    assert preview.is_green
    assert '# replace aws_instance.web["a"]' in preview.section("prod_app")
    assert 'aws_instance.web["b"]' not in preview.comment
    assert preview.listed("prod_app", "planned outputs of prod_platform") == ["aws_instance.web"]
    assert preview.listed("prod_platform", "planned after") == ["aws_cloudwatch_log_group.flows"]
    assert team.check_merge(preview)["prod_app", 'aws_instance.web["a"]'] == "replace"
    assert len(servers() - before) == len(before - servers()) == 1


def add_environment(team: Team, files: Files) -> None:
    preview, before = team.propose(files), servers()
    assert preview.is_green, preview.comment
    assert '# create aws_instance.web["a"]' in preview.section("dev_app"), preview.comment
    assert {estate for estate, _ in team.check_merge(preview)} == {f"dev_{layer}" for layer in LAYERS}
    assert len(servers() - before) == 2
    assert not team.failures(), "an estate was applied out of order"


def configure_provider_with_unknown_output(team: Team) -> None:
    tagged = PROVIDER.replace('"aws" {', '"aws" {\n default_tags { tags = { subnet = local.upstream.subnets.a } }')
    preview = team.propose({"prod_network/main.tf": LAYERS["network"], "prod_app/provider.tf": tagged})
    assert preview.is_green, preview.comment
    assert preview.listed("prod_app", "planned after") == ["aws_instance.web"], preview.comment


def apply_on_one_review(team: Team, files: Files) -> None:
    """Adds an environment in which nothing is deferred, and then replaces its subnet."""
    files["test_platform/main.tf"] = PLATFORM_WITHOUT_KEYS
    team.by_review = True
    # A merge is held until the deployment has noticed the new estates.
    team.enable(team.host.commit(files, team.host.main, "ada"), is_combined=False)
    team.restart()
    team.settle(lambda: all(team.runs(f"test_{layer}") for layer in LAYERS))
    for cidr in ("10.0.1.0", "10.0.9.0"):
        files["test_network/main.tf"] = LAYERS["network"].replace("10.0.1.0", cidr)
        merge = ReviewedMerge(team, team.propose(files), random.Random(0))
        assert merge.preview.promised() == {f"test_{layer}" for layer in LAYERS}, merge.preview.comment
        merge.undisturbed()


def main(plumb: str) -> None:
    os.environ.update(AWS)
    boto3.client("s3").create_bucket(Bucket="states")
    lock, mirror = lock_file(plumb), pathlib.Path(os.environ["AWS_PROVIDER_MIRROR"]).as_uri()
    sources = f'[[provider_sources]]\ninclude = ["registry.terraform.io/hashicorp/*"]\nmirror = "{mirror}"\n'
    change = {"prod_network/main.tf": LAYERS["network"].replace("10.0.1.0", "10.0.9.0")}
    with deployed(plumb, environments(["prod"], lock), AWS, sources) as team:
        replace_subnet(team, change)
        add_environment(team, environments(["prod", "dev"], lock) | change)
        configure_provider_with_unknown_output(team)
        apply_on_one_review(team, environments(["prod", "dev", "test"], lock) | change)
    print("4 passed, 0 failed")


main(sys.argv[1])
