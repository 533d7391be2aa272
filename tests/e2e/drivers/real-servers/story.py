"""From `git push` to the revert of drift, on real servers. Usage: story.py PLUMB"""

import json
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from gitea import TIMEOUT, Repository, request

sys.path.append(str(Path(__file__).parents[1]))
import plumb_serve

STAGES = ["staging", "production"]
WEBHOOK_SECRET = "secret-of-the-webhook"
WAITING = "waiting_for_approval"
ENDED = {"applied", "nothing_to_do", "told", "rejected", "declined", "superseded", "timed_out", "cancelled", "failed"}
POLICY = """resource "kubernetes_network_policy_v1" "web" {
  metadata {
    name = "STAGE"
  }
  spec {
    pod_selector {}
    policy_types = ["Ingress"]
    ingress {
      ports {
        port     = "PORT"
        protocol = "TCP"
      }
    }
  }
}
"""


class Team:
    """Ada writes the changes, Grace reviews them, and the service uses the account `robot`."""

    server: plumb_serve.Running

    def __init__(self, plumb: Path, home: Path) -> None:
        self.clone, self.repository = home / "infra", Repository(["ada", "grace", "robot"])
        self.environment = {
            "PATH": f"{plumb.parent}{os.pathsep}{os.environ['PATH']}",
            "HOME": str(home),
            "USER": "ada",
            "NO_COLOR": "1",
            "KUBECONFIG": os.environ["KUBERNETES_KUBECONFIG"],
        }

    def write(self, name: str, text: str) -> None:
        path = self.clone / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o600)

    def run(self, line: str, person: str | None = None, code: int = 0) -> str:
        """Runs a command in Ada's clone. With `person`, plumb signs in as that person."""
        environment = self.environment | ({"PLUMB_TOKEN": self.token(person)} if person else {})
        done = subprocess.run(
            shlex.split(line), cwd=self.clone, env=environment, capture_output=True, text=True, timeout=TIMEOUT, check=False
        )
        assert done.returncode == code, f"{line}: {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout

    def token(self, person: str) -> str:
        return (self.clone / ".plumb/serve/tokens" / person).read_text().strip()

    def get(self, path: str) -> Any:
        return request("GET", self.server.address + path, f"Bearer {self.token('grace')}")

    def until(self, what: str, find: Callable[[], Any]) -> Any:
        deadline, pause = time.monotonic() + TIMEOUT, 0.2
        while not (found := find()):
            assert self.server.process.poll() is None and time.monotonic() < deadline, f"no sign of {what}"
            time.sleep(pause)
            # Each request takes CPU from the run that is awaited.
            pause = min(pause * 1.3, 2)
        return found

    def allow(self, stage: str, port: int) -> None:
        self.write(f"{stage}/policy.tf", POLICY.replace("STAGE", stage).replace("PORT", str(port)))

    def push(self, branch: str, message: str) -> str:
        self.run("git add .")
        self.run(f"git commit -m '{message}'")
        self.run(f"git push origin HEAD:refs/heads/{branch}")
        return self.run("git rev-parse HEAD").strip()

    def run_of(self, estate: str, sha: str) -> str:
        """The ID of the run that a webhook starts for a commit."""

        def find() -> list[str]:
            runs = self.get(f"/runs?estate={estate}")["runs"]
            return [run["run"] for run in runs if run.get("commit", {}).get("sha") == sha]

        [run] = self.until(f"a run of {sha} in {estate}", find)
        return run

    def reaches(self, estate: str, run: str, status: str) -> Any:
        def find() -> Any:
            shown = self.get(f"/runs/{run}?estate={estate}")
            return shown["status"] in ENDED | {status} and shown

        shown = self.until(f"the status {status} in {estate}", find)
        assert shown["status"] == status, f"{shown['status']}\n{shown['text']}"
        return shown

    def approve(self, estate: str, run: str) -> None:
        digest = self.reaches(estate, run, WAITING)["plan_digest"]
        self.run(f"plumb -estate={estate} approve -digest={digest} {run}", "grace")
        self.reaches(estate, run, "applied")

    def await_green(self, sha: str) -> None:
        def is_green() -> bool:
            statuses = self.repository.get(f"/commits/{sha}/status")["statuses"] or []
            return [status["status"] for status in statuses] == ["success"] * len(STAGES)

        self.until(f"green statuses of {sha}", is_green)

    def ports(self) -> dict[str, list[int]]:
        """The open ports of each stage, according to Kubernetes."""
        policies = json.loads(self.run("kubectl get networkpolicies -o json"))["items"]
        return {it["metadata"]["name"]: [rule["port"] for rule in it["spec"]["ingress"][0]["ports"]] for it in policies}


def set_up(team: Team) -> None:
    """Writes a project whose estates have no resources yet, and the settings of its deployment."""
    repository, mirror = team.repository, os.environ["KUBERNETES_PROVIDER_MIRROR"]
    project = '[store.dir]\npath = ".plumb"\n'
    deployment = f"""approvals.by_review = true
provider_sources = [{{ include = ["registry.terraform.io/hashicorp/*"], mirror = "file://{mirror}" }}]
stages = [
  {{ name = "staging", estates = ["staging"] }},
  {{ name = "production", estates = ["production"], own_approval = true }},
]
[repositories."{repository.name}"]
kind = "gitea"
api = "{repository.api}"
token = "token"
webhook_secret = "webhook"
combined_status = false
"""
    for stage in STAGES:
        team.write(f"{stage}/provider.tf", 'provider "kubernetes" {}\n')
        project += f'[estates.{stage}]\ndirectory = "{stage}"\n'
        deployment += f'[estates.{stage}]\nrepository = "{repository.name}"\npaths = ["{stage}"]\n'
        deployment += f'environment.KUBE_CONFIG_PATH = "{team.environment["KUBECONFIG"]}"\n'
    for person in ("ada", "grace"):
        deployment += f'[principals.{person}]\nestates = ["*"]\ngit_logins = ["{person}", "{person}@example.com"]\n'
        deployment += 'actions = ["read", "plan", "approve", "drift", "target"]\n'
    team.write("plumb.toml", project)
    team.write(".gitignore", ".plumb\n.terraform\n")
    team.write(".plumb/serve/deployment.toml", deployment)
    team.write(".plumb/serve/secrets/token", repository.token("robot"))
    team.write(".plumb/serve/secrets/webhook", WEBHOOK_SECRET)
    team.run("git init -b main")
    team.run("git config user.name ada")
    team.run("git config user.email ada@example.com")
    team.run(f"git remote add origin {repository.clone_url('ada')}")
    team.run(f"plumb -chdir=staging init -plugin-dir={shlex.quote(mirror)}")
    shutil.copy(team.clone / "staging/.terraform.lock.hcl", team.clone / "production")


def the_first_push_is_planned(team: Team) -> None:
    team.repository.add_webhook(f"{team.server.address}/webhooks/gitea", WEBHOOK_SECRET)
    sha = team.push("main", "Add the estates")
    for stage in STAGES:
        team.reaches(stage, team.run_of(stage, sha), "nothing_to_do")
    print("ok: Gitea's webhook starts a run of each estate")


def a_pull_request_shows_its_plan(team: Team) -> int:
    for stage in STAGES:
        team.allow(stage, 443)
    sha = team.push("https", "Allow HTTPS")
    number = team.repository.call("ada", "POST", "/pulls", {"title": "Allow HTTPS", "head": "https", "base": "main"})["number"]
    runs = [team.reaches(stage, team.run_of(stage, sha), "told")["run"] for stage in STAGES]

    def comments() -> list[Any]:
        found = team.repository.get(f"/issues/{number}/comments")
        return [it for it in found if all(text in it["body"] for text in [*runs, *(f'"{stage}"' for stage in STAGES)])]

    [comment] = team.until("a comment with both plans", comments)
    assert "kubernetes_network_policy_v1.web" in comment["body"] and '"443"' in comment["body"], comment["body"]
    team.await_green(sha)
    assert team.ports() == {}
    print("ok: the pull request has one comment with both plans, and nothing is applied")
    return number


def the_merge_is_applied_in_stages(team: Team, number: int) -> None:
    # Gitea's times are whole seconds, and a review counts only if it is later than the plan.
    shown = int(time.time())
    team.until("the next second", lambda: int(time.time()) > shown)
    team.repository.call("grace", "POST", f"/pulls/{number}/reviews", {"event": "APPROVED"})
    team.until("the merge", lambda: team.repository.try_to_merge("ada", number))
    sha = team.repository.get(f"/pulls/{number}")["merge_commit_sha"]
    team.reaches("staging", team.run_of("staging", sha), "applied")
    production = team.run_of("production", sha)
    team.reaches("production", production, WAITING)
    assert team.ports() == {"staging": [443]}
    team.approve("production", production)
    assert team.ports() == {"staging": [443], "production": [443]}
    team.await_green(sha)
    print("ok: the review approves staging, and production follows after its own approval")


def an_opened_port_is_reverted(team: Team) -> None:
    team.run("git pull origin main")
    team.write("production/later.tf", 'resource "terraform_data" "later" {}\n')
    team.allow("production", 8443)
    team.reaches("production", team.run_of("production", team.push("main", "Move the port")), WAITING)

    patch = [{"op": "add", "path": "/spec/ingress/0/ports/-", "value": {"port": 22}}]
    team.run(f"kubectl patch networkpolicy production --type=json -p '{json.dumps(patch)}'")
    team.run("plumb -estate=production submit -drift -follow", "ada")
    report = team.run("plumb -estate=production drift -all -detailed-exitcode", "ada", code=2)
    finding, action, command = report.split("production has drifted\n")[1].splitlines()[:3]
    assert "kubernetes_network_policy_v1.web: spec (changed outside)" in finding and "To revert" in action, report
    assert "web: metadata (not managed)" in report and "pending" not in report, report
    print("ok: the opened port is a finding, and the commit that waits for approval is none")

    team.approve("production", json.loads(team.run(f"{command} -json", "ada"))["run"])
    assert team.ports() == {"staging": [443], "production": [443]}
    team.until("the end of the finding", lambda: not team.get("/estates/production/drift")["findings"])
    print("ok: the printed command closes the port, and applies nothing of the waiting commit")


def main(plumb: Path) -> None:
    with tempfile.TemporaryDirectory() as home:
        team = Team(plumb, Path(home))
        set_up(team)
        with plumb_serve.running(plumb, team.clone, team.environment) as team.server:
            the_first_push_is_planned(team)
            the_merge_is_applied_in_stages(team, a_pull_request_shows_its_plan(team))
            an_opened_port_is_reverted(team)


main(Path(sys.argv[1]))
