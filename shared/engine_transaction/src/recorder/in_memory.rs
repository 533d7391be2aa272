//! A recorder that keeps records only in memory, for runs that must not write to any store.

use crate::recorder::{OutputsWritten, RecordError, Recorder, RecordsNow, Step};
use async_trait::async_trait;
use engine_model::plan::actions::FollowingAction;
use engine_model::state::{InstanceState, OutputState, State};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use values::Value;
use values::address::ResourceInstance;

/// Records in memory, with no other writers.
#[derive(Debug, Default)]
pub struct InMemoryRecorder(Mutex<State>);

impl InMemoryRecorder {
    /// Starts with the records of `state`.
    pub fn new(state: State) -> InMemoryRecorder {
        InMemoryRecorder(Mutex::new(state))
    }

    /// A copy of the current records.
    pub fn state(&self) -> State {
        self.lock().clone()
    }

    /// Replaces all records.
    pub fn set_state(&self, state: State) {
        *self.lock() = state;
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn put(&self, address: &ResourceInstance, state: &InstanceState) {
        let mut all = self.lock();
        if state.current.is_none() && state.deposed.is_empty() {
            all.instances.remove(address);
        } else {
            all.instances.insert(address.clone(), Arc::new(state.clone()));
        }
    }
}

#[async_trait]
impl Recorder for InMemoryRecorder {
    /// No later run reads these records, so no action is ever owed.
    async fn strike_actions(&self, _: &[FollowingAction]) {}

    async fn write_moved(
        &self,
        from: &ResourceInstance,
        address: &ResourceInstance,
        state: &InstanceState,
        _: Step,
    ) -> Result<(), RecordError> {
        self.put(from, &InstanceState::default());
        self.put(address, state);
        Ok(())
    }

    async fn write(
        &self,
        address: &ResourceInstance,
        state: &InstanceState,
        _: Step,
    ) -> Result<(), RecordError> {
        self.put(address, state);
        Ok(())
    }

    async fn refresh(
        &self,
        address: &ResourceInstance,
        state: &InstanceState,
    ) -> Result<(), RecordError> {
        self.put(address, state);
        Ok(())
    }

    async fn records_now(&self) -> Result<RecordsNow, RecordError> {
        Ok(RecordsNow { state: Arc::new(self.state()), alone: true })
    }

    async fn write_outputs(
        &self,
        _: &BTreeMap<Arc<str>, OutputState>,
        outputs: &BTreeMap<Arc<str>, Value>,
    ) -> Result<OutputsWritten, RecordError> {
        let recorded = |value: &Value| OutputState { value: value.clone(), version: None };
        self.lock().outputs =
            outputs.iter().map(|(name, value)| (name.clone(), recorded(value))).collect();
        Ok(OutputsWritten::Written)
    }
}
