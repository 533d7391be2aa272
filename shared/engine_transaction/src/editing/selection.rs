//! Finds the recorded instances that an address matches.

use super::EditError;
use engine_model::object::StoredObject;
use engine_model::state::State;
use engine_model::target::Target;
use values::address::ResourceInstance;

/// The recorded instances that `target` matches, sorted. A module matches its descendants too.
///
/// # Errors
/// If it matches none.
pub fn select(state: &State, target: &Target) -> Result<Vec<ResourceInstance>, EditError> {
    let addresses = matching(state, target);
    if addresses.is_empty() {
        return Err(match target.clone() {
            Target::Module(module) => EditError::UnknownModule(module),
            Target::Resource(resource) => EditError::UnknownResource(Box::new(resource)),
            Target::Instance(instance) => EditError::UnknownInstance(Box::new(instance)),
        });
    }
    Ok(addresses)
}

/// Like [`select`], but the result may be empty.
pub(super) fn matching(state: &State, target: &Target) -> Vec<ResourceInstance> {
    state.instances.keys().filter(|address| target.contains(address)).cloned().collect()
}

/// The object's `id` attribute, if it has one that is a string.
pub fn identifier(object: &StoredObject) -> Option<String> {
    #[derive(serde::Deserialize)]
    struct Named {
        id: Option<String>,
    }
    serde_json::from_str::<Named>(&object.attributes).ok()?.id
}
