"""Hands states in gcs, azurerm and HCP Terraform from Terraform to plumb and back.

    check.py PLUMB [BACKEND...]     under `scripts/stand-ins run --servers azurite,fake-gcs,terraform`
"""

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import threading

from clouds import Azure, Cloud, Google
from front import Front, reply

sys.path.append(str(pathlib.Path(__file__).parent.parent / "pages"))
sys.path.append(str(pathlib.Path(__file__).parent.parent))
import plumb_serve
from server import Server

PLUMB = str(pathlib.Path(sys.argv[1]).resolve())
TERRAFORM = f"{os.environ['TERRAFORM_PROGRAMS']}/terraform"
NET = """
variable "cidr" { default = "old" }
resource "terraform_data" "vpc" { input = var.cidr }
output "vpc" { value = terraform_data.vpc.output }
"""
PROJECT = """
[store.dir]
path = "records"
[estates.app]
directory = "app"
[estates.net]
directory = "net"
"""
MIRROR = 'mirror = "backend"\n'
DEPLOYMENT = """
[repositories."localhost/acme/infra"]
api = "file://{root}"
[principals.ada]
estates = ["*"]
actions = ["read", "plan", "apply"]
[estates.net]
repository = "localhost/acme/infra"
approvals.required = false
variables.cidr = "served"
[estates.net.environment]
"""


class Team:
    """A repository in which `app` reads the state of `net`, and another repository that reads it too."""

    def __init__(self, folder, cloud):
        self.folder, self.cloud, self.front = folder, cloud, Front(folder, cloud.hosts)
        self.net, self.app, self.outsider = folder / "repository/net", folder / "repository/app", folder / "outsider"
        reader = f'data "terraform_remote_state" "net" {{\n{cloud.reader}\n}}\noutput "vpc" {{ value = data.terraform_remote_state.net.outputs.vpc }}\n'
        for name, text in {"repository/plumb.toml": PROJECT, "repository/.git/keep": "", "outsider/.git/keep": "",
                           "repository/app/main.tf": reader, "outsider/main.tf": reader}.items():
            self.write(name, text)
        self.configure(cloud.block)

    def write(self, name, text):
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / name).write_text(text)

    def configure(self, block):
        self.write("repository/net/main.tf", f"terraform {{\n{block}\n}}\n{NET}")

    def environment(self, program, env):
        credentials = self.cloud.plumb if program == PLUMB else self.cloud.terraform
        return {"PATH": os.environ["PATH"], "HOME": str(self.folder), "USER": "ada", "NO_COLOR": "1", "CHECKPOINT_DISABLE": "1",
                "TF_CLI_ARGS": "" if program == PLUMB else "-no-color", **self.front.environment, **credentials, **(env or {})}

    def start(self, program, *arguments, cwd=None, env=None):
        return subprocess.Popen([program, *arguments], cwd=cwd or self.net, env=self.environment(program, env), text=True,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def run(self, program, *arguments, code=0, says="", **options):
        process = self.start(program, *arguments, **options)
        output = " ".join(process.communicate(timeout=300)[0].replace("│", " ").split())
        assert process.returncode == code and says in output, f"{program} {arguments} exited with {process.returncode}, expected {says!r}:\n{output}"
        assert program != PLUMB or "canary" not in output, output
        return output

    def plans_nothing(self, program, cidr, **options):
        output = self.run(program, "plan", "-detailed-exitcode", f"-var=cidr={cidr}", **options)
        assert program != PLUMB or "Warning" not in output, output


def is_write_by_plumb(request):
    return "Plumbline" in request.headers.get("User-Agent", "") and (b'"lineage"' in request.body)


def is_lock(request):
    return "actions/lock" in request.target or request.headers.get("x-ms-lease-action") == "acquire" or request.query.get("name", "").endswith(".tflock")


def is_unlock(request):
    return "actions/unlock" in request.target or request.headers.get("x-ms-lease-action") == "release" or request.method == "DELETE"


def before_the_migration(team):
    team.run(TERRAFORM, "init")
    team.run(TERRAFORM, "apply", "-auto-approve")
    team.run(PLUMB, "init")
    team.plans_nothing(PLUMB, "old")
    team.run(PLUMB, "apply", "-auto-approve", code=1, says="plumb migrate")
    team.run(PLUMB, "plan", cwd=team.outsider, says='vpc = "old"')

    team.run(PLUMB, "output", env=team.cloud.denied, code=1, says="could not be read")
    team.write("wrong/main.tf", f"terraform {{\n{team.cloud.missing}\n}}\n")
    team.run(PLUMB, "output", cwd=team.folder / "wrong", code=1, says="could not be read")
    return "plumb plans Terraform's state unchanged, and takes no denied or missing place for an empty state"


def locks(team):
    terraform = team.start(TERRAFORM, "apply", "-var=cidr=waiting")
    assert any("Only 'yes' will be accepted" in line for line in terraform.stdout)
    team.run(PLUMB, "migrate", code=1, says="is locked by")
    for status in (403, 503):
        team.front.intercept = lambda request, status=status: reply(status) if is_lock(request) else None
        team.run(PLUMB, "migrate", code=1, says="is locked by")
    terraform.communicate("no\n")

    # plumb is killed while it holds the lock, just before its write arrives.
    arrived, killed = threading.Event(), threading.Event()

    def hold(request):
        if is_write_by_plumb(request):
            arrived.set()
            killed.wait()
            return reply(503)

    team.front.intercept = hold
    plumb = team.start(PLUMB, "migrate")
    while not arrived.wait(0.1):
        assert plumb.poll() is None, plumb.stdout.read()
    plumb.kill()
    plumb.communicate()
    team.front.intercept = lambda request: None
    killed.set()
    team.run(TERRAFORM, "plan", code=1, says="Error acquiring the state lock")
    [lock] = re.findall(r"`terraform force-unlock (\S+)`", team.run(PLUMB, "migrate", code=1))
    team.run(TERRAFORM, "force-unlock", "-force", lock)
    return "each program's lock stops the other, and Terraform removes the lock of a killed plumb"


def after_the_migration(team):
    team.run(PLUMB, "migrate", says="points to the records")
    team.run(TERRAFORM, "state", "list", says="plumbline_records")
    team.run(PLUMB, "apply", "-auto-approve", "-var=cidr=new")
    # A fresh checkout lacks what `terraform init` has saved and selected.
    (team.net / ".terraform").rename(team.folder / "initialized")
    team.plans_nothing(PLUMB, "new")
    shutil.rmtree(team.net / ".terraform", ignore_errors=True)
    (team.folder / "initialized").rename(team.net / ".terraform")
    team.run(PLUMB, "plan", cwd=team.app, says='vpc = "new"')
    team.run(PLUMB, "plan", cwd=team.outsider, says='vpc = "new"')

    failures = [reply(503)]
    team.front.intercept = lambda request: failures.pop() if failures and is_unlock(request) else None
    assert "Warning" not in team.run(PLUMB, "apply", "-auto-approve", "-var=cidr=mirrored")
    assert not failures
    team.run(TERRAFORM, "output", "-raw", "vpc", says="mirrored")
    team.run(PLUMB, "plan", cwd=team.outsider, says='vpc = "mirrored"')
    if isinstance(team.cloud, Google):
        # Without its prefix the backend is valid, but leads to another object.
        (team.net / ".terraform").rename(team.folder / "initialized")
        team.configure(re.sub("prefix.*", "", team.cloud.block))
        assert "was not checked" in team.run(PLUMB, "apply", "-auto-approve", code=1, says='"prefix" is missing')
        other = {"version": 4, "serial": 1, "lineage": "other", "outputs": {"vpc": {"value": "other", "type": "string"}}}
        team.front.intercept = lambda request: reply(200, other) if "/o/default.tfstate" in request.target else None
        team.run(PLUMB, "plan", code=1, says="Backend configuration changed")
        team.front.intercept = lambda request: None
        team.configure(team.cloud.block)
        shutil.rmtree(team.net / ".terraform", ignore_errors=True)
        (team.folder / "initialized").rename(team.net / ".terraform")
    return "after migrate and apply, readers get the records or the mirror"


def in_the_service(team):
    root = team.net.parent
    for command in (["init", "-qb", "main"], ["add", "plumb.toml", "net/main.tf", "app/main.tf"], ["commit", "-qm", "Add the estates"]):
        subprocess.run(["git", "-c", "user.name=Ada", "-c", "user.email=ada@example.com", *command], cwd=root, check=True)
    environment = {**team.cloud.plumb, **team.cloud.deployed, "HTTPS_PROXY": team.front.environment["HTTPS_PROXY"]}
    settings = DEPLOYMENT.format(root=root) + "".join(f"{name} = {json.dumps(value)}\n" for name, value in environment.items())
    team.write("repository/.plumb/serve/deployment.toml", settings)
    with plumb_serve.running(PLUMB, root, team.environment(PLUMB, dict.fromkeys(environment, ""))) as running:
        server = Server(root, running.address)
        server.wait_for(server.submit("net"), "applied")
    team.run(TERRAFORM, "output", "-raw", "vpc", says="served")
    if isinstance(team.cloud, Google):
        requests, outside = [], team.folder / "outside"
        outside.write_text("outside-canary")
        federated = {"type": "external_account", "audience": "a", "subject_token_type": "t", "token_url": "https://oauth.gcp.test/token",
                     "credential_source": {"file": str(outside)}}
        team.configure(team.cloud.block.replace("{", f"{{\ncredentials = {json.dumps(json.dumps(federated))}", 1))
        subprocess.run(["git", "-c", "user.name=Ada", "-c", "user.email=ada@example.com", "commit", "-qam", "Federate"], cwd=root, check=True)
        team.front.intercept = requests.append
        team.run(PLUMB, "doctor", cwd=root, env=team.cloud.deployed, says="cannot come from a commit")
        assert not any(b"outside-canary" in request.body for request in requests)
        team.front.intercept = lambda request: None
        team.configure(team.cloud.block)
    return "a run of plumb serve updates the mirror, with credentials from the estate's environment"


def the_way_back(team):
    team.run(PLUMB, "apply", "-auto-approve", "-var=cidr=last")
    team.run(PLUMB, "migrate", "-back")
    team.plans_nothing(TERRAFORM, "last")
    team.run(PLUMB, "plan", cwd=team.outsider, says='vpc = "last"')
    return "after migrate -back, Terraform plans no changes"


def a_new_estate(team):
    block = team.cloud.block.replace("team/net", "team/new")
    for checkout in ("first", "second"):
        for name, text in {".git/keep": "", "plumb.toml": PROJECT + MIRROR, "net/main.tf": f"terraform {{\n{block}\n}}\n{NET}"}.items():
            team.write(f"{checkout}/{name}", text)
    assert "Warning" not in team.run(PLUMB, "apply", "-auto-approve", "-new-estate", cwd=team.folder / "first/net")
    team.run(PLUMB, "migrate", cwd=team.folder / "second/net", code=1, says="was handed over")
    team.front.intercept = lambda request: reply(404 if "alt" in request.query else 200, {}) if "team%2Fnew" in request.target else None
    team.run(PLUMB, "apply", "-auto-approve", "-var=cidr=new", cwd=team.folder / "first/net", code=1, says="is not there")
    team.front.intercept = lambda request: None
    return "a new estate's mirror has a pointer, and is not created a second time"


def workspaces(team):
    shutil.rmtree(team.net / ".terraform")
    team.configure(team.cloud.several)
    dev = {"env": {"TF_WORKSPACE": "dev"}}
    team.run(TERRAFORM, "init", **dev)
    team.run(TERRAFORM, "apply", "-auto-approve", "-var=cidr=dev", **dev)
    listed = set(team.run(PLUMB, "workspace", "list").split()) - {"*", "default", "live"}
    assert listed == {"dev"}, listed
    team.run(PLUMB, "migrate", says="points to the records", **dev)
    team.plans_nothing(PLUMB, "dev", **dev)
    if isinstance(team.cloud, Cloud):
        team.write("repository/net/name.tf", "locals { name = terraform.workspace }")
        team.plans_nothing(PLUMB, "dev", **dev)
        workspace = team.cloud.hosts["hcp.test"].workspaces["app-dev"]
        workspace.execution_mode = "remote"
        team.run(PLUMB, "plan", says='give it the value "app-dev"', **dev)
        workspace.execution_mode = "local"
    team.run(TERRAFORM, "apply", "-auto-approve", "-var=cidr=terraform", **dev)
    team.run(PLUMB, "plan", code=1, says="Terraform has changed the state", **dev)
    return "another workspace is listed and migrated, and a later apply by Terraform is noticed"


for kind in (Google, Azure, Cloud):
    if kind.name in (sys.argv[2:] or [kind.name]):
        with tempfile.TemporaryDirectory() as scratch:
            team = Team(pathlib.Path(scratch), kind(pathlib.Path(scratch)))
            checks = [before_the_migration, locks, after_the_migration, in_the_service, the_way_back, workspaces]
            for check in [*checks, a_new_estate] if kind is Google else checks:
                print(f"ok: {kind.name}: {check(team)}", flush=True)
