//! Finds the resources in an estate's own plan that explain a change to another of its objects.

use super::aws::parts_of;
use super::explanations::{Explanations, identifiers};
use engine_model::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use values::Value;
use values::address::{ProviderConfigAddress, ResourceMode};

/// The estate's own resources that can account for outside changes of its objects. Names are unique only within an account, so if
/// objects under several provider configurations share a name, only resources with the same provider configuration count.
pub(super) struct OwnExplanations {
    all: Explanations,
    /// The objects that exist under several provider configurations, by type and ID.
    ambiguous: BTreeSet<(String, String)>,
    by_provider: BTreeMap<ProviderConfigAddress, Explanations>,
}

impl OwnExplanations {
    /// Adds the plan's records and refreshed values to the empty explanations that `new` returns.
    pub(super) fn of(plan: &Plan, new: impl Fn() -> Explanations) -> OwnExplanations {
        let mut owners = BTreeMap::<_, BTreeSet<_>>::new();
        for (address, read) in &plan.refreshed {
            let ty = &address.resource.ty;
            let parent = read.current.as_ref().filter(|_| parts_of(ty).next().is_some());
            let parent = parent.filter(|_| address.resource.mode == ResourceMode::Managed);
            if let Some(name) = parent.and_then(|parent| name(ty, &parent.value)) {
                owners.entry(name).or_default().insert(&read.provider);
            }
        }
        owners.retain(|_, providers| providers.len() > 1);
        let providers: BTreeSet<_> = owners.values().flatten().copied().collect();
        let of_provider = |provider: &ProviderConfigAddress| {
            (provider.clone(), with_plan(new(), plan, &|other| other == provider))
        };
        OwnExplanations {
            all: with_plan(new(), plan, &|_| true),
            by_provider: providers.into_iter().map(of_provider).collect(),
            ambiguous: owners.into_keys().collect(),
        }
    }

    pub(super) fn of_object(
        &self,
        ty: &str,
        object: &Value,
        provider: &ProviderConfigAddress,
    ) -> &Explanations {
        let is_ambiguous = name(ty, object).is_some_and(|name| self.ambiguous.contains(&name));
        self.by_provider.get(provider).filter(|_| is_ambiguous).unwrap_or(&self.all)
    }
}

fn name(ty: &str, object: &Value) -> Option<(String, String)> {
    Some((ty.to_owned(), identifiers(object).into_iter().next()?))
}

/// Adds the plan's recorded, refreshed and imported objects to `explanations`. Refreshed values are included so that a security group
/// rule that was edited outside is reported only for its own resource, and not for its group as well.
fn with_plan(
    mut explanations: Explanations,
    plan: &Plan,
    is_wanted: &dyn Fn(&ProviderConfigAddress) -> bool,
) -> Explanations {
    explanations.add_objects(&plan.prior, is_wanted);
    let imported =
        plan.changes.resources.iter().filter(|it| plan.imports.contains_key(&it.address));
    let real = plan.drift.iter().map(|it| (it, &it.after));
    let values = real.chain(imported.map(|it| (it, &it.before)));
    for (change, value) in values.filter(|(change, _)| is_wanted(&change.provider)) {
        explanations.add(&change.address.resource.ty, &value.unmark_deep());
    }
    explanations
}
