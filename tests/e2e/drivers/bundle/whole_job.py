"""Measures a push until its change is applied, beside two CI jobs of Terraform. Started by scripts/benchmark-job.

    whole_job.py FOLDER_WITH_PROGRAMS TERRAFORM RUNS
"""

import collections
import hashlib
import os
import pathlib
import re
import shutil
import statistics
import sys
import time

import boto3
from cloud import ROOT, client, until
from scene import Scene, main

sys.path.append(str(ROOT / "scripts"))
from benchmarks.cold_function import PROVIDER, packed
from benchmarks.configurations import AWS_VERSION, applications
from benchmarks.processes import output
from benchmarks.slow_cloud import Conditions, SlowCloud, served
from benchmarks.table import print_header, print_row

ESTATE = "app"
FUNCTIONS = ("Api", "Fetch", "Plan", "Validate", "Apply", "Report")
SLOW = Conditions(latency=0.1)
LOG_GROUP = "/apps/app-0"
MOTO = f"http://127.0.0.1:{os.environ['MOTO_PORT']}"
TIMELINE = pathlib.Path(os.environ["TIMELINE"])


def configuration(retention):
    return applications(30).replace("default = 7", f"default = {retention}")


class Unattended(Scene):
    def deployment(self):
        return super().deployment() + "\n[approvals]\nrequired = false\n"


class Job:
    """Both programs manage the same objects, and change the retention of one log group back and forth."""

    def __init__(self, programs, folder, address):
        self.folder, self.terraform = pathlib.Path(folder), sys.argv[2]
        # The host names of S3 Control begin with the account's ID, so its requests arrive only through a proxy.
        variables = {"AWS_ENDPOINT_URL": address, "HTTP_PROXY": address, "AWS_EC2_METADATA_DISABLED": "true"}
        variables["AWS_REGION"] = "us-east-1"
        settings = "".join(f'environment.{name} = "{value}"\n' for name, value in variables.items())
        self.scene = Unattended(programs, folder, {ESTATE: settings})
        self.cloud = self.scene.cloud
        self.needs_approval = False
        self.cloud.configure("Apply", timeout=900)
        for schedule in ("DriftSchedule", "EstateSchedules"):
            client("scheduler").delete_schedule(Name=self.cloud.resources[schedule])
        mirror, archive = packed(pathlib.Path(os.environ["AWS_PROVIDER"]).parent)
        content = archive.read_bytes()
        self.cloud.s3.put_object(Bucket=self.cloud.bucket, Key=f"providers/{PROVIDER}/{archive.name}", Body=content)
        self.lock = f'provider "{PROVIDER}" {{\n  version = "{AWS_VERSION}"\n  hashes = ["zh:{hashlib.sha256(content).hexdigest()}"]\n}}\n'
        (self.folder / "cli.tfrc").write_text(f'provider_installation {{\n  filesystem_mirror {{\n    path = "{mirror}"\n  }}\n}}\n')
        self.environment = variables | {
            "PATH": os.environ["PATH"], "HOME": folder, "TF_CLI_CONFIG_FILE": str(self.folder / "cli.tfrc"), "CHECKPOINT_DISABLE": "1",
            "AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "test"}

    def push(self, retention):
        """Returns the seconds and requests until the run's result is reported, the run, and how many sandboxes unpacked the provider."""
        scene = self.scene
        # A new configuration replaces a function's processes.
        sandboxes = self.folder / "sandboxes"
        sandboxes.mkdir(exist_ok=True)
        for function in FUNCTIONS:
            self.cloud.configure(function, variables={"TMPDIR": str(sandboxes), "ROUND": str(time.time())})
        before = scene.github.branches.get("main", "0" * 40)
        sha = scene.github.commit({"plumb.toml": f'[estates.{ESTATE}]\ndirectory = "{ESTATE}"\n', f"{ESTATE}/.terraform.lock.hcl": self.lock,
                                   f"{ESTATE}/main.tf": configuration(retention) + f"# After {before}\n"}, "main")
        TIMELINE.write_text("")
        os.sync()
        began = time.time()
        [run] = scene.push(ESTATE, sha, before=before, message="Change the retention")[1]["runs"]
        pause = self.approve(run) if self.needs_approval else 0
        self.cloud.wait_until_idle()
        entered = {event["stateEnteredEventDetails"]["name"]: event["timestamp"].timestamp()
                   for event in self.cloud.events_of(run) if "stateEnteredEventDetails" in event}
        figures = collections.Counter({"Total": entered["Announce"] - began - pause})
        invoked = {}
        for line in TIMELINE.read_text().splitlines():
            at, caller, action, _ = line.split(" ", 3)
            if (function := re.search(r"-(\w+)Role-", caller)) and float(at) <= entered["Announce"]:
                if action == "invocation":
                    invoked[function[1]] = float(at)
                elif action == "response":
                    figures[function[1]] += float(at) - invoked.pop(function[1])
                figures[function[1], "requests"] += action.startswith("s3:")
        unpacked = len(list(sandboxes.rglob("terraform-provider-aws*")))
        shutil.rmtree(sandboxes)
        return figures, scene.wait(ESTATE, run, "applied", "nothing_to_do"), unpacked

    def require_approvals(self):
        self.needs_approval = True
        self.cloud.s3.put_object(Bucket=self.cloud.bucket, Key="settings/deployment.toml", Body=Scene.deployment(self.scene).encode())

    def approve(self, run):
        """Returns the seconds from the end of the request for an approval until the approval was sent."""
        waiting = self.scene.wait(ESTATE, run, "waiting_for_approval")

        def asked():
            at, _, action, _ = [line for line in TIMELINE.read_text().splitlines() if "-ReportRole-" in line][-1].split(" ", 3)
            return action == "response" and float(at)

        since = until("the request for an approval", asked)
        pause = time.time() - since
        self.scene.approve(waiting)
        return pause

    def with_plumbline(self, retention):
        figures, run, unpacked = self.push(retention)
        assert any(".parts-" in key for key in self.cloud.keys("providers/")), "fetch has stored no parts"
        assert run["status"] == "applied" and run["changes"]["change"] == 1, run
        assert unpacked == (3 if self.needs_approval else 2), unpacked
        return figures

    def round(self, old, new):
        ours, theirs = self.with_plumbline(new), self.with_terraform(old)
        # The next push finds what the last one has applied.
        logs = boto3.client("logs", "us-east-1", endpoint_url=MOTO, aws_access_key_id="test", aws_secret_access_key="test")
        logs.put_retention_policy(logGroupName=LOG_GROUP, retentionInDays=new)
        return ours, theirs

    def state(self):
        place = self.folder / "pull"
        place.mkdir(exist_ok=True)
        (place / "main.tf").write_text("")
        (place / "plumb.toml").write_text(f'[store.s3]\nbucket = "{self.cloud.bucket}"\nregion = "us-east-1"\n[estates.{ESTATE}]\ndirectory = "."\n')
        environment = self.environment | {"AWS_ENDPOINT_URL": os.environ["MINISTACK_IAM_ENDPOINT"], "HTTP_PROXY": ""}
        return output([str(self.scene.programs / "plumb"), "state", "pull"], place, environment)

    def with_terraform(self, retention):
        figures, state, plan = {}, self.state(), str(self.folder / "saved.plan")
        for name, argument, expected in (("plan", f"-out={plan}", "0 to add, 1 to change"), ("apply", plan, "0 added, 1 changed")):
            place = self.folder / name
            place.mkdir()
            for file, text in {"main.tf": configuration(retention), ".terraform.lock.hcl": self.lock, "terraform.tfstate": state}.items():
                (place / file).write_text(text)
            os.sync()
            began = time.monotonic()
            output([self.terraform, "init", "-input=false"], place, self.environment)
            initialized = time.monotonic()
            text = output([self.terraform, name, "-input=false", "-no-color", argument], place, self.environment)
            assert expected in text, text
            figures |= {f"init for {name}": initialized - began, name: time.monotonic() - initialized}
            shutil.rmtree(place)
        return figures | {"Total": sum(figures.values())}


def run(programs, folder):
    aws = SlowCloud(MOTO, changing=LOG_GROUP.encode())
    with served(aws) as address:
        job = Job(programs, folder, address)
        # The first push creates the objects, and the second records the responses. Its apply also stores what the first
        # refresh finds, such as empty tags in place of null, which changes most records once.
        job.push(14)
        aws.replay(Conditions())
        job.push(7)
        aws.replay(SLOW)
        rounds = [job.round(14, 7) if number % 2 else job.round(7, 14) for number in range(int(sys.argv[3]))]
        shutil.copy(TIMELINE, job.folder / "timeline")
        job.require_approvals()
        approved = [job.with_plumbline(14 if number % 2 == 0 else 7)["Total"] for number in range(len(rounds), 2 * len(rounds))]
        shutil.copy(job.folder / "timeline", TIMELINE)
    ours, theirs = ({name: statistics.median(it[name] for it in figures) for name in figures[0]} for figures in zip(*rounds, strict=True))
    print_header("Program", "Step", "Elapsed", "Requests to the store")
    for name in (*FUNCTIONS, "Total"):
        if name in ours:
            print_row("Plumbline", name, f"{ours[name]:.1f} s", str(ours.get((name, "requests"), "")))
    print_row("Plumbline", "Total with an approval", f"{statistics.median(approved):.1f} s", "")
    for name, seconds in theirs.items():
        print_row("Terraform", name, f"{seconds:.1f} s", "")
    print(f"\nTerraform takes {theirs['Total'] / ours['Total']:.1f} times as long.")


if __name__ == "__main__":
    main(run)
