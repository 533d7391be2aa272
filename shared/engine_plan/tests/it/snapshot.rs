//! The reads of a plan, and the requests that the snapshot saves it.

use bytes::Bytes;
use engine_model::environment::identifiers::Principal;
use engine_plan::validation::check_snapshot;
use engine_transaction::estate::{Estate, PushRules};
use records::{MemoryStore, RecordStore};
use std::sync::Arc;
use test_estates::counted::{Counted, apply};
use test_estates::{address, clock, estate_with, instance};

/// Makes the reads of a plan: all records, and the header again at the end.
async fn plan(estate: &Estate) -> engine_transaction::estate::EstateReading {
    let reading = estate.read().await.unwrap();
    let verdicts = check_snapshot(estate, &reading).await;
    assert_eq!(verdicts.len(), 1, "{verdicts:?}");
    reading
}

#[tokio::test]
async fn an_unchanged_estate_is_planned_with_a_list_and_three_reads() {
    let counted = Counted::default();
    apply(&counted.estate(1), "p1", 0..100).await;
    counted.trips();
    let reading = plan(&counted.estate(2)).await;
    assert_eq!(reading.state.instances.len(), 100);
    // The third read is the snapshot's.
    assert_eq!(counted.trips(), "get 3, list 1");
}

#[tokio::test]
async fn the_snapshot_outlives_the_artifacts() {
    let mut counted = Counted::default();
    apply(&counted.estate(1), "p1", 0..100).await;
    counted.artifacts = Arc::default();
    counted.trips();
    plan(&counted.estate(2)).await;
    assert_eq!(counted.trips(), "get 3, list 1");
}

#[tokio::test]
async fn an_estate_that_arrives_without_an_apply_has_a_snapshot() {
    let source = Counted::default();
    let migrated = Counted::default();
    let pushed = Counted::default();
    let copied = Counted::default();
    apply(&source.estate(1), "p1", 0..20).await;
    let state = plan(&source.estate(2)).await.state;
    let by = Principal::from_stored("ada");
    migrated.estate(3).take_over(&state, &Default::default(), "file", &by).await.unwrap();
    pushed
        .estate(4)
        .push(&state, &Default::default(), "file", &by, PushRules::Checked)
        .await
        .unwrap();
    source.estate(5).copy_to(&copied.estate(6)).await.unwrap();
    for arrived in [migrated, pushed, copied] {
        let reading = arrived.estate(7).read().await.unwrap();
        assert_eq!(reading.state.instances.len(), 20);
        assert_eq!(reading.fetched, 0);
    }
}

#[tokio::test]
async fn what_others_changed_is_read_and_nothing_else() {
    let counted = Counted::default();
    apply(&counted.estate(1), "p1", 0..100).await;
    // Fewer than a tenth of the records change, so the snapshot is left as it is.
    let before = counted.snapshot().await.version;
    apply(&counted.estate(2), "p2", [3, 50, 99]).await;
    assert_eq!(counted.snapshot().await.version, before);
    counted.trips();
    let reading = plan(&counted.estate(3)).await;
    assert_eq!(counted.trips(), "get 6, list 1");
    let changed = &reading.state.instances[&address("test_thing.a[50]")];
    assert!(changed.same_objects(&instance("p2-50")));
}

#[tokio::test]
async fn a_snapshot_that_is_stale_by_more_than_a_tenth_is_written_anew() {
    let counted = Counted::default();
    apply(&counted.estate(1), "p1", 0..100).await;
    apply(&counted.estate(2), "p2", 0..8).await;
    let before = counted.snapshot().await.version;
    // With the eight records of the last apply, twelve are outdated in the snapshot at the end of
    // this one, so it is rewritten.
    apply(&counted.estate(3), "p3", 20..24).await;
    assert_ne!(counted.snapshot().await.version, before);
    counted.trips();
    plan(&counted.estate(4)).await;
    assert_eq!(counted.trips(), "get 3, list 1");
}

#[tokio::test]
async fn the_list_is_the_truth() {
    let counted = Counted::default();
    apply(&counted.estate(1), "p1", 0..20).await;
    let key = counted.estate(9).keys().snapshot().unwrap();
    let good = counted.snapshot().await.body;
    let before = plan(&counted.estate(2)).await;
    // A record that is gone does not come back from the snapshot.
    let gone = counted.estate(9).keys().instance(&address("test_thing.a[7]")).unwrap();
    let version = counted.records.get(&gone).await.unwrap().unwrap().version;
    counted.records.delete(&gone, &version).await.unwrap();
    let after = plan(&counted.estate(3)).await;
    assert_eq!(after.state.instances.len(), before.state.instances.len() - 1);

    for content in [Bytes::new(), Bytes::from_static(b"nonsense"), good.slice(..good.len() - 9)] {
        let replaced = counted.snapshot().await.version;
        counted.records.put_if_version(&key, content, &replaced).await.unwrap();
        let reading = plan(&counted.estate(4)).await;
        assert_eq!(reading.state.instances, after.state.instances);
    }
    counted.records.delete(&key, &counted.snapshot().await.version).await.unwrap();
    assert_eq!(plan(&counted.estate(5)).await.state.instances, after.state.instances);
}

#[tokio::test]
async fn a_store_that_reads_in_bulk_keeps_none() {
    let store = Arc::new(MemoryStore::new());
    let estate = estate_with(store.clone(), clock(), 1);
    apply(&estate, "p1", 0..20).await;
    plan(&estate).await;
    assert!(store.get(&estate.keys().snapshot().unwrap()).await.unwrap().is_none());
}
