//! Another run applies while the plan of the head waits for its approval.

use super::git::{GUARDED, OPEN, sha};
use super::holds::scenario;
use super::{APPROVER, PLANNER, Team};
use run_model::reference::RunReference;
use serde_json::{Value, json};

/// Changes `open` and one resource of `guarded`, and then rolls back the other resource of
/// `guarded`. Returns the run that still waits.
fn overtake(team: &mut Team) -> RunReference {
    let good = team.head();
    team.change("ada", &[GUARDED], 3);
    team.approve_only();
    let mut tree = team.with(GUARDED, 1, 4);
    tree[OPEN][1] = 4;
    team.push_own("ada", tree);
    let old = team.only_waiting();
    team.clock.advance(60);
    team.submit(PLANNER, GUARDED, json!({"commit": sha(good)}));
    team.work();
    let rollback = team.waiting().into_iter().find(|it| *it != old).unwrap();
    assert!(team.approve(&rollback, APPROVER));
    team.work();
    team.clock.advance(60);
    old
}

fn assert_overtaken(team: &Team, run: &str) {
    let shown = team.get(&format!("/runs/{run}"), GUARDED);
    assert!(shown["status"] == "failed" && shown["code"] == "overtaken", "{shown}");
    assert!(shown["text"].as_str().unwrap().contains("may not match this commit"), "{shown}");
    assert_eq!([GUARDED, OPEN].map(|it| team.inputs(it)), [[2, 4], [2, 2]]);
}

#[test]
fn the_hold_and_the_downstream_estate_wait_for_a_new_plan() {
    scenario(|team| {
        let old = overtake(team);
        team.approve_only();
        assert_overtaken(team, old.run.as_str());
        let rest = team.text(&team.only_waiting());
        assert!(rest.contains("rolled back"), "{rest}");
        team.approve_only();
        assert_eq!([GUARDED, OPEN].map(|it| team.inputs(it)), [[3, 4], [2, 4]]);
    });
}

#[test]
fn a_plan_stays_overtaken_if_another_run_applies_it() {
    scenario(|team| {
        let old = overtake(team);
        let plan = old.plan.as_ref().unwrap();
        let body = json!({"estate": old.estate, "run": old.run, "plan_digest": plan.plan_digest});
        let started = team.post(APPROVER, &format!("/plans/{}/apply", plan.id), &body);
        team.work();
        assert_overtaken(team, started.unwrap().unwrap()["run"].as_str().unwrap());
    });
}

fn replace(team: &mut Team, commit: usize, name: &str) -> RunReference {
    let (before, replace) = (team.waiting(), [format!("terraform_data.{name}")]);
    team.submit(PLANNER, GUARDED, json!({"commit": sha(commit), "replace": replace}));
    team.work();
    team.waiting().into_iter().find(|it| !before.contains(it)).unwrap()
}

fn status_after_approval(team: &mut Team, run: &RunReference) -> Value {
    assert!(team.approve(run, APPROVER));
    team.work();
    team.get(&format!("/runs/{}", run.run), GUARDED)["status"].clone()
}

#[test]
fn an_unrelated_push_between_two_replacements_fails_neither() {
    scenario(|team| {
        let first = replace(team, team.head(), "note");
        team.push_own("ada", team.with(OPEN, 1, 4));
        let second = replace(team, team.head(), "b");
        assert_eq!([first, second].map(|it| status_after_approval(team, &it)), ["applied"; 2]);
    });
}

#[test]
fn a_run_of_the_applied_commit_overtakes_the_plan_of_a_later_change() {
    scenario(|team| {
        let applied = team.head();
        team.push_own("ada", team.with(GUARDED, 1, 4));
        let head = team.only_waiting();
        let runs = [replace(team, applied, "note"), head];
        assert_eq!(runs.map(|it| status_after_approval(team, &it)), ["applied", "failed"]);
    });
}
