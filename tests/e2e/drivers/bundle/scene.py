"""A deployed bundle with a repository, people, estates and a world: what every case begins with."""

import contextlib
import hashlib
import hmac
import json
import os
import pathlib
import platform
import re
import subprocess
import sys
import threading
import time

from cloud import ACCOUNT, API_TIMEOUT, ENDPOINT, PATIENCE, REGION, ROOT, Cloud, Release, client, launcher, until, write_zip
from github import APP, INSTALLATION_TOKEN, TOKEN, GitHub

WEBHOOK_SECRET = "canary-webhook-secret"
NOTIFICATION_SECRET = "canary-notification-secret"
# Where a secret variable's value comes from: the environment of the functions, and the configuration.
VARIABLE = "canary-variable"
DEFAULT = "canary-default"
# What the provider answers for a sensitive attribute after somebody has changed it, and repeats in an error.
ANSWER = "canary-answer"
MENTIONED = "canary-mentioned"
# What all secrets begin with that deployment.toml gives to an estate.
REFERRED = "canary-referred"
CANARIES = [WEBHOOK_SECRET, NOTIFICATION_SECRET, TOKEN, VARIABLE, DEFAULT, ANSWER, MENTIONED, REFERRED, INSTALLATION_TOKEN, "PRIVATE KEY"]

GRACE = f"arn:aws:iam::{ACCOUNT}:user/grace"
ADA = f"arn:aws:iam::{ACCOUNT}:user/ada"
# What the policy of an estate objects to, and how.
FORBIDDEN = 99
OBJECTION = "nothing here is that large"
POLICY = f"""#!/bin/sh
if grep -q '"size":{FORBIDDEN}'; then
  echo "{OBJECTION}"
  exit 1
fi
"""
ENDED = ["applied", "nothing_to_do", "told", "rejected", "declined", "superseded", "timed_out", "cancelled", "failed"]
# Seconds between requests for a run whose state is unchanged.
LOOK_INTERVAL = 5
# The timeout of apply in cases that need several invocations. Calls start in its first 30 s, and are cancelled after 75 s.
APPLY_TIMEOUT = 92
# An apply stays in Lambda only if the estimates of its whole plan fit into half of APPLY_TIMEOUT. Without these, each call counts as slow.
FAST = 'durations = { test_thing = "1s", terraform_data = "1s" }\n'

HEADER = """
terraform {
  required_providers {
    test = {
      source = "plumbline/test"
    }
  }
}

provider "test" {
  world = "%s"
}
"""


class Scene:
    def __init__(self, programs, folder, estates, release=None, parameters=None, first=None, more_settings=None):
        """`estates` has each estate's settings, or `None` if they are in the text that `more_settings(scene)` returns.
        `first(scene)` gets the stack while it has no parameters."""
        self.programs, self.folder, self.estates = pathlib.Path(programs), pathlib.Path(folder), estates
        self.github, self.more_settings, self.said = GitHub(), more_settings, []
        self.pushes = {}
        (self.folder / "stack").mkdir()
        release = release or Release(ROOT, self.programs)
        if first:
            self.cloud = Cloud(release, self.folder / "stack", {})
            self.say(first(self))
            self.cloud.update(**self.parameters())
        else:
            self.cloud = Cloud(release, self.folder / "stack", self.parameters() | (parameters or {}))
        self.keys = {name: self.cloud.user(name) for name in ("grace", "ada", "eve", "barbara")}
        self.cloud.listen()
        self.heard = {"topic": [], "bus": []}
        self.listening = threading.Lock()
        self.settle_in()

    def parameters(self):
        """Stores the secrets, and returns the stack's parameters."""
        def stored(secrets):
            return ",".join(client("secretsmanager").create_secret(Name=name, SecretString=text)["ARN"] for name, text in secrets.items())

        webhooks, tokens = {"webhook": WEBHOOK_SECRET}, {"token": TOKEN, "notifications": NOTIFICATION_SECRET, "app": self.github.app_pem()}
        if self.more_settings:
            # The names that `plumb setup` writes.
            webhooks["plumbline/webhook"], tokens["plumbline/repository-token"] = WEBHOOK_SECRET, TOKEN
        secret, parameter = f"arn:aws:secretsmanager:{REGION}:{ACCOUNT}:secret:", f"arn:aws:ssm:{REGION}:{ACCOUNT}:parameter/"
        return {
            "Architecture": "arm64" if platform.machine() == "aarch64" else "x86_64",
            "WebhookSecretArns": stored(webhooks),
            "TokenSecretArns": stored(tokens),
            "EstateSecretArns": f"{secret}estates/*,{parameter}estates/*",
            "ApplySecretArns": f"{secret}apply/*,{parameter}apply/*",
            "PlanRoleArns": f"arn:aws:iam::{ACCOUNT}:role/reader",
            "ApplyRoleArns": f"arn:aws:iam::{ACCOUNT}:role/writer",
        }

    def settle_in(self):
        """What an administrator does after the first deployment, with times that a test can wait for."""
        put = self.cloud.s3.put_object
        policy = self.folder / "policy"
        policy.write_text(POLICY)
        policy.chmod(0o755)
        system = f"linux_{ {'x86_64': 'amd64', 'aarch64': 'arm64'}[platform.machine()]}"
        package = self.folder / f"terraform-provider-test_1.0.0_{system}.zip"
        write_zip(package, "terraform-provider-test_v1.0.0", launcher(self.programs / "terraform-provider-test"))
        key = f"providers/registry.terraform.io/plumbline/test/{package.name}"
        put(Bucket=self.cloud.bucket, Key=key, Body=package.read_bytes())
        self.lock = self.locked(package, system)
        settings = self.deployment() + (self.more_settings(self) if self.more_settings else "")
        put(Bucket=self.cloud.bucket, Key="settings/deployment.toml", Body=settings.encode())
        times = {"PLUMB__TRANSACTIONS__MARGIN": "2s", "PLUMB__TRANSACTIONS__SKEW": "1s", "TF_VAR_password": VARIABLE}
        for function in ("Preview", "Plan", "Validate"):
            if f"{function}Function" in self.cloud.resources:
                self.cloud.configure(function, variables=times)
        # All requests of all functions wait for one emulator, on a machine that runs other suites too.
        self.cloud.configure("Api", timeout=API_TIMEOUT)
        self.cloud.configure("Apply", timeout=APPLY_TIMEOUT, variables=times)
        # A function that died is tried again while its transaction's lease still lives.
        retries = self.cloud.definition["States"]["Apply"]["Retry"]
        sooner = [{**retry, "IntervalSeconds": min(retry["IntervalSeconds"], 2)} for retry in retries]
        self.cloud.definition["States"]["Apply"]["Retry"] = sooner
        self.cloud.alter()

    def locked(self, package, system):
        """The lock file that `plumb init` writes for the package."""
        place, mirror = self.folder / "locking", self.folder / "mirror"
        place.mkdir()
        of_provider = mirror / "registry.terraform.io" / "plumbline" / "test"
        of_provider.mkdir(parents=True)
        (of_provider / package.name).hardlink_to(package)
        (place / "main.tf").write_text(HEADER % "nowhere")
        (place / "cli.tfrc").write_text(f'provider_installation {{\n  filesystem_mirror {{\n    path = "{mirror}"\n  }}\n}}\n')
        done = subprocess.run([self.programs / "plumb", "init", "-input=false"], cwd=place, text=True, capture_output=True,
                              env={"HOME": str(place), "TF_CLI_CONFIG_FILE": "cli.tfrc"})
        assert done.returncode == 0, done.stdout + done.stderr
        # Written on another platform, it knows the functions' package by its archive alone.
        return re.sub('"h1:.*"', f'"zh:{hashlib.sha256(package.read_bytes()).hexdigest()}"', (place / ".terraform.lock.hcl").read_text())

    def deployment(self):
        usual = 'repository = "github.com/acme/infra"\n'
        estates = "".join(f'\n[estates.{name}]\n{"" if "repository" in more else usual}paths = ["{name}"]\n'
                          + ("" if "branch = " in more else f'branch = "{self.branch(name)}"\n') + more
                          + ("" if "durations" in more else FAST)
                          for name, more in self.estates.items() if more is not None)
        # Functions run on this machine, without the layer that brings the program of a policy.
        estates = estates.replace("FOLDER", str(self.folder))
        return f"""
[repositories."github.com/acme/infra"]
webhook_secret = "webhook"
token = "token"
api = "http://127.0.0.1:{self.github.port}"

[repositories."github.example.com/acme/infra"]
app = {{ id = {APP}, private_key = "app" }}
api = "http://127.0.0.1:{self.github.port}"
{estates}
[principals."{GRACE}"]
estates = ["*"]
actions = ["read", "plan", "approve", "apply", "cancel", "resources", "acknowledge"]
git_logins = ["grace"]

[principals."{ADA}"]
estates = ["*"]
actions = ["read", "plan", "upload", "approve"]
git_logins = ["ada"]

[notifications]
sns_topic = "{self.cloud.outputs['Topic']}"
webhook = {{ url = "http://127.0.0.1:{self.github.port}/told", secret = "notifications" }}
"""

    def say(self, text):
        self.said.append(text)
        print(text, flush=True)

    # The repository

    def world(self, estate):
        return self.folder / "worlds" / estate

    def branch(self, estate):
        """Estates share no branch unless they name it, because any push plans an estate whose last run has not planned."""
        named = re.search(r'branch = "(.*)"', self.estates[estate] or "")
        return named[1] if named else "main" if len(self.estates) == 1 else estate

    def create_branches(self):
        """The branch check fails while an estate's branch does not exist."""
        branches = {self.branch(estate) for estate, settings in self.estates.items() if settings is not None}
        for branch in branches - self.github.branches.keys():
            self.pushes[branch] = {self.github.commit({"README.md": branch}, branch): "0" * 40}

    def commit(self, estate, configuration, branch=None):
        """A commit that gives an estate this configuration."""
        plumb = "".join(f'[estates.{name}]\ndirectory = "{name}"\n' for name in self.estates)
        return self.github.commit({
            "plumb.toml": plumb,
            f"{estate}/main.tf": HEADER % self.world(estate) + configuration,
            f"{estate}/.terraform.lock.hcl": self.lock,
        }, branch or self.branch(estate))

    def deliver(self, event, body, secret=WEBHOOK_SECRET):
        body = json.dumps(body).encode()
        mac = hmac.new(secret.encode(), body, hashlib.sha256).hexdigest()
        headers = {"x-github-event": event, "x-hub-signature-256": f"sha256={mac}", "content-type": "application/json"}
        return self.cloud.ask("POST", "/webhooks/github", body, headers)

    def push(self, folder, sha, secret=WEBHOOK_SECRET, repository="acme/infra", branch=None, also=(), host="github.com", before=None,
             **commit):
        branch = branch or self.branch(folder)
        # Like GitHub, it names the head after the branch's last push, and repeats a delivery unchanged.
        pushes = self.pushes.setdefault(branch, {})
        before = pushes.setdefault(sha, before or next(reversed(pushes), "0" * 40))
        return self.deliver("push", {
            "ref": f"refs/heads/{branch}", "before": before, "after": sha, "forced": False, "sender": {"login": "ada"},
            "commits": [{"id": sha, "added": [], "modified": [f"{name}/main.tf" for name in (folder, *also)], "removed": [],
                         "author": {"name": "Ada", "email": "ada@example.com", "username": "ada"}, **commit}],
            "repository": {"full_name": repository, "html_url": f"https://{host}/{repository}"}}, secret)

    def pull_request(self, sha, base, number=7, source="acme/infra", action="opened", host="github.com"):
        def end(repository, branch, commit):
            return {"ref": branch, "sha": commit, "repo": {"full_name": repository, "html_url": f"https://{host}/{repository}"}}

        self.github.heads[number] = sha
        return self.deliver("pull_request", {
            "action": action, "number": number, "repository": {"full_name": "acme/infra", "html_url": f"https://{host}/acme/infra"},
            "pull_request": {"user": {"login": "ada"}, "head": end(source, "change", sha),
                             "base": end("acme/infra", base, "0" * 40)}})

    def comment(self, number, login, text, on=7):
        return self.deliver("issue_comment", {
            "action": "created", "repository": {"full_name": "acme/infra", "html_url": "https://github.com/acme/infra"},
            "issue": {"number": on, "state": "open", "pull_request": {"url": "https://api.github.com/repos/acme/infra/pulls/7"}},
            "comment": {"id": number, "body": text, "user": {"login": login, "type": "User"}},
            "sender": {"login": login, "type": "User"}})

    # Runs

    def pushed(self, estate, configuration):
        """Commits and pushes to the estate's branch; the run that begins, and the commit."""
        sha = self.commit(estate, configuration)
        status, found = self.push(estate, sha)
        assert status == 202 and len(found["runs"]) == 1, (status, found)
        return found["runs"][0], sha

    def submitted(self, estate, commit):
        """The run that plans a commit on request, without applying it."""
        status, found = self.cloud.ask("POST", "/runs", {"estate": estate, "commit": commit}, keys=self.keys["ada"])
        assert status == 202, (status, found)
        return found["run"]

    def planned(self, estate, configuration):
        """Commits, pushes, and waits until the plan waits for an approval."""
        run, sha = self.pushed(estate, configuration)
        return self.wait(estate, run, "waiting_for_approval"), sha

    def look(self, estate, run):
        status, found = self.cloud.ask("GET", f"/runs/{run}?estate={estate}", keys=self.keys["grace"])
        assert status == 200, (status, found)
        return found

    def wait(self, estate, run, *statuses, patience=PATIENCE):
        """The run, once it has one of these statuses; where it ends with another one, what is known of it."""
        last_state, next_look = None, time.monotonic() + LOOK_INTERVAL

        def reached():
            nonlocal last_state, next_look
            # A request to the API costs many times as much as one to the bucket, so it waits until the state has changed to a likely one.
            state = self.cloud.body(f"runs/{estate}/{run}/state")
            is_likely = state and state != last_state and state["status"] in (*statuses, *ENDED)
            if not is_likely and time.monotonic() < next_look:
                return None
            found = self.look(estate, run)
            last_state, next_look = state, time.monotonic() + LOOK_INTERVAL
            if found["status"] in statuses:
                return found
            if found["status"] in ENDED:
                raise AssertionError(f"{estate}: not {statuses}: {found['status']} {found.get('code')}\n{found['text']}"
                                     f"\n{self.cloud.visited(run)}")
            return None

        return until(f"{estate}: {statuses}", reached, patience, pause=0.4)

    def decide(self, estate, run, digest, decision="approve", who="grace"):
        body = {"estate": estate, "plan_digest": digest}
        return self.cloud.ask("POST", f"/runs/{run}/{decision}", body, keys=self.keys[who])

    def approve(self, waiting):
        estate, run = waiting["estate"], waiting["run"]
        status, found = self.decide(estate, run, waiting["plan_digest"])
        assert status == 202, (status, found)
        return run

    def remote(self):
        """The address of the API, without the name of a host that only the stand-in knows."""
        return f"{ENDPOINT}/_aws/execute-api/{self.cloud.resources['HttpApi']}/$default"

    def plumb(self, who, estate, *arguments, answer=""):
        """`plumb` as somebody's client of the deployment; what it said."""
        place = self.folder / f"client-{estate}"
        place.mkdir(exist_ok=True)
        (place / "plumb.toml").write_text(f'[estates.{estate}]\ndirectory = "."\n')
        return self.plumb_in(place, who, *arguments, answer=answer)

    def plumb_in(self, place, who, *arguments, answer=""):
        key, secret = self.keys[who]
        environment = {
            "HOME": str(place), "AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": secret, "AWS_REGION": "us-east-1",
            "AWS_EC2_METADATA_DISABLED": "true", "AWS_ENDPOINT_URL": ENDPOINT, "PATH": os.environ["PATH"],
            "PLUMB_REMOTE": self.remote(),
        }
        done = subprocess.run([self.programs / "plumb", *arguments], cwd=place, env=environment, text=True, input=answer,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=PATIENCE)
        return done.returncode, done.stdout

    def apply(self, estate, configuration):
        """From a push to an applied change."""
        waiting, sha = self.planned(estate, configuration)
        return self.wait(estate, self.approve(waiting), "applied"), sha

    def stored_plans(self, estate):
        """The estate's saved plans and their masks by key, without the lists of files that plans have used."""
        folder = f"artifacts/{estate}/plans/"
        return {key: body for key, body in self.cloud.objects(folder).items() if not key.startswith(f"{folder}usage/")}

    def status_of(self, sha, estate):
        """The last state of a commit, as the host shows it, and its description."""
        found = self.github.statuses_of(sha).get(f"plumbline/{estate}", [])
        return found[-1] if found else None

    def reported(self, sha, estate, state):
        """The description that a commit's status comes to, once its run has planned."""
        def told():
            found = self.status_of(sha, estate)
            return found if found and found[0] == state and found[1] != "Planning" else None

        return until(f"{estate}: the commit's status {state}", told)[1]

    # The world

    def things(self, estate):
        """What the provider has made, by name."""
        files = (self.world(estate) / "test_thing").glob("*.json")
        return {thing["name"]: (file, thing) for file in files for thing in [json.loads(file.read_text())]}

    def meddle(self, estate, name, **changes):
        """Changes a thing behind everybody's back."""
        file, thing = self.things(estate)[name]
        file.write_text(json.dumps({**thing, **changes}))

    def calls(self, estate):
        log = self.world(estate) / "calls.log"
        # The provider may be in the middle of the last line.
        return [json.loads(line) for line in log.read_text().split("\n")[:-1]] if log.exists() else []

    @contextlib.contextmanager
    def holding(self, estate, name):
        """Keeps the provider from finishing a create or an update of this thing."""
        marker = self.world(estate) / f"held-{name}"
        marker.touch()
        try:
            yield
        finally:
            marker.unlink()

    # What is told

    def listen(self, name):
        """All that came so far to a queue."""
        with self.listening:
            self.heard[name] += self.cloud.heard(name)
            return list(self.heard[name])

    def announced(self, run):
        """The event of a run's end."""
        def found():
            return [event for event in self.listen("bus") if event["detail"].get("run") == run]

        return until(f"an event of {run}", found)[0]

    def swept(self):
        """What the topic, the notified address and the bus were told of sweeps."""
        posted = [json.loads(body) for _, body in self.github.told]
        return ([report for report in self.listen("topic") if "drift" in report], [report for report in posted if "drift" in report],
                [event for event in self.listen("bus") if "drift" in event["detail"]])

    # The records

    def assert_settled(self, estate):
        """No claim has outlived its transaction, and no transaction is under way."""
        records = {key: json.loads(body) for key, body in self.cloud.records(estate).items() if "/snapshot" not in key}
        transactions = {key.rsplit("/", 1)[1]: body for key, body in records.items() if f"records/{estate}/t/" in key}
        assert records[f"records/{estate}/estate"].get("under_way", []) == [], records[f"records/{estate}/estate"]
        for key, body in records.items():
            claim = body.get("claim")
            if claim:
                phase = transactions[claim["transaction"]]["phase"]
                assert phase in ("done", "rejected", "waiting"), (key, claim, phase)
            assert not body.get("doubt"), (key, body["doubt"])
        return transactions


def main(entry):
    """Runs a scene's entry with the programs of the command line, in a folder that goes with it."""
    import tempfile

    began = time.monotonic()
    # A function may still be writing. The caller removes the folder once the emulator has stopped.
    with tempfile.TemporaryDirectory(prefix="bundle-", ignore_cleanup_errors=True) as folder:
        entry(sys.argv[1], folder)
    print(f"{time.monotonic() - began:.0f} s")
