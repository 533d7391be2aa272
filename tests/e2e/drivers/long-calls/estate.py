"""A working directory whose AWS provider reaches moto through a gateway."""

import functools
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import urllib.request
import zipfile

import boto3
from gateway import Gateway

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


@functools.cache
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
        (self.folder / "terraform.tfstate").unlink(missing_ok=True)
        self.gateway.changes.clear()
        (self.folder / "main.tf").write_text(PROVIDER + configuration)
        # moto finishes every create at once, so an unanswered one need not be waited out for minutes. The estimate also
        # limits the creation time of an object that is adopted, so it leaves room for a busy machine.
        durations = "".join(f'{name} = "20s"\n' for name in sorted(set(fast_types)))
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


def kill_provider(process):
    children = " ".join(path.read_text() for path in pathlib.Path(f"/proc/{process.pid}/task").glob("*/children"))
    providers = [pid for pid in children.split() if "terraform-provider-aws" in os.readlink(f"/proc/{pid}/exe")]
    assert len(providers) == 1, children
    os.kill(int(providers[0]), signal.SIGKILL)


def adopt_commands(output):
    """The arguments of each `plumb adopt ADDRESS ID` that a doubt offers, by address."""
    commands = [shlex.split(command) for command in re.findall(r"`plumb (adopt [^`]+)`", flat(output))]
    return {command[1]: command for command in commands if len(command) == 3 and command[2] != "ID"}
