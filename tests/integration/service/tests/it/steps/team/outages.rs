//! An outage ends the run of an estate that the push has not changed.

use super::git::{GUARDED, OPEN, REVIEWED};
use super::machine::{Next, Stage};
use super::{HostKind, PLANNER, STACK, Setup, Stages, Team};
use run_model::reference::{Outcome, RunReference};
use serde_json::json;

/// `open` reads an output of `guarded`. GitLab's webhooks start a run for every estate.
fn scenario(middle: Option<usize>, script: impl FnOnce(&mut Team)) {
    stacker::grow(STACK, || {
        let setup = Setup {
            host: HostKind::GitLab,
            estates: vec![GUARDED, REVIEWED, OPEN],
            stages: Stages::default(),
            is_combined: false,
            has_approvals: false,
            has_shared_directory: false,
        };
        let mut team = Team::with_setup(0, setup);
        {
            let git = &mut team.host.lock().git;
            git.downstream = OPEN;
            git.is_chained = true;
            git.reads_upstream = true;
            git.middle = middle;
        }
        team.deploy();
        script(&mut team);
    });
}

/// Pushes a change, and returns the run of the estate `stalled`, whose first step hangs.
fn push(team: &mut Team, changed: &[usize], input: u64, stalled: &str) -> RunReference {
    let push = team.push("ada", "ada", team.changing(changed, input));
    team.deliver(push);
    stall(team, stalled, &Stage::Begin)
}

fn stall(team: &Team, stalled: &str, stage: &Stage) -> RunReference {
    let run =
        team.machine.at(stage).into_iter().find(|run| run.estate.0.as_str() == stalled).unwrap();
    team.machine.set(run.execution(), Next::Nothing);
    run
}

fn use_up_retries(team: &mut Team, run: &RunReference) {
    give_up(team, run);
    team.work();
}

fn give_up(team: &mut Team, run: &RunReference) {
    let caught = Stage::Report(Outcome::Failed, Some("Unavailable".to_owned()));
    team.machine.move_to(run, caught);
}

#[test]
fn an_upstream_run_is_awaited_only_if_the_push_has_changed_its_estate() {
    scenario(None, |team| {
        for (changed, input) in [(&[OPEN][..], 3), (&[GUARDED, OPEN], 4)] {
            let run = push(team, changed, input, "guarded");
            team.work();
            use_up_retries(team, &run);
            assert_eq!(team.inputs(OPEN), [3, 2]);
        }
        team.clock.advance(60 * 60);
        team.schedule();
        team.settle();
        assert_eq!([GUARDED, OPEN].map(|estate| team.inputs(estate)), [[4, 2]; 2]);
    });
}

#[test]
fn a_targeted_upstream_run_does_not_make_a_reader_wait() {
    scenario(None, |team| {
        let note = ["terraform_data.note"];
        team.submit(PLANNER, GUARDED, json!({"targets": note, "replace": note}));
        team.work();
        let run = push(team, &[OPEN], 3, "guarded");
        use_up_retries(team, &run);
        assert_eq!(team.waiting().len(), 1);
        assert_eq!(team.inputs(OPEN), [3, 2]);
    });
}

#[test]
fn an_output_that_has_changed_during_the_outage_is_still_applied() {
    scenario(None, |team| {
        let applies = |team: &Team| {
            let list = team.get("/runs", OPEN);
            list["runs"].as_array().unwrap().iter().filter(|run| run["status"] == "applied").count()
        };
        let before = applies(team);
        let run = push(team, &[GUARDED], 3, "open");
        team.settle();
        assert_eq!(team.inputs(GUARDED), [3, 2]);
        // The output does not wait for the run that hangs.
        assert_eq!(applies(team), before + 1);
        use_up_retries(team, &run);
        assert_eq!(applies(team), before + 1);
    });
}

#[test]
fn an_upstream_run_for_a_changed_output_is_awaited() {
    scenario(Some(REVIEWED), |team| {
        let run = push(team, &[GUARDED, OPEN], 3, "reviewed");
        let is_of_middle = |run: &RunReference| run.estate.0.as_str() == "reviewed";
        while !team.machine.at(&Stage::Fetch).iter().any(is_of_middle) {
            assert!(team.step(), "no run has started for the changed output");
        }
        let follow_up = stall(team, "reviewed", &Stage::Fetch);
        give_up(team, &run);
        use_up_retries(team, &follow_up);
        assert_eq!([GUARDED, OPEN].map(|estate| team.inputs(estate)), [[3, 2], [2, 2]]);
        team.clock.advance(60 * 60);
        team.schedule();
        team.settle();
        assert_eq!(team.inputs(OPEN), [3, 2]);
    });
}
