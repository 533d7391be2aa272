//! A commit changes an upstream estate, which is rolled back instead of applying it.

use super::git::{GUARDED, OPEN, sha};
use super::holds::scenario;
use super::{APPROVER, PLANNER, Team};
use serde_json::json;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Decision {
    RejectBefore,
    RejectAfter,
    ApproveAfter,
}

fn apply_upstream(team: &mut Team, commit: usize) {
    let before = team.waiting();
    team.clock.advance(60);
    team.submit(PLANNER, GUARDED, json!({"commit": sha(commit)}));
    team.work();
    let run = team.waiting().into_iter().find(|it| !before.contains(it)).unwrap();
    assert!(team.approve(&run, APPROVER));
    team.work();
    team.clock.advance(60);
}

/// Applies a change of the resource `undone`. The head then changes the resource `changed` of both
/// estates, and `guarded` is rolled back. `open` reads the output of resource 0.
fn check(undone: usize, changed: usize, decision: Decision) {
    scenario(|team| {
        let good = team.head();
        team.push_own("ada", team.with(GUARDED, undone, 3));
        team.approve_only();
        let mut tree = team.with(GUARDED, changed, 4);
        tree[OPEN][changed] = 4;
        team.push_own("ada", tree);
        let head = team.only_waiting();
        if decision == Decision::RejectBefore {
            assert!(team.reject(&head, APPROVER));
            team.work();
        }
        apply_upstream(team, good);
        match decision {
            Decision::RejectBefore => {}
            Decision::RejectAfter => assert!(team.reject(&head, APPROVER)),
            Decision::ApproveAfter => assert!(team.approve(&head, APPROVER)),
        }
        team.work();
        let story = format!("{undone}, {changed}, {decision:?}");
        assert_eq!(team.inputs(OPEN), [2, 2], "{story}");
        match team.waiting().is_empty() {
            true => apply_upstream(team, team.head()),
            false => team.approve_only(),
        }
        assert_eq!(
            [GUARDED, OPEN].map(|it| team.inputs(it)),
            [tree[GUARDED], tree[OPEN]],
            "{story}"
        );
    });
}

#[test]
fn a_blocked_commit_stays_blocked_until_it_is_applied_upstream() {
    (0..2).for_each(|undone| check(undone, 1, Decision::RejectBefore));
}

#[test]
fn a_rejection_after_the_rollback_blocks_the_commit_downstream() {
    (0..2).for_each(|undone| check(undone, 1, Decision::RejectAfter));
}

#[test]
fn a_plan_that_the_rollback_has_made_stale_blocks_the_commit_downstream() {
    (0..2).for_each(|resource| check(resource, resource, Decision::ApproveAfter));
}
