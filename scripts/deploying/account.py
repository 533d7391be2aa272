"""The AWS account and region that the caller's credentials select."""

from __future__ import annotations

import dataclasses
import os
import shutil
import subprocess

from deploying.commands import Failure, aws, say

PROGRAMS = {"aws": "Install the AWS CLI.", "plumb": "Install it as docs/guides/install.md says."}


@dataclasses.dataclass(frozen=True)
class Account:
    id: str
    region: str
    caller: str

    @property
    def principal(self) -> str:
        """The caller in deployment.toml. The AWS CLI and `plumb` may assume one role under different session names."""
        if ":assumed-role/" in self.caller:
            return f"{self.caller.rpartition('/')[0]}/*"
        return self.caller

    def show(self) -> None:
        say(f"Account:  {self.id}\nRegion:   {self.region}\nCaller:   {self.caller}")

    def check_unchanged(self) -> None:
        """A build takes long enough for someone to log in to another account."""
        current = aws("sts", "get-caller-identity")["Account"]
        if current != self.id:
            raise Failure(f"Your credentials are now for the account {current}, not {self.id}. Run this command again.")


def connect() -> Account:
    """Checks the prerequisites, and sets the environment of the programs that this process starts."""
    for program, remedy in PROGRAMS.items():
        if not shutil.which(program):
            raise Failure(f"{program} is not on your PATH. {remedy}")
    region = os.environ.get("AWS_REGION") or os.environ.get("AWS_DEFAULT_REGION") or region_of_profile()
    if not region:
        raise Failure("No AWS region is selected. Set AWS_REGION, or the region of your profile.")
    # Version 1 of the AWS CLI reads only the second variable, and `plumb` prefers the first.
    os.environ.update(AWS_REGION=region, AWS_DEFAULT_REGION=region, AWS_CLI_AUTO_PROMPT="off")
    # These could select another deployment, store, estate or workspace.
    for name in list(os.environ):
        if name.startswith(("PLUMB_", "TF_")):
            del os.environ[name]
    try:
        identity = aws("sts", "get-caller-identity")
    except Failure as failure:
        raise Failure(f"{failure}\nLog in to AWS as an administrator, or select a profile with AWS_PROFILE.") from failure
    return Account(identity["Account"], region, identity["Arn"])


def region_of_profile() -> str:
    # It exits with 1 if there is none.
    return subprocess.run(["aws", "configure", "get", "region"], stdout=subprocess.PIPE, text=True, check=False).stdout.strip()
