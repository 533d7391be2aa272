//! Failures, interruptions, pauses and secrets.

use super::super::PLANNER;
use super::super::git::sha;
use super::super::machine::Stage;
use super::super::people::allowing_releases;
use super::{FAILING, PRODUCTION, Pipeline, STAGING, assert_has, scenario};
use engine_model::environment::stop::Deadline;
use jiff::SignedDuration;
use run_model::deployment::Deployment;
use run_model::reference::Answer;
use run_model::runner::{Compute, Runner, StepAnswer};
use run_model::status::Status;
use serde_json::json;
use std::future::pending;
use std::time::Duration;

pub(super) const ALL: [&str; 3] = ["migrate", "purge", "smoke"];
const NONE: [&str; 0] = [];

impl Pipeline {
    fn deploy_input(&mut self, input: u64) -> Vec<String> {
        self.push_input(input);
        self.finish();
        self.started()
    }

    fn retry_last(&mut self) -> Vec<String> {
        let run = self.last_run(STAGING);
        self.retry(&run, PLANNER);
        self.finish();
        self.started()
    }

    /// Applies the input 2, and leaves `smoke` owed.
    pub(super) fn owe_smoke(&mut self) {
        self.set("smoke", "fails", true);
        assert_eq!(self.deploy_input(2), ALL);
        self.set("smoke", "fails", false);
    }

    fn release_to_staging(&mut self) {
        self.upload(&allowing_releases(&self.settings));
        self.release(STAGING);
        self.finish();
    }
}

#[test]
fn a_failed_smoke_test_stops_production_until_a_retry() {
    scenario(&[STAGING, PRODUCTION], |pipeline| {
        pipeline.owe_smoke();
        assert_eq!(pipeline.last_status(STAGING), Status::Failed);
        assert_eq!([STAGING, PRODUCTION].map(|estate| pipeline.applied(estate)), [2, 1]);
        let parts = ["The command smoke failed with exit code 3", "smoke is at work", "-apply"];
        assert_has(&pipeline.last_log(STAGING), &parts);

        assert_eq!(pipeline.retry_last(), ["smoke", "migrate", "purge", "smoke"]);
        assert_has(&pipeline.last_log(STAGING), &["# after_apply.smoke (owed since run "]);
        assert_eq!(pipeline.applied(PRODUCTION), 2);
        assert_eq!(pipeline.deploy_input(2), ALL.repeat(2));
        pipeline.submit(PLANNER, STAGING, json!({"ref": "main"}));
        pipeline.finish();
        assert_eq!(pipeline.started(), NONE);
    });
}

#[test]
fn a_rollback_whose_migration_fails_can_skip_the_commands() {
    scenario(&[STAGING], |pipeline| {
        let good = sha(pipeline.head());
        pipeline.deploy_input(2);
        pipeline.set("migrate", "fails", true);
        let mut roll_back = |skips: bool| {
            pipeline.clock.advance(1);
            let body = json!({"estates": ["open"], "skip_commands": skips});
            pipeline.post(PLANNER, &format!("/rollbacks/{good}"), &body).unwrap().unwrap();
            pipeline.finish();
            assert_eq!(pipeline.approve_waiting().len(), 1);
            pipeline.finish();
            (pipeline.started(), pipeline.applied(STAGING), pipeline.last_log(STAGING))
        };
        let (started, applied, log) = roll_back(false);
        assert_eq!((started, applied), (vec!["migrate".to_owned()], 2));
        assert_has(&log, &[&format!("plumb rollback -skip-commands -to={good:.12} Its output")]);
        let (started, applied, log) = roll_back(true);
        assert_eq!((started, applied), (Vec::new(), 1));
        assert_has(
            &log,
            &["do not run: before_apply.migrate, after_apply.purge, after_apply.smoke"],
        );

        pipeline.release_to_staging();
        assert_eq!(pipeline.started(), NONE);
        assert_eq!(pipeline.last_status(STAGING), Status::NothingToDo);
    });
}

#[test]
fn a_failed_release_leaves_the_status_of_its_commit() {
    scenario(&[STAGING], |pipeline| {
        let before = pipeline.host.lock().statuses.clone();
        pipeline.set("smoke", "fails", true);
        pipeline.release_to_staging();
        assert_eq!(pipeline.last_status(STAGING), Status::Failed);
        assert_eq!(pipeline.host.lock().statuses, before);
    });
}

#[test]
fn a_failure_before_the_apply_changes_and_owes_nothing() {
    scenario(&[STAGING], |pipeline| {
        let objects = pipeline.objects(STAGING);
        pipeline.set("migrate", "fails", true);
        assert_eq!(pipeline.deploy_input(2), ["migrate"]);
        assert_has(&pipeline.last_log(STAGING), &["No part of the plan was applied"]);
        assert_eq!((pipeline.objects(STAGING), pipeline.applied(STAGING)), (objects, 1));
        pipeline.edit("before_apply = [\"migrate\"]\nafter_apply = [\"purge\", \"smoke\"]", "");
        assert_eq!(pipeline.deploy_input(1), NONE);
        assert_eq!(pipeline.last_status(STAGING), Status::NothingToDo);
    });
}

#[test]
fn a_failed_apply_owes_the_commands_after_it() {
    scenario(&[STAGING], |pipeline| {
        assert_eq!(pipeline.deploy_input(FAILING), ["migrate"]);
        assert_has(&pipeline.last_log(STAGING), &["Unlucky", "no changes: purge, smoke."]);
        // The next commit accepts what that apply has left.
        let mut commit = pipeline.commit_of(FAILING);
        for text in commit.files.as_mut().unwrap().values_mut() {
            *text = text.replace("!=", "==");
        }
        pipeline.push_commit(commit);
        pipeline.finish();
        assert!(pipeline.started().ends_with(&["purge".to_owned(), "smoke".to_owned()]));
    });
}

#[test]
fn partial_runs_neither_run_nor_clear_a_command() {
    scenario(&[STAGING], |pipeline| {
        pipeline.owe_smoke();
        let address = ["terraform_data.a"];
        for options in [
            json!({"refresh_only": true}),
            json!({"targets": address}),
            json!({"targets": address, "replace": address}),
        ] {
            pipeline.submit(PLANNER, STAGING, options.clone());
            pipeline.finish();
            pipeline.approve_waiting();
            pipeline.finish();
            assert!(pipeline.last_status(STAGING).is_success(), "{options}");
        }
        pipeline.edit("'cancel'", "'cancel', 'drift'");
        pipeline.post(PLANNER, "/estates/open/drift", &json!({})).unwrap().unwrap();
        pipeline.finish();
        assert_eq!(pipeline.last_status(STAGING), Status::NothingToDo);
        assert_eq!(pipeline.started(), NONE);
        pipeline.submit(PLANNER, STAGING, json!({"ref": "main"}));
        pipeline.finish();
        assert_eq!(pipeline.started(), ["smoke"]);

        pipeline.submit(PLANNER, STAGING, json!({"destroy": true}));
        pipeline.finish();
        pipeline.approve_waiting();
        pipeline.finish();
        assert_eq!((pipeline.last_status(STAGING), pipeline.started()), (Status::Applied, vec![]));
    });
}

#[test]
fn only_a_person_repeats_an_interrupted_command() {
    for (command, first, again) in [("migrate", &ALL[..1], &ALL[..]), ("smoke", &ALL, &ALL[2..])] {
        scenario(&[STAGING], |pipeline| {
            pipeline.push_input(2);
            let run = pipeline.until_apply();
            pipeline.kill_during(&run, command);
            pipeline.finish();
            assert_eq!(pipeline.started(), first);
            assert_eq!(pipeline.last_status(STAGING), Status::Failed);
            let error = format!("The command {command} was interrupted");
            let retry = format!("retry {}", run.run);
            assert_has(&pipeline.last_log(STAGING), &["A command is in doubt", &error, &retry]);

            // A pipeline submits runs without having seen that error.
            pipeline.submit(PLANNER, STAGING, json!({"ref": "main"}));
            pipeline.finish();
            assert_eq!(pipeline.started(), NONE);
            if command == "migrate" {
                assert_eq!(pipeline.deploy_input(2), NONE);
            }
            assert_eq!(pipeline.last_status(STAGING), Status::WaitingForApproval);
            assert_has(&pipeline.last_log(STAGING), &["was interrupted in it"]);
            if command == "migrate" {
                pipeline.approve_waiting();
            } else {
                pipeline.retry(&run, PLANNER);
            }
            pipeline.finish();
            assert_eq!(pipeline.started(), again);
            // A plan that still waits must not run the command once more.
            pipeline.approve_waiting();
            pipeline.finish();
            assert_eq!(pipeline.started(), NONE);
            assert_eq!(pipeline.deploy_input(3), ALL);
        });
    }
}

#[test]
fn a_retry_repeats_only_an_interruption_that_its_run_reported() {
    scenario(&[STAGING], |pipeline| {
        pipeline.set("migrate", "loses_child", true);
        assert_eq!(pipeline.deploy_input(2), ["migrate"]);
        pipeline.set("migrate", "loses_child", false);
        // This run ends before it could learn of the interruption.
        pipeline.push_input(3);
        let unaware = pipeline.machine.at(&Stage::Begin).pop().unwrap();
        pipeline.cancel(&unaware, PLANNER);
        pipeline.finish();
        assert_eq!(pipeline.retry_last(), NONE);
        assert_has(
            &pipeline.last_log(STAGING),
            &["was interrupted in it", "Check what it has done"],
        );

        let held = pipeline.last_run(STAGING);
        pipeline.cancel(&held, PLANNER);
        pipeline.finish();
        assert_eq!(pipeline.retry_last(), NONE);
        let log = pipeline.last_log(STAGING);
        assert!(log.contains("declined or cancelled") && !log.contains("Check what"), "{log}");
        pipeline.approve_waiting();
        pipeline.finish();
        assert_eq!(pipeline.started(), ALL);
    });
}

#[test]
fn a_safe_command_is_repeated_at_once() {
    scenario(&[STAGING], |pipeline| {
        pipeline.push_input(2);
        let run = pipeline.until_apply();
        pipeline.kill_during(&run, "purge");
        pipeline.finish();
        assert_eq!(pipeline.started(), ["migrate", "purge", "purge", "smoke"]);
        assert_eq!(pipeline.last_status(STAGING), Status::Applied);
        assert_has(&pipeline.last_log(STAGING), &["0 added, 1 changed"]);
    });
}

#[test]
fn a_safe_command_that_kills_its_function_ends_the_run() {
    scenario(&[STAGING], |pipeline| {
        pipeline.push_input(2);
        let run = pipeline.until_apply();
        let mut started = Vec::new();
        for _ in 0..5 {
            pipeline.kill_during(&run, "purge");
            started.extend(pipeline.started());
        }
        assert_eq!(started, ["migrate", "purge", "purge", "purge"]);
        pipeline.finish();
        assert_eq!(pipeline.last_status(STAGING), Status::Failed);
        assert_has(&pipeline.last_log(STAGING), &["The command purge was interrupted 3 times"]);
        assert_eq!(pipeline.retry_last(), ["purge", "smoke"]);
    });
}

#[test]
fn a_crash_after_any_write_repeats_and_loses_nothing() {
    scenario(&[STAGING], |pipeline| {
        for writes in 1.. {
            pipeline.push_input(100 + writes);
            let run = pipeline.until_apply();
            pipeline.kill_apply(&run, writes.try_into().unwrap());
            let is_past_the_end = pipeline.read_log().contains("smoke ends");
            pipeline.finish();
            let mut started = pipeline.started();
            started.dedup_by(|next, first| next == first && first == "purge");
            assert_eq!(started, ALL[..started.len()], "after {writes} writes");
            if pipeline.last_status(STAGING) != Status::Applied {
                assert_has(&pipeline.last_log(STAGING), &["A command is in doubt"]);
                assert_eq!(pipeline.retry_last().last().unwrap(), "smoke");
            } else if is_past_the_end {
                break;
            } else {
                assert_eq!(started, ALL);
            }
        }
    });
}

#[test]
fn a_command_that_times_out_is_in_doubt() {
    scenario(&[STAGING], |pipeline| {
        pipeline.edit("time_out = '6m'", "time_out = '1s'");
        pipeline.set("migrate", "waits", true);
        pipeline.deploy_input(2);
        assert_has(&pipeline.last_log(STAGING), &["in doubt", "migrate timed out after 1s"]);
        assert_eq!(pipeline.applied(STAGING), 1);
    });
}

#[test]
fn a_paused_apply_runs_each_command_once_as_it_was_approved() {
    scenario(&[STAGING], |pipeline| {
        pipeline.push_input(2);
        let run = pipeline.until_apply();
        pipeline.set("migrate", "waits", true);
        let slow_migration = async {
            while !pipeline.log_of(&run).await.contains("before_apply.migrate: migrate is at work")
            {
                tokio::task::yield_now().await;
            }
            pipeline.clock.advance(9 * 60);
            pipeline.set("migrate", "waits", false);
            pending().await
        };
        let answer = pipeline.apply_with(&run, &pipeline.runner(), slow_migration);
        assert_eq!(answer, Some(StepAnswer::Other(Answer::Continue { run })));
        assert_eq!(pipeline.started(), ["migrate"]);
        pipeline.edit("smoke starts", "other starts");
        pipeline.finish();
        assert_eq!(pipeline.started(), ["purge", "smoke"]);
        assert_eq!(pipeline.last_status(STAGING), Status::Applied);
    });
}

#[test]
fn time_limits_count_in_the_choice_of_the_runner() {
    scenario(&[STAGING], |pipeline| {
        pipeline.push_input(2);
        let run = pipeline.until_apply();
        let lambda = pipeline.runner().with_long_runner(Duration::from_hours(8));
        let answer = pipeline.apply_with(&run, &lambda, pending());
        assert_eq!(answer, Some(StepAnswer::LongRunner { run: run.clone() }));
        assert_eq!(pipeline.started(), NONE);
        assert_has(&pipeline.last_log(STAGING), &["may take 6m (its time_out)"]);
        let end = lambda.started + SignedDuration::from_hours(8);
        let build = Runner::new(Compute::ServeLong, lambda.started, Deadline::at(end));
        pipeline.apply_with(&run, &build, pending());
        assert_eq!(pipeline.started(), ALL);
        pipeline.finish();
        assert_eq!((pipeline.last_status(STAGING), pipeline.started()), (Status::Applied, vec![]));

        pipeline.edit("time_out = '6m'", "time_out = '1h'");
        assert_eq!(pipeline.deploy_input(3), NONE);
        assert_eq!(pipeline.last_status(STAGING), Status::Rejected);
        assert_has(&pipeline.last_log(STAGING), &["after_apply.smoke may take 1h", "lower its"]);
    });
}

#[test]
fn a_stop_lets_the_running_command_finish() {
    scenario(&[STAGING], |pipeline| {
        pipeline.push_input(2);
        let run = pipeline.until_apply();
        pipeline.set("purge", "waits", true);
        let stop = async {
            pipeline.reaches("purge").await;
            pipeline.scene.stop(&run).await;
            while !pipeline.log_of(&run).await.contains("Stopping, as requested") {
                tokio::task::yield_now().await;
            }
            pipeline.set("purge", "waits", false);
            pending().await
        };
        let answer = pipeline.apply_with(&run, &pipeline.runner(), stop);
        let stopped = Answer::Failed { run, code: "stopped".into() };
        assert_eq!(answer, Some(StepAnswer::Other(stopped)));
        assert!(pipeline.take_log().ends_with("purge ends\n"));
        pipeline.finish();
        assert_eq!(pipeline.retry_last(), NONE);
        pipeline.approve_waiting();
        pipeline.finish();
        assert_eq!(pipeline.started(), ["smoke"]);
    });
}

#[test]
fn a_targeted_run_waits_for_an_apply_and_its_commands() {
    scenario(&[STAGING], |pipeline| {
        pipeline.push_input(2);
        let run = pipeline.until_apply();
        pipeline.slow = Some(run.run.to_string());
        let options = json!({"targets": ["terraform_data.a"], "destroy": true});
        pipeline.submit(PLANNER, STAGING, options);
        pipeline.finish();
        assert_eq!((pipeline.waiting(), pipeline.queued().len()), (vec![], 1));
        pipeline.slow = None;
        pipeline.finish();
        assert_eq!(pipeline.started(), ALL);
        assert_eq!((pipeline.applied(STAGING), pipeline.waiting().len()), (2, 1));
    });
}

#[test]
fn an_owed_command_follows_the_settings() {
    scenario(&[STAGING], |pipeline| {
        pipeline.owe_smoke();
        pipeline.edit("smoke starts", "fixed starts");
        assert_eq!(pipeline.retry_last(), ["fixed"]);

        pipeline.set("smoke", "fails", true);
        pipeline.deploy_input(3);
        pipeline.edit(r#"["purge", "smoke"]"#, r#"["purge"]"#);
        assert_eq!(pipeline.retry_last(), NONE);
        assert_eq!(pipeline.last_status(STAGING), Status::NothingToDo);
        assert_has(&pipeline.last_log(STAGING), &["An owed command was removed"]);
        assert_eq!(pipeline.deploy_input(4), ["migrate", "purge"]);
        pipeline.deploy_input(4);
        assert!(!pipeline.last_log(STAGING).contains("owed"));
    });
}

#[test]
fn later_commands_get_the_outputs_and_the_log_hides_secrets() {
    scenario(&[STAGING], |pipeline| {
        let script = r#"echo "$WHO in $(basename "$PWD"): ${PLUMB_OUTPUTS_JSON:-no outputs}"
            if [ -n "$PLUMB_OUTPUTS_JSON" ]; then
              ls -l "$PLUMB_OUTPUTS_JSON"; cat "$PLUMB_OUTPUTS_JSON"; printf 'can%s' 'ary<2>'
              cp "$PLUMB_OUTPUTS_JSON" "$SHARED/outputs"; echo "$PLUMB_OUTPUTS_JSON" >"$SHARED/path"
              exit 1
            fi
            cd "$SHARED""#;
        pipeline.edit(r#"cd "$SHARED""#, script);
        let steps = "plan.environment.WHO = 'planner'\napply.environment.WHO = 'applier'";
        pipeline.edit("before_apply", &format!("{steps}\nbefore_apply"));
        pipeline.deploy_input(2);
        let log = pipeline.last_log(STAGING);
        assert_has(&log, &["applier in open: no outputs", "-rw-------", "(sensitive value)"]);
        assert!(!log.contains("canary"), "{log}");
        let outputs = std::fs::read(pipeline.file("outputs")).unwrap();
        let outputs: serde_json::Value = serde_json::from_slice(&outputs).unwrap();
        let token = json!({"sensitive": true, "type": "string", "value": "canary<2>"});
        assert_eq!((&outputs["a"]["value"], &outputs["token"]), (&json!(2), &token));
        let path = std::fs::read_to_string(pipeline.file("path")).unwrap();
        assert!(!std::path::Path::new(path.trim()).exists());
    });
}

#[test]
fn prepare_gets_the_planning_environment_only_on_request() {
    scenario(&[STAGING], |pipeline| {
        let table = "[commands.generate]\nrun = 'echo \"I am ${WHO:-nobody}\"'\ntime_out = '6m'\n";
        pipeline.edit("[commands.migrate]", &format!("{table}[commands.migrate]"));
        let steps = "plan.environment.WHO = 'planner'\napply.environment.WHO = 'applier'";
        pipeline.edit("before_apply", &format!("{steps}\nbefore_apply"));
        let prepare_with = |pipeline: &mut Pipeline, name: &str| {
            let mut commit = pipeline.commit_of(1);
            let project = commit.files.as_mut().unwrap().get_mut("plumb.toml").unwrap();
            *project = project.replace("directory", &format!("prepare = '{name}'\ndirectory"));
            pipeline.push_commit(commit);
            pipeline.finish();
            pipeline.last_log(STAGING)
        };
        assert_has(&prepare_with(pipeline, "generate"), &["I am nobody"]);
        pipeline.edit("[commands.generate]", "[commands.generate]\nplanning_role = true");
        assert_has(&prepare_with(pipeline, "generate"), &["I am planner"]);
        assert_eq!(pipeline.started(), ALL.repeat(2));
        assert_has(&prepare_with(pipeline, "migrate"), &["runs that command around applies"]);
        assert_eq!(pipeline.started(), NONE);
    });
}

#[test]
fn wrong_lists_are_refused_with_a_remedy() {
    for (list, tables, error) in [
        ("['a']", "", "is not defined; add [commands.\"a\"]"),
        ("['a', 'a']", "[commands.a]\nrun = 'true'", "\"a\" twice"),
        ("['a']", "[commands.a]\nrun = 'true'\nestates = ['other']", "add this one"),
        ("['a']", "[commands.a]\nrun = 'true'\nplanning_role = true", "only for `prepare`"),
        ("[]", "[checks.a]\nrun = 'true'\nplanning_role = true", "only [commands]"),
    ] {
        let settings = format!(
            "{}after_apply = {list}\n[estates.other]\nrepository = 'github.com/acme/infra'\n{tables}",
            super::super::super::DEPLOYMENT
        );
        assert_has(&Deployment::parse(&settings).unwrap_err().to_string(), &[error]);
    }
}
