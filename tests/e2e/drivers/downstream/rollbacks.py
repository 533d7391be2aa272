"""Rollbacks across layers that the generated stories do not reach, and a push to a busy estate.

    rollbacks.py PLUMB [STORY...]
"""

import re
import subprocess
import sys
import urllib.error
from http import HTTPStatus

from cloud import held_id, in_cloud, thing
from scripted import OUTPUTS, READS_NET, TWO_LAYERS, merged, newest, reject, run_stories
from team import ENDED, WAITING, Files, Team, project
from undoing import Undoing

WARNING = "downstream of this one: app"


def output(value: str) -> str:
    return f'output "id" {{ value = {value} }}\n'


def text(team: Team, run: dict) -> str:
    return team.api(f"/runs/{run['run']}?estate={run['estate']}")["text"]


def require_approvals(team: Team) -> None:
    team.by_review = True
    team.enable(team.host.main, is_combined=True)


def partly_applied_reader(plumb: str) -> None:
    """Its applied commit is the good one, but it already holds the ID."""
    with in_cloud(plumb, TWO_LAYERS | {"net/main.tf": thing("net", "own"), "app/main.tf": thing("app", "own")}) as (team, cloud):
        undoing = Undoing(team, team.host.main, {})
        app = READS_NET + thing("app", "user", f"kind = {OUTPUTS}.id") + thing("app", "broken", 'fail_on = "create"\n depends_on = [test_thing.user]')
        team.roll_out(team.host.open({"net/new.tf": thing("net", "new") + output("test_thing.new.id"), "app/new.tf": app}, "ada"))
        undoing.roll_back()
        rollback = newest(team, "app", WAITING)
        queued = team.until("the wait of net", lambda: (run := team.runs("net")[0]).get("waiting_for") and run)
        assert queued["waiting_for"]["estate"] == "app", queued
        assert "this is a rollback" in text(team, rollback) and "on hold" not in text(team, rollback), text(team, rollback)
        reject(team, rollback)
        # No part of the rollback has been applied, so all of it is withdrawn.
        assert team.until("the end of the rollback of net", lambda: team.status(queued) in ENDED and team.status(queued)) == "superseded"
        team.until("the failed commit in app", lambda: any(run["status"] == WAITING and run["commit"]["sha"] == team.host.main for run in team.runs("app")))
        assert all(run["status"] in ENDED for run in team.runs("net")) and "net.new" in cloud.things()


def redirected_output(plumb: str) -> None:
    """The older configuration downstream uses the new object too, until the output has gone back."""
    app = READS_NET + thing("app", "user", f"tags = {{ holds = {OUTPUTS}.id }}")
    files = {"net/main.tf": thing("net", "a") + output("test_thing.a.id"), "app/main.tf": app}
    with in_cloud(plumb, TWO_LAYERS | files) as (team, _):
        net = thing("net", "a") + thing("net", "b") + output("test_thing.b.id")
        merged(team, {"net/main.tf": net, "app/new.tf": thing("app", "new")}).roll_back()
        team.approve(newest(team, "app", WAITING), "lin")
        assert WARNING in text(team, newest(team, "net", WAITING))


def entry_of_an_output(plumb: str) -> None:
    """No commit of app has added the use, so only a destroy can remove it first, as the warning says."""

    def net(*names: str) -> str:
        return "".join(thing("net", name) for name in names) + output("{" + ", ".join(f"{name} = test_thing.{name}.id" for name in names) + "}")

    app = READS_NET + thing("app", "user", f"for_each = {OUTPUTS}.id\n kind = each.value").replace("app.user", "app.${each.key}")
    with in_cloud(plumb, TWO_LAYERS | {"net/main.tf": net("a"), "app/main.tf": app}) as (team, cloud):
        write = team.write
        team.write = lambda name, text: write(name, text.replace('actions = [', 'actions = ["destroy", '))
        undoing = merged(team, {"net/main.tf": net("a", "b")})
        undoing.roll_back()
        rollback = newest(team, "net", WAITING)
        advice = re.search(rf"{WARNING}.*`plumb (.*?)`", " ".join(text(team, rollback).split()))
        assert advice, text(team, rollback)
        undoing.confirm("ada", *advice[1].replace("NAME", "app").replace("ADDRESS", 'test_thing.user["b"]').split())
        assert team.approve(newest(team, "app", WAITING), "lin") == "applied"
        team.settle(lambda: "net.b" not in cloud.things())
        assert cloud.calls()[-2:] == [("delete", "app.b"), ("delete", "net.b")], cloud.calls()
        assert cloud.things().keys() == {"net.a", "app.a"} and not team.failures(), team.failures()


def output_of_another_type(plumb: str) -> None:
    """The older configuration downstream cannot be planned until the output has gone back."""
    files = {"net/main.tf": thing("net", "a") + output("test_thing.a.id"), "app/main.tf": READS_NET + thing("app", "user", f"kind = {OUTPUTS}.id")}
    with in_cloud(plumb, TWO_LAYERS | files) as (team, cloud):
        net = thing("net", "a") + thing("net", "b") + output("[test_thing.a.id, test_thing.b.id]")
        merged(team, {"net/main.tf": net, "app/main.tf": READS_NET + thing("app", "user", f"kind = {OUTPUTS}.id[0]")}).roll_back()
        team.settle(lambda: "net.b" not in cloud.things())
        assert "net.b" not in cloud.things() and not team.failures(), team.failures()


def dependency_of_the_same_commit(plumb: str) -> None:
    files = project({"net": [], "app": []}) | {"net/main.tf": thing("net", "own"), "app/main.tf": thing("app", "own")}
    with in_cloud(plumb, files) as (team, cloud):
        undoing = merged(team, TWO_LAYERS | {"net/new.tf": thing("net", "queue"), "app/new.tf": thing("app", "user", 'kind = "net.queue"')})
        undoing.roll_back()
        undoing.confirm("lin", "rollout", "-approve", undoing.commit)
        team.settle(lambda: "net.queue" not in cloud.things())
        assert cloud.calls()[-2:] == [("delete", "app.user"), ("delete", "net.queue")], cloud.calls()
        assert not undoing.approvals, f"one command did not approve both: {undoing.approvals}"


def unfinished_follow_ups(plumb: str) -> None:
    """The runs of dns and mid for a changed output are unfinished when that output is rolled back."""
    files = project({"net": [], "dns": ["net"], "mid": ["net", "dns"], "app": ["mid"]})
    files |= {f"{name}/main.tf": READS_NET + thing(name, "own", f"tags = {{ id = {OUTPUTS}.id }}") for name in ("dns", "mid")}
    files |= {"net/main.tf": thing("net", "own") + output('"old"'), "app/main.tf": thing("app", "own")}
    with in_cloud(plumb, files) as (team, cloud):
        undoing = merged(team, {f"{name}/new.tf": thing(name, "new") for name in ("mid", "app")})
        require_approvals(team)
        team.merge(team.host.open({"net/main.tf": thing("net", "own") + output('"new"')}, "ada"))
        team.approve(newest(team, "net", WAITING), "lin")
        newest(team, "dns", WAITING)
        undoing.roll_back()
        team.approve(newest(team, "net", WAITING), "lin")

        def approve_unless_obsolete(run: dict) -> None:
            try:
                team.approve(run, "lin")
            except urllib.error.HTTPError as error:
                assert error.code == HTTPStatus.CONFLICT, error
                print(f"  {run['estate']}: {error.read().decode()}", flush=True)

        team.approve_waiting = approve_unless_obsolete
        team.settle(lambda: "mid.new" not in cloud.things())
        assert cloud.things().keys() == {"net.own", "dns.own", "mid.own", "app.own"}, cloud.things()


def second_rollback(plumb: str) -> None:
    """It goes further back, and app needs the output that it restores."""

    def named(name: str) -> Files:
        return {"net/main.tf": f'output "{name}" {{ value = "x" }}\n', "app/main.tf": READS_NET + thing("app", "user", f"kind = {OUTPUTS}.{name}")}

    with in_cloud(plumb, TWO_LAYERS | named("old")) as (team, _):
        further = merged(team, named("new"))
        merged(team, {f"{name}/new.tf": thing(name, "new") for name in ("net", "app")}).roll_back()
        newest(team, "app", WAITING)
        further.roll_back()
        newest(team, "net", WAITING)
        assert team.until("the wait of app", lambda: team.runs("app")[0].get("waiting_for")), team.failures()


def submitted_run_downstream(plumb: str) -> None:
    """It must not apply a push ahead of net, although the rollback of net lets that of app go first."""
    files = project({"net": [], "app": ["net"], "web": ["net"]}) | {f"{name}/main.tf": thing(name, "own") for name in ("net", "app", "web")}
    with in_cloud(plumb, files) as (team, cloud):
        undoing = merged(team, {f"{name}/new.tf": thing(name, "new") for name in ("net", "app")})
        team.estate_settings = {"net": "approvals = { required = true }\n"}
        team.enable(team.host.main, is_combined=True)
        team.merge(team.host.open({f"{name}/later.tf": thing(name, "later") for name in ("net", "web")}, "ada"))
        newest(team, "net", WAITING)
        undoing.confirm("ada", "-estate=web", "submit", "-apply", "main")
        undoing.roll_back()
        team.approve(newest(team, "app", WAITING), "lin")
        newest(team, "net", WAITING)
        assert "web.later" not in cloud.things()


def net_and_user() -> Files:
    """A change that adds an object, and a resource downstream that holds its ID."""
    return {"net/new.tf": thing("net", "new") + output("test_thing.new.id"), "app/new.tf": thing("app", "user", f"kind = {OUTPUTS}.id")}


def reading_layers() -> Files:
    net = thing("net", "own") + 'output "own" { value = test_thing.own.id }\n'
    return TWO_LAYERS | {"net/main.tf": net, "app/main.tf": READS_NET + thing("app", "own", f"kind = {OUTPUTS}.own")}


def output_after_a_rejection(plumb: str) -> None:
    """The rejected configuration does not use the output, but the applied one does."""
    with in_cloud(plumb, reading_layers()) as (team, cloud):
        merged(team, net_and_user()).roll_back()
        reject(team, newest(team, "app", WAITING))
        newest(team, "net", *ENDED)
        team.merge(team.host.open({"net/new.tf": thing("net", "newer") + output("test_thing.newer.id")}, "ada"))

        def follows() -> bool:
            things = cloud.things()
            return {"net.newer", "app.user"} <= things.keys() and held_id(things["app.user"]) == things["net.newer"]["id"]

        team.until("the new ID downstream", follows)


def failed_reader(plumb: str) -> None:
    """It has no rollback of its own, but a fix or a targeted apply may make it use the object."""
    with in_cloud(plumb, reading_layers()) as (team, _):
        undoing = Undoing(team, team.host.main, {})
        team.roll_out(team.host.open(net_and_user() | {"app/new.tf": thing("app", "user", f"kind = {OUTPUTS}.missing")}, "ada"))
        undoing.roll_back()
        assert WARNING in text(team, newest(team, "net", WAITING))


def reader_that_fails_after_a_rollback(plumb: str) -> None:
    with in_cloud(plumb, reading_layers()) as (team, cloud):
        undoing = merged(team, net_and_user())
        undoing.roll_back()
        team.settle(lambda: "net.new" not in cloud.things())
        team.merge(team.host.open({"net/fix.tf": thing("net", "fix"), "app/new.tf": thing("app", "user", f"kind = {OUTPUTS}.missing")}, "ada"))
        team.settle(lambda: "net.fix" in cloud.things())
        undoing.roll_back()
        assert WARNING in text(team, newest(team, "net", WAITING))


def superseded_reader(plumb: str) -> None:
    """The early approval of net is void, although its early plan has warned of an updated output."""

    def net(*names: str) -> str:
        return "".join(thing("net", name) for name in names) + output("{" + ", ".join(f"{name} = test_thing.{name}.id" for name in names) + "}")

    files = project({"net": [], "app": ["net"], "web": ["app"]})
    files |= {"net/main.tf": net("a"), "app/main.tf": READS_NET + thing("app", "own", f"kind = {OUTPUTS}.id.a"), "web/main.tf": thing("web", "own", 'tags = { v = "old" }')}
    with in_cloud(plumb, files) as (team, cloud):
        user = thing("app", "user", f"kind = {OUTPUTS}.id.b")
        # The rollback of web must create nothing, or that of net would go first.
        web = thing("web", "own", 'tags = { v = "new" }')
        undoing = merged(team, {"net/main.tf": net("a", "b"), "app/new.tf": user, "web/main.tf": web})
        undoing.roll_back()
        newest(team, "web", WAITING)
        for estate in ("net", "app"):
            team.until("an early plan", lambda estate=estate: (run := team.runs(estate)[0]).get("waiting_for") and not run.get("preparing_to_wait"))
        rollback = team.runs("app")[0]
        with cloud.holding("web.own"):
            undoing.confirm("lin", "rollout", "-approve", undoing.commit)
            team.merge(team.host.open({"app/other.tf": thing("app", "other")}, "grace"))
            team.until("the end of the rollback of app", lambda: team.status(rollback) == "superseded")
        run = newest(team, "net", WAITING, *ENDED)
        assert run["status"] == WAITING and WARNING in text(team, run), text(team, run)
        assert "net.b" in cloud.things()


def queued_push(plumb: str) -> None:
    """A push waits for its own run upstream again, once the rollback that replaced it is withdrawn."""
    with in_cloud(plumb, reading_layers()) as (team, cloud):
        undoing = merged(team, net_and_user())
        team.estate_settings = {"net": "approvals = { required = true }\n"}
        team.enable(team.host.main, is_combined=True)
        later = {"net/later.tf": 'output "later" { value = "x" }\n', "app/later.tf": thing("app", "later", f"kind = {OUTPUTS}.later")}
        team.merge(team.host.open(later, "ada"))
        push = newest(team, "net", WAITING)
        undoing.roll_back()
        reject(team, team.until("the rollback of app", lambda: next((run for run in team.runs("app") if run["status"] == WAITING), None)))
        again = team.until("the push in net", lambda: (run := team.runs("net")[0])["status"] == WAITING and run["commit"]["sha"] == push["commit"]["sha"] and run)
        assert "app.later" not in cloud.things() and not team.failures(), team.failures()
        team.approve(again, "lin")
        team.until("the push in app", lambda: "app.later" in cloud.things())


def busy_estate(plumb: str) -> None:
    """A run that needs no approval, and waits for an apply from the CLI, is applying: the next push follows it."""
    with in_cloud(plumb, project({"app": []}) | {"app/main.tf": thing("app", "own")}) as (team, cloud):
        files = {"app/new.tf": thing("app", "new")}
        team.check_out(files)
        settings = next(path for path in cloud.folder.iterdir() if path.name.endswith("rc"))
        environment = team.environment | {"HOME": str(cloud.folder), "TF_CLI_CONFIG_FILE": str(settings)}
        subprocess.run([plumb, "-chdir=app", "init"], cwd=team.root, env=environment, stdout=subprocess.DEVNULL, check=True)
        with cloud.holding("app.new"):
            command = [plumb, "-chdir=app", "apply", "-auto-approve"]
            apply = subprocess.Popen(command, cwd=team.root, env=environment, stdout=subprocess.DEVNULL)
            team.until("the create", lambda: "app.new" in (cloud.folder / "calls.log").read_text())
            team.merge(team.host.open(files, "ada"))
            run = team.until("a busy run", lambda: "busy" in text(team, run := team.runs("app")[0]) and run)
            team.merge(team.host.open({"app/new.tf": "\n"}, "ada"))
            team.until("a queued run", lambda: team.runs("app")[0].get("waiting_for", {}).get("run") == run["run"])
        assert apply.wait() == 0
        newest(team, "app", "applied")
        assert team.status(run) != "applied" and "app.new" not in cloud.things(), team.runs("app")


def targeted_apply_after_a_rollback(plumb: str) -> None:
    """The reader has a part of the newer commit again, so a second rollback undoes that first."""
    with in_cloud(plumb, reading_layers()) as (team, cloud):
        undoing = merged(team, net_and_user())
        undoing.roll_back()
        team.settle(lambda: "net.new" not in cloud.things())
        team.merge(team.host.open({"net/fix.tf": thing("net", "fix"), "app/more.tf": thing("app", "more")}, "ada"))
        team.approve(newest(team, "net", WAITING), "lin")
        reject(team, newest(team, "app", WAITING))
        undoing.confirm("ada", "-estate=app", "submit", "-apply", "-target=test_thing.user", "main")
        team.settle(lambda: "app.user" in cloud.things())
        earlier = len(cloud.calls())
        undoing.roll_back()
        team.settle(lambda: "net.new" not in cloud.things())
        calls = cloud.calls()[earlier:]
        assert calls[0] == ("delete", "app.user") and cloud.things().keys() == {"net.own", "app.own"}, calls


if __name__ == "__main__":
    stories = [partly_applied_reader, redirected_output, output_of_another_type, dependency_of_the_same_commit]
    stories += [unfinished_follow_ups, second_rollback, submitted_run_downstream, busy_estate]
    stories += [output_after_a_rejection, failed_reader, superseded_reader, queued_push]
    stories += [reader_that_fails_after_a_rollback, targeted_apply_after_a_rollback, entry_of_an_output]
    run_stories(stories, *sys.argv[1:])
