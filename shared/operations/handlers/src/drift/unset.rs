//! Collects the attributes that the configuration of each instance leaves unset.

use engine_model::environment::hooks::Hook;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use values::address::ResourceInstance;
use values::schema::Block;
use values::{Path, PathStep, Value};

/// A hook that notes the top-level attributes and blocks that are configurable, unset and not ignored.
///
/// It needs evaluated values, because modules often pass null to an argument or generate no block.
#[derive(Debug, Default)]
pub struct UnsetAttributes(Mutex<BTreeMap<ResourceInstance, Vec<Arc<str>>>>);

impl UnsetAttributes {
    pub(super) fn of(&self, address: &ResourceInstance) -> Vec<Arc<str>> {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.get(address).cloned().unwrap_or_default()
    }
}

impl Hook for UnsetAttributes {
    fn configured(
        &self,
        address: &ResourceInstance,
        schema: &Block,
        config: &Value,
        ignored: &[Path],
    ) {
        let is_unset = |name: &str, value: &Value| match schema.attributes.get(name) {
            Some(attribute) => attribute.optional && value.is_null(),
            None => value.is_null() || value.as_slice().is_some_and(<[Value]>::is_empty),
        };
        let members = config.as_map().into_iter().flatten();
        let unset =
            members.filter(|(name, value)| is_unset(name, value) && !is_ignored(ignored, name));
        let unset = unset.map(|(name, _)| name.clone()).collect();
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(address.clone(), unset);
    }
}

/// Whether `ignore_changes` names the attribute or a part of it.
pub(super) fn is_ignored(ignored: &[Path], attribute: &str) -> bool {
    let mut first_steps = ignored.iter().filter_map(|path| path.0.first());
    first_steps.any(|step| matches!(step, PathStep::Attribute(name) if &**name == attribute))
}
