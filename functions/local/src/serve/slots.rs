//! A pool of execution environments, called slots. As in Lambda, each runs one invocation at a
//! time, and the next one reuses its files.

use run_step::environment::function::FunctionEnvironment;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The maximum number of concurrent invocations.
const SLOTS: usize = 8;

type Make = dyn Fn(usize) -> FunctionEnvironment + Send + Sync;

/// The pool.
pub(crate) struct Slots {
    make: Box<Make>,
    free: Mutex<BTreeMap<usize, Option<Arc<FunctionEnvironment>>>>,
    /// Every environment created so far, whether free or in use.
    made: Mutex<Vec<Arc<FunctionEnvironment>>>,
    permits: Arc<Semaphore>,
}

/// A slot in use. It returns to the pool on drop.
pub(super) struct Slot {
    number: usize,
    pub(super) environment: Arc<FunctionEnvironment>,
    slots: Arc<Slots>,
    _permit: OwnedSemaphorePermit,
}

impl Slots {
    /// Creates the pool. `make` creates a slot's environment on first use, given the slot's number.
    pub(crate) fn new(
        make: impl Fn(usize) -> FunctionEnvironment + Send + Sync + 'static,
    ) -> Arc<Slots> {
        Arc::new(Slots {
            make: Box::new(make),
            free: Mutex::new((0..SLOTS).map(|number| (number, None)).collect()),
            made: Mutex::default(),
            permits: Arc::new(Semaphore::new(SLOTS)),
        })
    }

    /// Waits for a free slot and takes the lowest. Returns `None` if the server is stopping.
    pub(super) async fn take(self: &Arc<Slots>) -> Option<Slot> {
        let permit = self.permits.clone().acquire_owned().await.ok()?;
        let lowest = self.free.lock().unwrap_or_else(PoisonError::into_inner).pop_first();
        let (number, environment) = lowest?;
        let environment = environment.unwrap_or_else(|| {
            let environment = Arc::new((self.make)(number));
            self.made.lock().unwrap_or_else(PoisonError::into_inner).push(environment.clone());
            environment
        });
        let slot = Slot { number, environment, slots: self.clone(), _permit: permit };
        // An environment created after `hand_over` was not asked to stop, so it must not be used.
        (!self.permits.is_closed()).then_some(slot)
    }

    /// Asks running steps to stop and leave the rest to the next process, and lets no new step
    /// start.
    pub(crate) fn hand_over(&self) {
        self.permits.close();
        let environments = self.made.lock().unwrap_or_else(PoisonError::into_inner);
        for environment in environments.iter() {
            environment.handover.ask();
        }
    }

    /// Cancels the changes that are still in flight after [`Slots::hand_over`].
    pub(crate) fn cancel_changes(&self) {
        let environments = self.made.lock().unwrap_or_else(PoisonError::into_inner);
        for environment in environments.iter() {
            environment.handover.cancel_changes();
        }
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut free = self.slots.free.lock().unwrap_or_else(PoisonError::into_inner);
        free.insert(self.number, Some(self.environment.clone()));
    }
}
