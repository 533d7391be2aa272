//! Another run applies while the plan of the head waits for its approval.

use super::four_rules::ROLLED_BACK_UPSTREAM;
use super::git::{GUARDED, OPEN, sha};
use super::holds::scenario;
use super::machine::Stage;
use super::{APPROVER, PLANNER, Team, process};
use engine_model::record_format::key::{EstateKeys, EstateName};
use records::Key;
use run_api::ApiError;
use run_model::reference::{Outcome, RunReference};
use serde_json::{Value, json};

/// Changes `open` and one resource of `guarded`, and then rolls back the other resource of
/// `guarded`. Returns the run that still waits.
fn roll_back_meanwhile(team: &mut Team) -> RunReference {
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
    let rollback = team.waiting().into_iter().find(|run| *run != old).unwrap();
    assert!(team.approve(&rollback, APPROVER));
    team.work();
    team.clock.advance(60);
    old
}

/// Removes the commits from the estate's record, as if an earlier release had applied them.
fn forget_applied_commits(team: &Team) {
    let name = EstateName::new("guarded").unwrap();
    let key = EstateKeys::new("", &name).unwrap().estate().unwrap();
    process::run(async {
        let store = team.scene.environment.stores(&name).await.unwrap().records;
        let record = store.get(&key).await.unwrap().unwrap();
        let mut header: Value = serde_json::from_slice(&record.body).unwrap();
        header.as_object_mut().unwrap().remove("applied_commits").unwrap();
        store.put_if_version(&key, header.to_string().into(), &record.version).await.unwrap();
    });
}

/// Like [`roll_back_meanwhile`], but only the ledger knows of the rollback.
fn overtake(team: &mut Team) -> RunReference {
    let old = roll_back_meanwhile(team);
    forget_applied_commits(team);
    old
}

#[test]
fn a_plan_from_before_a_rollback_changes_nothing() {
    scenario(|team| {
        let old = roll_back_meanwhile(team);
        let before = team.inputs(GUARDED);
        team.approve_only();
        assert_eq!(team.get(&format!("/runs/{}", old.run), GUARDED)["code"], "stale");
        assert_eq!(team.inputs(GUARDED), before);
        let again = team.text(&team.only_waiting());
        assert!(again.contains("rolled back"), "{again}");
        team.approve_only();
        team.approve_held(OPEN, &[ROLLED_BACK_UPSTREAM]);
        assert_eq!([GUARDED, OPEN].map(|estate| team.inputs(estate)), [[3, 4], [2, 4]]);
    });
}

fn assert_overtaken(team: &Team, run: &str) {
    let shown = team.get(&format!("/runs/{run}"), GUARDED);
    assert!(shown["status"] == "failed" && shown["code"] == "overtaken", "{shown}");
    assert!(shown["text"].as_str().unwrap().contains("may not match this commit"), "{shown}");
    assert_eq!([GUARDED, OPEN].map(|estate| team.inputs(estate)), [[2, 4], [2, 2]]);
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
        team.approve_held(OPEN, &[ROLLED_BACK_UPSTREAM]);
        assert_eq!([GUARDED, OPEN].map(|estate| team.inputs(estate)), [[3, 4], [2, 4]]);
    });
}

/// Starts another run that applies a run's plan.
fn apply_saved(team: &Team, run: &RunReference) -> String {
    try_apply_saved(team, run).unwrap()["run"].as_str().unwrap().to_owned()
}

fn try_apply_saved(team: &Team, run: &RunReference) -> Result<Value, ApiError> {
    let plan = run.plan.as_ref().unwrap();
    let body = json!({"estate": run.estate, "run": run.run, "plan_digest": plan.plan_digest});
    team.post(APPROVER, &format!("/plans/{}/apply", plan.id), &body).unwrap()
}

#[test]
fn a_superseded_plan_cannot_undo_its_revert() {
    scenario(|team| {
        let good = team.tree();
        team.push_own("ada", team.with(GUARDED, 1, 4));
        let mistake = team.only_waiting();
        team.clock.advance(60);
        team.push_own("ada", good);
        let refusal = try_apply_saved(team, &mistake).unwrap_err().to_string();
        assert!(refusal.contains(&format!("later commit {:.7}", sha(team.head()))), "{refusal}");
    });
}

#[test]
fn an_applied_saved_plan_is_listed_with_its_changes() {
    scenario(|team| {
        team.push_own("ada", team.with(GUARDED, 1, 4));
        let planned = team.only_waiting();
        let applied = apply_saved(team, &planned);
        assert_eq!(final_status(team, &applied), "applied");
        let list = team.get("/runs", GUARDED);
        let listed = |id: &str| {
            list["runs"].as_array().unwrap().iter().find(|run| run["run"] == id).unwrap()
        };
        assert_eq!(listed(&applied)["has_changes"], true);
        assert_eq!(listed(&applied)["changes"], listed(planned.run.as_str())["changes"]);
    });
}

fn final_status(team: &mut Team, run: &str) -> Value {
    team.work();
    team.get(&format!("/runs/{run}"), GUARDED)["status"].clone()
}

#[test]
fn a_plan_stays_overtaken_if_another_run_applies_it() {
    scenario(|team| {
        let old = overtake(team);
        let run = apply_saved(team, &old);
        team.work();
        assert_overtaken(team, &run);
    });
}

fn replace(team: &mut Team, commit: usize, name: &str) -> RunReference {
    let before = team.waiting();
    let replace = [format!("terraform_data.{name}")];
    team.submit(PLANNER, GUARDED, json!({"commit": sha(commit), "replace": replace}));
    team.work();
    team.waiting().into_iter().find(|run| !before.contains(run)).unwrap()
}

fn status_after_approval(team: &mut Team, run: &RunReference) -> Value {
    assert!(team.approve(run, APPROVER));
    final_status(team, run.run.as_str())
}

#[test]
fn a_replacement_at_a_later_commit_is_planned_again() {
    scenario(|team| {
        let first = replace(team, team.head(), "note");
        team.push_own("ada", team.with(OPEN, 1, 4));
        let second = replace(team, team.head(), "b");
        let statuses = [first, second].map(|run| status_after_approval(team, &run));
        assert_eq!(statuses, ["applied", "rejected"]);
        assert_eq!(status_after_approval(team, &team.only_waiting()), "applied");
    });
}

#[test]
fn the_head_is_planned_again_after_a_run_of_the_applied_commit() {
    scenario(|team| {
        let applied = team.head();
        team.push_own("ada", team.with(GUARDED, 1, 4));
        let head = team.only_waiting();
        let runs = [replace(team, applied, "note"), head];
        assert_eq!(runs.map(|run| status_after_approval(team, &run)), ["applied", "rejected"]);
        team.approve_only();
        assert_eq!(team.inputs(GUARDED), team.tree()[GUARDED]);
    });
}

#[test]
fn a_stopped_overtaken_run_blocks_until_it_is_repeated() {
    scenario(|team| {
        let old = overtake(team);
        assert!(team.approve(&old, APPROVER));
        while !team.machine.at(&Stage::Report(Outcome::Applied, None)).contains(&old) {
            assert!(team.step());
        }
        team.stop(&old, PLANNER);
        team.work();
        assert_overtaken(team, old.run.as_str());
        team.check_blocked(OPEN);
        assert_eq!(team.waiting(), []);
        team.submit(PLANNER, GUARDED, json!({"ref": "main"}));
        team.work();
        team.approve_only();
        team.approve_held(OPEN, &[ROLLED_BACK_UPSTREAM]);
        assert_eq!([GUARDED, OPEN].map(|estate| team.inputs(estate)), [[3, 4], [2, 4]]);
    });
}

#[test]
fn the_saved_plan_of_the_head_does_not_overtake_one_from_before_an_unrelated_push() {
    scenario(|team| {
        let first = replace(team, team.head(), "note");
        team.push_own("ada", team.with(OPEN, 1, 4));
        for run in [replace(team, team.head(), "b"), first] {
            assert_eq!(final_status(team, &apply_saved(team, &run)), "applied");
            forget_applied_commits(team);
        }
    });
}

/// Rewrites the ledger in format 2, with an unapplied change of the kind `source` for each run.
fn downgrade(team: &Team, source: &str, unapplied: &[&RunReference]) {
    let unapplied = Vec::from_iter(unapplied.iter().map(|run| {
        json!({"run": run.run, "source": {source: sha(team.describe(run).commit)}, "authors": []})
    }));
    let head = sha(team.head());
    let key = Key::new("~ledger/estates/guarded.json").unwrap();
    process::run(async {
        let store = team.scene.runs_store().await;
        let record = store.get(&key).await.unwrap().unwrap();
        let ledger = &serde_json::from_slice::<Value>(&record.body).unwrap()["ledger"];
        let released = json!({
            "format": 2, "head": head, "planned": head, "unapplied": unapplied,
            "applied": ledger["applied"], "runs": ledger["runs"],
        });
        store.put_if_version(&key, released.to_string().into(), &record.version).await.unwrap();
    });
}

/// The runs of two pushes whose plans change different resources. The second one waits.
fn two_pushes(team: &mut Team) -> [RunReference; 2] {
    [0, 1].map(|resource| team.with(GUARDED, resource, 4)).map(|tree| {
        team.push_own("ada", tree);
        team.clock.advance(60);
        team.only_waiting()
    })
}

#[test]
fn an_upgrade_overtakes_no_plan() {
    for index in 0..2 {
        scenario(|team| {
            let runs = two_pushes(team);
            downgrade(team, "commit", &runs.each_ref());
            assert_eq!(final_status(team, &apply_saved(team, &runs[index])), "applied");
        });
    }
}

#[test]
fn a_plan_stays_overtaken_across_an_upgrade() {
    scenario(|team| {
        let [older, head] = two_pushes(team);
        assert_eq!(final_status(team, &apply_saved(team, &older)), "applied");
        downgrade(team, "commit", &[&head]);
        forget_applied_commits(team);
        assert_eq!(status_after_approval(team, &head), "failed");
        team.approve_only();
        assert_eq!(team.inputs(GUARDED), team.tree()[GUARDED]);
    });
}

#[test]
fn a_commit_that_a_release_has_not_examined_is_no_unrelated_push() {
    scenario(|team| {
        let [older, head] = two_pushes(team);
        downgrade(team, "planned", &[&older, &head]);
        assert_eq!(final_status(team, &apply_saved(team, &head)), "applied");
        forget_applied_commits(team);
        let refusal = try_apply_saved(team, &older).unwrap_err().to_string();
        assert!(refusal.contains("its plan is stale"), "{refusal}");
    });
}
