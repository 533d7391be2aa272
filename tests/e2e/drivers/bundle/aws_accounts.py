"""A team's AWS accounts and repository before Plumbline, and the roles that its administrator adds for the stack."""

import functools
import pathlib
from typing import Any, NamedTuple

import boto3
from cloud import ADMINISTRATOR, ENDPOINT, REGION
from credentials import allowing
from isolation import policy


class Profile(NamedTuple):
    account: str
    region: str

    def role(self, name: str) -> str:
        return f"arn:aws:iam::{self.account}:role/{name}"


STAGING, PRODUCTION, SHARED = "staging", "production", "shared"
ESTATES = (STAGING, PRODUCTION)
# Each estate uses the profile of its name, and the shared one. None has the stack's account or region.
PROFILES = {
    SHARED: Profile("111111111111", "eu-west-1"),
    STAGING: Profile("222222222222", "eu-central-1"),
    PRODUCTION: Profile("333333333333", "us-west-2"),
}
STATES = "acme-states"
KEY_HEADER = "s3:x-amz-server-side-encryption-aws-kms-key-id"

ROOT_MODULE = """terraform {
  required_providers {
    aws = { source = "hashicorp/aws" }
  }

  backend "s3" {
    bucket       = "%(bucket)s"
    key          = "%(estate)s/terraform.tfstate"
    region       = "eu-west-1"
    profile      = "shared"
    encrypt      = true
    kms_key_id   = "%(key)s"
    use_lockfile = true
  }
}

provider "aws" {
  profile = "%(estate)s"
}

provider "aws" {
  alias   = "shared"
  profile = "shared"
}

resource "aws_ssm_parameter" "release" {
  name           = "/app/release"
  type           = "String"
  insecure_value = "%(release)s"
}

resource "aws_ssm_parameter" "catalogue" {
  provider       = aws.shared
  name           = "/catalogue/%(estate)s"
  type           = "String"
  insecure_value = aws_ssm_parameter.release.insecure_value
}

output "release" {
  value = aws_ssm_parameter.release.insecure_value
}
"""
# Appends a line to the journal. It then waits while the test holds it, and leaves its process ID for the test.
SCRIPT = """set -eu
command=$1 estate=${PWD##*/}
caller=$("$AWS_CLI" --profile "$estate" sts get-caller-identity --query Arn --output text)
read -r release health <<END
$("$AWS_CLI" --profile "$estate" ssm get-parameters --names /app/release /app/health --query 'reverse(sort_by(Parameters, &Name))[].Value' --output text)
END
echo "$estate $command $release $caller" >>"$TEAM_FOLDER/journal"
while [ -e "$TEAM_FOLDER/hold-$command" ]; do
  echo $$ >>"$TEAM_FOLDER/held-$command"
  sleep 0.2
done
if [ "$command" = smoke ]; then
  grep -q "\\"$release\\"" "$PLUMB_OUTPUTS_JSON"
  echo "The app is $health."
  [ "$health" = up ]
fi
"""


@functools.cache
def owner(profile: str, service: str) -> Any:
    """A client of the root user of a profile's account, in the profile's region. No policy binds it."""
    account, region = PROFILES[profile]
    return boto3.client(service, region, endpoint_url=ENDPOINT, aws_access_key_id=account, aws_secret_access_key=ADMINISTRATOR[1])


def trusting(principals: list[str]) -> str:
    return allowing(Action=["sts:AssumeRole", "sts:TagSession"], Principal={"AWS": principals})


def create_role(profile: str, name: str, principals: list[str], actions: list[str]) -> None:
    iam = owner(profile, "iam")
    iam.create_role(RoleName=name, AssumeRolePolicyDocument=trusting(principals))
    iam.put_role_policy(RoleName=name, PolicyName="access", PolicyDocument=allowing(Action=actions, Resource="*"))


def create_state_bucket() -> str:
    """Returns the ARN of the key that every write must name."""
    key: str = owner(SHARED, "kms").create_key()["KeyMetadata"]["Arn"]
    s3 = owner(SHARED, "s3")
    s3.create_bucket(Bucket=STATES, CreateBucketConfiguration={"LocationConstraint": PROFILES[SHARED].region})
    s3.put_bucket_versioning(Bucket=STATES, VersioningConfiguration={"Status": "Enabled"})
    denial = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": f"arn:aws:s3:::{STATES}/*"}
    s3.put_bucket_policy(Bucket=STATES, Policy=policy(
        denial | {"Condition": {"StringNotEquals": {"s3:x-amz-server-side-encryption": "aws:kms"}}},
        denial | {"Condition": {"StringNotEquals": {KEY_HEADER: key}}}))
    return key


def create_engineer(home: pathlib.Path) -> dict[str, tuple[str, str]]:
    """Writes the profiles of an administrator of all accounts, and returns their keys. With `role_arn`, Terraform would ignore the emulator."""
    keys, config = {"default": ADMINISTRATOR}, f"[default]\nregion = {REGION}\n"
    for name, profile in PROFILES.items():
        iam = owner(name, "iam")
        iam.create_user(UserName="engineer")
        iam.put_user_policy(UserName="engineer", PolicyName="access", PolicyDocument=allowing(Action="*", Resource="*"))
        key = iam.create_access_key(UserName="engineer")["AccessKey"]
        keys[name] = (key["AccessKeyId"], key["SecretAccessKey"])
        config += f"[profile {name}]\nregion = {profile.region}\n"
    (home / ".aws").mkdir(parents=True)
    (home / ".aws/config").write_text(config)
    sections = [f"[{name}]\naws_access_key_id = {key}\naws_secret_access_key = {secret}\n" for name, (key, secret) in keys.items()]
    (home / ".aws/credentials").write_text("".join(sections))
    return keys


def create_stack_roles(outputs: dict[str, str]) -> None:
    """Each estate has its own roles in both of its accounts. Production's trust only the protected workers."""
    reads = ["ssm:Get*", "ssm:Describe*", "ssm:List*", "s3:GetObject", "s3:ListBucket", "kms:Decrypt"]
    writes = ["ssm:*", "s3:PutObject", "s3:DeleteObject", "kms:GenerateDataKey"]
    for estate, workers in ((STAGING, ""), (PRODUCTION, "Protected")):
        for profile in (estate, SHARED):
            create_role(profile, f"{estate}-plan", outputs[f"{workers}PlanPrincipals"].split(","), reads)
            create_role(profile, f"{estate}-apply", [outputs[f"{workers}ApplyPrincipal"]], [*reads, *writes])


def set_health(estate: str, health: str) -> None:
    owner(estate, "ssm").put_parameter(Name="/app/health", Type="String", Value=health, Overwrite=True)


def deployed_release(estate: str) -> str:
    """The release in the estate's own account and region, which the shared account must have too."""
    release: str = owner(estate, "ssm").get_parameter(Name="/app/release")["Parameter"]["Value"]
    assert owner(SHARED, "ssm").get_parameter(Name=f"/catalogue/{estate}")["Parameter"]["Value"] == release
    return release
