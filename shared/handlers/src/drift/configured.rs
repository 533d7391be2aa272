//! Stores with a plan which paths the configurations of its instances set.

use super::upgrade;
use engine_model::durations::has_remote_effects;
use engine_model::environment::hooks::Hook;
use engine_model::plan::Plan;
use engine_model::plan::changes::Action;
use engine_model::saved_plan::Bundle;
use engine_model::unset::Arguments;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use values::address::ResourceInstance;
use values::schema::Block;
use values::{Path, Value};

/// The file in a plan's bundle. It is left out if it would be empty.
const BUNDLED_PATH: &str = ".terraform/plumbline-configured.json";

/// The file's content: each distinct set of arguments, with the addresses of its instances.
type Stored = Vec<(Arguments, Vec<String>)>;

/// The arguments of the instances that have outside changes or may be parents. A plan that
/// evaluates no arguments, as with `-refresh-only`, has none.
#[derive(Default)]
pub(super) struct Configured(BTreeMap<String, Arc<Arguments>>);

impl Configured {
    pub(super) fn from_bundle(bundle: &Bundle) -> Configured {
        let Some(json) = bundle.files.get(BUNDLED_PATH) else { return Configured::default() };
        let stored: Stored =
            serde_json::from_slice(json).unwrap_or_else(|_| upgrade::configured_arguments(json));
        let instances = stored.into_iter().flat_map(|(arguments, addresses)| {
            addresses.into_iter().zip(std::iter::repeat(Arc::new(arguments)))
        });
        Configured(instances.collect())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// `None` if the plan does not say.
    pub(super) fn arguments(&self, address: &ResourceInstance) -> Option<Arc<Arguments>> {
        self.0.get(&address.to_string()).cloned()
    }
}

/// Collects [`Configured`] while planning. It needs evaluated values, because modules often pass
/// null to an argument or generate no block.
#[derive(Default)]
pub(crate) struct ConfiguredCollector(Mutex<BTreeMap<Arguments, BTreeSet<ResourceInstance>>>);

impl ConfiguredCollector {
    /// Adds to a plan's bundle the instances that have drifted, the `unaccepted` ones, and all of
    /// the providers that make remote changes: only the apply knows which of those are parents.
    pub(super) fn store<'a>(
        &self,
        plan: &'a Plan,
        unaccepted: impl Iterator<Item = &'a ResourceInstance>,
        bundle: &mut Bundle,
    ) {
        let providers: BTreeSet<_> = plan
            .effective_changes()
            .map(|change| &change.provider.provider)
            .filter(|provider| has_remote_effects(provider))
            .collect();
        let parents = plan
            .changes
            .resources
            .iter()
            .filter(|change| providers.contains(&change.provider.provider));
        let drifted = plan.drift.iter().filter(|change| change.action == Action::Update);
        let wanted_addresses: BTreeSet<_> =
            parents.chain(drifted).map(|change| &change.address).chain(unaccepted).collect();
        let by_arguments = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let stored: Stored = by_arguments
            .iter()
            .filter_map(|(arguments, addresses)| {
                let addresses: Vec<_> = addresses
                    .iter()
                    .filter(|at| wanted_addresses.contains(at))
                    .map(ToString::to_string)
                    .collect();
                (!addresses.is_empty()).then(|| (arguments.clone(), addresses))
            })
            .collect();
        if !stored.is_empty() {
            // Lists of strings always have a JSON form.
            let json = serde_json::to_vec(&stored).unwrap_or_default();
            bundle.files.insert(BUNDLED_PATH.into(), json.into());
        }
    }
}

impl Hook for ConfiguredCollector {
    fn configured(&self, address: &ResourceInstance, _: &Block, config: &Value, ignored: &[Path]) {
        let arguments = Arguments::from_config(&address.resource.ty, config).ignoring(ignored);
        let mut by_arguments = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        by_arguments.entry(arguments).or_default().insert(address.clone());
    }
}
