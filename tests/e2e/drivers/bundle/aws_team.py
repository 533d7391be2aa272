"""Takes a team with named profiles from Terraform to a stack, by the guides, and fails and kills the commands around its applies.

tests/e2e/aws-team starts this with the folder of the programs. The oracles are the emulator's objects, its list of requests with
their callers, and a journal to which the commands append.
"""

import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
from typing import Any

import aws_accounts as accounts
import isolation
from aws_accounts import (
    ESTATES,
    PRODUCTION,
    PROFILES,
    SHARED,
    STAGING,
    STATES,
    deployed_release,
    owner,
)
from aws_estate import launcher_package, publish_provider
from cloud import ACCOUNT, ENDPOINT, PATIENCE, client, until
from protected import runs_by_estate, workers_of
from scene import ADA, GRACE, Scene, main

TERRAFORM = pathlib.Path(os.environ["TERRAFORM_PROGRAMS"], "terraform")
TIMELINE = pathlib.Path(os.environ["TIMELINE"])
PULL_REQUEST = 7
# A killed apply holds its lease until its deadline. The plan and both commands must fit into half of this, or they leave Lambda.
APPLY_TIMEOUT = 200
# The standard lists cover production's roles too.
PARAMETERS = {
    "PlanRoleArns": "arn:aws:iam::*:role/*-plan",
    "ApplyRoleArns": "arn:aws:iam::*:role/*-apply",
    "ProtectedEstates": PRODUCTION,
    "ProtectedPlanRoleArns": f"arn:aws:iam::*:role/{PRODUCTION}-plan",
    "ProtectedApplyRoleArns": f"arn:aws:iam::*:role/{PRODUCTION}-apply",
}
COMMANDS = """
[commands.migrate]
run      = "sh ../scripts/release.sh migrate"
time_out = "40s"

[commands.smoke]
run      = "sh ../scripts/release.sh smoke"
time_out = "40s"

[[estate_defaults]]
estates      = ["*"]
before_apply = ["migrate"]
after_apply  = ["smoke"]
durations    = { aws_ssm_parameter = "1s" }
environment  = { AWS_ENDPOINT_URL = "%s", AWS_EC2_METADATA_DISABLED = "true", AWS_CLI = "%s", TEAM_FOLDER = "%s" }
"""
STAGES = "".join(f'\n[[stages]]\nname = "{estate}"\nestates = ["{estate}"]\n' for estate in ESTATES)


def profile_tables() -> str:
    return "".join(f"""
[estates.{estate}.profiles.{name}]
plan_role  = "{PROFILES[name].role(f"{estate}-plan")}"
apply_role = "{PROFILES[name].role(f"{estate}-apply")}"
region     = "{PROFILES[name].region}"
""" for estate in ESTATES for name in (estate, SHARED))


def session(profile: str, role: str, run: str) -> str:
    return f"arn:aws:sts::{PROFILES[profile].account}:assumed-role/{role}/plumbline-{run}"


def requests_of(run: str) -> set[tuple[str, str]]:
    """The caller and action of each request that a run has made with an assumed role."""
    lines = [line.split(" ", 3) for line in TIMELINE.read_text().split("\n")[:-1]]
    return {(caller, action) for _, caller, action, _ in lines if caller.endswith(f"/plumbline-{run}")}


def assert_only_planned(estate: str, run: str) -> None:
    callers = {caller for caller, _ in requests_of(run)}
    assert callers == {session(profile, f"{estate}-plan", run) for profile in (estate, SHARED)}, callers


def assert_written_by_apply_roles(estate: str, run: str) -> None:
    writers = {caller for caller, action in requests_of(run) if action == "ssm:PutParameter"}
    assert writers == {session(profile, f"{estate}-apply", run) for profile in (estate, SHARED)}, writers


def parent(process: int) -> int:
    return int(pathlib.Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()[1])


class Team:
    def __init__(self, scene: Scene) -> None:
        self.scene, self.cloud, self.folder = scene, scene.cloud, scene.folder
        self.clone, self.home = scene.folder / "infra", scene.folder / "home"
        self.journal = scene.folder / "journal"
        self.journal.touch()
        # The lines that the journal must have.
        self.expected: list[str] = []
        self.key = accounts.create_state_bucket()
        self.keys = accounts.create_engineer(self.home)
        accounts.create_stack_roles(self.cloud.outputs)
        for estate in ESTATES:
            accounts.set_health(estate, "up")
        mirror = self.folder / "mirror/registry.terraform.io/hashicorp/aws"
        mirror.mkdir(parents=True)
        publish_provider(scene, launcher_package(mirror))
        self.cloud.configure("Apply", timeout=APPLY_TIMEOUT)

    def shell(self, *command: str | pathlib.Path, status: int = 0) -> str:
        """Runs a program on the engineer's machine, in the clone."""
        environment = {
            "HOME": str(self.home), "PATH": os.environ["PATH"], "AWS_ENDPOINT_URL": ENDPOINT, "AWS_EC2_METADATA_DISABLED": "true",
            "TF_CLI_CONFIG_FILE": str(self.folder / "locking/cli.tfrc"), "CHECKPOINT_DISABLE": "1", "NO_COLOR": "1",
        }
        done = subprocess.run(command, cwd=self.clone, env=environment, text=True, check=False, timeout=PATIENCE,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        assert done.returncode == status, f"{command}\n{done.stdout}"
        return done.stdout

    def plumb(self, *arguments: str, status: int = 0) -> str:
        return self.shell(self.scene.programs / "plumb", *arguments, status=status)

    def modules(self, release: str) -> dict[str, str]:
        values = {"bucket": STATES, "key": self.key, "release": release}
        return {f"{estate}/main.tf": accounts.ROOT_MODULE % (values | {"estate": estate}) for estate in ESTATES}

    def upload(self, settings: str) -> None:
        (self.clone / ".plumb/deployment.toml").write_text(settings)
        self.cloud.s3.put_object(Bucket=self.cloud.bucket, Key=isolation.SETTINGS, Body=settings.encode())

    def push(self, files: dict[str, str]) -> dict[str, str]:
        """Returns the runs of a new commit of main, by estate."""
        before = self.scene.github.branches.get("main", "0" * 40)
        commit = self.scene.github.commit(files)
        status, response = self.scene.push(STAGING, commit, branch="main", also=[PRODUCTION], before=before)
        assert status == 202, response
        return runs_by_estate(self.scene, response["runs"])

    def approve(self, estate: str, run: str) -> dict[str, Any]:
        """Returns the run as it was approved. Until then, it has run no command and used only its planning roles."""
        waiting: dict[str, Any] = self.scene.wait(estate, run, "waiting_for_approval")
        assert_only_planned(estate, run)
        self.assert_ran(estate, run)
        self.scene.approve(waiting)
        return waiting

    def retry(self, run: str) -> str:
        status, output = self.scene.plumb("grace", STAGING, "retry", "-json", run)
        assert status == 0, output
        return str(json.loads(output)["run"])

    def assert_ran(self, estate: str, run: str, **releases: str) -> None:
        """Since the last call, only these commands have started. Each has seen this release, with the estate's applying role."""
        self.expected += [f"{estate} {command} {release} {session(estate, f'{estate}-apply', run)}" for command, release in releases.items()]
        assert self.journal.read_text().splitlines() == self.expected, (self.journal.read_text(), self.expected)

    def assert_production_waits(self, run: str, release: str) -> None:
        self.cloud.wait_until_idle()
        waiting = self.scene.look(PRODUCTION, run)
        assert waiting["waits_for"] == f"stage {STAGING}", waiting
        assert deployed_release(PRODUCTION) == release

    def finish_production(self, run: str, old: str, new: str) -> None:
        """Production's run goes on by itself, on the protected workers."""
        self.approve(PRODUCTION, run)
        self.scene.wait(PRODUCTION, run, "applied")
        self.assert_ran(PRODUCTION, run, migrate=old, smoke=new)
        assert_written_by_apply_roles(PRODUCTION, run)
        assert workers_of(self.scene, run) == {"ProtectedPlan", "ProtectedValidate", "ProtectedApply"}
        assert deployed_release(PRODUCTION) == new

    def kill_during(self, command: str, run: str) -> dict[str, Any]:
        """Approves a run of staging, and kills its function and the command, as the loss of a sandbox does. Returns the failed run."""
        hold, held = self.folder / f"hold-{command}", self.folder / f"held-{command}"
        hold.touch()
        self.approve(STAGING, run)
        script = int(until(f"the start of {command}", lambda: held.exists() and held.read_text().split())[0])
        function = script
        while not pathlib.Path(f"/proc/{function}/exe").samefile(self.scene.programs / "apply"):
            function = parent(function)
        os.kill(function, signal.SIGKILL)
        with contextlib.suppress(ProcessLookupError):
            os.kill(script, signal.SIGKILL)
        hold.unlink()
        failed: dict[str, Any] = self.scene.wait(STAGING, run, "failed")
        # The state machine has invoked the function again, which could have repeated the command.
        assert self.cloud.visited(run).count("Apply") > 1, self.cloud.visited(run)
        assert command in failed["text"] and "retry" in failed["text"].lower(), failed["text"]
        return failed

    # The story

    def use_terraform(self) -> str:
        files = self.modules("v1") | {"scripts/release.sh": accounts.SCRIPT, ".gitignore": ".terraform/\n"}
        for name, text in files.items():
            (self.clone / name).parent.mkdir(parents=True, exist_ok=True)
            (self.clone / name).write_text(text)
        (self.home / ".gitconfig").write_text("[user]\nname = Ada\nemail = ada@example.com\n")
        for estate in ESTATES:
            self.shell(TERRAFORM, f"-chdir={estate}", "init")
            self.shell(TERRAFORM, f"-chdir={estate}", "apply", "-auto-approve")
            assert deployed_release(estate) == "v1"
        self.shell("sh", "-c", "git init -q -b main && git remote add origin https://github.com/acme/infra && git add . && git commit -m Start")
        s3 = client("s3", self.keys[SHARED], accounts.PROFILES[SHARED].region)
        other_key = owner(SHARED, "kms").create_key()["KeyMetadata"]["Arn"]
        for encryption in ({}, {"ServerSideEncryption": "aws:kms"}, {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": other_key}):
            isolation.assert_denied(s3.put_object, Bucket=STATES, Key="probe", **encryption)
        return "Terraform has applied both estates, and their bucket refuses a write without its key"

    def migrate(self) -> str:
        self.plumb("setup", f"-bucket={self.cloud.bucket}", "-commit", f"-principal={ADA}", f"-principal={GRACE}")
        output = self.plumb("migrate", "-all")
        assert "2 migrated" in output, output
        for estate in ESTATES:
            state = owner(SHARED, "s3").get_object(Bucket=STATES, Key=f"{estate}/terraform.tfstate")
            assert state["SSEKMSKeyId"] == self.key and b"plumbline_records" in state["Body"].read()
        return "setup and migrate move the states, and write their pointers with the key"

    def configure(self) -> str:
        # The provider is in the bucket already, and no registry may be contacted.
        settings = (self.clone / ".plumb/deployment.toml").read_text().partition("[[provider_sources]]")[0]
        table = '[repositories."github.com/acme/infra"]\n'
        settings = settings.replace(table, f'{table}api = "http://127.0.0.1:{self.scene.github.port}"\n')
        settings = re.sub(r"(?m)^read_only.*\n", "", settings)
        for user in (ADA, GRACE):
            login = user.rpartition("/")[2]
            settings = re.sub(rf'(?s)("{user}"\].*?git_logins = )\[.*?\]', rf'\1["{login}"]', settings, count=1)
        settings += STAGES + COMMANDS % (ENDPOINT, os.environ["STAND_INS_AWS"], self.folder)
        files = {name: (self.clone / name).read_text() for name in self.shell("git", "ls-files").split()}
        assert self.modules("v1").items() <= files.items() and not self.shell("git", "status", "--porcelain")
        self.scene.github.commit(files)

        self.upload(settings)
        doctor = ("doctor", f"-remote={self.scene.remote()}", "-platform=linux_amd64")
        advice = self.plumb(*doctor, status=1)
        assert all(text in advice for text in ("[estates.ESTATE.profiles.PROFILE]", *(f'"{name}" in' for name in PROFILES))), advice
        self.upload(settings + profile_tables())
        self.plumb(*doctor)
        return "doctor names the missing profiles, and passes once deployment.toml has them"

    def run_first(self) -> str:
        for estate in ESTATES:
            status, output = self.scene.plumb("ada", estate, "submit", "-apply", "-json", "main")
            assert status == 0, output
            run = json.loads(output)["run"]
            waiting = self.approve(estate, run)
            assert not any(waiting["changes"].values()), waiting
            self.scene.wait(estate, run, "applied")
            self.assert_ran(estate, run, migrate="v1", smoke="v1")
        return "the unedited configuration has no changes in the stack, and its commands first run after an approval"

    def preview(self) -> str:
        github = self.scene.github
        github.branches["change"] = github.branches["main"]
        status, response = self.scene.pull_request(github.commit(self.modules("v2"), "change"), base="main", number=PULL_REQUEST)
        assert status == 202, response
        for estate, run in runs_by_estate(self.scene, response["runs"]).items():
            assert self.scene.wait(estate, run, "told")["changes"]["change"] == 2
            assert_only_planned(estate, run)
            self.assert_ran(estate, run)
        self.cloud.wait_until_idle()
        [comment] = [text for issue, text in github.comments.values() if issue == str(PULL_REQUEST)]
        assert all(text in comment for text in (*ESTATES, "release.sh migrate", "release.sh smoke")), comment
        return "a pull request is planned with the planning roles, and its comment names the commands"

    def fail_smoke_test(self) -> str:
        accounts.set_health(STAGING, "down")
        runs = self.push(self.modules("v2"))
        self.approve(STAGING, runs[STAGING])
        failed = self.scene.wait(STAGING, runs[STAGING], "failed")
        assert "The app is down." in failed["text"] and deployed_release(STAGING) == "v2", failed["text"]
        self.assert_ran(STAGING, runs[STAGING], migrate="v1", smoke="v2")
        assert_written_by_apply_roles(STAGING, runs[STAGING])
        self.assert_production_waits(runs[PRODUCTION], "v1")

        accounts.set_health(STAGING, "up")
        retry = self.retry(runs[STAGING])
        self.approve(STAGING, retry)
        self.scene.wait(STAGING, retry, "applied")
        self.assert_ran(STAGING, retry, smoke="v2")
        self.finish_production(runs[PRODUCTION], "v1", "v2")
        return "staging's smoke test fails and stops production; a retry runs only that test, and the protected production follows"

    def kill_commands(self) -> str:
        runs = self.push(self.modules("v3"))
        self.kill_during("migrate", runs[STAGING])
        self.assert_production_waits(runs[PRODUCTION], "v2")
        self.assert_ran(STAGING, runs[STAGING], migrate="v2")
        assert deployed_release(STAGING) == "v2"

        second = self.retry(runs[STAGING])
        self.kill_during("smoke", second)
        self.assert_production_waits(runs[PRODUCTION], "v2")
        self.assert_ran(STAGING, second, migrate="v2", smoke="v3")

        third = self.retry(second)
        self.approve(STAGING, third)
        self.scene.wait(STAGING, third, "applied")
        self.assert_ran(STAGING, third, smoke="v3")
        self.finish_production(runs[PRODUCTION], "v2", "v3")
        for estate in ESTATES:
            assert owner(estate, "ssm").get_parameter(Name="/app/release")["Parameter"]["Version"] == 3, "one write for each release"
            self.scene.assert_settled(estate)
        return "a function is killed during each command; only a person's retry repeats that command, and nothing else runs twice"

    def borrow_role(self) -> str:
        """The role trusts the stack's whole account, so only the stack's policies keep staging out."""
        role = f"{PRODUCTION}-plan"
        owner(PRODUCTION, "iam").update_assume_role_policy(RoleName=role, PolicyDocument=accounts.trusting([f"arn:aws:iam::{ACCOUNT}:root"]))
        own, borrowed = PROFILES[STAGING].role(f"{STAGING}-plan"), PROFILES[PRODUCTION].role(role)
        head = self.scene.github.branches["main"]
        with isolation.settings(self.cloud, lambda text: text.replace(own, borrowed)):
            failed = self.scene.wait(STAGING, self.scene.submitted(STAGING, head), "failed")
            self.scene.wait(PRODUCTION, self.scene.submitted(PRODUCTION, head), "nothing_to_do")
        assert failed["code"] == "credentials" and borrowed in failed["text"], failed
        assert not [caller for caller, _ in requests_of(failed["run"]) if role in caller]
        return "a standard estate cannot use the role of a protected estate's profile"


STORY = [Team.use_terraform, Team.migrate, Team.configure, Team.run_first, Team.preview, Team.fail_smoke_test, Team.kill_commands,
         Team.borrow_role]


def run(programs: str, folder: str) -> None:
    # With `more_settings`, the scene stores the secrets that setup names.
    scene = Scene(programs, folder, {}, parameters=PARAMETERS, more_settings=lambda _: "")
    try:
        team = Team(scene)
        for step in STORY:
            scene.say(step(team))
    except Exception:
        print("\n".join(scene.cloud.logs()), flush=True)
        raise


if __name__ == "__main__":
    main(run)
