//! Lets refreshes wait for room in the [windows](super::windows).

use super::services::service_of;
use super::windows::{Read, ReadId, Windows};
use engine_model::environment::clock::Clock;
use engine_model::hashing::HashMap;
use providers::limits::RefreshConcurrency;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::oneshot;
use values::address::ProviderConfigAddress;

/// The most refreshes at once, over all providers. Each may hold a connection, and Lambda allows 1
/// 024 open files.
const MAX_REFRESHES: usize = 128;

/// How many refreshes were quick at once. An operation starts with this number, and updates it.
#[derive(Clone, Debug, Default)]
pub struct RefreshWindow(Arc<AtomicUsize>);

impl RefreshWindow {
    pub fn set(&self, size: usize) {
        self.0.store(size, Ordering::Relaxed);
    }

    pub fn size(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }
}

/// The adaptive refreshes of one operation.
pub(crate) struct AdaptiveRefreshes {
    clock: Arc<dyn Clock>,
    window: RefreshWindow,
    state: Mutex<State>,
}

struct State {
    windows: Windows,
    waiting: HashMap<ReadId, oneshot::Sender<()>>,
}

/// A refresh's place in its window, which it leaves when this is dropped.
pub(crate) struct RefreshSlot {
    refreshes: Arc<AdaptiveRefreshes>,
    id: ReadId,
}

impl AdaptiveRefreshes {
    /// `None` if the concurrency is fixed.
    pub(crate) fn new(
        setting: RefreshConcurrency,
        parallelism: usize,
        window: RefreshWindow,
        clock: Arc<dyn Clock>,
    ) -> Option<Arc<AdaptiveRefreshes>> {
        let (maximum, window) = match setting {
            RefreshConcurrency::Fixed => return None,
            RefreshConcurrency::Adaptive => (MAX_REFRESHES.max(parallelism), window),
            RefreshConcurrency::OnlyFewer => (parallelism, RefreshWindow::default()),
        };
        let windows = Windows::new(parallelism.max(1), window.size(), maximum.max(1));
        let state = Mutex::new(State { windows, waiting: HashMap::default() });
        Some(Arc::new(AdaptiveRefreshes { clock, window, state }))
    }

    /// Waits until an object of this type may be read.
    pub(crate) async fn slot(
        self: &Arc<Self>,
        provider: &ProviderConfigAddress,
        ty: &Arc<str>,
    ) -> Option<RefreshSlot> {
        let service = service_of(&provider.provider, ty).into();
        let read = Read { service: (provider.clone(), service), ty: ty.clone() };
        let (start, started) = oneshot::channel();
        let id = {
            let mut state = self.state();
            let id = state.windows.enqueue(read);
            state.waiting.insert(id, start);
            self.start_waiting(&mut state);
            id
        };
        // Dropping the slot also withdraws a read that is still waiting.
        let slot = RefreshSlot { refreshes: self.clone(), id };
        started.await.ok().map(|()| slot)
    }

    fn start_waiting(&self, state: &mut State) {
        let now = self.clock.elapsed();
        while let Some(id) = state.windows.start_next(now) {
            if let Some(start) = state.waiting.remove(&id) {
                let _ = start.send(());
            }
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl RefreshSlot {
    /// Reports that the read found its object. Other reads end early, so their durations say
    /// nothing about the service.
    pub(crate) fn found(self) {
        let now = self.refreshes.clock.elapsed();
        let windows = &mut self.refreshes.state().windows;
        windows.measure(self.id, now);
        self.refreshes.window.set(windows.reached());
    }
}

impl Drop for RefreshSlot {
    fn drop(&mut self) {
        let mut state = self.refreshes.state();
        state.windows.remove(self.id);
        state.waiting.remove(&self.id);
        self.refreshes.start_waiting(&mut state);
    }
}
