//! An estate reaches the head of its branch, whatever has happened to earlier runs, and runs
//! replace each other.

use super::files::{InputLocation, Layout};
use super::git::{Commit, GUARDED, OPEN, REVIEWED};
use super::holds::scenario;
use super::host::Downtime;
use super::machine::Stage;
use super::people::Method;
use super::rollouts::{self, TWO_STAGES};
use super::{APPROVER, HostKind, MERGER, PLANNER, STACK, Setup, Stages, Team, process};
use run_model::reference::Outcome;
use run_model::status::Status;
use serde_json::json;

#[test]
fn a_restored_branch_ends_its_rollback_and_a_revert_is_planned() {
    scenario(|team| {
        let old = team.head();
        let new = team.change("ada", &[OPEN], 3);
        for is_delivered in [true, false] {
            let reset = team.move_branch("bob", old);
            team.handle(reset);
            assert_eq!(team.waiting().len(), 1);
            let restore = team.move_branch("ada", new);
            if is_delivered {
                team.deliver(restore);
            } else {
                team.schedule();
            }
            team.work();
            assert_eq!(team.waiting(), []);
        }
        team.change("ada", &[OPEN], 2);
        assert_eq!(team.inputs(OPEN), [2, 2]);
    });
}

#[test]
fn after_a_failure_of_the_host_the_next_check_plans_the_head() {
    scenario(|team| {
        for input in [3, 4, 5] {
            let before = team.head();
            let push = team.push("ada", "ada", team.changing(&[OPEN], input));
            team.deliver(push);
            let run = team.machine.at(&Stage::Begin).pop().unwrap();
            match input {
                3 => team.host.lock().downtime = Some(Downtime::ServerError),
                4 => team.host.lock().lagging_head = Some(before),
                _ => {
                    // The run is already on the board when the host fails.
                    while !team.machine.is_at(&run, &Stage::Fetch) {
                        assert!(team.step());
                    }
                    team.host.lock().downtime = Some(Downtime::RateLimit);
                }
            }
            while !team.machine.is_at(&run, &Stage::Reported) {
                assert!(team.step());
            }
            assert_ne!(team.inputs(OPEN)[0], input);
            team.host.lock().downtime = None;
            team.work();
            team.host.lock().lagging_head = None;
            team.clock.advance(60 * 60);
            team.schedule();
            team.work();
            assert_eq!(team.inputs(OPEN), [input, 2]);
        }
        let before = team.get("/runs", OPEN);
        team.schedule();
        team.work();
        assert_eq!(team.get("/runs", OPEN), before);
    });
}

#[test]
fn a_change_of_a_file_that_no_plan_has_read_yet_is_applied_despite_an_outage() {
    scenario(|team| {
        let mut layout = Layout::default();
        layout.locations[OPEN] = InputLocation::DataFile(1);
        let moved = Commit::new(team.head(), team.tree(), "ada");
        let moved = team.commit(Commit { layout: Some(layout), ..moved });
        // Both webhooks arrive before the estate is known to read the file that the second changes.
        let pushes =
            [team.move_branch("ada", moved), team.push("ada", "ada", team.with(OPEN, 1, 3))];
        for push in pushes {
            team.deliver(push);
        }
        let reported = team.machine.at(&Stage::Reported).len();
        while team.machine.at(&Stage::Reported).len() == reported {
            assert!(team.step());
        }
        team.host.lock().downtime = Some(Downtime::ServerError);
        for _ in 0..4 {
            team.step();
        }
        team.host.lock().downtime = None;
        team.work();
        team.clock.advance(60 * 60);
        team.schedule();
        team.work();
        assert_eq!(team.inputs(OPEN), [2, 3]);
    });
}

#[test]
fn no_check_repeats_a_push_that_was_cancelled_before_it_was_fetched() {
    scenario(|team| {
        let push = team.push("ada", "ada", team.changing(&[OPEN], 3));
        team.deliver(push);
        let run = team.machine.at(&Stage::Begin).pop().unwrap();
        let path = format!("/runs/{}/cancel", run.run);
        let body = json!({"estate": run.estate});
        team.post(PLANNER, &path, &body).unwrap().unwrap();
        team.oracle.allow_hold(OPEN);
        team.work();
        let before = team.get("/runs", OPEN);
        team.schedule();
        team.work();
        assert_eq!(team.get("/runs", OPEN), before);
        assert_eq!(team.inputs(OPEN), [2, 2]);

        // No plan has shown which files the cancelled commit uses, so the next push is planned.
        team.push_own("bob", team.tree());
        team.schedule();
        team.work();
        assert!(team.text(&team.only_waiting()).contains("declined or cancelled"));
        assert_eq!(team.inputs(OPEN), [2, 2]);
    });
}

#[test]
fn merging_upstream_makes_no_one_an_author_downstream_although_it_needed_no_approval() {
    stacker::grow(STACK, || {
        let host = HostKind::GitHub;
        let estates = vec![GUARDED, REVIEWED, OPEN];
        let stages = Stages::default();
        let mut team = Team::with_setup(
            0,
            Setup {
                host,
                estates,
                stages,
                is_combined: false,
                has_approvals: false,
                has_shared_directory: false,
            },
        );
        {
            let git = &mut team.host.lock().git;
            git.downstream = OPEN;
            git.is_chained = true;
            git.reads_upstream = true;
        }
        team.deploy();
        let commit = Commit::new(team.head(), team.changing(&[GUARDED], 3), "bob");
        let (number, _) = team.open("ada", commit);
        let push = team.merge(&[number], MERGER, Method::Squash, 0);
        team.deliver(push);
        let run = team.next_apply(OPEN).unwrap();
        let read = async {
            let states = team.scene.environment.run_states().await.unwrap();
            states.read_run(&run.estate, &run.run).await
        };
        let authors = process::run(read).unwrap().named_authors();
        assert!(authors.contains("ada") && !authors.contains(MERGER), "{authors:?}");
    });
}

#[test]
fn a_run_for_changed_outputs_does_not_replace_a_person_s_run_of_its_commit() {
    rollouts::scenario(Stages::default(), |team| {
        team.host.lock().git.reads_upstream = true;
        team.change("ada", &[REVIEWED], 3);
        team.settle();
        team.change("ada", &[REVIEWED], 4);
        assert!(team.reject(&team.only_waiting(), APPROVER));
        team.change("ada", &[GUARDED], 4);
        assert!(team.approve(&team.only_waiting(), APPROVER));
        // The run for the changed output starts, and is still to be fetched.
        let upstream = team.next_apply(GUARDED).unwrap();
        while team.machine.at(&Stage::Fetch).is_empty() {
            assert!(team.step(), "{upstream:?} has started nothing");
        }
        team.slow = Some(team.machine.at(&Stage::Fetch)[0].run.to_string());
        team.submit(PLANNER, REVIEWED, json!({"ref": "main"}));
        team.work();
        let submitted = team.only_waiting();
        team.slow = None;
        team.work();
        assert_eq!(team.only_waiting(), submitted);
        assert!(team.approve(&submitted, APPROVER));
        team.work();
        assert_eq!((team.state(&submitted).status(), team.waiting()), (Status::Applied, vec![]));
    });
}

#[test]
fn applying_a_commit_ends_the_older_waiting_runs_and_releases_the_next_stage() {
    rollouts::scenario(TWO_STAGES, |team| {
        for (input, has_later_commit) in [(3, true), (4, false)] {
            team.change("ada", &[GUARDED, OPEN][..if has_later_commit { 1 } else { 2 }], input);
            let older = team.only_waiting();
            if has_later_commit {
                team.change("ada", &[OPEN], input);
            }
            team.submit(PLANNER, GUARDED, json!({"ref": "main"}));
            team.work();
            let newer = team.only_waiting();
            assert!(team.approve(&newer, APPROVER));
            team.work();
            assert_eq!(team.state(&older).status(), Status::Superseded);
            assert_eq!(team.first_inputs(), [input, 2, input]);
        }
    });
}

#[test]
fn an_unrelated_push_before_a_run_has_planned_makes_no_one_an_author() {
    rollouts::scenario(Stages::default(), |team| {
        let push = team.push("ada", "ada", team.changing(&[GUARDED], 3));
        team.deliver(push);
        team.step();
        team.slow = Some(team.machine.at(&Stage::Fetch).pop().unwrap().run.to_string());
        team.change("bob", &[OPEN], 3);
        team.slow = None;
        team.work();
        let run = team.only_waiting();
        assert!(!team.approve(&run, "ada"));
        assert!(team.approve(&run, "bob"));
    });
}

fn remove_webhooks(team: &mut Team, edit: impl Fn(String) -> String) {
    let settings = team.oracle.setup.settings(team.names).replace("webhook_secret = 's'\n", "");
    std::fs::write(team.scene.folder.path().join("deployment"), edit(settings)).unwrap();
    process::run(team.scene.settle_in());
}

#[test]
fn without_webhooks_an_author_cannot_approve_a_commit_that_someone_else_submits() {
    scenario(|team| {
        remove_webhooks(team, |text| text);
        team.push("ada", "ada", team.changing(&[GUARDED], 3));
        team.submit(PLANNER, GUARDED, json!({"ref": "main"}));
        team.work();
        let run = team.only_waiting();
        assert!(!team.approve(&run, "ada"));
        assert!(team.approve(&run, "bob"));
    });
}

#[test]
fn without_webhooks_an_approver_without_git_logins_approves_only_what_brings_no_commit() {
    scenario(|team| {
        remove_webhooks(team, |text| text.replace("git_logins = ['bob'", "# git_logins = ['bob'"));
        team.push("ada", "ada", team.changing(&[GUARDED], 3));
        team.submit(PLANNER, GUARDED, json!({"ref": "main"}));
        team.work();
        let run = team.only_waiting();
        assert!(!team.approve(&run, "bob"));
        assert!(!team.approve(&run, "ada"));
        assert!(team.approve(&run, APPROVER));
        team.work();

        team.submit(PLANNER, GUARDED, json!({"replace": ["terraform_data.a"]}));
        team.work();
        assert!(team.approve(&team.only_waiting(), "bob"));
    });
}

#[test]
fn without_webhooks_a_failed_run_is_retried_although_another_estate_has_a_later_commit() {
    scenario(|team| {
        remove_webhooks(team, |text| text);
        team.push("ada", "ada", team.changing(&[GUARDED], 3));
        team.submit(PLANNER, GUARDED, json!({"ref": "main"}));
        while team.machine.at(&Stage::Fetch).is_empty() {
            assert!(team.step(), "the run has not come to its fetch");
        }
        let run = team.machine.at(&Stage::Fetch).remove(0);
        team.machine.move_to(&run, Stage::Report(Outcome::Failed, Some("source".to_owned())));
        team.work();
        team.push("ada", "ada", team.changing(&[GUARDED, OPEN], 4));
        team.submit(PLANNER, OPEN, json!({"ref": "main"}));
        team.work();
        team.retry(&run, PLANNER);
        team.work();
        assert!(team.approve(&team.only_waiting(), APPROVER));
        team.work();
        assert_eq!(team.inputs(GUARDED), [3, 2]);
    });
}
