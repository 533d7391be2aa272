"""A team's `plumb serve` with review once, and what its people do at the repository host."""

import json
import os
import pathlib
import re
import subprocess
import sys
import time
import urllib.request

from host import WEBHOOK_SECRET

sys.path.append(str(pathlib.Path(__file__).parents[1]))
import plumb_serve

APPROVER = ["read", "plan", "resources", "approve", "target"]
PEOPLE = {"ada": APPROVER, "grace": APPROVER, "lin": APPROVER, "intern": ["read", "plan"]}
ENDED = {"applied", "nothing_to_do", "told", "rejected", "declined", "superseded", "timed_out", "cancelled", "failed"}
WAITING = "waiting_for_approval"
TIMEOUT = 600


class Server:
    def __init__(self, plumb, folder, host, migrated=()):
        self.program, self.root, self.host = plumb, pathlib.Path(folder), host
        self.environment = {"PATH": os.environ["PATH"], "HOME": folder, "NO_COLOR": "1"}
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        self.estates = re.findall(r"\[estates\.(\w+)\]", host.commits[host.main].files["plumb.toml"])
        self.check_out()
        for estate in self.estates:
            self.plumb(estate, "init")
            if estate in migrated:
                self.plumb(estate, "migrate")
            self.plumb(estate, "apply", "-auto-approve")
        self.configure()

    def __enter__(self):
        self.running = plumb_serve.running(self.program, self.root, self.environment)
        server = self.running.__enter__()
        self.address, self.process, self.log = server.address, server.process, server.log
        return self

    def __exit__(self, *_):
        self.running.__exit__(None, None, None)

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o600)

    def check_out(self, changes=None):
        for name, text in (self.host.commits[self.host.main].files | (changes or {})).items():
            self.write(name, text)

    def configure(self, by_review="true", combined_status="false"):
        name = self.host.name
        text = f'[approvals]\nby_review = {by_review}\n[repositories."{name}"]\napi = "{self.host.address}"\n'
        text += f'webhook_secret = "webhook"\ntoken = "token"\ncombined_status = {combined_status}\n'
        for estate in self.estates:
            text += f'[estates.{estate}]\nrepository = "{name}"\npaths = ["{estate}"]\n'
        for person, actions in PEOPLE.items():
            text += f'[principals.{person}]\nestates = ["*"]\nactions = {json.dumps(actions)}\n'
            text += f'git_logins = ["{person}", "{person}@example.com"]\n'
        self.write(".plumb/serve/deployment.toml", text)
        self.write(".plumb/serve/secrets/webhook", WEBHOOK_SECRET)
        self.write(".plumb/serve/secrets/token", "token")

    def plumb(self, estate, *arguments):
        command = [self.program, f"-chdir={estate}", *arguments]
        done = subprocess.run(command, cwd=self.root, env=self.environment, capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"{arguments}: {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout

    def until(self, what, find):
        deadline, pause = time.monotonic() + TIMEOUT, 0.05
        while not (found := find()):
            assert self.process.poll() is None and time.monotonic() < deadline, f"no sign of {what}\n{self.log.read_text()}"
            time.sleep(pause)
            # Each request takes CPU from the run that is awaited.
            pause = min(pause * 1.3, 0.5)
        return found

    def send(self, path, headers, body=None):
        request = urllib.request.Request(self.address + path, body, headers | {"content-type": "application/json"})
        with self.opener.open(request) as response:
            return json.load(response)

    def api(self, path, body=None, person="grace"):
        token = (self.root / ".plumb/serve/tokens" / person).read_text().strip()
        return self.send(path, {"authorization": f"Bearer {token}"}, body and json.dumps(body).encode())

    def runs(self, estate):
        return self.api(f"/runs?estate={estate}")["runs"]

    def result(self, estate, sha):
        """The run of a commit, once it has ended or waits for approval. Stale plans are replaced, so they do not count."""

        def find():
            runs = [run for run in self.runs(estate) if run.get("commit", {}).get("sha") == sha]
            runs = [run for run in runs if run["status"] not in {"rejected", "superseded"}]
            return runs and all(run["status"] in ENDED | {WAITING} for run in runs) and runs[0]

        return self.api(f"/runs/{self.until(f'a result for {estate}', find)['run']}?estate={estate}")

    def comment(self, pull, estate, text):
        """Waits for a comment that has a result of an estate and contains a text."""

        def matches(comment):
            has_result = re.search(rf"^(\| \[|No changes:.*)`{estate}`", comment["body"], re.MULTILINE)
            return has_result and text in comment["body"]

        return self.until(f"a comment with {text!r}", lambda: next(filter(matches, list(pull.comments)), None))

    def preview(self, pull):
        self.send(*self.host.pull_event(pull))
        changed = {name.split("/")[0] for name in self.host.changes(pull.base, pull.head)[1]}
        for estate in changed.intersection(self.estates):
            run = self.result(estate, pull.head)
            self.comment(pull, estate, run["run"] if run["has_changes"] else pull.head)

    def open(self, files, author="ada"):
        pull = self.host.open(files, author)
        self.preview(pull)
        return pull

    def merge(self, pull, merger="grace"):
        self.host.merge(pull)
        self.send(*self.host.push_event(pull.merge_commit, merger))

    def approve(self, run, person):
        self.api(f"/runs/{run['run']}/approve", {"estate": run["estate"], "plan_digest": run["plan_digest"]}, person)
        return self.until("the end of a run", lambda: self.status(run) in ENDED and self.status(run))

    def status(self, run):
        return self.api(f"/runs/{run['run']}?estate={run['estate']}")["status"]

    def assert_clean(self):
        self.check_out()
        for estate in self.estates:
            self.plumb(estate, "plan", "-detailed-exitcode")
