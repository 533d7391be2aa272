//! Concurrent changes to a directory store, which are written in batches.

use std::fs::{self, File};
use std::future::Future;
use std::path::Path;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use records::{RecordStore, StoreError};

use crate::{created, key};

const BODY: Bytes = Bytes::from_static(b"body");

type Pending<'a> = Pin<Box<dyn Future<Output = Result<(), StoreError>> + 'a>>;

fn pending<'a, T>(change: impl Future<Output = Result<T, StoreError>> + 'a) -> Pending<'a> {
    Box::pin(async { change.await.map(drop) })
}

/// Submits the changes in order while the store is locked, so that none is committed before all are
/// queued.
async fn together(root: &Path, mut changes: Vec<Pending<'_>>) -> Vec<Result<(), StoreError>> {
    let lock = File::open(root.join("lock")).unwrap();
    lock.lock().unwrap();
    let mut context = Context::from_waker(Waker::noop());
    let polled: Vec<_> =
        changes.iter_mut().map(|change| change.as_mut().poll(&mut context)).collect();
    lock.unlock().unwrap();
    let mut results = Vec::new();
    for (change, polled) in changes.into_iter().zip(polled) {
        results.push(match polled {
            Poll::Ready(result) => result,
            Poll::Pending => change.await,
        });
    }
    results
}

#[tokio::test]
async fn each_change_succeeds_or_fails_by_itself() {
    let folder = tempfile::tempdir().unwrap();
    let store = created(folder.path()).await;
    // A file is in the way of this key's folder.
    fs::write(folder.path().join("records/blocked"), "").unwrap();
    let keys: Vec<_> = (0..50).map(|number| key(&format!("r/{}/{number}", number % 7))).collect();
    let contested = key("r/contested");
    let blocked = key("blocked/a");
    let mut changes = Vec::new();
    for (number, distinct_key) in keys.iter().enumerate() {
        changes.push(pending(store.put_if_absent(distinct_key, BODY)));
        changes.push(pending(store.put_if_absent(&contested, number.to_string().into())));
        changes.push(pending(store.put_if_absent(&blocked, BODY)));
    }

    let results = together(folder.path(), changes).await;

    for (number, results) in results.chunks(3).enumerate() {
        assert!(results[0].is_ok(), "{results:?}");
        match number {
            0 => assert!(results[1].is_ok(), "{results:?}"),
            _ => assert!(matches!(results[1], Err(StoreError::Conflict { .. })), "{results:?}"),
        }
        assert!(matches!(results[2], Err(StoreError::Io { .. })), "{results:?}");
    }
    assert_eq!(store.get(&contested).await.unwrap().unwrap().body, "0");
    assert_eq!(store.list("r/").await.unwrap().len(), 51);
    assert_eq!(fs::read_dir(folder.path().join("staging")).unwrap().count(), 0);
}

#[tokio::test]
async fn folders_are_emptied_and_created_again() {
    let folder = tempfile::tempdir().unwrap();
    let store = created(folder.path()).await;
    let [first, old, other, new, gone, also_gone] =
        ["first", "a/b/old", "a/b/other", "a/b/new", "x/y/1", "x/y/2"].map(key);
    let version = store.put_if_absent(&old, BODY).await.unwrap();
    for key in [&other, &gone, &also_gone] {
        store.put_if_absent(key, BODY).await.unwrap();
    }
    let changes = vec![
        pending(store.put_if_absent(&first, BODY)),
        pending(store.delete(&old, &version)),
        pending(store.delete(&other, &version)),
        pending(store.put_if_absent(&new, BODY)),
        pending(store.delete(&gone, &version)),
        pending(store.delete(&also_gone, &version)),
    ];

    let results = together(folder.path(), changes).await;

    assert!(results.iter().all(Result::is_ok), "{results:?}");
    let remaining: Vec<_> =
        store.list("").await.unwrap().into_iter().map(|entry| entry.key).collect();
    assert_eq!(remaining, [new, first]);
    assert!(!folder.path().join("records/x").exists());
}

#[test]
fn a_write_whose_runtime_has_stopped_fails_and_blocks_no_later_one() {
    let runtime = || tokio::runtime::Builder::new_current_thread().build().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let running = runtime();
    let store = running.block_on(created(folder.path()));
    let stopped = runtime().handle().clone();

    let failed = stopped.block_on(store.put_if_absent(&key("a"), BODY));

    assert!(matches!(failed, Err(StoreError::Io { .. })), "{failed:?}");
    running.block_on(store.put_if_absent(&key("a"), BODY)).unwrap();
}
