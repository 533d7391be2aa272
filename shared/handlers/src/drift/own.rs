//! Finds the resources of an estate that explain a change to another of its objects.

use super::entries::Entries;
use super::explanations::{Explanations, identifiers};
use super::parts::{is_child, managed_parts_of};
use super::snapshot::Snapshot;
use engine_model::plan::Plan;
use engine_model::state::State;
use std::collections::{BTreeMap, BTreeSet};
use values::address::{ProviderConfigAddress, ResourceInstance, ResourceMode};
use values::{Path, Value};

/// The estate's own resources that can account for changes of its objects. Names are unique only
/// within an account, so if objects under several provider configurations share a name, only
/// resources with the same provider configuration count.
#[derive(Default)]
pub(super) struct OwnExplanations {
    all: Explanations,
    /// The objects that exist under several provider configurations, by type and ID.
    ambiguous: BTreeSet<(String, String)>,
    by_provider: BTreeMap<ProviderConfigAddress, Explanations>,
}

impl OwnExplanations {
    /// The plan's recorded, refreshed and imported objects. Refreshed values are included so that a
    /// security group rule that was edited outside is reported only for its own resource, and not
    /// for its group as well.
    pub(super) fn from_plan(plan: &Plan) -> OwnExplanations {
        let mut explanations = OwnExplanations::from_records(plan, &[&plan.prior], &|_| true);
        let imported = plan
            .changes
            .resources
            .iter()
            .filter(|change| plan.imports.contains_key(&change.address));
        let real = plan.drift.iter().map(|change| (change, &change.after));
        for (change, value) in real.chain(imported.map(|change| (change, &change.before))) {
            explanations.add(&change.address.resource.ty, &change.provider, &value.unmark_deep());
        }
        explanations
    }

    /// The wanted instances of these states.
    pub(super) fn from_records(
        plan: &Plan,
        states: &[&State],
        is_wanted: &dyn Fn(&ResourceInstance) -> bool,
    ) -> OwnExplanations {
        let mut explanations =
            OwnExplanations { ambiguous: ambiguous(plan), ..OwnExplanations::default() };
        for (address, instance) in states.iter().flat_map(|state| &state.instances) {
            let resource = &address.resource;
            if resource.mode != ResourceMode::Managed
                || !is_child(&resource.ty)
                || !is_wanted(address)
            {
                continue;
            }
            for object in instance.current.iter().chain(instance.deposed.values()) {
                if let Ok(record) = values::json::decode(object.attributes.as_bytes()) {
                    explanations.add(&resource.ty, &object.provider, &record);
                }
            }
        }
        explanations
    }

    fn add(&mut self, ty: &str, provider: &ProviderConfigAddress, record: &Value) {
        self.all.add(ty, record);
        if !self.ambiguous.is_empty() {
            self.by_provider.entry(provider.clone()).or_default().add(ty, record);
        }
    }

    /// The resources that may refer to an object. `None` if there are none.
    pub(super) fn for_object(
        &self,
        object: &Snapshot<'_>,
        provider: &ProviderConfigAddress,
    ) -> Option<&Explanations> {
        if name(object.ty, &object.value).is_some_and(|name| self.ambiguous.contains(&name)) {
            self.by_provider.get(provider)
        } else {
            Some(&self.all)
        }
    }

    /// The digests of the rules, attachments or policies at a path that a resource manages.
    pub(super) fn explained_entries(
        &self,
        object: &Snapshot<'_>,
        path: &Path,
        provider: &ProviderConfigAddress,
    ) -> BTreeSet<String> {
        let Some((part, explanations)) = object.part(path).zip(self.for_object(object, provider))
        else {
            return BTreeSet::new();
        };
        let identifiers = identifiers(&object.value);
        let entries = part.entries(&object.value);
        let explained = entries
            .into_iter()
            .filter(|entry| explanations.has_any(&identifiers, &part.explaining_keys(entry)));
        explained.map(|entry| entry.digest).collect()
    }
}

fn ambiguous(plan: &Plan) -> BTreeSet<(String, String)> {
    let mut owners = BTreeMap::<_, BTreeSet<_>>::new();
    for (address, read) in &plan.refreshed {
        let ty = &address.resource.ty;
        if address.resource.mode == ResourceMode::Managed
            && let Some(parent) = &read.current
            && managed_parts_of(ty).next().is_some()
            && let Some(name) = name(ty, &parent.value)
        {
            owners.entry(name).or_default().insert(&read.provider);
        }
    }
    owners.into_iter().filter(|(_, providers)| providers.len() > 1).map(|(name, _)| name).collect()
}

fn name(ty: &str, object: &Value) -> Option<(String, String)> {
    Some((ty.to_owned(), identifiers(object).into_iter().next()?))
}
