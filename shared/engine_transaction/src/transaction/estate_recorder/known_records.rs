//! The records as a transaction last read or wrote them, including those that it has not claimed.

use super::{EstateRecorder, lock};
use crate::recorder::{RecordError, Recorder};
use engine_model::object::StoredObject;
use engine_model::state::{InstanceState, State};
use values::address::ResourceInstance;

impl EstateRecorder {
    /// The current object of an instance.
    pub fn known_object(&self, address: &ResourceInstance) -> Option<StoredObject> {
        self.slot(address).state.current.clone()
    }

    /// All instances, without the outputs.
    pub fn known_instances(&self) -> State {
        let slots = lock(&self.slots);
        let instances = slots.iter().map(|(address, slot)| (address.clone(), slot.state.clone()));
        State { instances: instances.collect(), ..State::default() }
    }

    /// Replaces the [known object](Self::known_object) of an instance with a newer read of it, and
    /// keeps the revision. Returns `false` if another run has written or claimed the record.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn refresh_known(
        &self,
        address: &ResourceInstance,
        object: StoredObject,
    ) -> Result<bool, RecordError> {
        let slot = self.slot(address);
        let version = Some(slot.version.clone());
        let state = InstanceState { current: Some(object), version, ..(*slot.state).clone() };
        self.refresh(address, &state).await?;
        Ok(self.slot(address).state.current == state.current)
    }
}
