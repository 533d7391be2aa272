"""What commits and estates report when runs are lost, fail early or end out of order.

    statuses.py PLUMB [STORY...]
"""

import contextlib
import re
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from http import HTTPStatus

from cloud import Cloud, in_cloud, thing
from scripted import OUTPUTS, READS_NET, TWO_LAYERS, merged, newest, reject, run_stories
from team import ENDED, WAITING, Files, Team, project
from undoing import Undoing

ONE_ESTATE = project({"app": []}) | {"app/main.tf": thing("app", "own")}
TWO_ESTATES = project({"net": [], "web": []}) | {"net/main.tf": thing("net", "own"), "web/main.tf": thing("web", "own")}
CHANGED_OUTPUT = {"net/main.tf": thing("net", "own") + 'output "old" { value = "changed" }\n'}


def next_second(team: Team) -> None:
    """The statuses of commits and estates compare the times of runs in whole seconds."""
    now = int(time.time())
    team.until("the next second", lambda: int(time.time()) > now)


def status_of(team: Team, estate: str) -> dict:
    return next(entry["status"] for entry in team.api("/estates?status")["estates"] if entry["name"] == estate)


def state_at_rest(team: Team, estate: str) -> str:
    return team.until("an estate at rest", lambda: (state := status_of(team, estate)["state"]) != "running" and state)


def page_text(team: Team, path: str) -> str:
    token = (team.root / ".plumb/serve/tokens/grace").read_text().strip()
    headers = {"authorization": f"Bearer {token}", "accept": "text/html"}
    with team.opener.open(urllib.request.Request(team.address + path, headers=headers)) as response:
        return re.sub("<[^>]*>", "", response.read().decode())


def results(team: Team, sha: str) -> set[str]:
    """All but "pending" that the commit has shown."""
    return team.until("a result", lambda: {state for _, state in team.host.statuses.get(sha, [])} - {"pending"})


@contextlib.contextmanager
def losing_runs(team: Team, estate: str) -> Iterator[None]:
    """A webhook's handler fails when it records the run of this estate."""
    origins = next(path for path in team.root.rglob(estate) if "origins" in path.parent.name)
    aside = origins.rename(team.root / "aside")
    origins.touch()
    with contextlib.suppress(urllib.error.HTTPError):
        yield
    origins.unlink()
    aside.rename(origins)


def catch_up(team: Team, lost: str, files: Files) -> None:
    """The next push includes the lost commit, which therefore gets no status: neither green nor pending for ever."""
    pull = team.host.open(files, "ada")
    team.enable(pull.head, is_combined=True)
    team.merge(pull)
    assert results(team, pull.merge_commit) == {"success"}
    team.restart()
    team.until("the end of all runs", lambda: all(run["status"] in ENDED for run in team.all_runs()))
    assert not team.failures(), team.failures()
    assert lost not in team.host.statuses, team.host.statuses[lost]


def fail_during_an_apply(plumb: str, change: Files, refused_requests: str | None = None) -> None:
    """The older commit's run succeeds after the newer push, but does not make up for its failure."""
    with in_cloud(plumb, ONE_ESTATE) as (team, cloud):
        next_second(team)
        with cloud.holding("app.slow"):
            team.merge(team.host.open({"app/slow.tf": thing("app", "slow")}, "ada"))
            slow = newest(team, "app", "applying")
            next_second(team)
            team.host.failing, team.host.failure_status = refused_requests, HTTPStatus.UNAUTHORIZED
            team.merge(team.host.open(change, "grace"))
            team.until("a run of the newer push", lambda: (run := team.runs("app")[0])["run"] != slow["run"] and (run.get("waiting_for") or run["status"] == "failed"))
            next_second(team)
        team.until("the end of the apply", lambda: team.status(slow) == "applied")
        newest(team, "app", "failed")
        assert state_at_rest(team, "app") == "failed"


def failed_plan_during_an_apply(plumb: str) -> None:
    fail_during_an_apply(plumb, {"app/bad.tf": 'resource "test_thing" "bad" {\n'})


def revoked_token_during_an_apply(plumb: str) -> None:
    fail_during_an_apply(plumb, {"app/new.tf": thing("app", "new")}, "/compare/|/git/ref")


def lost_and_reverted(plumb: str) -> None:
    """The webhook records only the run of net, and the next push takes the change of web back."""
    own = thing("web", "own")
    with in_cloud(plumb, TWO_ESTATES) as (team, cloud):
        pull = team.host.open({"net/new.tf": thing("net", "new"), "web/main.tf": own + thing("web", "new")}, "ada")
        with losing_runs(team, "web"):
            team.merge(pull)
        catch_up(team, pull.merge_commit, {"net/more.tf": thing("net", "more"), "web/main.tf": own})
        assert cloud.things().keys() == {"net.own", "net.new", "net.more", "web.own"}


def lost_without_paths(plumb: str) -> None:
    """Every push plans web, but this one changes none of its files."""
    with in_cloud(plumb, TWO_ESTATES) as (team, cloud):
        write = team.write
        team.write = lambda name, text: write(name, text.replace('paths = ["web"]\n', ""))
        assert team.roll_out(team.host.open({"net/first.tf": thing("net", "first")}, "ada"))
        next_second(team)
        pull = team.host.open({"net/new.tf": thing("net", "new")}, "ada")
        with losing_runs(team, "web"):
            team.merge(pull)
        next_second(team)
        catch_up(team, pull.merge_commit, {"net/more.tf": thing("net", "more")})
        assert {"net.new", "net.more"} <= cloud.things().keys()


def lose_and_remove(plumb: str, paths: str, change: Files) -> None:
    """The run of web is lost, and web then leaves the deployment."""
    with in_cloud(plumb, TWO_ESTATES) as (team, cloud):
        write = team.write
        team.write = lambda name, text: write(name, text.replace('paths = ["web"]\n', paths))
        assert team.roll_out(team.host.open({"web/first.tf": thing("web", "first")}, "ada"))
        next_second(team)
        pull = team.host.open({"net/new.tf": thing("net", "new")} | change, "ada")
        with losing_runs(team, "web"):
            team.merge(pull)
        next_second(team)
        catch_up(team, pull.merge_commit, project({"net": []}) | {"net/more.tf": thing("net", "more")})
        assert {"net.new", "net.more"} <= cloud.things().keys()


def lost_and_removed(plumb: str) -> None:
    lose_and_remove(plumb, "", {})
    lose_and_remove(plumb, 'paths = ["web", "scripts"]\n', {"scripts/run.sh": "true\n"})


def retry_after_a_hotfix(plumb: str) -> None:
    """The hotfix is applied at a later commit, whose files were never compared, so the retry asks a person."""
    with in_cloud(plumb, ONE_ESTATE) as (team, cloud):
        undoing = Undoing(team, team.host.main, {})
        team.host.failing, team.host.failure_status = "tarball", HTTPStatus.UNAUTHORIZED
        team.merge(team.host.open({"app/new.tf": thing("app", "new") + thing("app", "fix")}, "ada"))
        failed = newest(team, "app", "failed")
        team.merge(team.host.open({"README.md": "Hello\n"}, "ada"))
        newest(team, "app", *ENDED)
        team.host.failing = None
        undoing.confirm("ada", "-estate=app", "submit", "-apply", "-target=test_thing.fix", "main")
        assert team.approve(newest(team, "app", WAITING), "lin") == "applied"
        undoing.confirm("ada", "-estate=app", "retry", failed["run"])
        retry = newest(team, "app", WAITING, *ENDED)
        assert retry["status"] == WAITING and retry["rollback_of"] == team.host.main, retry
        assert team.approve(retry, "lin") == "applied"
        assert {"app.new", "app.fix"} <= cloud.things().keys()


def layers_with_output(name: str) -> Files:
    return {
        "net/main.tf": thing("net", "own") + f'output "{name}" {{ value = "{name}" }}\n',
        "app/main.tf": READS_NET + thing("app", "own", f"tags = {{ v = {OUTPUTS}.{name} }}"),
    }


@contextlib.contextmanager
def held_reader(plumb: str) -> Iterator[tuple[Team, Cloud, Undoing]]:
    """Two layers, of which app is rolled back."""
    with in_cloud(plumb, TWO_LAYERS | layers_with_output("old")) as (team, cloud):
        undoing = merged(team, {"app/bad.tf": thing("app", "bad")})
        next_second(team)
        undoing.roll_back()
        team.settle(lambda: "app.bad" not in cloud.things())
        next_second(team)
        yield team, cloud, undoing


def follow_advice_for_outputs(team: Team, undoing: Undoing) -> list[str]:
    """Plans the commit that app was rolled back to. Returns the command that the plan advises."""
    hold = team.until("a hold", lambda: status_of(team, "app").get("hold"))
    assert "revert" in hold["exit"] and team.api("/runs?estate=app")["hold"] == hold, hold
    next_second(team)
    undoing.confirm("ada", "-estate=app", "submit", undoing.commit)
    plan = newest(team, "app", "told")
    assert plan["commit"]["sha"] == undoing.commit, plan
    [command] = re.findall(r"`plumb (.*?)`", undoing.confirm("ada", "runs", "show", plan["run"]))
    next_second(team)
    return command.split()


def rejected_head_of_a_held_reader(plumb: str) -> None:
    """The commit that app was rolled back to gets the new output, once a person submits it."""
    with held_reader(plumb) as (team, cloud, undoing):
        pull = team.host.open(CHANGED_OUTPUT | {"app/more.tf": thing("app", "more")}, "ada")
        team.merge(pull)
        head_run = newest(team, "app", WAITING)
        next_second(team)
        reject(team, head_run)
        assert results(team, pull.merge_commit) == {"failure"}
        apply = follow_advice_for_outputs(team, undoing)
        assert cloud.things()["app.own"]["tags"] == {"v": "old"}
        undoing.confirm("ada", *apply)
        team.settle(lambda: cloud.things()["app.own"]["tags"] == {"v": "changed"})
        assert cloud.things()["app.own"]["tags"] == {"v": "changed"} and "app.more" not in cloud.things()
        assert team.runs("app")[2]["run"] == head_run["run"], team.runs("app")
        assert results(team, pull.merge_commit) == {"failure"}
        assert state_at_rest(team, "app") == "on_hold"


def require_approvals_in_app(team: Team) -> None:
    """A rolled-back estate's run for changed outputs is not held."""
    team.estate_settings = {"app": "approvals = { required = true }\n"}
    team.enable(team.host.main, is_combined=True)


def stale_outputs_for_a_held_reader(plumb: str) -> None:
    """The run that brings the output plans again, at the commit that app was rolled back to."""
    with held_reader(plumb) as (team, cloud, undoing):
        require_approvals_in_app(team)
        pull = team.host.open(CHANGED_OUTPUT, "ada")
        team.merge(pull)
        for_outputs = newest(team, "app", WAITING)
        assert for_outputs["commit"]["sha"] == undoing.commit, for_outputs
        next_second(team)
        undoing.confirm("ada", "-estate=app", "submit", "-apply", "-target=test_thing.own", undoing.commit)
        assert team.approve(newest(team, "app", WAITING), "lin") == "applied"
        team.until("the end of the run for outputs", lambda: team.status(for_outputs) in ENDED)
        assert team.status(for_outputs) == "nothing_to_do" and "app.bad" not in cloud.things()
        team.until("a green commit", lambda: team.host.statuses[pull.merge_commit][-1][1] == "success")
        assert state_at_rest(team, "app") == "on_hold"


def stale_outputs_after_a_part_of_the_head(plumb: str) -> None:
    """The next plan of the run that brings the output would destroy what a person has just applied."""
    with held_reader(plumb) as (team, cloud, undoing):
        require_approvals_in_app(team)
        team.merge(team.host.open(CHANGED_OUTPUT, "ada"))
        for_outputs = newest(team, "app", WAITING)
        next_second(team)
        undoing.confirm("ada", "-estate=app", "submit", "-apply", "-target=test_thing.bad", "main")
        assert team.approve(newest(team, "app", WAITING), "lin") == "applied"

        def planned_again() -> dict | None:
            run = next(run for run in team.runs("app") if run["run"] == for_outputs["run"])
            return run if run["status"] == WAITING and run["plan_digest"] != for_outputs["plan_digest"] else None

        assert team.until("another plan", planned_again).get("rollback_of"), team.runs("app")
        try:
            team.approve(for_outputs, "lin")
        except urllib.error.HTTPError as error:
            assert error.code == HTTPStatus.CONFLICT, error
        assert "this is a rollback" in page_text(team, f"/runs/{for_outputs['run']}").lower()
        assert team.status(for_outputs) == WAITING and "app.bad" in cloud.things()


def outputs_after_half_a_rollback(plumb: str) -> None:
    """The applied commit is still the bad one, but the run and a plan's advice finish the rollback."""
    with in_cloud(plumb, TWO_LAYERS | layers_with_output("old")) as (team, cloud):
        stuck = thing("app", "stuck", 'fail_on = "delete"')
        undoing = merged(team, {"app/bad.tf": stuck + thing("app", "bad", "depends_on = [test_thing.stuck]")})
        next_second(team)
        undoing.roll_back()
        assert team.approve(newest(team, "app", WAITING), "lin") == "failed"
        next_second(team)
        team.merge(team.host.open(CHANGED_OUTPUT, "ada"))
        for_outputs = newest(team, "app", WAITING)
        assert for_outputs["commit"]["sha"] == undoing.commit and for_outputs["rollback_of"], for_outputs
        reject(team, for_outputs)
        undoing.confirm("ada", *follow_advice_for_outputs(team, undoing))
        assert newest(team, "app", WAITING, *ENDED)["status"] == WAITING
        assert "app.bad" not in cloud.things()


def outputs_after_a_harmless_commit(plumb: str) -> None:
    """The estate goes back two commits, and then applies the first again. Only an approval takes it further."""
    with in_cloud(plumb, TWO_LAYERS | layers_with_output("old")) as (team, cloud):
        first = merged(team, {"app/fine.tf": thing("app", "fine")})
        undoing = merged(team, {"app/bad.tf": thing("app", "bad")})
        next_second(team)
        first.roll_back()
        team.settle(lambda: "app.fine" not in cloud.things())
        next_second(team)
        undoing.confirm("ada", "-estate=app", "submit", "-apply", undoing.commit)
        assert team.approve(newest(team, "app", WAITING), "lin") == "applied"
        # The submit has ended the pin, so the head gets a run, which is held.
        head_run = newest(team, "app", WAITING)
        assert head_run["commit"]["sha"] == team.host.main, head_run
        team.merge(team.host.open(CHANGED_OUTPUT, "ada"))
        team.until("a plan with the output", lambda: (run := team.runs("app")[0])["status"] == WAITING and run["plan_digest"] != head_run["plan_digest"])
        reject(team, newest(team, "app", WAITING))
        undoing.confirm("ada", *follow_advice_for_outputs(team, undoing))
        assert team.approve(newest(team, "app", WAITING), "lin") == "applied"
        assert cloud.things("app").keys() == {"app.own", "app.fine"}
        assert cloud.things()["app.own"]["tags"] == {"v": "changed"}


def hotfix_after_a_plan(plumb: str) -> None:
    """The command that the plan has advised would now destroy the hotfix, so it needs an approval."""
    with held_reader(plumb) as (team, cloud, undoing):
        team.merge(team.host.open(CHANGED_OUTPUT | {"app/fix.tf": thing("app", "fix")}, "ada"))
        reject(team, newest(team, "app", WAITING))
        apply = follow_advice_for_outputs(team, undoing)
        undoing.confirm("grace", "-estate=app", "submit", "-apply", "-target=test_thing.fix", "main")
        assert team.approve(newest(team, "app", WAITING), "lin") == "applied"
        undoing.confirm("ada", *apply)
        run = newest(team, "app", WAITING, *ENDED)
        assert run["status"] == WAITING and run["rollback_of"], run
        assert "app.fix" in cloud.things()


def let_expire(team: Team) -> dict:
    """Only the branch check expires plans."""
    run = newest(team, "app", WAITING)
    next_second(team)
    next_second(team)
    team.restart()
    team.until("the expiry of a plan", lambda: team.status(run) == "timed_out")
    return run


def expired_push_to_a_held_estate(plumb: str) -> None:
    """Its page must not bring back the bad commit unseen."""
    with held_reader(plumb) as (team, cloud, undoing):
        team.settings += '[plans]\nexpiry = "1s"\n'
        team.enable(team.host.main, is_combined=True)
        team.merge(team.host.open({"app/more.tf": thing("app", "more")}, "ada"))
        expired = let_expire(team)
        page = page_text(team, f"/runs/{expired['run']}")
        advice = re.search(r"Plan and apply this commit\s*plumb (.*?[0-9a-f]{40})", page)
        assert advice, page
        undoing.confirm("ada", *advice[1].split())
        again = newest(team, "app", WAITING, *ENDED)
        assert again["run"] != expired["run"] and again["status"] == WAITING, again
        assert "on hold" in undoing.confirm("ada", "runs", "show", again["run"])
        assert "app.bad" not in cloud.things()


def check_drift(team: Team, cloud: Cloud, undoing: Undoing) -> dict:
    """Changes a tag of app.own, and returns the newest run once a drift check has ended."""
    team.estate_settings = {"app": "auto_revert = true\n"}
    team.enable(team.host.main, is_combined=True)
    cloud.edit("app.own", tags={"v": "edited"})
    undoing.confirm("ada", "-estate=app", "submit", "-drift")
    check = next(run for run in team.runs("app") if run["mode"] == "drift")
    team.until("its end", lambda: f"{check['run']}: ended" in team.log.read_text())
    return newest(team, "app", WAITING, *ENDED)


@contextlib.contextmanager
def drifting_estate(plumb: str) -> Iterator[tuple[Team, Cloud]]:
    with in_cloud(plumb, ONE_ESTATE | {"app/main.tf": thing("app", "own", 'tags = { v = "good" }')}) as (team, cloud):
        write = team.write
        team.write = lambda name, text: write(name, text.replace("actions = [", 'actions = ["drift", '))
        yield team, cloud


def drift_after_a_hotfix(plumb: str) -> None:
    """The revert plans the applied commit, which lacks the hotfix, so it asks a person. It leaves no hold."""
    with drifting_estate(plumb) as (team, cloud):
        undoing = Undoing(team, team.host.main, {})
        team.by_review = True
        team.enable(team.host.main, is_combined=True)
        team.merge(team.host.open({"app/new.tf": thing("app", "fix") + thing("app", "later")}, "ada"))
        newest(team, "app", WAITING)
        undoing.confirm("ada", "-estate=app", "submit", "-apply", "-target=test_thing.fix", "main")
        assert team.approve(newest(team, "app", WAITING), "lin") == "applied"
        revert = check_drift(team, cloud, undoing)
        assert revert["status"] == WAITING and revert["rollback_of"] == team.host.main, revert
        assert team.approve(revert, "lin") == "applied"
        assert not status_of(team, "app").get("hold")
        assert cloud.things()["app.own"]["tags"] == {"v": "good"} and "app.fix" in cloud.things()


def drift_after_half_a_rollback(plumb: str) -> None:
    """No revert offers the bad commit, and a person's repair destroys nothing."""
    with drifting_estate(plumb) as (team, cloud):
        undoing = merged(team, {"app/bad.tf": thing("app", "stuck", 'fail_on = "delete"')})
        undoing.roll_back()
        assert team.approve(newest(team, "app", WAITING), "lin") == "failed"
        assert check_drift(team, cloud, undoing)["mode"] == "drift"
        undoing.confirm("ada", "-estate=app", "submit", "-apply", "-at-applied-commit", "-target=test_thing.stuck")
        assert newest(team, "app", WAITING, *ENDED)["status"] == "nothing_to_do"


def rollback_before_a_waiting_run(plumb: str) -> None:
    """The approver of app learns that the commit was rolled back, and that a revert ends the hold."""
    layers = ["net", "dns", "lb", "db"]
    files = project({name: [] for name in layers} | {"app": layers}) | {f"{name}/main.tf": thing(name, "own") for name in [*layers, "app"]}
    with in_cloud(plumb, files) as (team, cloud):
        team.estate_settings = {"app": "approvals = { required = true }\n"}
        team.enable(team.host.main, True)
        undoing = Undoing(team, team.host.main, {})
        pull = team.host.open({f"{name}/bad.tf": thing(name, "bad") for name in team.estates}, "ada")
        team.merge(pull)
        run = newest(team, "app", WAITING)
        team.comment(pull, "app", run["run"])
        next_second(team)
        undoing.roll_back()
        for name in layers:
            assert team.approve(newest(team, name, WAITING), "lin") == "applied"

        def refusal() -> str | None:
            command = team.host.comment_event(pull, "lin", "plumb approve")
            count = len(pull.comments)
            team.send(*command)
            reply = team.until("a reply", lambda: len(pull.comments) > count and pull.comments[-1])
            return "on hold" in reply["body"] and reply["body"]

        team.host.seconds = int(time.time()) + 60
        reply = team.until("a refusal", refusal)
        assert "'-" not in reply and "only if you still want it" in reply, reply
        cause = f"commit {pull.merge_commit[:7]} was rolled back in "
        hold = status_of(team, "app")["hold"]
        assert re.fullmatch(rf"{cause}\w+ and 3 more estates", hold["cause"]) and "revert" in hold["exit"], hold
        page = page_text(team, f"/rollouts/{pull.merge_commit}")
        assert f"app is on hold: {cause}" in page[page.index("Next step") : page.index("Approve 1 estate")]
        assert "app.bad" not in cloud.things()


def first_run_of_an_added_estate(plumb: str) -> None:
    """Its rejection does not concern the commits from before the estate was added."""
    with in_cloud(plumb, TWO_ESTATES | project({"net": []})) as (team, _):
        earlier = team.host.open({"net/new.tf": thing("net", "new"), "web/new.tf": thing("web", "new")}, "ada")
        assert team.roll_out(earlier)
        team.estates = ["net", "web"]
        team.estate_settings = {"web": "approvals = { required = true }\n"}
        team.configure(by_review="false", combined_status="true")
        team.restart()
        team.until("the run that finds web not enabled", lambda: [run["status"] for run in team.runs("web")] == ["nothing_to_do"])
        next_second(team)
        adding = team.host.open(project({"net": [], "web": []}) | {"web/more.tf": thing("web", "more")}, "ada")
        team.merge(adding)
        first = newest(team, "web", WAITING)
        reject(team, first)
        team.until("its report", lambda: f"{first['run']}: ended" in team.log.read_text())
        assert results(team, adding.merge_commit) == {"failure"}
        assert results(team, earlier.merge_commit) == {"success"}


def late_and_reverted_after_new_paths(plumb: str) -> None:
    """A commit whose change was rejected and then reverted stays red."""
    with in_cloud(plumb, TWO_ESTATES) as (team, cloud):
        team.estate_settings = {"web": "approvals = { required = true }\n"}
        write = team.write
        team.write = lambda name, text: write(name, text.replace('paths = ["web"]', 'paths = ["web", "modules"]'))
        team.enable(team.host.main, True)
        next_second(team)
        late = team.host.open({"web/more.tf": thing("web", "more"), "net/a.tf": thing("net", "a")}, "ada")
        team.host.merge(late)
        team.merge(team.host.open({"net/b.tf": thing("net", "b")}, "ada"))
        waiting = newest(team, "web", WAITING)
        team.send(*team.host.push_event(late.merge_commit, "grace"))
        reject(team, waiting)
        team.until("a result", lambda: team.has_result(late.merge_commit))
        assert team.roll_out(team.host.open({"web/more.tf": "\n"}, "ada"))
        assert "web.more" not in cloud.things()
        assert results(team, late.merge_commit) == {"failure"}, team.host.statuses[late.merge_commit]


def output_renamed_for_a_held_reader(plumb: str) -> None:
    """The commit that app was rolled back to does not fit the new output, but the head does."""
    with held_reader(plumb) as (team, cloud, _):
        team.estate_settings = {"net": "approvals = { required = true }\n"}
        team.enable(team.host.main, is_combined=True)
        team.merge(team.host.open({"net/first.tf": thing("net", "first")}, "ada"))
        newest(team, "net", WAITING)
        next_second(team)
        pull = team.host.open(layers_with_output("new") | {"app/bad.tf": thing("app", "good")}, "ada")
        team.merge(pull)
        team.until("a run that waits for net", lambda: team.runs("app")[0].get("waiting_for") and team.runs("net")[1]["status"] in ENDED)
        team.settle(lambda: "app.good" in cloud.things())
        assert results(team, pull.merge_commit) == {"success"}
        assert state_at_rest(team, "app") == "up_to_date"


if __name__ == "__main__":
    stories = [failed_plan_during_an_apply, revoked_token_during_an_apply, lost_and_reverted, lost_without_paths]
    stories += [rejected_head_of_a_held_reader, stale_outputs_for_a_held_reader, stale_outputs_after_a_part_of_the_head]
    stories += [first_run_of_an_added_estate, late_and_reverted_after_new_paths, output_renamed_for_a_held_reader]
    stories += [outputs_after_half_a_rollback, rollback_before_a_waiting_run]
    stories += [outputs_after_a_harmless_commit, hotfix_after_a_plan, expired_push_to_a_held_estate]
    stories += [lost_and_removed, retry_after_a_hotfix, drift_after_a_hotfix, drift_after_half_a_rollback]
    run_stories(stories, *sys.argv[1:])
