//! The attributes that the configuration of an instance sets or ignores.

use super::aws::parts_of;
use engine_model::environment::hooks::Hook;
use engine_model::plan::Plan;
use engine_model::plan::changes::Action;
use engine_model::saved_plan::Bundle;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use values::address::ResourceInstance;
use values::schema::Block;
use values::{Path, PathStep, Value};

/// The file in a plan's bundle. It is left out if it would be empty.
const BUNDLED_PATH: &str = ".terraform/plumbline-configured.json";

/// By instance address, the top-level attributes and blocks that are set or under `ignore_changes`. A plan has them for the
/// instances that have outside changes, unless it evaluates no arguments, as with `-refresh-only`.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Configured(BTreeMap<String, Vec<Arc<str>>>);

impl Configured {
    pub(super) fn of(bundle: &Bundle) -> Configured {
        let json = bundle.files.get(BUNDLED_PATH);
        json.and_then(|json| serde_json::from_slice(json).ok()).unwrap_or_default()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// `None` if the plan does not say.
    pub(super) fn attributes(&self, address: &ResourceInstance) -> Option<&[Arc<str>]> {
        self.0.get(&address.to_string()).map(Vec::as_slice)
    }
}

/// Collects [`Configured`] while planning. It needs evaluated values, because modules often pass null to an argument or generate no
/// block.
#[derive(Default)]
pub(crate) struct ConfiguredCollector(Mutex<BTreeMap<ResourceInstance, Vec<Arc<str>>>>);

impl ConfiguredCollector {
    /// Adds to a plan's bundle the instances that have drifted, the `unaccepted` ones, and the parents that it updates.
    pub(super) fn store<'a>(
        &self,
        plan: &'a Plan,
        unaccepted: impl Iterator<Item = &'a ResourceInstance>,
        bundle: &mut Bundle,
    ) {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let updated = plan.changes.resources.iter().filter(|change| {
            change.action == Action::Update
                && parts_of(&change.address.resource.ty).next().is_some()
        });
        let drifted = plan.drift.iter().filter(|change| change.action == Action::Update);
        let wanted = updated.chain(drifted).map(|change| &change.address).chain(unaccepted);
        let kept = wanted.filter_map(|at| Some((at.to_string(), all.get(at)?.clone())));
        let kept = Configured(kept.collect());
        if !kept.0.is_empty() {
            // A map with string keys always has a JSON form.
            let json = serde_json::to_vec(&kept).unwrap_or_default();
            bundle.files.insert(BUNDLED_PATH.into(), json.into());
        }
    }
}

impl Hook for ConfiguredCollector {
    fn configured(
        &self,
        address: &ResourceInstance,
        schema: &Block,
        config: &Value,
        ignored: &[Path],
    ) {
        let is_set = |name: &str, value: &Value| {
            let is_block = schema.blocks.contains_key(name);
            !(value.is_null() || is_block && value.as_slice().is_some_and(<[Value]>::is_empty))
        };
        let is_ignored = |name: &Arc<str>| {
            let mut first_steps = ignored.iter().filter_map(|path| path.0.first());
            first_steps.any(|step| matches!(step, PathStep::Attribute(own) if own == name))
        };
        let members = config.as_map().into_iter().flatten();
        let members = members.filter(|(name, value)| is_set(name, value) || is_ignored(name));
        let names = members.map(|(name, _)| name.clone()).collect();
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(address.clone(), names);
    }
}
