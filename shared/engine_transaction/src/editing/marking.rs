//! Taints and untaints objects.

use super::{Edit, EditError, Edits};
use engine_model::object::{ObjectStatus, StoredObject};
use engine_model::state::State;
use values::address::ResourceInstance;

/// Taints the current object of an instance. There is no edit if it is already tainted or
/// incomplete.
///
/// # Errors
/// If the instance has no current object.
pub fn taint(state: &State, address: &ResourceInstance) -> Result<Edits, EditError> {
    Ok(match current(state, address)?.status {
        ObjectStatus::Ready => Edits::single(address.clone(), Edit::Taint),
        ObjectStatus::Tainted | ObjectStatus::Incomplete => Edits::default(),
    })
}

/// Untaints the current object of an instance.
///
/// # Errors
/// If the instance has no current object, or that object is not tainted.
pub fn untaint(state: &State, address: &ResourceInstance) -> Result<Edits, EditError> {
    match current(state, address)?.status {
        ObjectStatus::Tainted => Ok(Edits::single(address.clone(), Edit::Untaint)),
        ObjectStatus::Ready => Err(EditError::NotTainted(Box::new(address.clone()))),
        ObjectStatus::Incomplete => Err(EditError::Incomplete(Box::new(address.clone()))),
    }
}

fn current<'s>(
    state: &'s State,
    address: &ResourceInstance,
) -> Result<&'s StoredObject, EditError> {
    if state.is_empty() {
        return Err(EditError::NoInstances);
    }
    let instance = state
        .instances
        .get(address)
        .ok_or_else(|| EditError::NoInstance(Box::new(address.clone())))?;
    instance.current.as_ref().ok_or_else(|| match instance.deposed.keys().next() {
        Some(key) => EditError::OnlyDeposed(Box::new(address.clone()), key.clone()),
        None => EditError::NoInstance(Box::new(address.clone())),
    })
}
