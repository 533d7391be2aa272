//! The current records of the instances that an apply touches.

use engine_evaluate::objects::codec::encode;
use engine_model::hashing::HashMap;
use engine_model::object::terraform_data::NullStore;
use engine_model::object::{DeposedKey, Object, StoredObject};
use engine_model::plan::Plan;
use engine_model::state::{InstanceState, null_store};
use engine_transaction::recorder::{RecordError, Recorder, Step};
use engine_transaction::transaction::Progress;
use providers::TypedSchema;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use values::address::{ProviderConfigAddress, ResourceInstance};

/// The in-memory records of an apply, which start from those in the plan.
pub(crate) struct InstanceRecords {
    plan: Arc<Plan>,
    null_store: NullStore,
    /// Records that a move or import wrote before the first call.
    begun: Mutex<HashMap<ResourceInstance, InstanceState>>,
    touched: Mutex<HashMap<ResourceInstance, InstanceState>>,
}

impl InstanceRecords {
    /// Instances that earlier invocations worked on start from the records that those wrote.
    pub(crate) fn new(plan: Arc<Plan>, resumed: Option<&Progress>) -> InstanceRecords {
        let touched = resumed
            .into_iter()
            .flat_map(|progress| &progress.members)
            .filter(|(_, member)| member.is_begun())
            .map(|(address, member)| (address.clone(), (*member.state).clone()));
        InstanceRecords {
            null_store: null_store(&plan.previous),
            plan,
            begun: Mutex::default(),
            touched: Mutex::new(touched.collect()),
        }
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<ResourceInstance, InstanceState>> {
        self.touched.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The instance's record as it is now.
    pub(crate) fn get(&self, address: &ResourceInstance) -> InstanceState {
        if let Some(state) = self.lock().get(address) {
            return state.clone();
        }
        let begun = self.begun.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(state) = begun.get(address) {
            return state.clone();
        }
        drop(begun);
        let recorded = self.plan.prior.instances.get(address);
        let mut state = recorded.map(|state| (**state).clone()).unwrap_or_default();
        // Objects that the refresh found missing need no deletion.
        if let Some(refreshed) = self.plan.refreshed.get(address) {
            if refreshed.current.is_none() {
                state.current = None;
            }
            state.deposed.retain(|key, _| refreshed.deposed.contains_key(key));
        }
        state
    }

    /// The instance as the plan refreshed it. It replaces the record after an import or a move from
    /// another type.
    pub(crate) fn as_planned(
        &self,
        address: &ResourceInstance,
    ) -> Result<InstanceState, RecordError> {
        let mut state = InstanceState::default();
        let Some(refreshed) = self.plan.refreshed.get(address) else { return Ok(state) };
        let ty = &address.resource.ty;
        let provider = &refreshed.provider.provider;
        let Some(schema) = self.plan.schemas.get(provider, address.resource.mode, ty) else {
            return Ok(state);
        };
        let schema = TypedSchema::from((**schema).clone());
        if let Some(object) = &refreshed.current {
            state.current = Some(self.encode(&refreshed.provider, &schema, object)?);
        }
        for (key, object) in &refreshed.deposed {
            state.deposed.insert(key.clone(), self.encode(&refreshed.provider, &schema, object)?);
        }
        copy_kept_marks(&self.plan, address, &mut state);
        Ok(state)
    }

    /// Encodes an object for its record.
    pub(crate) fn encode(
        &self,
        provider: &ProviderConfigAddress,
        schema: &TypedSchema,
        object: &Object,
    ) -> Result<StoredObject, RecordError> {
        encode(provider, schema, object, self.null_store).map_err(|error| {
            RecordError::new(
                "Object cannot be recorded",
                format!("The object that the provider returned cannot be encoded: {error}."),
            )
        })
    }

    /// The current object after moves and imports, and before any other change.
    pub(crate) fn at_first(&self, address: &ResourceInstance) -> Option<StoredObject> {
        if self.plan.is_taken_over(address) {
            self.as_planned(address).ok()?.current
        } else {
            self.plan.prior.instances.get(address)?.current.clone()
        }
    }

    /// Sets the record that an instance's changes start from.
    pub(crate) fn begin_with(&self, address: &ResourceInstance, state: InstanceState) {
        self.begun.lock().unwrap_or_else(PoisonError::into_inner).insert(address.clone(), state);
    }

    /// Notes that the current object was deposed under `key`. The stored record already shows this.
    pub(crate) fn put_aside(&self, address: &ResourceInstance, key: &DeposedKey) {
        let mut state = self.get(address);
        if let Some(object) = state.current.take() {
            state.deposed.insert(key.clone(), object);
        }
        self.lock().insert(address.clone(), state);
    }

    /// Notes that the record no longer has a current object.
    pub(crate) fn drop_current(&self, address: &ResourceInstance) {
        let state = InstanceState { current: None, ..self.get(address) };
        self.lock().insert(address.clone(), state);
    }

    /// Whether this apply has changed the instance.
    pub(crate) fn is_touched(&self, address: &ResourceInstance) -> bool {
        self.lock().contains_key(address)
    }

    /// Changes the record and writes it.
    pub(crate) async fn write(
        &self,
        recorder: &dyn Recorder,
        address: &ResourceInstance,
        step: Step,
        change: impl FnOnce(&mut InstanceState),
    ) -> Result<(), RecordError> {
        let mut state = self.get(address);
        change(&mut state);
        // Memory must match the remote object, even if the write fails.
        self.lock().insert(address.clone(), state.clone());
        recorder.write(address, &state, step).await
    }
}

/// Marks the objects as kept that the plan's records mark. Decoded objects do not have the mark.
pub(crate) fn copy_kept_marks(plan: &Plan, address: &ResourceInstance, state: &mut InstanceState) {
    let Some(prior) = plan.prior.instances.get(address) else { return };
    if let Some(object) = &mut state.current {
        object.set_kept(prior.is_kept(None));
    }
    for (key, object) in &mut state.deposed {
        object.set_kept(prior.is_kept(Some(key)));
    }
}

/// Sets or removes an object of an instance. It stays marked as kept if it was.
pub(crate) fn put(
    state: &mut InstanceState,
    deposed: Option<&DeposedKey>,
    mut object: Option<StoredObject>,
) {
    if let Some(object) = &mut object
        && state.is_kept(deposed)
    {
        object.set_kept(true);
    }
    match (deposed, object) {
        (None, object) => state.current = object,
        (Some(key), Some(object)) => {
            state.deposed.insert(key.clone(), object);
        }
        (Some(key), None) => {
            state.deposed.remove(key);
        }
    }
}
