//! Removals, which wait for the estates that use their objects.

use super::*;

#[test]
fn an_approved_removal_is_held_if_its_reader_leaves_the_rollback() {
    let mut story = Story::new(&[]);
    story.push(&[set(StagingNet, Queue(2), 1), set(StagingDb, Worker(2), 1)]);
    story.request(&[StagingNet, StagingDb], FIRST, Kind::Full);
    story.approve(StagingNet);
    story.push(&[set(StagingDb, Resource(1), 2)]);
    story.approve(StagingDb);
    assert_eq!(story.status(StagingNet), Running(OnHold));
    assert!(story.value(StagingNet, Queue(2)).is_some());
}

#[test]
fn an_object_can_return_while_its_removal_is_applied() {
    let mut story = Story::new(&[]);
    story.push_only(&QUEUES.map(|(estate, block)| unset(estate, block)));
    story.wait_for_apply(StagingNet);
    let slow = std::mem::take(&mut story.0.work);
    story.push(&QUEUES.map(|(estate, block)| set(estate, block, 1)));
    story.0.work = slow;
    story.finish();
    assert!(story.is_done());
}

#[test]
fn a_deletion_does_not_wait_for_a_readers_other_changes() {
    for block in [Resource(1), FailsToApply] {
        let mut story = Story::with_programs(if block == FailsToApply { &[] } else { &[ProdApp] });
        story.push(&[set(ProdApp, block, 2)]);
        story.push(&[unset(Shared, Resource(0))]);
        assert_eq!(story.value(Shared, Resource(0)), None);
    }
}

#[test]
fn a_deletion_waits_for_a_reader_that_the_same_push_changes() {
    let mut story = Story::new(&[StagingApp]);
    story.push(&[unset(StagingNet, Resource(0)), set(StagingApp, Resource(5), 1)]);
    assert_eq!(story.status(StagingNet), Running(Queued));
    story.approve(StagingApp);
    assert!(story.is_done());
}

#[test]
fn an_object_that_moves_to_a_reader_is_deleted_first() {
    let mut story = Story::new(&[StagingNet]);
    story.push(&[set(StagingNet, Resource(5), 1)]);
    story.finish();
    story.push(&[unset(StagingNet, Resource(5)), set(StagingApp, Resource(5), 1)]);
    assert_eq!(story.value(StagingApp, Resource(5)), None);
    story.approve(StagingNet);
    assert!(story.is_done());
}

#[test]
fn a_submitted_removal_gives_way_to_a_later_push_that_its_reader_needs() {
    let mut story = Story::new(&[Shared, StagingApp]);
    let removal = story.push(&[unset(Shared, Resource(0)), set(StagingApp, Resource(0), 2)]);
    story.push(&[set(Shared, Queue(2), 1), set(StagingApp, Worker(2), 1)]);
    story.request(&[Shared], removal, Kind::Full);
    story.finish();
    assert_eq!(story.status(Shared), UpToDate);
}

#[test]
fn a_reader_waits_for_an_estate_that_is_destroyed_while_its_removal_waits() {
    let mut story = Story::new(&[StagingDb]);
    story.push(&QUEUES.map(|(estate, block)| unset(estate, block)));
    story.0.request_in_place(StagingNet, Kind::Destroy);
    story.wait();
    story.approve_only(StagingNet);
    while story.status(StagingNet) == Running(Applying) {
        work(&mut story.0);
        story.0.fold().unwrap();
    }
    assert!(story.page(StagingDb).is_waiting);
}

#[test]
fn an_approved_removal_is_held_even_if_its_reader_then_creates_the_same_type() {
    let mut story = Story::new(&[]);
    story.push(&[set(StagingNet, Resource(1), 1), set(StagingDb, Resource(0), 2)]);
    story.request(&[StagingNet, StagingDb], FIRST, Kind::Full);
    story.approve(StagingNet);
    story.push(&[set(StagingDb, Resource(1), 2)]);
    assert_eq!(story.status(StagingNet), Running(OnHold));
    assert!(story.value(StagingNet, Resource(1)).is_some());
}
