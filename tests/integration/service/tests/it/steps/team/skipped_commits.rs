//! When a push that an earlier stage has missed holds a later one, and what ends that hold.

use super::files::{InputLocation, Layout};
use super::git::{BROKEN, Commit, GUARDED, OPEN, REVIEWED, Tree, sha};
use super::ordering::{DECLINED, FAILED, ROLLED_BACK, SUPERSEDED};
use super::rollouts::{TWO_STAGES, scenario};
use super::{APPROVER, MERGER, PLANNER, Stages, Team};
use serde_json::json;

impl Team {
    /// Pushes a commit that has the earlier stage's second input in `location`.
    fn push_with_location(&mut self, tree: Tree, location: InputLocation) {
        let mut layout = Layout::default();
        layout.locations[GUARDED] = location;
        let commit = Commit { layout: Some(layout), ..Commit::new(self.head(), tree, "ada") };
        let push = self.move_branch("ada", self.commit(commit));
        self.handle(push);
    }

    /// Changes both stages, and takes the change back in the earlier one before that applies it.
    fn skip_change(&mut self) {
        self.change("ada", &[GUARDED, OPEN], 3);
        self.change("ada", &[GUARDED], 2);
        self.check_held(OPEN, &[SUPERSEDED]);
    }

    /// Checks that the later stage has applied its branch, and that no run waits.
    pub(super) fn check_continued(&self) {
        assert_eq!((self.waiting(), self.inputs(OPEN)), (vec![], self.tree()[OPEN]));
    }

    /// Checks that the later stage has not applied its branch, and does so after an approval.
    fn approve_skipped(&mut self) {
        self.approve_held(OPEN, &[SUPERSEDED]);
        self.check_continued();
    }
}

#[test]
fn a_change_that_one_stage_takes_back_is_held() {
    scenario(TWO_STAGES, |team| {
        // The earlier stage's plan has no changes.
        team.change("ada", &[GUARDED, OPEN], 3);
        team.change("ada", &[GUARDED], 2);
        team.approve_skipped();
        // It has another change.
        team.change("ada", &[GUARDED, OPEN], 4);
        let mut tree = team.tree();
        tree[GUARDED] = [2, 5];
        team.push_own("ada", tree);
        assert!(team.approve(&team.only_waiting(), APPROVER));
        team.work();
        team.approve_skipped();
    });
}

#[test]
fn a_change_that_its_own_push_takes_back_passes() {
    scenario(TWO_STAGES, |team| {
        let shared_commit =
            team.commit(Commit::new(team.head(), team.changing(&[GUARDED, OPEN], 3), "ada"));
        let last = team.commit(Commit::new(shared_commit, team.changing(&[OPEN], 3), "ada"));
        let push = team.move_branch("ada", last);
        team.handle(push);
        team.check_continued();
    });
}

#[test]
fn a_skipped_commit_passes_with_a_later_one_for_both_stages() {
    scenario(TWO_STAGES, |team| {
        team.change("ada", &[GUARDED, OPEN], 3);
        team.change("ada", &[GUARDED, OPEN], 4);
        assert!(team.approve(&team.only_waiting(), APPROVER));
        team.work();
        assert_eq!((team.waiting(), team.inputs(OPEN)), (vec![], [4, 2]));
        // A commit for the later stage alone does not depend on what the earlier one skips.
        team.change("ada", &[GUARDED], 5);
        team.change("ada", &[OPEN], 5);
        team.change("ada", &[GUARDED], 4);
        assert_eq!((team.waiting(), team.inputs(OPEN)), (vec![], [5, 2]));
        // A rejected commit does not pass.
        team.change("ada", &[GUARDED, OPEN], 6);
        team.reject_only();
        team.change("ada", &[GUARDED, OPEN], 7);
        team.approve_only();
        team.approve_held(OPEN, &[DECLINED]);
        team.check_continued();
    });
}

#[test]
fn a_push_passes_if_the_earlier_stage_has_nothing_to_do_or_applies_it_on_a_retry() {
    scenario(TWO_STAGES, |team| {
        team.push_with_location(team.changing(&[OPEN], 3), InputLocation::SecondFile);
        team.check_continued();
        team.change("ada", &[GUARDED, OPEN], 4);
        let rejected = team.reject_only();
        team.retry(&rejected, MERGER);
        team.work();
        team.approve_only();
        team.check_continued();
    });
}

#[test]
fn a_missed_push_is_held_whatever_files_follow() {
    scenario(TWO_STAGES, |team| {
        team.push_with_location(team.tree(), InputLocation::SecondFile);
        for (input, is_rejected) in [(3, true), (4, false)] {
            team.change("ada", &[GUARDED, OPEN], input);
            if is_rejected {
                team.reject_only();
            }
            team.push_own("bob", team.with(GUARDED, 1, input));
            team.approve_only();
            team.approve_held(OPEN, &[if is_rejected { DECLINED } else { SUPERSEDED }]);
            team.check_continued();
        }
    });
}

#[test]
fn a_push_that_one_stage_fixes_is_held() {
    scenario(TWO_STAGES, |team| {
        let mut tree = team.changing(&[OPEN], 3);
        tree[GUARDED][0] = BROKEN;
        team.push_own("ada", tree);
        team.change("ada", &[GUARDED], 3);
        team.approve_only();
        team.approve_held(OPEN, &[FAILED]);
        team.check_continued();
    });
}

#[test]
fn a_missed_push_is_held_after_its_file_is_dropped() {
    scenario(TWO_STAGES, |team| {
        let mut layout = Layout::default();
        layout.locations[GUARDED] = InputLocation::SharedFile;
        layout.locations[OPEN] = InputLocation::SharedFile;
        let mut tree = team.tree();
        for (location, inputs) in [
            (InputLocation::SharedFile, (2, 2)),
            (InputLocation::SharedFile, (3, 3)),
            (InputLocation::MainFile, (4, 3)),
        ] {
            layout.locations[GUARDED] = location;
            (tree[GUARDED][1], tree[OPEN][1]) = inputs;
            let commit = Commit { layout: Some(layout), ..Commit::new(team.head(), tree, "ada") };
            let push = team.move_branch("ada", team.commit(commit));
            team.handle(push);
        }
        team.approve_only();
        team.approve_skipped();
    });
}

#[test]
fn a_rolled_back_and_reverted_push_is_held() {
    scenario(Stages { own_approval: true, ..TWO_STAGES }, |team| {
        let before = team.head();
        team.change("ada", &[GUARDED, OPEN], 3);
        team.approve_only();
        team.submit(PLANNER, GUARDED, json!({"commit": sha(before)}));
        team.work();
        assert!(team.approve(&team.waiting_of(GUARDED), APPROVER));
        team.work();
        team.change("ada", &[GUARDED], 2);
        team.push_own("bob", team.with(OPEN, 1, 4));
        team.approve_held(OPEN, &[ROLLED_BACK]);
        team.check_continued();
    });
}

#[test]
fn the_hold_outlasts_pushes_until_an_approval() {
    scenario(TWO_STAGES, |team| {
        team.skip_change();
        team.push_own("bob", team.with(OPEN, 1, 4));
        team.approve_skipped();
        team.change("ada", &[OPEN], 5);
        team.check_continued();
    });
}

#[test]
fn the_hold_ends_with_an_empty_plan() {
    scenario(TWO_STAGES, |team| {
        team.skip_change();
        team.change("ada", &[OPEN], 2);
        team.change("ada", &[OPEN], 5);
        team.check_continued();
    });
}

#[test]
fn the_hold_outlasts_a_push_that_restores_the_change() {
    scenario(TWO_STAGES, |team| {
        team.skip_change();
        team.change("ada", &[GUARDED], 3);
        assert!(team.approve(&team.waiting_of(GUARDED), APPROVER));
        team.work();
        team.approve_skipped();
    });
}

#[test]
fn removing_the_awaited_estate_leaves_a_held_run() {
    scenario(Stages { estates: &[&[GUARDED, REVIEWED], &[OPEN]], own_approval: false }, |team| {
        team.change("ada", &[REVIEWED, OPEN], 3);
        team.reject_only();
        team.check_waits(OPEN);
        team.oracle.setup.estates.retain(|estate| *estate != REVIEWED);
        team.oracle.setup.stages = TWO_STAGES;
        team.oracle.allow_hold(OPEN);
        team.upload_settings();
        team.check_branch();
        team.approve_held(OPEN, &["has new settings"]);
        team.check_continued();
    });
}

#[test]
fn the_hold_and_the_authors_outlast_a_rebase_and_a_squash() {
    for (is_squashed, second_input) in [(false, 2), (true, 2), (true, 4)] {
        scenario(TWO_STAGES, |team| {
            let mut parent = team.head();
            let shared_tree = team.changing(&[GUARDED, OPEN], 3);
            team.skip_change();
            if !is_squashed {
                parent = team.commit(Commit::new(parent, shared_tree, "bob"));
            }
            let head = team.commit(Commit::new(parent, team.with(OPEN, 1, second_input), "bob"));
            let push = team.move_branch("bob", head);
            team.handle(push);
            assert!(!team.approve(&team.only_waiting(), "ada"));
            team.approve_skipped();
        });
    }
}

#[test]
fn a_push_that_is_reverted_in_both_stages_does_not_hold_up_an_earlier_one() {
    scenario(Stages { own_approval: true, ..TWO_STAGES }, |team| {
        team.change("ada", &[GUARDED, OPEN], 3);
        assert!(team.approve(&team.waiting_of(GUARDED), APPROVER));
        team.work();
        team.change("ada", &[GUARDED, OPEN], 4);
        team.change("ada", &[GUARDED, OPEN], 3);
        assert!(team.approve(&team.only_waiting(), APPROVER));
        team.work();
        team.check_continued();
    });
}

#[test]
fn the_hold_outlasts_a_revert_and_its_removal() {
    scenario(Stages { own_approval: true, ..TWO_STAGES }, |team| {
        team.push_own("bob", team.with(OPEN, 1, 4));
        team.change("ada", &[GUARDED, OPEN], 3);
        let skipped = team.change("ada", &[GUARDED], 2);
        team.change("ada", &[OPEN], 2);
        team.check_held(OPEN, &[SUPERSEDED]);
        let reset = team.move_branch("ada", skipped);
        team.handle(reset);
        team.approve_skipped();
    });
}
