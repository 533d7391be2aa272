"""A team with the settings that `plumb setup` writes: order, the combined status, a review, stages, Stop, Retry and the search."""

import json
import subprocess
import urllib.parse

from cloud import ACCOUNT, until
from scene import FAST, HEADER

HOST = "github.example.org"
BRANCH = "ordered"
UPSTREAM = "upstream"
DOWNSTREAM = "ordered"
PULL_REQUEST = 41
# The team's only principal, with the actions that setup gives. Ada writes the changes.
REVIEWER = "barbara"
ADDRESS = 'test_thing.zones["a,b"]'
DEPENDENCY = f'depends_on = ["{UPSTREAM}"]\n'
THINGS = """
resource "test_thing" "one" {
  name = "one"
  size = %d
}

resource "test_thing" "zones" {
  for_each = toset(["a,b"])
  name     = "zones"
  size     = test_thing.one.size
}
"""
RULES = f"""
[[estate_defaults]]
estates = ["{UPSTREAM}", "{DOWNSTREAM}"]
approvals = {{ by_review = true }}
{FAST}
[[stages]]
name = "staging"
estates = ["{UPSTREAM}"]

[[stages]]
name = "production"
estates = ["{DOWNSTREAM}"]
"""


def root_modules(scene, size):
    return {name: text for estate in (UPSTREAM, DOWNSTREAM) for name, text in [
        (f"{estate}/main.tf", HEADER % scene.world(estate) + THINGS % size), (f"{estate}/.terraform.lock.hcl", scene.lock)]}


def set_up(scene):
    """Runs `plumb setup` in the team's clone. Returns its deployment.toml, with what an administrator adds."""
    clone = scene.folder / "clone"
    for name, text in root_modules(scene, 1).items():
        (clone / name).parent.mkdir(parents=True, exist_ok=True)
        (clone / name).write_text(text)
    subprocess.run(f"git init -q -b {BRANCH} && git remote add origin https://{HOST}/acme/infra && git add .", shell=True, cwd=clone, check=True)
    status, said = scene.plumb_in(clone, REVIEWER, "setup", f"-bucket={scene.cloud.bucket}", f"-principal=arn:aws:iam::{ACCOUNT}:user/{REVIEWER}")
    assert status == 0, said
    # The provider is in the bucket already, and no registry may be contacted.
    written, _, _ = (clone / ".plumb/deployment.toml").read_text().partition("[[provider_sources]]")
    table = f'[repositories."{HOST}/acme/infra"]\n'
    assert table in written and "git_logins = []" in written, written
    written = written.replace(table, f'{table}api = "http://127.0.0.1:{scene.github.port}"\n')
    return written.replace("git_logins = []", f'git_logins = ["{REVIEWER}"]') + RULES


class Story:
    def __init__(self, scene):
        self.scene, self.cloud, self.github = scene, scene.cloud, scene.github
        self.projects = (scene.folder / "clone" / "plumb.toml").read_text()

    def get(self, path):
        status, found = self.cloud.ask("GET", path, keys=self.scene.keys[REVIEWER])
        assert status == 200, (path, status, found)
        return found

    def plumb(self, estate, *arguments):
        status, said = self.scene.plumb(REVIEWER, estate, *arguments, answer="yes\n")
        assert status == 0, said
        return said

    def rollout(self, sha):
        return {it["estate"]: it for it in self.get(f"/rollouts/{sha}")["estates"]}

    def push(self, sha):
        """The runs of the two estates."""
        before = self.github.parents[sha] or "0" * 40
        status, found = self.scene.push(DOWNSTREAM, sha, branch=BRANCH, also=[UPSTREAM], host=HOST, before=before)
        assert status == 202, (status, found)
        return [self.rollout(sha)[estate]["run"]["run"] for estate in (UPSTREAM, DOWNSTREAM)]

    def approve(self, estate, run):
        waiting = self.scene.wait(estate, run, "waiting_for_approval")
        status, found = self.scene.decide(estate, run, waiting["plan_digest"], who=REVIEWER)
        assert status == 202, (status, found)
        self.scene.wait(estate, run, "applied")

    def status_becomes(self, sha, state):
        until(f"the combined status {state}", lambda: [it for it, _ in self.github.statuses_of(sha).get("plumbline", [])[-1:] if it == state])
        assert list(self.github.statuses_of(sha)) == ["plumbline"], self.github.statuses_of(sha)

    def sizes(self, estate):
        return {name: thing["size"] for name, (_, thing) in self.scene.things(estate).items()}

    def in_order(self):
        """One push changes an estate and the estate that it depends on."""
        table = f"[estates.{DOWNSTREAM}]\n"
        sha = self.github.commit({**root_modules(self.scene, 1), "plumb.toml": self.projects.replace(table, table + DEPENDENCY)}, BRANCH)
        first, second = self.push(sha)
        self.scene.wait(UPSTREAM, first, "waiting_for_approval")
        until("the wait for the upstream estate", lambda: f"{first} of {UPSTREAM}" in self.scene.look(DOWNSTREAM, second)["text"], pause=1)
        self.cloud.wait_for_end(second)
        assert "Plan" not in self.cloud.visited(second), self.cloud.visited(second)
        self.status_becomes(sha, "pending")
        self.approve(UPSTREAM, first)
        self.approve(DOWNSTREAM, second)
        self.status_becomes(sha, "success")

    def reviewed(self):
        """A pull request changes both estates. It also ends the dependency, so that only the stages order them. Returns its merge."""
        files, branch = {**root_modules(self.scene, 2), "plumb.toml": self.projects}, f"{BRANCH}-change"
        self.github.branches[branch] = self.github.branches[BRANCH]
        head = self.github.commit(files, branch)
        status, found = self.scene.pull_request(head, base=BRANCH, number=PULL_REQUEST, host=HOST)
        assert status == 202, (status, found)
        self.status_becomes(head, "success")
        for run in found["runs"]:
            self.cloud.wait_for_end(run)
        [comment] = until("the comment", lambda: [text for issue, text in list(self.github.comments.values()) if issue == str(PULL_REQUEST)])
        assert all(f"[`{estate}`]" in comment for estate in (UPSTREAM, DOWNSTREAM)), comment
        self.github.approve(PULL_REQUEST, REVIEWER)
        merge = self.github.commit(files, BRANCH)
        self.github.merged[merge] = (PULL_REQUEST, BRANCH)
        return merge

    def stopped(self, merge):
        """The review approves the first stage, whose apply is stopped. Returns that run."""
        scene = self.scene
        with scene.holding(UPSTREAM, "one"):
            first, second = self.push(merge)
            scene.wait(UPSTREAM, first, "applying")
            until("the wait for the stage", lambda: self.rollout(merge)[DOWNSTREAM].get("waits_for") == "stage staging", pause=1)
            until("an update in flight", lambda: any(call["call"] == "update" for call in scene.calls(UPSTREAM)))
            self.plumb(UPSTREAM, "stop", first)
            until("the apply's notice of the stop", lambda: "Stopping" in scene.look(UPSTREAM, first)["text"], pause=1)
        failed = scene.wait(UPSTREAM, first, "failed")
        assert failed["code"] == "stopped" and f"user/{REVIEWER} (review " in failed["text"], failed
        self.cloud.wait_for_end(second)
        self.status_becomes(merge, "failure")
        assert self.sizes(UPSTREAM) == {"one": 2, "zones": 1} and self.sizes(DOWNSTREAM) == {"one": 1, "zones": 1}
        return first

    def retried(self, merge, stopped):
        """The retry needs an approval. It applies the stopped commit after all, so the review approves the later stage in its turn."""
        later = self.rollout(merge)[DOWNSTREAM]
        assert later["waits_for"] == "stage staging", later
        self.approve(UPSTREAM, json.loads(self.plumb(UPSTREAM, "retry", "-json", stopped))["run"])
        self.scene.wait(DOWNSTREAM, later["run"]["run"], "applied")
        self.status_becomes(merge, "success")
        assert self.sizes(UPSTREAM) == self.sizes(DOWNSTREAM) == {"one": 2, "zones": 2}

    def found(self):
        # The estates of other cases may not have run yet.
        results, _, _ = self.plumb(DOWNSTREAM, "search", ADDRESS).partition("Estates that were not searched")
        listed = [line.split()[:2] for line in results.splitlines()]
        assert sorted(listed) == [[DOWNSTREAM, ADDRESS], [UPSTREAM, ADDRESS]], listed
        page = json.dumps(self.get(f"/estates/{UPSTREAM}/resource?address={urllib.parse.quote(ADDRESS)}"))
        assert f"user/{REVIEWER}" in page, page
        assert "test_thing.one" in json.dumps(self.get(f"/estates/{DOWNSTREAM}/resources"))
        assert UPSTREAM in json.dumps(self.get("/"))


def story(scene, _estate):
    team = Story(scene)
    team.in_order()
    merge = team.reviewed()
    team.retried(merge, team.stopped(merge))
    team.found()
    return "with setup's settings, estates apply in order under one status; a review approves, a stop blocks a stage, a retry frees it, and the search finds the result"
