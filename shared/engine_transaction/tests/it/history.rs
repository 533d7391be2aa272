//! The history under crashes, concurrent runs and expiry.

use engine_model::record_format::body::ClaimedAction;
use engine_transaction::estate::Estate;
use engine_transaction::estate::history::{HistoryError, Selection};
use engine_transaction::recorder::{Recorder, Step};
use engine_transaction::transaction::Executing;
use records::testing::{Answer, ObservedStore, Write};
use records::{CountingStore, MemoryStore, Method, RecordStore};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use test_estates::{
    DAY, NOW, address, clock, estate_with, instance, members_now, request, undecided,
};
use tokio::sync::Notify;

/// A run that has given each named instance its own name as an id, and has not committed.
async fn written(estate: &Estate, run: &str, names: &[&str]) -> Executing {
    let addresses: Vec<String> = names.iter().map(|name| format!("test_thing.{name}")).collect();
    let actions: Vec<_> = addresses.iter().map(|a| (a.as_str(), ClaimedAction::Import)).collect();
    let mut transaction = undecided(estate, request(&format!("plan-{run}"), run)).await;
    assert_eq!(transaction.claim(members_now(estate, &actions).await, None).await.unwrap(), []);
    let executing = transaction.execute(estate.read().await.unwrap(), None).await.unwrap();
    for name in &addresses {
        executing.recorder().write(&address(name), &instance(run), Step::Done).await.unwrap();
    }
    executing
}

async fn apply(estate: &Estate, run: &str, names: &[&str]) {
    written(estate, run, names).await.commit().await.unwrap();
}

fn ids(state: &engine_model::state::State) -> Vec<String> {
    state
        .instances
        .values()
        .filter_map(|instance| instance.current.as_ref())
        .filter_map(engine_transaction::editing::identifier)
        .collect()
}

async fn ids_at(estate: &Estate, name: &str) -> Result<Vec<String>, HistoryError> {
    Ok(ids(&estate.history_log().await.unwrap().state_at(name)?.state))
}

#[tokio::test]
async fn a_crash_after_any_write_loses_no_state_and_invents_none() {
    for last in 1.. {
        let store = Arc::new(MemoryStore::new());
        let clock = clock();
        let estate = estate_with(store.clone(), clock.clone(), 1);
        apply(&estate, "first", &["a", "b"]).await;
        let died = Arc::new(Notify::new());
        let observer = died.clone();
        let dying = ObservedStore::new(store, move |write: &Write| {
            if write.number < last {
                return Answer::Deliver;
            }
            observer.notify_one();
            Answer::Withhold
        });
        let dying = estate_with(Arc::new(dying), clock.clone(), 2);
        let is_dead = tokio::select! {
            () = apply(&dying, "crashed", &["a", "b", "c"]) => false,
            () = died.notified() => true,
        };
        clock.0.store(NOW + 200, Ordering::Relaxed);
        let reading = estate.read().await.unwrap();
        assert!(estate.vanished(&reading).await.unwrap().is_empty(), "{last}");
        apply(&estate, "next", &["a", "b", "c"]).await;

        assert_eq!(ids_at(&estate, "first").await.unwrap(), ["first"; 2], "{last}");
        assert_eq!(ids_at(&estate, "before-next").await.unwrap(), ids(&reading.state), "{last}");
        assert_eq!(ids_at(&estate, "next").await.unwrap(), ["next"; 3], "{last}");
        if ids(&reading.state) != ["first"; 2] {
            assert_eq!(ids_at(&estate, "before-crashed").await.unwrap(), ["first"; 2], "{last}");
        }
        match ids_at(&estate, "crashed").await {
            Ok(values) => assert_eq!(values, ["crashed"; 3], "{last}"),
            Err(error) => assert!(is_dead && matches!(error, HistoryError::NoSuchPoint(_))),
        }
        if !is_dead {
            break;
        }
    }
}

#[tokio::test]
async fn runs_that_interleave_each_get_the_state_at_their_own_end() {
    let estate = estate_with(Arc::new(MemoryStore::new()), clock(), 1);
    apply(&estate, "first", &["a", "b"]).await;
    let slow = written(&estate, "slow", &["a"]).await;
    apply(&estate, "quick", &["b"]).await;
    slow.recorder().write(&address("test_thing.a"), &instance("end"), Step::Done).await.unwrap();
    let header = slow.commit().await.unwrap();
    let log = estate.history_log().await.unwrap();
    let quick = log.state_at("quick").unwrap();
    let slow = log.state_at("slow").unwrap();
    assert_eq!(ids(&quick.state), ["slow", "quick"]);
    assert_eq!(ids(&slow.state), ["end", "quick"]);
    assert_eq!(quick.concurrent.len(), 1);
    assert_eq!(slow.concurrent.len(), 0);
    assert_eq!(slow.state.serial, header.serial);
    assert_eq!(ids_at(&estate, "before-slow").await.unwrap(), ["first"; 2]);
}

#[tokio::test]
async fn the_cost_follows_the_change_and_not_the_estate_or_the_history() {
    let store = Arc::new(CountingStore::new(MemoryStore::new()));
    let estate = estate_with(store.clone(), clock(), 1);
    let names: Vec<String> = (0..50).map(|n| format!("r{n}")).collect();
    apply(&estate, "all", &names.iter().map(String::as_str).collect::<Vec<_>>()).await;
    for run in 0..65 {
        apply(&estate, &format!("run{run}"), &["r0"]).await;
    }
    let entries = store.list("state/prod/h/").await.unwrap();
    assert_eq!(entries.len(), 66);
    assert!(entries[65].size < entries[0].size / 20, "{entries:?}");

    let reading = estate.read().await.unwrap();
    store.reset();
    assert!(estate.vanished(&reading).await.unwrap().is_empty());
    assert_eq!(store.counts().of(Method::Get), 0);
    assert_eq!(store.counts().of(Method::List), 0);

    let key = estate.keys().instance(&address("test_thing.r7")).unwrap();
    store.delete(&key, &store.get(&key).await.unwrap().unwrap().version).await.unwrap();
    let reading = estate.read().await.unwrap();
    store.reset();
    assert_eq!(estate.vanished(&reading).await.unwrap(), [address("test_thing.r7")].into());
    assert!(store.counts().of(Method::Get) <= 10, "{}", store.counts());
}

#[tokio::test]
async fn replaced_values_expire_and_current_ones_do_not() {
    let store = Arc::new(MemoryStore::new());
    let clock = clock();
    let estate = estate_with(store, clock.clone(), 1);
    apply(&estate, "day0", &["a", "b"]).await;
    estate.set_history_retention(10 * DAY).await.unwrap();
    for day in [1, 5, 10, 13] {
        assert_eq!(ids_at(&estate, "day0").await.unwrap(), ["day0"; 2]);
        clock.0.store(NOW + day * DAY, Ordering::Relaxed);
        apply(&estate, &format!("day{day}"), &["a"]).await;
    }
    let points = estate.history_log().await.unwrap().points(&Selection::default());
    let names: Vec<&str> = points.iter().map(|point| point.name.as_str()).collect();
    assert_eq!(names, ["day1", "day5", "day10", "day13"]);
    assert_eq!(ids_at(&estate, "day1").await.unwrap(), ["day1", "day0"]);
    assert_eq!(ids_at(&estate, "day13").await.unwrap(), ["day13", "day0"]);
}
