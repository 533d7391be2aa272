//! A push reaches the deployment late, because of its webhook or of the host's token.

use super::git::{GUARDED, OPEN, REVIEWED, sha};
use super::host::Downtime;
use super::machine::Stage;
use super::ordering::SUPERSEDED;
use super::rollouts::{TWO_STAGES, scenario};
use super::{APPROVER, MERGER, PLANNER, STACK, Stages, Team};
use run_model::reference::Outcome;
use serde_json::{Value, json};

impl Team {
    fn listed_runs(&self, estate: usize) -> Vec<Value> {
        self.get("/runs", estate)["runs"].as_array().unwrap().clone()
    }

    /// Pushes a change whose runs cannot read from the host.
    fn change_during(&mut self, downtime: Downtime, estates: &[usize], input: u64) {
        let push = self.push("ada", "ada", self.changing(estates, input));
        self.deliver(push);
        self.host.lock().downtime = Some(downtime);
        self.work();
        self.host.lock().downtime = None;
        assert_eq!(self.listed_runs(estates[0])[0]["status"], "failed");
    }
}

#[test]
fn submitting_the_applied_commit_keeps_out_a_push_whose_webhook_is_late() {
    scenario(Stages::default(), |team| {
        let good = team.head();
        let push = team.push("ada", "ada", team.changing(&[OPEN], 3));
        team.submit(PLANNER, OPEN, json!({"commit": sha(good)}));
        team.work();
        team.handle(push);
        team.check_branch();
        assert_eq!((team.waiting(), team.inputs(OPEN)), (vec![], [2, 2]));
        let runs = json!(team.listed_runs(OPEN)).to_string();
        assert!(team.open_runs().is_empty() && !runs.contains("upstream output"), "{runs}");
        team.push_own("bob", team.with(OPEN, 1, 4));
        team.approve_held(OPEN, &[]);
        assert_eq!(team.inputs(OPEN), [3, 4]);
    });
}

#[test]
fn a_late_webhook_leaves_no_run_open_after_submits_to_several_estates() {
    for seed in 0..6 {
        stacker::grow(STACK, || {
            let mut team = Team::new(seed, &[GUARDED, REVIEWED, OPEN]);
            team.deploy();
            let push = team.push("ada", "ada", team.changing(&[GUARDED, OPEN], 3));
            for estate in [GUARDED, OPEN] {
                team.submit(PLANNER, estate, json!({"commit": sha(team.head())}));
            }
            team.work();
            assert!(team.approve(&team.only_waiting(), APPROVER));
            team.work();
            team.handle(push);
            for estate in [GUARDED, OPEN] {
                let runs = team.listed_runs(estate);
                assert!(runs.iter().all(|run| run["status"] != "requested"), "{runs:?}");
                assert_eq!(team.inputs(estate), [3, 2]);
            }
        });
    }
}

#[test]
fn a_submit_that_keeps_a_push_out_can_be_retried() {
    scenario(Stages::default(), |team| {
        let good = team.head();
        team.push("ada", "ada", team.changing(&[OPEN], 3));
        team.submit(PLANNER, OPEN, json!({"commit": sha(good)}));
        while team.machine.at(&Stage::Fetch).is_empty() {
            assert!(team.step(), "the run has not come to its fetch");
        }
        let run = team.machine.at(&Stage::Fetch).remove(0);
        team.machine.move_to(&run, Stage::Report(Outcome::Failed, Some("source".to_owned())));
        team.work();
        team.retry(&run, PLANNER);
        team.work();
        assert_eq!(team.listed_runs(OPEN)[0]["status"], "nothing_to_do");
        assert_eq!(team.inputs(OPEN), [2, 2]);
    });
}

#[test]
fn a_retry_gives_way_to_a_revert_whose_webhook_is_lost() {
    for has_push_between in [false, true] {
        scenario(Stages::default(), |team| {
            team.change("ada", &[GUARDED], 3);
            let rejected = team.reject_only();
            if has_push_between {
                team.change("bob", &[OPEN], 3);
            }
            team.push("ada", "ada", team.changing(&[GUARDED], 2));
            team.retry(&rejected, MERGER);
            team.work();
            if !has_push_between {
                team.check_branch();
            }
            assert_eq!((team.waiting(), team.inputs(GUARDED)), (vec![], [2, 2]));
        });
    }
}

#[test]
fn a_push_that_the_token_cannot_read_is_applied_once_it_can() {
    for downtime in [Downtime::BadCredentials, Downtime::NoAccess] {
        scenario(Stages::default(), |team| {
            team.change_during(downtime, &[OPEN], 3);
            team.check_branch();
            team.check_continued();
        });
    }
}

#[test]
fn a_push_that_meets_an_expired_token_is_held_only_if_one_stage_takes_it_back() {
    scenario(TWO_STAGES, |team| {
        team.change_during(Downtime::BadCredentials, &[GUARDED, OPEN], 3);
        team.change("ada", &[GUARDED], 2);
        team.approve_held(OPEN, &[SUPERSEDED]);
        team.change_during(Downtime::BadCredentials, &[GUARDED, OPEN], 4);
        team.change("ada", &[GUARDED, OPEN], 5);
        team.approve_only();
        team.check_continued();
    });
}

#[test]
fn the_pusher_of_a_commit_that_the_first_check_found_stays_its_author() {
    stacker::grow(STACK, || {
        let mut team = Team::new(0, &[GUARDED]);
        let push = team.push("ada", "ada", [[2; 2]; 3]);
        team.check_branch();
        team.handle(push);
        team.reject_only();
        team.submit(PLANNER, GUARDED, json!({"commit": sha(team.head())}));
        team.work();
        let run = team.only_waiting();
        assert!(!team.approve(&run, "ada"));
        assert!(team.approve(&run, APPROVER));
    });
}
