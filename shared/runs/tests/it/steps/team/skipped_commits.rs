//! When a commit that an earlier stage has skipped passes with a later one.

use super::git::{Commit, GUARDED, OPEN};
use super::rollouts::{TWO_STAGES, scenario};
use super::{APPROVER, Team};

impl Team {
    /// Checks that the later stage has not applied its branch, and does so only with an override.
    fn override_skipped(&mut self) {
        assert_ne!(self.inputs(OPEN), self.tree()[OPEN]);
        let run = self.only_waiting();
        assert!(self.text(&run).contains("has never applied"), "{}", self.text(&run));
        assert!(!self.approve(&run, APPROVER));
        assert!(self.approve_overriding(&run, APPROVER));
        self.work();
        assert_eq!(self.inputs(OPEN), self.tree()[OPEN]);
    }
}

#[test]
fn a_superseded_change_that_is_taken_back_in_the_earlier_stage_needs_an_override() {
    scenario(TWO_STAGES, |team| {
        // The earlier stage's plan has no changes.
        team.change("ada", &[GUARDED, OPEN], 3);
        team.change("ada", &[GUARDED], 2);
        team.override_skipped();
        // It has another change.
        team.change("ada", &[GUARDED, OPEN], 4);
        let mut tree = team.tree();
        tree[GUARDED] = [2, 5];
        team.push_own("ada", tree);
        assert!(team.approve(&team.only_waiting(), APPROVER));
        team.work();
        team.override_skipped();
    });
}

#[test]
fn a_change_that_its_own_push_takes_back_in_the_earlier_stage_needs_an_override() {
    scenario(TWO_STAGES, |team| {
        let both = team.commit(Commit::new(team.head(), team.changing(&[GUARDED, OPEN], 3), "ada"));
        let last = team.commit(Commit::new(both, team.changing(&[OPEN], 3), "ada"));
        let push = team.move_branch("ada", last);
        team.handle(push);
        team.override_skipped();
    });
}

#[test]
fn a_skipped_commit_passes_with_a_later_one_for_both_stages() {
    scenario(TWO_STAGES, |team| {
        team.change("ada", &[GUARDED, OPEN], 3);
        assert!(team.reject(&team.only_waiting(), APPROVER));
        team.work();
        team.change("ada", &[GUARDED, OPEN], 4);
        assert!(team.approve(&team.only_waiting(), APPROVER));
        team.work();
        assert_eq!((team.waiting(), team.inputs(OPEN)), (vec![], [4, 2]));
        // A commit for the later stage alone does not depend on what the earlier one skips.
        team.change("ada", &[GUARDED], 5);
        team.change("ada", &[OPEN], 5);
        team.change("ada", &[GUARDED], 4);
        assert_eq!((team.waiting(), team.inputs(OPEN)), (vec![], [5, 2]));
    });
}
