//! Rollbacks, and the runs that undo a push.

use super::*;
use crate::world::Deed;
use run_model::board::RequestedCommit;

#[test]
fn a_push_of_unknown_concern_leaves_a_waiting_rollback_alone() {
    let mut story = Story::with_programs(&[]);
    let bad = story.push(&new_version(2));
    story.request(&APPS, FIRST, Kind::Full);
    story.push(&readme(1));
    story.finish();
    assert_eq!(APPS.map(|estate| story.version(estate)), [1, 1]);
    assert_eq!(story.status(ProdApp), RolledBack);
    assert_eq!(story.commit_status(bad), CommitStatus::Red);
}

#[test]
fn a_push_that_replaces_a_waiting_rollback_is_held() {
    let mut story = Story::new(&[]);
    story.push(&new_version(2));
    story.request(&APPS, FIRST, Kind::Full);
    story.approve(StagingApp);
    story.push(&[set(ProdApp, Resource(1), 1)]);
    assert_eq!(story.status(ProdApp), Running(OnHold));
}

#[test]
fn an_empty_plan_that_replaces_a_waiting_rollback_leaves_the_estate_on_hold() {
    let mut story = Story::new(&[]);
    let bad = [set(ProdApp, Resource(0), 2)];
    story.push(&bad);
    story.request(&[ProdApp], FIRST, Kind::Full);
    story.push_only(&[set(ProdApp, Resource(0), 3)]);
    story.push(&bad);
    assert_eq!(story.status(ProdApp), UpToDate);
    story.push(&[set(ProdApp, Resource(1), 1)]);
    assert_eq!(story.status(ProdApp), Running(OnHold));
    story.approve(ProdApp);
    story.push(&[set(ProdApp, Resource(1), 2)]);
    assert!(story.is_done());
}

#[test]
fn a_destroy_does_not_wait_for_a_push_that_has_reached_it_through_outputs() {
    let mut story = Story::new(&[StagingApp]);
    story.push(&[set(Shared, Output, 2)]);
    story.0.request_in_place(ProdApp, Kind::Destroy);
    story.wait();
    assert!(!story.page(ProdApp).is_waiting);
}

#[test]
fn the_readers_follow_a_rollback_to_a_commit_inside_a_push() {
    let mut story = Story::new(&[]);
    let first = story.0.commit(0, &[set(Shared, Output, 2)], None);
    let second = story.0.commit(0, &[set(Shared, Output, 3)], None);
    story.0.examine_as_one_push(second).unwrap();
    story.wait();
    let commit = RequestedCommit::Within { commit: hash(first), push: hash(second) };
    let request = story.0.new_request(&[Shared], commit, Kind::Full);
    story.0.inbox.push((News::Requested(request), Deed::Requested { commit: first, saved: None }));
    story.finish();
    assert_eq!(story.status(Shared), RolledBack);
    assert_eq!(APPS.map(|estate| story.status(estate)), [UpToDate; 2]);
}

#[test]
fn a_force_push_of_unknown_concern_drops_a_waiting_run() {
    let without_paths = [StagingApp].into();
    let mut story =
        Story::with(Layout { approvals: [StagingApp].into(), without_paths, ..usual_layout() });
    story.push(&[set(StagingApp, Resource(0), 2)]);
    story.0.commit(0, &[set(StagingApp, Resource(0), 1)], Some(FIRST));
    story.0.examine().unwrap();
    story.wait();
    assert!(story.is_done());
}

#[test]
fn declining_an_unapplied_rollback_removes_its_pins_and_marks() {
    let mut story = Story::new(&[]);
    story.push(&new_version(2));
    story.request(&APPS, FIRST, Kind::Full);
    story.decline(StagingApp);
    assert!(story.is_done());

    let mut story = Story::new(&[ProdApp]);
    story.push(&new_version(2));
    story.request(&[StagingApp], FIRST, Kind::Full);
    story.decline(StagingApp);
    assert_eq!(story.status(ProdApp), Running(WaitingForApproval));
}

#[test]
fn the_apply_of_the_bad_release_is_no_part_of_its_rollback() {
    for has_ended in [true, false] {
        let mut story = Story::new(&[]);
        story.push_only(&[set(StagingApp, Resource(0), 2)]);
        story.wait_for_apply(StagingApp);
        story.0.request(&[StagingApp], FIRST, Kind::Full);
        story.0.fold().unwrap();
        if has_ended {
            story.wait();
        }
        story.decline(StagingApp);
        assert!(story.is_done());
    }
}

#[test]
fn declining_the_rest_of_a_partly_applied_rollback_keeps_its_pins() {
    for has_ended in [true, false] {
        let mut story = Story::new(&[]);
        story.push(&new_version(2));
        story.request(&APPS, FIRST, Kind::Full);
        story.approve_only(StagingApp);
        if has_ended {
            story.wait();
        }
        story.decline(ProdApp);
        assert_eq!(APPS.map(|estate| story.status(estate)), [RolledBack, NeedsRetry]);
    }
}

#[test]
fn a_rollback_to_a_forgotten_commit_is_held() {
    let mut story = Story::new(&[]);
    story.push(&[set(StagingDb, Resource(0), 2)]);
    for value in 2..10 {
        story.push(&[set(ProdNet, Resource(1), value)]);
    }
    story.request(&[StagingDb], FIRST, Kind::Full);
    assert_eq!(story.status(StagingDb), Running(OnHold));
}

#[test]
fn a_rollback_to_before_an_estate_was_added_is_held() {
    // After many pushes, the board has forgotten all that concern the estate.
    for later_pushes in [1, 8] {
        let mut story = Story::new(&[]);
        story.configure(|layout| layout.present.retain(|estate| *estate != Shared));
        story.push(&[set(Shared, Resource(0), 2)]);
        for value in 0..later_pushes {
            story.push(&readme(value));
        }
        story.configure(|layout| layout.present.extend([Shared]));
        story.finish();
        story.request(&[Shared], FIRST, Kind::Full);
        assert_eq!(story.status(Shared), Running(OnHold));
    }
}

#[test]
fn a_run_of_a_forgotten_commit_still_waits_for_staging() {
    let mut story = Story::new(&APPS);
    story.push(&new_version(2));
    let forgotten = story.push(&readme(0));
    for value in 1..8 {
        story.push(&readme(value));
    }
    story.request(&[ProdApp], forgotten, Kind::Partial);
    assert!(story.page(ProdApp).is_waiting);
}

#[test]
fn a_destroy_after_half_an_apply_is_no_rollback() {
    let mut story = Story::new(&[]);
    story.push(&[set(StagingApp, Resource(0), 2), set(StagingApp, FailsToApply, 2)]);
    story.0.request_in_place(StagingApp, Kind::Destroy);
    story.wait();
    let name = story.0.name(StagingApp);
    let run = story.page(StagingApp).run;
    assert_eq!(View::new(&story.0.board).run(&name, &run).unwrap().undoes, []);
}

#[test]
fn a_revert_of_drift_after_half_an_apply_needs_a_person_and_leaves_no_hold() {
    let mut story = Story::new(&[]);
    story.push(&[set(StagingApp, FailsToApply, 2)]);
    let address = Address::Own(File::Own(StagingApp), Resource(0));
    let mut drifted = story.0.history.cloud.get(StagingApp, address);
    drifted.value = Some(0);
    story.0.history.cloud.set(StagingApp, address, drifted);
    story.0.history.life(StagingApp).drifted.insert(address);
    story.0.request_in_place(StagingApp, Kind::Revert);
    story.wait();
    assert_eq!(story.version(StagingApp), 0);
    story.approve(StagingApp);
    assert_eq!(story.version(StagingApp), 1);
    assert!(View::new(&story.0.board).setbacks(&story.0.name(StagingApp), None).is_empty());
}

#[test]
fn the_rollback_of_a_reader_that_has_failed_halfway_is_not_held_by_itself() {
    let mut story = Story::new(&[]);
    story.push(&[set(ProdNet, Output, 2), set(ProdDb, FailsToApply, 2)]);
    story.request(&[ProdNet, ProdDb], FIRST, Kind::Full);
    let name = story.0.name(ProdDb);
    let id = story.page(ProdDb).run;
    let view = View::new(&story.0.board);
    assert!(view.run(&name, &id).unwrap().needs_person);
    assert!(view.setbacks(&name, Some(&id)).is_empty());
}

#[test]
fn a_reader_does_not_wait_for_an_output_that_a_rollback_has_undone() {
    let mut story = Story::new(&[ProdDb]);
    let good = story.push(&[set(ProdNet, Output, 1)]);
    story.finish();
    story.push(&[set(ProdNet, Output, 2)]);
    assert_eq!(story.status(ProdDb), Running(WaitingForApproval));
    story.request(&[ProdNet], good, Kind::Full);
    story.approve(ProdNet);
    assert_eq!([ProdNet, ProdDb].map(|estate| story.status(estate)), [RolledBack, UpToDate]);
}

#[test]
fn a_run_of_the_applied_commit_undoes_the_push_that_overtakes_it() {
    let mut story = Story::new(&[]);
    story.0.request_in_place(ProdApp, Kind::Destroy);
    story.wait();
    let run = story.page(ProdApp).run;
    story.push(&[set(ProdApp, Resource(0), 2)]);
    let name = story.0.name(ProdApp);
    assert_eq!(View::new(&story.0.board).run(&name, &run).unwrap().undoes.len(), 1);
}

#[test]
fn a_submit_of_its_commit_is_a_part_of_a_rollback() {
    let mut story = Story::new(&APPS);
    let good = story.push(&new_version(2));
    story.push(&new_version(3));
    let mut request = story.0.new_request(&APPS, RequestedCommit::Pushed(hash(good)), Kind::Full);
    request.is_rollback = true;
    story.0.inbox.push((News::Requested(request), Deed::Requested { commit: good, saved: None }));
    story.wait();
    story.request(&[StagingApp], good, Kind::Full);
    story.approve(StagingApp);
    story.decline(ProdApp);
    assert_eq!([story.status(StagingApp), story.status(ProdApp)], [Running(OnHold), NeedsRetry]);
}
