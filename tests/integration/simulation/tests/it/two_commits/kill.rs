//! Kills an apply just before or after it writes its transaction's record or the estate's. No
//! provider call is in flight then, so recovery never needs a person.

use engine_model::record_format::body::{Phase, TransactionBody, decode};
use records::RecordStore;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use test_kit::{HookedStore, StoreCall};
use tokio::sync::Notify;

/// An apply makes up to six such writes. Nothing has happened before the first.
pub(super) const KILL_POINTS: std::ops::Range<usize> = 1..11;

#[derive(Default)]
pub(super) struct Kill {
    point: usize,
    points_reached: AtomicUsize,
    has_passed_checks: AtomicBool,
    died: Notify,
}

impl Kill {
    pub(super) fn at(point: usize) -> Arc<Kill> {
        Arc::new(Kill { point, ..Kill::default() })
    }

    /// The store as the doomed process sees it. From the kill on, no request returns.
    pub(super) fn wrap<S: RecordStore>(self: &Arc<Self>, store: S) -> HookedStore<S> {
        let before = self.clone();
        let after = self.clone();
        HookedStore::new(store)
            .before(move |call| {
                let kill = before.clone();
                async move {
                    kill.pass(call).await;
                    Ok(())
                }
            })
            .after(move |call, _| {
                if written_phase(&call) == Some(Phase::Executing) {
                    after.has_passed_checks.store(true, Ordering::Relaxed);
                }
                after.clone().pass(call)
            })
    }

    async fn pass(self: Arc<Self>, call: StoreCall) {
        let writes_header = call.body.is_some() && call.target.ends_with("/estate");
        if writes_header || written_phase(&call).is_some() {
            self.points_reached.fetch_add(1, Ordering::Relaxed);
        }
        if self.points_reached.load(Ordering::Relaxed) > self.point {
            self.died.notify_one();
            std::future::pending::<()>().await;
        }
    }

    /// Runs an apply until it dies or ends. Returns whether it had passed its checks.
    pub(super) async fn run(&self, apply: impl Future) -> bool {
        tokio::select! {
            biased;
            () = self.died.notified() => {}
            _ = apply => {}
        }
        self.has_passed_checks.load(Ordering::Relaxed)
    }
}

fn written_phase(call: &StoreCall) -> Option<Phase> {
    if !call.target.contains("/t/") {
        return None;
    }
    let body = call.body.as_ref()?;
    Some(decode::<TransactionBody>(&call.key(), body).unwrap().phase)
}
