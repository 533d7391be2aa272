//! Runs that plan or apply while another run is in a command.

use super::super::machine::Stage;
use super::super::{APPROVER, PLANNER};
use super::{PRODUCTION, Pipeline, STAGING, assert_has, scenario};
use run_model::reference::RunReference;
use run_model::status::Status;
use serde_json::json;

impl Pipeline {
    /// Requests two runs with a change. Returns the one that is about to apply it, while the other
    /// is about to plan.
    fn overlap(&mut self) -> RunReference {
        let request = json!({"ref": "main", "replace": ["terraform_data.a"]});
        self.submit(PLANNER, STAGING, request);
        self.finish();
        self.submit(PLANNER, STAGING, json!({"ref": "main"}));
        while self.machine.at(&Stage::Plan).is_empty() {
            let (name, next) = self.choose_step().unwrap();
            self.take(&name, &next);
        }
        self.slow = Some(self.last_run(STAGING).run.to_string());
        self.approve_waiting();
        let run = self.until_apply();
        self.slow = None;
        run
    }
}

#[test]
fn a_running_command_holds_no_other_run() {
    scenario(&[STAGING], |pipeline| {
        let run = pipeline.overlap();
        pipeline.plan_during(&run, "smoke");
        pipeline.finish();
        assert_eq!(pipeline.started(), ["migrate", "purge", "smoke"]);
        assert_eq!(pipeline.waiting(), []);
        assert_eq!(pipeline.last_status(STAGING), Status::NothingToDo);
        for run in pipeline.runs.clone() {
            let log = super::process::run(pipeline.log_of(&run));
            assert!(!log.contains("interrupted"), "{log}");
        }
    });
}

#[test]
fn a_run_that_overlaps_a_killed_command_does_not_repeat_it() {
    scenario(&[STAGING], |pipeline| {
        let run = pipeline.overlap();
        pipeline.set("smoke", "dies", true);
        pipeline.plan_during(&run, "smoke");
        pipeline.finish();
        assert_eq!(pipeline.started(), ["migrate", "purge", "smoke"]);
        assert_eq!(pipeline.last_status(STAGING), Status::WaitingForApproval);
        assert_has(&pipeline.last_log(STAGING), &["was interrupted in it"]);
    });
}

#[test]
fn a_running_command_does_not_prevent_an_early_approval() {
    scenario(&[STAGING, PRODUCTION], |pipeline| {
        pipeline.edit("required = false", "required = true");
        pipeline.push_input(2);
        for _ in [STAGING, PRODUCTION] {
            pipeline.finish();
            pipeline.approve_waiting();
        }
        let run = pipeline.until_apply();
        pipeline.push_input(3);
        pipeline.plan_during(&run, "migrate");
        pipeline.finish();
        assert_eq!(pipeline.offered(pipeline.head(), APPROVER).len(), 2);
    });
}

#[test]
fn a_queued_run_notices_a_changed_command() {
    scenario(&[STAGING], |pipeline| {
        // The first run fails without a change, so only the command differs in the next plan.
        pipeline.edit("kill -9 $$", "exit 4");
        for _ in 0..2 {
            let request = json!({"ref": "main", "replace": ["terraform_data.a"]});
            pipeline.submit(PLANNER, STAGING, request);
            pipeline.finish();
        }
        pipeline.approve_waiting();
        let first = pipeline.until_apply();
        let [second] = pipeline.queued().try_into().unwrap();
        pipeline.set("migrate", "dies", true);
        pipeline.plan_during(&first, "migrate");
        assert_eq!(pipeline.machine.at(&Stage::Apply), [first]);
        pipeline.set("migrate", "dies", false);
        pipeline.edit("migrate starts", "corrected starts");
        pipeline.finish();
        assert_eq!(pipeline.started(), ["migrate"]);
        assert_eq!(pipeline.state(&second).status(), Status::WaitingForApproval);
    });
}
