//! A hold by an earlier estate lasts as long as its cause, whatever else changes.

use super::git::{Commit, GUARDED, OPEN, REVIEWED, sha};
use super::holds::{self, with_reader};
use super::ordering::{DECLINED, DECLINED_UPSTREAM, FAILED, ROLLED_BACK, SUPERSEDED};
use super::people::Method;
use super::rollouts::{self, TWO_STAGES};
use super::{APPROVER, MERGER, PLANNER, Stages, Team};
use serde_json::json;

#[test]
fn a_hold_outlasts_the_freeze_of_its_cause() {
    rollouts::scenario(TWO_STAGES, |team| {
        team.break_guarded(3);
        team.change("ada", &[GUARDED], 3);
        team.approve_only();
        team.check_held(OPEN, &[FAILED]);
        team.oracle.allow_hold(OPEN);
        team.freeze(GUARDED);
        team.push_own("bob", team.with(OPEN, 1, 4));
        team.approve_held(OPEN, &[FAILED]);
        assert_eq!(team.inputs(OPEN), [3, 4]);
    });
}

#[test]
fn a_rejection_holds_an_estate_that_leaves_its_stage() {
    rollouts::scenario(TWO_STAGES, |team| {
        team.change("ada", &[GUARDED, OPEN], 3);
        team.reject_only();
        team.oracle.allow_hold(OPEN);
        team.oracle.setup.stages = Stages::default();
        team.upload_settings();
        team.push_own("bob", team.with(OPEN, 1, 4));
        team.check_held(OPEN, &["has new settings"]);
    });
}

#[test]
fn a_waiting_plan_shows_a_later_rollback_of_the_earlier_stage() {
    rollouts::scenario(Stages { estates: &[&[OPEN], &[GUARDED]], own_approval: false }, |team| {
        let before = team.head();
        team.change("ada", &[GUARDED, OPEN], 3);
        let run = team.only_waiting();
        team.submit(PLANNER, OPEN, json!({"commit": sha(before)}));
        team.work();
        assert!(team.approve(&team.waiting_of(OPEN), APPROVER));
        team.work();
        assert!(team.text(&run).contains(ROLLED_BACK));
        team.submit_head(OPEN);
        team.approve_held(OPEN, &["It was rolled back"]);
        assert!(!team.approve(&run, APPROVER), "the first attempt shows the hold");
        team.approve_held(GUARDED, &[ROLLED_BACK]);
        assert_eq!(team.first_inputs(), [3, 2, 3]);
    });
}

#[test]
fn a_cancelled_request_holds_its_estate() {
    holds::scenario(|team| {
        team.change("ada", &[GUARDED, OPEN], 3);
        let rejected = team.reject_only();
        team.submit_head(OPEN);
        let request = team.check_held(OPEN, &[DECLINED_UPSTREAM]);
        team.cancel(&request, PLANNER);
        team.work();
        team.retry(&rejected, MERGER);
        team.work();
        team.approve_only();
        team.approve_held(OPEN, &["was declined or cancelled"]);
        assert_eq!(team.inputs(OPEN), [3, 2]);
    });
}

#[test]
fn an_older_commit_is_held_for_the_outputs_that_it_applies() {
    with_reader(OPEN, TWO_STAGES, |team| {
        team.change("ada", &[GUARDED], 3);
        team.reject_only();
        team.change("ada", &[GUARDED], 4);
        team.approve_only();
        team.push_own("bob", team.with(OPEN, 1, 5));
        let older = team.head();
        team.push_own("bob", team.with(OPEN, 1, 6));
        team.submit(PLANNER, OPEN, json!({"commit": sha(older)}));
        team.work();
        assert_eq!(team.inputs(OPEN), [2, 2]);
        assert_eq!(team.describe(&team.check_held(OPEN, &[DECLINED])).commit, older);
    });
}

#[test]
fn rejected_outputs_hold_a_later_stage_after_a_destroy() {
    let stages = Stages { estates: &[&[REVIEWED], &[OPEN]], own_approval: false };
    with_reader(REVIEWED, stages, |team| {
        team.change("ada", &[GUARDED, OPEN], 3);
        team.approve_only();
        team.reject_only();
        team.check_waits(OPEN);
        team.oracle.allow_hold(OPEN);
        team.submit(PLANNER, REVIEWED, json!({"destroy": true}));
        team.work();
        team.approve_only();
        team.check_waits(OPEN);
        team.submit_head(OPEN);
        let text = team.text(&team.only_waiting());
        assert!(text.contains(DECLINED) && text.contains("must be an override"), "{text}");
    });
}

#[test]
fn a_stage_is_held_if_an_earlier_one_reads_its_neighbour() {
    let stages = Stages { estates: &[&[REVIEWED], &[GUARDED, OPEN]], own_approval: false };
    with_reader(REVIEWED, stages, |team| {
        team.change("ada", &[REVIEWED, OPEN], 3);
        team.check_held(OPEN, &["goes ahead of reviewed"]);
        assert!(team.approve(&team.waiting_of(REVIEWED), APPROVER));
        team.work();
        assert_eq!(team.first_inputs(), [2, 3, 3]);
    });
}

#[test]
fn without_paths_only_a_change_of_staging_supersedes() {
    rollouts::scenario(TWO_STAGES, |team| {
        let settings = team.oracle.setup.settings(team.names);
        team.upload(&settings.replace("paths = ['open']", "").replace("paths = ['guarded']", ""));
        team.oracle.allow_hold(OPEN);
        team.check_branch();
        team.change("ada", &[GUARDED, OPEN], 3);
        team.push_own("bob", team.tree());
        team.approve_only();
        assert_eq!(team.first_inputs(), [3, 2, 3]);
        team.change("ada", &[GUARDED, OPEN], 4);
        team.change("ada", &[GUARDED], 5);
        team.approve_only();
        team.approve_held(OPEN, &[SUPERSEDED]);
    });
}

#[test]
fn a_rejected_rollback_leaves_the_run_for_changed_outputs() {
    holds::scenario(|team| {
        let before = team.head();
        team.change("ada", &[GUARDED, OPEN], 3);
        team.approve_only();
        for estate in [GUARDED, OPEN] {
            team.submit(PLANNER, estate, json!({"commit": sha(before)}));
            team.work();
        }
        assert!(team.approve(&team.waiting_of(GUARDED), APPROVER));
        team.work();
        team.reject_only();
        team.approve_held(OPEN, &["terraform_data.note", "was declined or cancelled"]);
        assert_eq!(team.inputs(OPEN), [3, 2]);
        assert_eq!(team.get("/runs", OPEN)["behind"], 0);
    });
}

#[test]
fn a_plan_shows_a_rollback_from_just_before_its_wait() {
    rollouts::scenario(Stages { estates: &[&[OPEN], &[GUARDED]], own_approval: false }, |team| {
        let before = team.head();
        let push = team.push("ada", "ada", team.changing(&[GUARDED, OPEN], 3));
        team.deliver(push);
        team.slow = Some(team.next_planned(GUARDED).run.to_string());
        team.submit(PLANNER, OPEN, json!({"commit": sha(before)}));
        team.work();
        team.approve_only();
        team.slow = None;
        team.work();
        team.check_held(GUARDED, &[ROLLED_BACK]);
    });
}

#[test]
fn a_run_that_is_held_after_its_approval_can_be_declined() {
    rollouts::scenario(Stages { estates: &[&[OPEN], &[GUARDED]], own_approval: false }, |team| {
        let before = team.head();
        team.change("ada", &[GUARDED, OPEN], 3);
        let run = team.only_waiting();
        let replace = json!({"commit": sha(before), "replace": ["terraform_data.note"]});
        team.submit(PLANNER, GUARDED, replace);
        team.work();
        let other = team.waiting().into_iter().find(|other| other.run != run.run).unwrap();
        assert!(team.approve(&other, APPROVER));
        team.slow = Some(other.run.to_string());
        assert!(team.approve(&run, APPROVER));
        team.submit(PLANNER, OPEN, json!({"commit": sha(before)}));
        team.work();
        assert!(team.reject(&run, APPROVER));
        assert!(team.state(&run).cancelled_by().is_some());
        team.slow = None;
        team.work();
        assert_eq!(team.inputs(GUARDED), [2, 2]);
    });
}

/// Gives the waiting run of the stage after `open` a hold that is newer than its plan.
fn roll_back_and_restore(team: &mut Team, before: usize) {
    team.submit(PLANNER, OPEN, json!({"commit": sha(before)}));
    team.work();
    assert!(team.approve(&team.waiting_of(OPEN), APPROVER));
    team.work();
    team.submit_head(OPEN);
    team.approve_held(OPEN, &["It was rolled back"]);
}

#[test]
fn each_approver_is_shown_a_hold_that_is_newer_than_the_plan() {
    rollouts::scenario(Stages { estates: &[&[OPEN], &[GUARDED]], own_approval: false }, |team| {
        let before = team.head();
        team.change("ada", &[GUARDED, OPEN], 3);
        let run = team.only_waiting();
        roll_back_and_restore(team, before);
        assert!(!team.approve(&run, APPROVER));
        assert!(!team.approve(&run, MERGER), "a colleague's refusal has shown this person nothing");
        assert!(team.approve(&run, MERGER));
    });
}

#[test]
fn a_comment_that_is_delivered_again_has_not_seen_the_hold_that_refused_it() {
    rollouts::scenario(Stages { estates: &[&[OPEN], &[GUARDED]], own_approval: false }, |team| {
        let before = team.head();
        let commit = Commit::new(before, team.changing(&[GUARDED, OPEN], 3), "ada");
        let (number, _) = team.open("ada", commit);
        let merge = team.merge(&[number], MERGER, Method::Squash, 0);
        team.handle(merge);
        roll_back_and_restore(team, before);
        let comment = team.comment(number, APPROVER, "plumb approve");
        team.handle(comment);
        team.handle(comment);
        assert_eq!(team.inputs(GUARDED), [2, 2]);
        let comment = team.comment(number, APPROVER, "plumb approve");
        team.handle(comment);
        assert_eq!(team.inputs(GUARDED), [3, 2]);
    });
}
