//! Assigns recorded objects to another provider.

use super::{Edit, Edits};
use engine_model::state::State;
use std::collections::BTreeSet;
use values::address::{AbsoluteResource, ProviderAddress};

/// The edits that assign all objects of `from` to `to`, with the affected resources.
pub fn replace_provider(
    state: &State,
    from: &ProviderAddress,
    to: &ProviderAddress,
) -> (BTreeSet<AbsoluteResource>, Edits) {
    let mut edits = Edits::default();
    for (address, instance) in &state.instances {
        let mut objects = instance.current.iter().chain(instance.deposed.values());
        if objects.any(|object| object.provider.provider == *from) {
            edits.whole.insert(address.containing());
            let edit = Edit::ReplaceProvider { from: from.clone(), to: to.clone() };
            edits.add(address.clone(), edit);
        }
    }
    (edits.whole.clone(), edits)
}
