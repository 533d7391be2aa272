//! Records an imported object.

use super::{Edit, EditError, Edits};
use engine_model::object::StoredObject;
use engine_model::state::State;
use values::address::ResourceInstance;

/// Records an object that a provider has found.
///
/// # Errors
/// If the instance is already recorded.
pub fn record_import(
    state: &State,
    address: &ResourceInstance,
    object: &StoredObject,
) -> Result<Edits, EditError> {
    if state.instances.contains_key(address) {
        return Err(EditError::AlreadyManaged(Box::new(address.clone())));
    }
    Ok(Edits::single(address.clone(), Edit::Import(Box::new(object.clone()))))
}
