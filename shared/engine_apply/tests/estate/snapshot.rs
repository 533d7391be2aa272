//! The snapshot, and the requests that it saves in a store that reads bodies one by one.

use crate::support::{NOW, address, clock, estate_with, executing, instance, request, undecided};
use bytes::Bytes;
use engine_model::environment::identifiers::Principal;
use engine_plan::validation::check_snapshot;
use engine_transaction::estate::history::Selection;
use engine_transaction::estate::{Estate, PushRules};
use engine_transaction::recorder::{Recorder, Step};
use records::{
    ArtifactStore, BulkRead, CountingStore, Key, MemoryArtifacts, MemoryStore, Method, PutMode,
    Record, RecordStore,
};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use test_kit::HookedStore;
use values::Value;

/// An in-memory store without bulk reads, like a bucket.
fn without_bulk_reads() -> HookedStore<MemoryStore> {
    HookedStore::new(MemoryStore::new()).with_bulk_read(BulkRead::OneByOne)
}

/// An estate whose requests to the record store are counted.
struct Counted {
    records: Arc<CountingStore<HookedStore<MemoryStore>>>,
    artifacts: Arc<MemoryArtifacts>,
}

impl Counted {
    fn new() -> Self {
        Self {
            records: Arc::new(CountingStore::new(without_bulk_reads())),
            artifacts: Arc::default(),
        }
    }

    fn estate(&self, seed: u64) -> Estate {
        estate_with(self.records.clone(), clock(), seed).with_artifacts(self.artifacts.clone())
    }

    fn trips(&self) -> String {
        let records = self.records.reset();
        assert_eq!(records.of(Method::GetAll), 0);
        records.to_string()
    }

    async fn snapshot(&self) -> Record {
        self.records.get(&self.estate(9).keys().snapshot().unwrap()).await.unwrap().unwrap()
    }
}

async fn apply(estate: &Estate, plan: &str, instances: impl IntoIterator<Item = usize>) {
    let run = executing(estate, plan).await;
    for number in instances {
        let address = address(&format!("test_thing.a[{number}]"));
        let instance = instance(&format!("{plan}-{number}"));
        run.recorder().write(&address, &instance, Step::Done).await.unwrap();
    }
    let outputs = BTreeMap::from([("o".into(), Value::string("kept"))]);
    run.recorder().write_outputs(&BTreeMap::new(), &outputs).await.unwrap();
    run.commit().await.unwrap();
}

/// Makes the reads of a plan: all records, and the header again at the end.
async fn plan(estate: &Estate) -> engine_transaction::estate::EstateReading {
    let reading = estate.read().await.unwrap();
    let verdicts = check_snapshot(estate, &reading).await;
    assert_eq!(verdicts.len(), 1, "{verdicts:?}");
    reading
}

#[tokio::test]
async fn an_unchanged_estate_is_planned_with_a_list_and_three_reads() {
    let counted = Counted::new();
    apply(&counted.estate(1), "p1", 0..100).await;
    counted.trips();
    let reading = plan(&counted.estate(2)).await;
    assert_eq!(reading.state.instances.len(), 100);
    // The third read is the snapshot's.
    assert_eq!(counted.trips(), "get 3, list 1");
}

#[tokio::test]
async fn the_snapshot_outlives_the_artifacts() {
    let mut counted = Counted::new();
    apply(&counted.estate(1), "p1", 0..100).await;
    counted.artifacts = Arc::default();
    counted.trips();
    plan(&counted.estate(2)).await;
    assert_eq!(counted.trips(), "get 3, list 1");
}

#[tokio::test]
async fn an_estate_that_arrives_without_an_apply_has_a_snapshot() {
    let source = Counted::new();
    let migrated = Counted::new();
    let pushed = Counted::new();
    let copied = Counted::new();
    apply(&source.estate(1), "p1", 0..20).await;
    let state = plan(&source.estate(2)).await.state;
    let by = Principal::from_stored("ada");
    migrated.estate(3).take_over(&state, "file", &by).await.unwrap();
    pushed.estate(4).push(&state, "file", &by, PushRules::Checked).await.unwrap();
    source.estate(5).copy_to(&copied.estate(6)).await.unwrap();
    for arrived in [migrated, pushed, copied] {
        let reading = arrived.estate(7).read().await.unwrap();
        assert_eq!(reading.state.instances.len(), 20);
        assert_eq!(reading.fetched, 0);
    }
}

#[tokio::test]
async fn removing_an_estate_deletes_its_snapshot_and_that_of_an_earlier_release() {
    let counted = Counted::new();
    apply(&counted.estate(1), "p1", 0..20).await;
    let key = counted.estate(9).keys().snapshot().unwrap();
    let content = counted.snapshot().await.body;
    counted.artifacts.put(&key, content, PutMode::Overwrite).await.unwrap();
    counted.estate(2).remove().await.unwrap();
    assert!(counted.records.list("").await.unwrap().is_empty());
    assert!(counted.artifacts.list("").await.unwrap().is_empty());
}

#[tokio::test]
async fn what_others_changed_is_read_and_nothing_else() {
    let counted = Counted::new();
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
    let counted = Counted::new();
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
async fn a_replaced_value_leaves_the_snapshot_when_it_leaves_the_history() {
    let store = Arc::new(without_bulk_reads());
    let clock = clock();
    let estate = estate_with(store, clock.clone(), 1);
    apply(&estate, "p1", 0..100).await;
    estate.set_history_retention(100).await.unwrap();
    apply(&estate, "p2", [3]).await;
    assert_eq!(estate.read().await.unwrap().fetched, 1);
    clock.0.store(NOW + 200, Ordering::Relaxed);
    apply(&estate, "p3", [4]).await;
    assert_eq!(estate.read().await.unwrap().fetched, 0);
}

#[tokio::test]
async fn a_purge_deletes_a_snapshot_that_an_earlier_release_copied_to_another_kind_of_store() {
    let store = Arc::new(MemoryStore::new());
    let estate = estate_with(store.clone(), clock(), 1);
    apply(&estate, "p1", 0..2).await;
    let key = estate.keys().snapshot().unwrap();
    store.put_if_absent(&key, Bytes::from_static(b"replaced values")).await.unwrap();
    estate.purge_history(&Selection::default(), &Principal::from_stored("ada")).await.unwrap();
    assert!(store.get(&key).await.unwrap().is_none());
}

#[tokio::test]
async fn the_list_is_the_truth() {
    let counted = Counted::new();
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

/// Checks that looking back through the snapshots gives what the entries themselves give.
async fn assert_same_as_the_entries(estate: &Estate) {
    let log = estate.history_log().await.unwrap();
    let outline = estate.history_outline().await.unwrap();
    let points = log.points(&Selection::default());
    assert_eq!(format!("{:?}", outline.points(&Selection::default())), format!("{points:?}"));
    assert!(outline.damaged().eq(log.damaged()));
    for name in
        points.iter().flat_map(|point| [point.name.clone(), format!("before-{}", point.name)])
    {
        assert_eq!(
            format!("{:?}", estate.past_state(&name).await),
            format!("{:?}", log.state_at(&name))
        );
    }
}

#[tokio::test]
async fn looking_back_after_600_runs_takes_at_most_60_requests() {
    let counted = Counted::new();
    let estate = counted.estate(1);
    let requests = || {
        let counts = counted.records.reset();
        assert_eq!(counts.of(Method::GetAll), 0);
        counts.total()
    };
    // Each record's value is in another entry, and the snapshots end up as far behind as they get.
    for run in 1..=608 {
        apply(&estate, &format!("p{run}"), [run % 12]).await;
    }
    requests();
    assert_eq!(estate.history().await.unwrap().len(), 608);
    assert_eq!(requests(), 16);

    let outline = estate.history_outline().await.unwrap();
    let mut selection = Selection::default();
    selection.add("test_thing.a[0]").unwrap();
    let points = outline.points(&Selection::default());
    assert_eq!(points.len(), 608);
    assert_eq!(outline.points(&selection).len(), 50);
    assert_eq!(requests(), 14);

    estate.read().await.unwrap();
    let fixed = requests() + 8;
    for (run, changed_since) in [(608, 0), (606, 2), (599, 9), (100, 12)] {
        let past = estate.past_state(&points[run - 1].name).await.unwrap();
        let last = &past.state.instances[&address(&format!("test_thing.a[{}]", run % 12))];
        assert!(last.same_objects(&instance(&format!("p{run}-{}", run % 12))));
        assert_eq!(past.state.instances.len(), 12);
        assert_eq!(requests(), fixed + changed_since);
    }
}

#[tokio::test]
async fn looking_back_stays_cheap_after_postponed_runs_a_purge_and_a_copy() {
    async fn looking_back(counted: &Counted) -> String {
        counted.records.reset();
        counted.estate(9).history().await.unwrap();
        counted.estate(9).history_outline().await.unwrap();
        counted.trips()
    }
    let source = Counted::new();
    let copied = Counted::new();
    let estate = source.estate(1);
    for run in 1..=7 {
        let postponed = format!("w{run}");
        undecided(&estate, request(&postponed, &postponed)).await.put_off().await.unwrap();
        apply(&estate, &format!("p{run}"), [run]).await;
    }
    assert_eq!(looking_back(&source).await, "get 3, list 3");

    let mut selection = Selection::default();
    selection.add("test_thing.a[1]").unwrap();
    estate.purge_history(&selection, &Principal::from_stored("ada")).await.unwrap();
    assert_eq!(looking_back(&source).await, "get 3, list 3");

    estate.copy_to(&copied.estate(2)).await.unwrap();
    assert_eq!(looking_back(&copied).await, "get 3, list 3");
}

#[tokio::test]
async fn the_snapshot_of_the_history_hides_no_change_to_an_entry() {
    let counted = Counted::new();
    let estate = counted.estate(1);
    let store = &counted.records;
    for run in 1..=10 {
        apply(&estate, &format!("p{run}"), [run % 3]).await;
    }
    assert_same_as_the_entries(&estate).await;
    let key = Key::new("state/prod/snapshot-h").unwrap();
    let snapshot = store.get(&key).await.unwrap().unwrap().body;

    let mut selection = Selection::default();
    selection.add("test_thing.a[1]").unwrap();
    estate.purge_history(&selection, &Principal::from_stored("ada")).await.unwrap();
    // A purge by an earlier release leaves the snapshot as it was.
    let rewritten = store.get(&key).await.unwrap().unwrap().version;
    store.put_if_version(&key, snapshot, &rewritten).await.unwrap();
    assert_same_as_the_entries(&estate).await;

    apply(&estate, "large", 0..6).await;
    let entries = store.list(&estate.keys().history()).await.unwrap();
    store.delete(&entries[4].key, &entries[4].version).await.unwrap();
    assert_same_as_the_entries(&estate).await;
    store.put_if_version(&entries[2].key, "{".into(), &entries[2].version).await.unwrap();
    assert_same_as_the_entries(&estate).await;
    apply(&estate, "last", 0..6).await;
    assert_same_as_the_entries(&estate).await;
}
