//! Releases of values.

use super::*;
use crate::releases::{Image, VARIABLE};
use crate::repository::commit_of;

impl Story {
    fn release(&mut self, estates: &[Estate], image: u32) {
        self.0.release(estates, [(VARIABLE.to_owned(), Some(image.to_string()))].into());
        self.0.fold().unwrap();
        self.wait();
    }

    fn roll_back(&mut self, commit: Commit) {
        self.request(&APPS, commit, Kind::Full);
        self.finish();
    }

    fn images(&self) -> [Image; 2] {
        APPS.map(|estate| self.0.history.lives[&estate].images.running)
    }

    fn fail_in_staging(&mut self, image: u32) {
        self.0.habits.refusal = Some(Outcome::Failed);
        self.release(&APPS, image);
        self.0.habits.refusal = None;
    }
}

#[test]
fn a_release_that_overtakes_its_push_needs_no_person() {
    let mut story = Story::new(&[]);
    story.push_only(&new_version(2));
    story.release(&APPS, 1);
    assert!(story.is_done());
    assert_eq!((story.images(), story.version(ProdApp)), ([Some(1); 2], 2));
}

#[test]
fn a_failure_in_staging_holds_production_until_a_later_release_replaces_it() {
    let mut story = Story::new(&[]);
    story.fail_in_staging(1);
    assert_eq!(APPS.map(|estate| story.status(estate)), [NeedsRetry, Running(Queued)]);
    story.release(&APPS, 2);
    assert!(story.is_done());
    assert_eq!(story.images(), [Some(2); 2]);
}

#[test]
fn a_release_that_is_replaced_in_staging_alone_is_held_in_production() {
    let mut story = Story::new(&[StagingApp]);
    story.release(&APPS, 1);
    story.release(&[StagingApp], 2);
    story.approve(StagingApp);
    assert_eq!(story.status(ProdApp), Running(OnHold));
    assert_eq!(story.images(), [Some(2), None]);
}

#[test]
fn declining_a_release_in_staging_takes_it_back_everywhere() {
    let mut story = Story::new(&[StagingApp]);
    story.release(&APPS, 1);
    story.finish();
    story.release(&APPS, 2);
    story.decline(StagingApp);
    assert!(story.is_done());
    story.push(&new_version(2));
    assert_eq!(story.status(StagingApp), Running(WaitingForApproval));
    story.approve(StagingApp);
    assert!(story.is_done());
    assert_eq!(story.images(), [Some(1); 2]);
}

#[test]
fn a_rollback_restores_the_image_of_its_commit_unless_it_is_declined() {
    let mut story = Story::new(&[]);
    story.release(&APPS, 1);
    story.push(&readme(1));
    story.release(&APPS, 2);
    story.request(&APPS, FIRST, Kind::Full);
    story.decline(StagingApp);
    story.push(&new_version(2));
    assert!(story.is_done());
    assert_eq!(story.images(), [Some(2); 2]);

    story.request(&APPS, FIRST, Kind::Full);
    story.finish();
    assert_eq!(story.images(), [Some(1); 2]);
    // The revert of the commit does not bring the image back.
    story.push(&new_version(1));
    assert!(story.is_done());
    assert_eq!(story.images(), [Some(1); 2]);
}

#[test]
fn a_rollback_undoes_a_release_that_was_applied_only_with_a_later_push() {
    let mut story = Story::new(&APPS);
    story.release(&APPS, 1);
    story.finish();
    story.release(&APPS, 2);
    story.push(&new_version(2));
    story.finish();
    story.request(&APPS, FIRST, Kind::Full);
    story.finish();
    assert_eq!((story.images(), story.version(ProdApp)), ([Some(1); 2], 1));
}

#[test]
fn a_rollback_does_not_wait_for_the_release_that_it_undoes() {
    let mut story = Story::new(&[StagingApp]);
    story.push(&new_version(2));
    story.finish();
    story.release(&APPS, 2);
    story.request(&[ProdApp], FIRST, Kind::Full);
    assert_eq!(story.status(ProdApp), Running(OnHold));
    story.approve(ProdApp);
    assert_eq!((story.images(), story.version(ProdApp)), ([None; 2], 1));
}

#[test]
fn a_run_with_options_does_not_wait_for_a_release() {
    let mut story = Story::new(&[StagingApp]);
    story.release(&APPS, 1);
    story.request(&[ProdApp], FIRST, Kind::Partial);
    // Its plan is empty, so it has ended, and only the release's run is left.
    let runs = View::new(&story.0.board).estate(&story.0.name(ProdApp)).unwrap().runs;
    assert_eq!((runs.len(), story.images()), (1, [None; 2]));
}

#[test]
fn declining_a_push_loses_no_release() {
    let mut story = Story::new(&[ProdApp]);
    story.release(&APPS, 1);
    story.push(&new_version(2));
    story.decline(ProdApp);
    story.push(&new_version(1));
    story.finish();
    assert_eq!(story.images(), [Some(1); 2]);
}

#[test]
fn a_release_during_a_rollback_is_refused() {
    let mut story = Story::new(&[]);
    story.push(&new_version(2));
    story.request(&APPS, FIRST, Kind::Full);
    story.release(&APPS, 1);
    story.finish();
    assert_eq!((story.images(), story.version(ProdApp)), ([None; 2], 1));
}

#[test]
fn after_a_rollback_of_only_values_an_estate_follows_its_branch() {
    let mut story = Story::new(&[]);
    let readme = story.push(&readme(1));
    story.release(&APPS, 1);
    story.request(&APPS, FIRST, Kind::Full);
    story.finish();
    let target = View::new(&story.0.board).estate(&story.0.name(ProdApp)).unwrap().target;
    assert_eq!(target.as_deref().map(commit_of), Some(readme));
}

#[test]
fn only_the_first_release_after_a_rollback_of_values_needs_a_person() {
    let mut story = Story::new(&[]);
    story.push(&readme(1));
    story.release(&APPS, 1);
    story.request(&APPS, FIRST, Kind::Full);
    story.finish();
    story.push(&readme(2));
    story.release(&APPS, 2);
    assert_eq!(story.status(StagingApp), Running(OnHold));
    story.finish();
    story.release(&APPS, 3);
    assert!(story.is_done());
}

#[test]
fn a_release_of_the_same_image_does_not_end_the_hold_after_a_rollback() {
    let mut story = Story::new(&[]);
    story.release(&APPS, 1);
    story.push(&new_version(2));
    story.request(&APPS, FIRST, Kind::Full);
    story.finish();
    story.release(&APPS, 1);
    for image in [2, 3] {
        story.release(&APPS, image);
        assert_eq!(story.status(StagingApp), Running(OnHold));
        story.finish();
    }
}

#[test]
fn a_rollback_does_not_return_to_an_image_that_was_rolled_back() {
    let mut story = Story::new(&[]);
    story.release(&APPS, 1);
    story.push(&readme(1));
    story.release(&APPS, 2);
    let innocent = story.push(&new_version(2));
    for commit in [FIRST, innocent] {
        story.request(&APPS, commit, Kind::Full);
        story.finish();
    }
    story.push(&new_version(3));
    story.finish();
    story.request(&APPS, innocent, Kind::Full);
    story.finish();
    assert_eq!((story.images(), story.version(ProdApp)), ([Some(1); 2], 2));
}

#[test]
fn a_rollback_to_a_revert_does_not_return_to_the_reverted_image() {
    let mut story = Story::new(&[]);
    story.release(&APPS, 1);
    story.push(&readme(1));
    story.release(&APPS, 2);
    story.roll_back(FIRST);
    let revert = story.push(&readme(2));
    story.push(&new_version(2));
    story.roll_back(revert);
    assert_eq!((story.images(), story.version(ProdApp)), ([Some(1); 2], 1));
}

#[test]
fn a_fix_that_is_released_after_a_rollback_can_be_rolled_back_too() {
    let mut story = Story::new(&[]);
    story.release(&APPS, 1);
    story.push(&new_version(2));
    story.roll_back(FIRST);
    story.release(&APPS, 2);
    story.finish();
    story.roll_back(FIRST);
    assert_eq!(story.images(), [Some(1); 2]);
}

#[test]
fn people_are_told_whether_a_revert_ends_a_rollback() {
    for (edits, ends) in [(&readme(1)[..], false), (&new_version(2)[..], true)] {
        let mut story = Story::with_programs(&[]);
        let bad = story.push(edits);
        story.roll_back(FIRST);
        assert_eq!(story.0.board.follows_revert(&story.0.name(ProdApp)), ends);
        story.push(&story.0.history.repository.reversal(bad));
        assert_eq!(story.is_done(), ends);
    }
}

#[test]
fn a_release_that_is_in_force_again_waits_for_staging() {
    let mut story = Story::new(&APPS);
    story.push(&new_version(2));
    story.finish();
    story.release(&APPS, 1);
    story.request(&[ProdApp], FIRST, Kind::Full);
    story.push(&[set(ProdApp, Resource(0), 3)]);
    story.decline(ProdApp);
    story.push(&[set(ProdApp, Resource(0), 4)]);
    assert_eq!(story.status(ProdApp), Running(Queued));
}

#[test]
fn declining_a_rollback_loses_no_release() {
    let mut story = Story::new(&[ProdApp]);
    story.push(&new_version(2));
    story.finish();
    story.release(&APPS, 2);
    story.request(&[ProdApp], FIRST, Kind::Full);
    story.decline(ProdApp);
    story.finish();
    assert_eq!(story.images(), [Some(2); 2]);
}

#[test]
fn a_rollback_does_not_wait_for_a_release_of_the_earlier_value() {
    let mut story = Story::new(&APPS);
    story.push(&new_version(2));
    story.release(&APPS, 2);
    story.finish();
    story.0.release(&APPS, [(VARIABLE.to_owned(), None)].into());
    story.0.fold().unwrap();
    story.request(&[ProdApp], FIRST, Kind::Full);
    story.approve(ProdApp);
    assert_eq!((story.images(), story.version(ProdApp)), ([Some(2), None], 1));
}

#[test]
fn a_corrected_rollback_gets_the_image_of_its_own_commit() {
    let mut story = Story::new(&[]);
    story.release(&APPS, 1);
    let second = story.push(&new_version(2));
    story.release(&APPS, 2);
    story.push(&new_version(3));
    story.release(&APPS, 3);
    story.request(&APPS, FIRST, Kind::Full);
    story.request(&APPS, second, Kind::Full);
    story.finish();
    assert_eq!((story.images(), story.version(ProdApp)), ([Some(2); 2], 2));
}

#[test]
fn declining_the_push_that_replaced_a_rollback_leaves_the_stages_with_one_image() {
    let mut story = Story::new(&APPS);
    story.push(&new_version(2));
    story.release(&APPS, 2);
    story.finish();
    story.request(&APPS, FIRST, Kind::Full);
    story.push(&new_version(3));
    story.decline(StagingApp);
    story.push(&new_version(4));
    story.finish();
    assert_eq!(story.images(), [Some(2); 2]);
}

#[test]
fn declining_a_release_in_staging_leaves_the_rollback_of_production() {
    let mut story = Story::new(&APPS);
    story.push(&new_version(2));
    story.finish();
    story.release(&APPS, 2);
    story.request(&[ProdApp], FIRST, Kind::Full);
    let approval = story.page(ProdApp).approval.unwrap();
    story.decline(StagingApp);
    story.0.decide(vec![approval]).unwrap();
    story.wait();
    assert_eq!(story.version(ProdApp), 1);
}

#[test]
fn a_release_to_an_estate_that_is_rolled_back_needs_a_person_and_keeps_its_commit() {
    let mut story = Story::new(&[]);
    story.push(&new_version(2));
    story.request(&APPS, FIRST, Kind::Full);
    story.finish();
    story.release(&APPS, 1);
    assert_eq!(story.status(StagingApp), Running(OnHold));
    story.finish();
    assert_eq!(APPS.map(|estate| story.status(estate)), [RolledBack; 2]);
    assert_eq!((story.images(), story.version(ProdApp)), ([Some(1); 2], 1));
}

#[test]
fn requesting_the_commit_of_a_rollback_again_keeps_a_later_release() {
    let mut story = Story::new(&[]);
    story.push(&new_version(2));
    story.request(&[ProdApp], FIRST, Kind::Full);
    story.finish();
    story.release(&[ProdApp], 1);
    story.request(&[ProdApp], FIRST, Kind::Full);
    story.finish();
    assert_eq!((story.images()[1], story.version(ProdApp)), (Some(1), 1));
}

#[test]
fn old_releases_are_joined_and_keep_their_values() {
    let mut story = Story::new(&[]);
    story.0.release(&APPS, [("size".to_owned(), Some("large".to_owned()))].into());
    let mut sizes = Vec::new();
    for image in 100..150 {
        story.release(&APPS, image);
        let stored = serde_json::to_string(&story.0.board).unwrap();
        sizes.push(stored.matches(VARIABLE).count());
    }
    assert_eq!(sizes[30], sizes[49]);
    let name = story.0.name(ProdApp);
    let values = story.0.board.applied_values(&name);
    assert_eq!([&values["size"], &values[VARIABLE]], ["large", "149"]);
    assert_eq!(story.0.board.earlier_values(&name)[VARIABLE], "148");
}

#[test]
fn many_releases_of_one_commit_do_not_hide_the_values_of_an_earlier_one() {
    let mut story = Story::new(&[]);
    story.release(&APPS, 1);
    story.push(&new_version(2));
    for image in 100..130 {
        story.release(&APPS, image);
    }
    story.request(&APPS, FIRST, Kind::Full);
    story.finish();
    assert_eq!(story.images(), [Some(1); 2]);
}
