"""What goes wrong, or otherwise than planned: each case has an estate of its own, and ends as a user would expect."""

import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tarfile

import credentials
import hosts
import isolation
import lambda_devices
import layers
import logs
import long_runner
import team
import trial
import units
import uploads
import waits
from cloud import ADMINISTRATOR, ENDPOINT, PATIENCE, REGION, client, until
from scene import ANSWER, APPLY_TIMEOUT, DEFAULT, FAST, FORBIDDEN, HEADER, MENTIONED, OBJECTION

ONE = """
resource "test_thing" "one" {
  name = "one"
  size = %d
}
"""


def chain(*seconds, size=1):
    """Things of which each waits for the one before, and takes this long."""
    return "".join(f"""
resource "test_thing" "link_{n}" {{
  name    = "link {n}"
  size    = {size}
  slow_ms = {time * 1000}
  tags    = {{ before = {f'test_thing.link_{n - 1}.id' if n else '"nothing"'} }}
}}
""" for n, time in enumerate(seconds))


# After a call of this many seconds, its invocation starts no other.
ENDS_INVOCATION = APPLY_TIMEOUT // 3 + 1

SECRETS = f"""
variable "password" {{
  sensitive = true
}}

variable "token" {{
  default   = "{DEFAULT}"
  sensitive = true
}}

resource "test_thing" "keeper" {{
  name   = "keeper"
  size   = 1
  secret = var.password
  tags   = {{ plain = "seen", hidden = var.token }}
}}

output "password" {{
  value     = var.password
  sensitive = true
}}
"""

UNKNOWN = f"""
variable "mentioned" {{
  default   = "{MENTIONED}"
  sensitive = true
}}

data "test_thing" "unknown" {{
  name = var.mentioned
}}
"""


def forks(scene, estate):
    """A fork's pull request plans nothing; one of the repository itself plans, and its comment is kept up to date."""
    scene.github.branches["change"] = scene.commit(estate, "", "next")
    status, said = scene.plumb("ada", estate, "submit", "-follow", "next")
    assert status == 0, said
    words = scene.github.commit({"README.md": "Words."}, "change")
    [run] = scene.pull_request(words, base="next")[1]["runs"]
    assert scene.wait(estate, run, "nothing_to_do")["code"] == "untouched"
    assert "not affected" in scene.reported(words, estate, "success")
    sha = scene.commit(estate, ONE % 1, "change")
    status, said = scene.plumb("ada", estate, "submit", "-follow", "-apply", "change")
    assert status == 1 and "is not on the estate's branch next" in said, said
    status, found = scene.pull_request(sha, base="next", source="mallory/infra")
    assert status == 200 and found["runs"] == [] and "fork" in found["reason"], (status, found)
    status, found = scene.pull_request(sha, base="next")
    assert status == 202, (status, found)
    [run] = found["runs"]
    ended = scene.wait(estate, run, "told")
    assert ended["mode"] == "plan" and ended["changes"]["add"] == 1, ended

    def comments(word):
        texts = [text for issue, text in scene.github.comments.values() if issue == "7" and f"[`{estate}`]" in text]
        return texts if any(word in text for text in texts) else None

    [comment] = until("a comment", lambda: comments("1 to add"))
    assert "test_thing.one" in comment and run in comment, comment
    again = scene.commit(estate, ONE % 1 + (ONE % 1).replace("one", "two"), "change")
    status, found = scene.pull_request(again, base="next", action="synchronize")
    assert status == 202, (status, found)
    [comment] = until("the comment brought up to date", lambda: comments("2 to add"))
    status, stranger = scene.comment(1, "mallory", "plumb plan")
    assert status == 200 and stranger["runs"] == [], (status, stranger)
    status, asked = scene.comment(2, "ada", "Once more, please:\n\nplumb plan\n")
    assert status == 202 and len(asked["runs"]) == 1 and asked["runs"] != found["runs"], (status, asked)
    ended = scene.wait(estate, asked["runs"][0], "told")
    assert ended["mode"] == "plan" and ended["changes"]["add"] == 2, ended
    [comment] = until("the comment of the plan that was asked for", lambda: comments(asked["runs"][0]))
    assert scene.comment(3, "ada", "plumb help")[0] in (200, 202)
    until("the reply to a request for help", lambda: [text for _, text in scene.github.comments.values() if "plumb help" in text])
    assert not scene.things(estate), "a pull request changes nothing"
    return "a fork's pull request plans nothing; the repository's own is planned, once more by a comment, and its one comment is kept up to date"


def used_module(scene, estate):
    """A push changes nothing but a module, which the estate's paths do not name."""
    scene.github.commit({"modules/used/main.tf": ""}, estate)
    run, _ = scene.pushed(estate, 'module "used" {\n  source = "../modules/used"\n}\n')
    scene.wait(estate, run, "nothing_to_do")
    sha = scene.github.commit({"modules/unused/main.tf": ""}, estate)
    assert scene.push("modules/unused", sha, branch=estate)[1]["runs"] == []
    sha = scene.github.commit({"modules/used/main.tf": 'resource "terraform_data" "a" {}\n'}, estate)
    [run] = scene.push("modules/used", sha, branch=estate)[1]["runs"]
    scene.wait(estate, scene.approve(scene.wait(estate, run, "waiting_for_approval")), "applied")
    return "a push to a module plans the estate that uses it, and no other"


@contextlib.contextmanager
def applying_locally(scene, estate, configuration):
    """An administrator runs `plumb apply` on the stack's bucket, which the board does not know. Waits for its success."""
    place = scene.folder / f"local-{estate}"
    place.mkdir()
    (place / "main.tf").write_text(HEADER % scene.world(estate) + configuration)
    (place / "plumb.toml").write_text(f'[store.s3]\nbucket = "{scene.cloud.bucket}"\n[plans]\nhmac_key = "{scene.cloud.outputs["PlanKey"]}"\n'
                                      f'[estates.{estate}]\ndirectory = "."\n')
    environment = {
        "HOME": str(place), "PATH": os.environ["PATH"], "TF_CLI_CONFIG_FILE": str(scene.folder / "locking" / "cli.tfrc"),
        "AWS_ACCESS_KEY_ID": ADMINISTRATOR[0], "AWS_SECRET_ACCESS_KEY": ADMINISTRATOR[1], "AWS_REGION": REGION,
        "AWS_ENDPOINT_URL": ENDPOINT, "AWS_EC2_METADATA_DISABLED": "true", "PLUMB": str(scene.programs / "plumb"),
    }
    process = subprocess.Popen('"$PLUMB" init && exec "$PLUMB" apply -auto-approve', shell=True, cwd=place, env=environment, text=True,
                               stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    try:
        yield process
    except BaseException:
        process.kill()
        raise
    output, _ = process.communicate(timeout=PATIENCE)
    assert process.returncode == 0, output


def only_applied_run(scene, estate):
    [journal] = scene.cloud.objects(f"records/{estate}/j/").values()
    return json.loads(journal)["run"]


def planned_again(scene, estate, *earlier):
    """The run that the board starts by itself after these, once it waits for an approval."""
    def others():
        runs = scene.cloud.ask("GET", f"/runs?estate={estate}", keys=scene.keys["grace"])[1]["runs"]
        return {run["run"] for run in runs} - set(earlier)

    [run] = until(f"{estate}: the next run", others, pause=1)
    return scene.wait(estate, run, "waiting_for_approval")


def stale(scene, estate):
    """While a plan waits, another one is applied to the same records."""
    waiting, other = scene.planned(estate, ONE % 2)
    with applying_locally(scene, estate, ONE % 1):
        pass
    rejected = scene.wait(estate, scene.approve(waiting), "rejected")
    assert rejected["code"] == "stale", rejected
    assert "test_thing.one" in rejected["text"] and only_applied_run(scene, estate) in rejected["text"], rejected["text"]

    planned_again(scene, estate, rejected["run"])
    asked = ("pending", "Waiting for approval: 0 to add, 1 to change, 0 to destroy")
    until(f"{estate}: the status of the next plan", lambda: scene.status_of(other, estate) == asked)
    states = {state for state, _ in scene.github.statuses_of(other)[f"plumbline/{estate}"]}
    assert "success" not in states, states
    assert scene.things(estate)["one"][1]["size"] == 1, "the refused plan has changed nothing"
    return "a plan whose records moved while it waited is rejected as stale, naming the record and the run"


def drifted(scene, estate):
    """While a plan waits, somebody changes the thing that it changes."""
    scene.apply(estate, ONE % 1)
    waiting, sha = scene.planned(estate, ONE % 2)
    scene.meddle(estate, "one", size=64)
    rejected = scene.wait(estate, scene.approve(waiting), "rejected")
    assert rejected["code"] == "drifted", rejected
    assert "size" in rejected["text"] and "64" in rejected["text"], rejected["text"]
    assert scene.reported(sha, estate, "failure").startswith("Failed (drifted)")
    assert scene.things(estate)["one"][1]["size"] == 64, "the refused plan has changed nothing"
    return "a plan whose thing was changed while it waited is rejected as drifted, naming the attribute"


def four_invocations(scene, estate):
    """The plan is expected to fit into one invocation, but its calls take far longer than their estimates."""
    waiting, sha = scene.planned(estate, chain(*[ENDS_INVOCATION] * 3, 0))
    run = scene.approve(waiting)
    applied = scene.wait(estate, run, "applied")
    assert long_runner.runners(applied, "apply") == ["lambda"], applied
    attempts = scene.cloud.visited(run).count("Apply")
    assert attempts >= 4, scene.cloud.visited(run)
    assert len(scene.things(estate)) == 4
    created = [call["object"] for call in scene.calls(estate) if (call["call"], call["phase"]) == ("create", "started")]
    assert len(created) == len(set(created)), "something was made twice"
    scene.reported(sha, estate, "success")
    return f"an apply that needs more time than an invocation has goes on in the next one ({attempts} of them)"


def killed(scene, estate):
    """The second invocation is killed while it creates something."""
    waiting, _ = scene.planned(estate, chain(ENDS_INVOCATION, 0, 0))
    with scene.holding(estate, "link 1"):
        run = scene.approve(waiting)
        until(f"{estate}: a create in flight", lambda: "link 1" in scene.things(estate))
        [transaction] = scene.cloud.objects(f"records/{estate}/t/").values()
        assert json.loads(transaction)["attempt"] >= 2, transaction
        provider = scene.calls(estate)[-1]["pid"]
        status = pathlib.Path(f"/proc/{provider}/status").read_text()
        [function] = [int(line.split()[1]) for line in status.splitlines() if line.startswith("PPid:")]
        os.kill(function, signal.SIGKILL)
        until(f"{estate}: the end of the provider whose function was killed", lambda: not pathlib.Path(f"/proc/{provider}").exists())
    scene.wait(estate, run, "applied")
    visited = scene.cloud.visited(run)
    assert "WaitToApply" in visited and visited.count("Apply") >= 3, visited
    created = [thing["name"] for _, thing in scene.things(estate).values()]
    assert len(created) == 3 == len(list((scene.world(estate) / "test_thing").glob("*.json"))), created
    return "an apply that was killed in its second invocation is gone on with; nothing is lost, nothing is made twice"


def at_work(scene, estate):
    """A plan is approved while another one of the same things is being applied."""
    waiting, _ = scene.planned(estate, chain(0, 0, size=2))
    with applying_locally(scene, estate, chain(0, 0)) as local, scene.holding(estate, "link 0"):
        until(f"{estate}: a create", lambda: scene.things(estate) or local.poll() is not None)
        assert local.poll() is None, local.communicate()
        run = scene.approve(waiting)
        until(f"{estate}: the wait of the second plan", lambda: "WaitToValidate" in scene.cloud.visited(run), pause=1)
    rejected = scene.wait(estate, run, "rejected")
    assert rejected["code"] == "stale" and only_applied_run(scene, estate) in rejected["text"], rejected
    assert {thing["size"] for _, thing in scene.things(estate).values()} == {1}, "the refused plan has changed nothing"
    again = planned_again(scene, estate, run)
    assert (again["changes"]["add"], again["changes"]["change"]) == (0, 2), again
    return "a plan that is approved while another one works on the same things waits for that, is then stale, and is made again"


def no_descriptors(scene, estate):
    """Bash skips the loop and exits with 0."""
    if not lambda_devices.launcher():
        return "not tested, because this machine allows no mount namespace"
    waiting, _ = scene.planned(estate, """
resource "terraform_data" "migration" {
  provisioner "local-exec" {
    interpreter = ["bash", "-c"]
    command     = "while read -r file; do cat $file; done < <(ls); echo done"
  }
}
""")
    failed = scene.wait(estate, scene.approve(waiting), "failed")
    assert "Lambda has no /dev/fd" in " ".join(failed["text"].split()), failed
    return "a script that needs /dev/fd fails its run with that cause"


def failing_provider(scene, estate):
    """The provider refuses; what it made is recorded, and the mended configuration goes on from there."""
    broken = ONE % 1 + """
resource "test_thing" "broken" {
  name    = "broken"
  fail_on = "create"
}

resource "test_thing" "after" {
  name = "after"
  tags = { before = test_thing.broken.id }
}
"""
    waiting, sha = scene.planned(estate, broken)
    failed = scene.wait(estate, scene.approve(waiting), "failed")
    assert failed["code"] == "apply" and "The world refuses to create it" in failed["text"], failed
    assert scene.reported(sha, estate, "failure").startswith("Failed (apply)")
    assert set(scene.things(estate)) == {"one"}, scene.things(estate)
    scene.assert_settled(estate)
    waiting, _ = scene.planned(estate, broken.replace('fail_on = "create"', ""))
    assert waiting["changes"]["add"] == 2, waiting
    scene.wait(estate, scene.approve(waiting), "applied")
    assert set(scene.things(estate)) == {"one", "broken", "after"}
    return "a provider that refuses fails the run with its words; what was made is recorded, and a mended push makes the rest"


def decisions(scene, estate):
    """What people and newer pushes do to what waits."""
    first, sha = scene.planned(estate, ONE % 1)
    status, found = scene.decide(estate, first["run"], first["plan_digest"], decision="reject")
    assert status == 202, (status, found)
    scene.wait(estate, first["run"], "declined")
    assert scene.reported(sha, estate, "failure").startswith("Declined")
    status, found = scene.decide(estate, first["run"], first["plan_digest"])
    assert status == 409, (status, found)

    older, sha = scene.planned(estate, ONE % 2)
    newer, _ = scene.planned(estate, ONE % 3)
    scene.wait(estate, older["run"], "superseded")
    scene.reported(sha, estate, "failure")
    status, found = scene.cloud.ask("POST", f"/runs/{newer['run']}/cancel", {"estate": estate}, keys=scene.keys["grace"])
    assert status == 202, (status, found)
    scene.wait(estate, newer["run"], "cancelled")
    assert not scene.things(estate), "nothing of that was applied"

    body = {"estate": estate, "run": first["run"], "plan_digest": first["plan_digest"]}
    status, found = scene.cloud.ask("POST", f"/plans/{first['plan']}/apply", body, keys=scene.keys["grace"])
    assert status == 409 and "can never be applied" in found["error"], (status, found)

    # A cancellation does not revoke the plan.
    body = {"estate": estate, "run": newer["run"], "plan_digest": newer["plan_digest"]}
    status, found = scene.cloud.ask("POST", f"/plans/{newer['plan']}/apply", body, keys=scene.keys["ada"])
    assert status == 403, (status, found)
    status, found = scene.cloud.ask("POST", f"/plans/{newer['plan']}/apply", body, keys=scene.keys["grace"])
    assert status == 409 and "whose run was declined" in found["error"], "the hold is newer than the plan, so it is shown once"
    status, found = scene.cloud.ask("POST", f"/plans/{newer['plan']}/apply", body, keys=scene.keys["grace"])
    assert status == 202, (status, found)
    scene.wait(estate, found["run"], "applied")
    visited = scene.cloud.visited(found["run"])
    assert visited[:4] == ["Begin", "BeginJob", "JobAnswer", "Validate"], visited
    assert scene.things(estate)["one"][1]["size"] == 3
    return "what waits is declined, superseded or cancelled; a plan that an earlier run made is applied by request"


def unattended(scene, estate):
    """An estate whose policy asks nobody."""
    run, sha = scene.pushed(estate, ONE % 1)
    scene.wait(estate, run, "applied")
    assert not scene.cloud.has_asked(run)
    warmed = logs.logged(scene, logs.OUTCOME, step="warm", estate=estate)
    assert [event["answer"] for event in warmed] == ["success", "success"], warmed
    run, again = scene.pushed(estate, ONE % 1 + "# A comment.\n")
    scene.wait(estate, run, "nothing_to_do")
    assert scene.reported(again, estate, "success") == "No changes"
    run, _ = scene.pushed(estate, 'resource "test_thing" "one" {\n')
    failed = scene.wait(estate, run, "failed")
    assert failed["code"] == "configuration" and "main.tf" in failed["text"], failed
    return "an estate that asks nobody is applied at once; a push without changes, and one with a mistake, say so"


def secrets(scene, estate):
    """Secrets of variables and of the provider are used, and told to nobody."""
    scene.apply(estate, SECRETS)
    keeper = scene.things(estate)["keeper"][1]
    assert keeper["tags"]["hidden"] == DEFAULT, keeper
    scene.meddle(estate, "keeper", secret=ANSWER)
    waiting, _ = scene.planned(estate, SECRETS.replace("size   = 1", "size   = 2"))
    assert "(sensitive value)" in waiting["text"] or "sensitive" in waiting["text"], waiting["text"]
    scene.wait(estate, scene.approve(waiting), "applied")
    run, _ = scene.pushed(estate, SECRETS + UNKNOWN)
    failed = scene.wait(estate, run, "failed")
    assert "No thing is named" in failed["text"], failed
    return "secrets of variables, of the provider's answers and of its errors are used and told to nobody"


def policies(scene, estate):
    """A policy of the deployment that objects, and one that lets a plan through."""
    run, sha = scene.pushed(estate, ONE % FORBIDDEN)
    rejected = scene.wait(estate, run, "rejected")
    assert rejected["code"] == "policy" and OBJECTION in rejected["text"], rejected
    assert scene.reported(sha, estate, "failure").startswith("Failed (policy)")
    assert not scene.cloud.has_asked(run), scene.cloud.visited(run)
    assert "plan_digest" not in rejected and not scene.stored_plans(estate), "the plan is not kept"
    status, found = scene.decide(estate, run, "0" * 64)
    assert status == 409, (status, found)
    previewed = scene.wait(estate, scene.submitted(estate, sha), "rejected")
    assert previewed["code"] == "policy" and OBJECTION in previewed["text"], previewed
    assert not scene.things(estate)
    scene.apply(estate, ONE % 1)
    assert scene.things(estate)["one"][1]["size"] == 1
    return "what a mandatory policy objects to is rejected before anybody is asked, and its plan is not kept; all else goes on"


def uploaded(scene, estate):
    """A pipeline sends the files itself."""
    files, bundle = scene.folder / "pipeline", scene.folder / "bundle.tar.gz"
    (files / estate).mkdir(parents=True)
    committed = scene.github.commits[scene.commit(estate, ONE % 1)]
    for name in ("plumb.toml", f"{estate}/main.tf", f"{estate}/.terraform.lock.hcl"):
        (files / name).write_text(committed[name].replace("size = 1", "size = 5"))
    # This does not fit into a Lambda event.
    (files / estate / "function.zip").write_bytes(os.urandom(7 << 20))
    with tarfile.open(bundle, "w:gz") as tar:
        tar.add(files, ".")
    status, said = scene.plumb("ada", estate, "submit", f"-bundle={bundle}", "-apply", "-json")
    assert status == 0, said
    run = scene.wait(estate, json.loads(said)["run"], "waiting_for_approval")["run"]
    status, said = scene.plumb("grace", estate, "apply", f"-remote={scene.remote()}", run, answer="yes\n")
    assert status == 0 and "1 to add" in said and "Apply complete" in said, said
    assert scene.things(estate)["one"][1]["size"] == 5
    uploads.check_request(scene, estate, bundle.read_bytes())
    return "a bundle that plumb submit sends to the bucket is planned, and applied by plumb apply -remote; nothing can replace it"


def as_app(scene, estate):
    """A repository that has a GitHub App, and no token."""
    sha = scene.commit(estate, ONE % 1)
    status, said = scene.plumb("ada", estate, "submit", "-follow", sha)
    assert status == 0 and "1 to add" in said, said
    scene.reported(sha, f"{estate}/plan", "success")
    return "a GitHub App fetches a commit and sets its status"


def rate_limited(scene, estate):
    """GitHub refuses a status with its secondary rate limit."""
    waiting, sha = scene.planned(estate, ONE % 1)
    scene.reported(sha, estate, "pending")
    scene.github.limited[f"plumbline/{estate}"] = 1
    run = scene.approve(waiting)
    scene.reported(sha, estate, "success")
    assert "WaitForHost" in scene.cloud.visited(run), scene.cloud.visited(run)
    return "a status that GitHub refuses for a while is sent again"


def mirrored(scene, estate):
    """An estate without a lock file needs a provider that the bucket lacks."""
    source = scene.folder / "mirror" / "registry.terraform.io"
    shutil.copytree(source / "plumbline", source / "acme")
    configuration = HEADER.replace("plumbline/test", "acme/test") % scene.world(estate) + ONE % 1
    sha = scene.github.commit({"plumb.toml": f'[estates.{estate}]\ndirectory = "{estate}"\n', f"{estate}/main.tf": configuration}, estate)
    scene.wait(estate, scene.submitted(estate, sha), "told")
    assert scene.cloud.keys("providers/~previews/") and not scene.cloud.keys("providers/registry.terraform.io/acme/")
    [run] = scene.push(estate, sha, branch=estate)[1]["runs"]
    scene.wait(estate, scene.approve(scene.wait(estate, run, "waiting_for_approval")), "applied")
    assert scene.cloud.keys("providers/registry.terraform.io/acme/")
    # A package is uploaded in chunks, with its checksum at the end, and a record in one piece.
    for key in (*scene.cloud.keys("providers/registry.terraform.io/acme/"), f"runs/{estate}/{run}/state"):
        assert "ChecksumCRC32" in scene.cloud.s3.head_object(Bucket=scene.cloud.bucket, Key=key, ChecksumMode="ENABLED"), key
    return "fetch mirrors a provider, and keeps what a preview asked for apart"


def scheduled(scene, estate):
    """An estate has a drift schedule of its own, and somebody acknowledges what the check finds."""
    cloud, grace = scene.cloud, scene.keys["grace"]
    scene.apply(estate, ONE % 1)
    scene.create_branches()
    scene.meddle(estate, "one", size=64)
    tick = client("scheduler").get_schedule(Name=cloud.resources["EstateSchedules"])["Target"]["Input"]
    table = f"[estates.{estate}]\n"

    def findings():
        return cloud.ask("GET", f"/estates/{estate}/drift", keys=grace)[1].get("findings")

    def reverts():
        return [run["run"] for run in cloud.ask("GET", f"/runs?estate={estate}", keys=grace)[1]["runs"] if run["author"] == "automatic-revert"]

    with isolation.settings(cloud, lambda text: text.replace(table, table + 'schedule = "cron(0 6 1 1 ? *)"\n')):
        cloud.invoke("Api", json.loads(tick.replace("<aws.scheduler.scheduled-time>", "2026-01-01T06:00:00Z")))
        [finding] = until(f"{estate}: a finding", findings, pause=1)
    assert (finding["address"], finding["attribute"]) == ("test_thing.one", "size"), finding
    body = {"fingerprint": finding["fingerprint"], "reason": "A load test", "days": 1}
    status, found = cloud.ask("POST", f"/estates/{estate}/findings/{finding['id']}/acknowledge", body, keys=grace)
    assert status == 200 and findings()[0]["acknowledgement"]["reason"] == "A load test", (status, found)

    scene.meddle(estate, "one", size=65)
    with isolation.settings(cloud, lambda text: text.replace(table, table + 'schedule = "cron(0 6 2 1 ? *)"\nauto_revert = true\n')):
        cloud.invoke("Api", json.loads(tick.replace("<aws.scheduler.scheduled-time>", "2026-01-02T06:00:00Z")))
        [revert] = until(f"{estate}: an automatic revert", reverts, pause=1)
        scene.wait(estate, revert, "applied")
    assert scene.things(estate)["one"][1]["size"] == 1 and not cloud.has_asked(revert)
    return "an estate's own schedule starts a drift check, whose finding is acknowledged; the next one is reverted automatically"


def named_like_a_folder(scene, estate):
    """The estate's artifacts share a folder with the source archives."""
    scene.apply(estate, ONE % 1)
    return "an estate that is named like a folder of the bucket is planned and applied"


def confined(scene, estate):
    """A configuration looks for the function's credentials and its runtime API, and leaves a file in HOME."""
    run, _ = scene.pushed(estate, 'output "o" {\n  value = filebase64("/proc/self/environ")\n}\n')
    failed = scene.wait(estate, run, "failed")
    assert "outside the repository" in " ".join(failed["text"].split()), failed
    command = 'test -z "$AWS_LAMBDA_RUNTIME_API" && test -d "$HOME" && test ! -e "$HOME/left" && touch "$HOME/left"'
    for number in (1, 2):
        scene.apply(estate, f'resource "terraform_data" "a{number}" {{\n  provisioner "local-exec" {{\n    command = {json.dumps(command)}\n  }}\n}}\n')
    return "file functions stay in the source archive; children get no runtime API, and an empty HOME"


def lacking(scene, estate):
    """This machine has git and python3, and Lambda does not."""
    waiting, _ = scene.planned(estate, 'resource "terraform_data" "a" {\n  provisioner "local-exec" { command = "git --version || python3 -V" }\n}\n')
    failed = scene.wait(estate, scene.approve(waiting), "failed")
    assert "List it under [tools]" in failed["text"], failed
    return "a program that Lambda lacks fails the run, whose error points to [tools]"


def unconfigured(scene, _estate):
    """A rate schedule fires when the stack is created, before deployment.toml can be uploaded."""
    before = len(scene.cloud.executions())
    with isolation.settings(scene.cloud, lambda _: None):
        scene.cloud.invoke("Api", {"source": "aws.scheduler", "time": "2026-01-01T00:00:00Z"})
    assert len(scene.cloud.executions()) == before
    return "a drift scan that is due before deployment.toml exists is skipped without an error"


CASES = {
    "pull": (forks, 'branch = "next"\n'),
    "module": (used_module, ""),
    "hosts": (hosts.unreliable, hosts.SETTINGS),
    "stale": (stale, ""),
    "drifted": (drifted, ""),
    "four": (four_invocations, ""),
    "killed": (killed, ""),
    "busy": (at_work, ""),
    "failing": (failing_provider, ""),
    "descriptors": (no_descriptors, ""),
    "decisions": (decisions, ""),
    "unattended": (unattended, "approvals = { required = false }\n"),
    "secrets": (secrets, ""),
    "credentials": (credentials.given, credentials.SETTINGS),
    "denied": (credentials.denied, 'environment.API_TOKEN = { secret = "apply/denied" }\n'),
    "uploaded": (uploaded, ""),
    "app": (as_app, 'repository = "github.example.com/acme/infra"\n'),
    "overrun": (long_runner.overrun, "durations = {}\n"),
    "whole": (long_runner.whole_plan, 'durations = { test_thing = "10m" }\n'),
    "reads": (long_runner.slow_reads, long_runner.SLOW_READS),
    "quotas": (long_runner.new_account, 'durations = { test_thing = "2h" }\n'),
    "off": (long_runner.turned_off, 'durations = { test_thing = "2h" }\n'),
    "trial": (trial.passes_and_fails, ""),
    "trial-each": (trial.each_fault, ""),
    "units": (units.chain, units.SETTINGS),
    "limited": (rate_limited, ""),
    "ordered": (team.story, None),
    "waits": (waits.story, waits.SETTINGS),
    "layers": (layers.story, layers.SETTINGS),
    "mirrored": (mirrored, f'branch = "mirrored"\n{FAST}[[provider_sources]]\ninclude = ["registry.terraform.io/acme/*"]\nmirror = "file://FOLDER/mirror"\n'),
    "scheduled": (scheduled, ""),
    "logs": (logs.story, ""),
    "bundles": (named_like_a_folder, ""),
    "confined": (confined, ""),
    "lacking": (lacking, ""),
    "unconfigured": (unconfigured, ""),
    "preview-role": (isolation.preview_role, 'branch = "preview-role"\n'),
    "plan-role": (isolation.plan_role, 'branch = "plan-role"\n'),
    "policies": (policies, 'policy = { command = ["FOLDER/policy"] }\n'),
}
