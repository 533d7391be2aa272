//! A merge's run that has not succeeded is retried, and approved, in its pull request.

use super::git::{BROKEN, Commit, GUARDED, OPEN, Person, sha};
use super::people::{Method, allowing_releases};
use super::{APPROVER, MERGER, PLANNER, STACK, Team};
use serde_json::json;

fn scenario(script: impl FnOnce(&mut Team)) {
    stacker::grow(STACK, || {
        let mut team = Team::new(0, &[GUARDED, OPEN]);
        team.deploy();
        script(&mut team);
    });
}

/// Merges a pull request of Ada's, and returns its number.
fn merge(team: &mut Team, estate: usize, input: u64) -> usize {
    let commit = Commit::new(team.head(), team.with(estate, 0, input), "ada");
    let (number, _) = team.open("ada", commit);
    let push = team.merge(&[number], MERGER, Method::Squash, 0);
    team.handle(push);
    number
}

/// Delivers a comment, and returns the number of runs that it has started.
fn deliver(team: &mut Team, comment: usize) -> usize {
    let response = team.deliver(comment).unwrap();
    let runs = response["runs"].as_array().unwrap();
    for run in runs {
        team.retries.insert(run.as_str().unwrap().to_owned(), None);
    }
    team.work();
    runs.len()
}

/// Comments, and returns the reply.
fn say(team: &mut Team, number: usize, person: Person, text: &str) -> String {
    let comment = team.comment(number, person, text);
    deliver(team, comment);
    team.host.lock().comments.last().unwrap().body.clone()
}

/// The comment with the runs of the merge.
fn shown(team: &Team, number: usize) -> String {
    let hosted = team.host.lock();
    let mut comments = hosted.comments.iter().filter(|comment| comment.pull_request == number);
    comments.rfind(|comment| comment.body.contains("rollout of")).unwrap().body.clone()
}

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "{part}: {text}");
}

#[test]
fn a_comment_approves_the_release_that_has_replaced_the_run_of_its_merge() {
    scenario(|team| {
        team.upload(&allowing_releases(&team.oracle.setup.settings(team.names)));
        let number = merge(team, GUARDED, 3);
        team.release(GUARDED);
        team.work();
        say(team, number, APPROVER, "plumb approve");
        assert_eq!(team.inputs(GUARDED), [3, 2]);
    });
}

#[test]
fn a_retry_stays_held_until_an_approver_approves_what_the_comment_shows() {
    scenario(|team| {
        let number = merge(team, GUARDED, 3);
        assert_has(&say(team, number, MERGER, "plumb retry"), "No comment here shows a run");
        team.reject_only();
        assert_has(&shown(team, number), "comment `plumb retry`");
        assert_has(&say(team, number, MERGER, "plumb retry open"), "`open`: not retried");
        assert_has(&say(team, number, MERGER, "plumb retry soon"), "`soon` is not an estate");

        let too_early = team.comment(number, APPROVER, "plumb approve");
        assert_has(&say(team, number, MERGER, "plumb retry"), "`guarded`: retrying in run");
        let comment = shown(team, number);
        assert_has(&comment, "on hold");
        assert_has(&comment, "comment `plumb approve`");
        assert!(!comment.contains("comment `plumb retry`"), "{comment}");
        deliver(team, too_early);
        assert_has(&say(team, number, "ada", "plumb approve"), "is an author");
        assert_has(&say(team, number, PLANNER, "plumb approve"), "You need the `approve`");
        assert_eq!(team.inputs(GUARDED), [2, 2]);

        // Retrying has not made her an author.
        assert_has(&say(team, number, MERGER, "plumb approve"), "approved the plan");
        assert_eq!(team.inputs(GUARDED), [3, 2]);
    });
}

#[test]
fn a_comment_retries_only_a_failure_that_was_shown_before_it() {
    scenario(|team| {
        let number = merge(team, OPEN, BROKEN);
        let comment = team.comment(number, PLANNER, "plumb retry open");
        assert_eq!(deliver(team, comment), 1);
        assert_eq!(deliver(team, comment), 0, "a repeated delivery has retried the retry");
        let comment = team.comment(number, PLANNER, "plumb retry");
        assert_eq!(deliver(team, comment), 1);
    });
}

#[test]
fn a_comment_needs_the_permissions_of_a_retry() {
    scenario(|team| {
        let number = merge(team, OPEN, BROKEN);
        let usual = team.oracle.setup.settings(team.names);
        for actions in ["'read', 'approve'", "'plan'"] {
            let rob = "[principals.rob]\nestates = ['*']\ngit_logins = ['rob']";
            team.upload(&format!("{usual}{rob}\nactions = [{actions}]\n"));
            assert_has(&say(team, number, "rob", "plumb retry"), "You need the `read` and `plan`");
        }
    });
}

#[test]
fn a_comment_neither_supersedes_nor_undoes_a_rollback() {
    scenario(|team| {
        let good = team.head();
        merge(team, OPEN, 3);
        let number = merge(team, OPEN, BROKEN);
        team.submit(PLANNER, OPEN, json!({"commit": sha(good)}));
        team.work();
        let rollback = team.only_waiting();
        assert_has(&say(team, number, MERGER, "plumb retry"), "A later run has taken its place");
        assert_eq!(team.only_waiting().run, rollback.run);
        team.approve_only();
        assert_has(&say(team, number, MERGER, "plumb retry"), "A later run has taken its place");
        assert_eq!((team.waiting(), team.inputs(OPEN)), (vec![], [2, 2]));
    });
}
