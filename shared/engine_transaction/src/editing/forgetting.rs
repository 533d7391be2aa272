//! Removes instances from the records without deleting their remote objects.

use super::selection::matching;
use super::{Edit, EditError, Edits};
use engine_model::state::State;
use engine_model::target::Target;
use values::address::ResourceInstance;

/// The edits that forget every instance that `targets` match, with those instances in the order to
/// report them.
///
/// # Errors
/// If no target matches a recorded instance.
pub fn forget(
    state: &State,
    targets: &[Target],
) -> Result<(Vec<ResourceInstance>, Edits), EditError> {
    let mut forgotten = Vec::new();
    let mut edits = Edits::default();
    for target in targets {
        for address in matching(state, target) {
            if !matches!(target, Target::Instance(_)) {
                edits.whole.insert(address.containing());
            }
            if edits.by_instance.insert(address.clone(), Edit::Forget).is_none() {
                forgotten.push(address);
            }
        }
    }
    if forgotten.is_empty() {
        return Err(EditError::NothingToForget);
    }
    Ok((forgotten, edits))
}
