//! The facts about a whole plan that the duration of one of its calls can depend on.

use crate::plan::Plan;
use crate::plan::changes::{Action, ResourceInstanceChange};
use crate::provider_facts::ProviderFacts;
use crate::provider_facts::durations::Removal;
use std::collections::BTreeSet;
use values::Value;

/// Computed once for each plan, in time that is linear in its changes.
#[derive(Clone, Debug)]
pub struct PlanFacts {
    /// The deletes in this plan that make other calls slower, according to the built-in table of
    /// estimates.
    removals: BTreeSet<&'static Removal>,
}

impl PlanFacts {
    pub fn from_plan(plan: &Plan) -> PlanFacts {
        let mut removals = BTreeSet::new();
        for change in plan.changes.resources.iter().filter(|change| change.action != Action::NoOp) {
            let cases = &ProviderFacts::for_type(&change.address.resource.ty).slow_cases;
            let listed = cases.iter().flat_map(|case| &case.plan_removes);
            removals.extend(listed.filter(|removal| makes(change, removal)));
        }
        PlanFacts { removals }
    }

    pub(super) fn removes(&self, removal: &Removal) -> bool {
        self.removals.contains(removal)
    }
}

fn makes(change: &ResourceInstanceChange, removal: &Removal) -> bool {
    if *change.address.resource.ty != *removal.ty {
        return false;
    }
    let deletes = change.action == Action::Delete || change.action.is_replace();
    let Some(attribute) = &removal.attribute else { return deletes };
    let changes = change.action == Action::Update && differs(change, attribute);
    has(&change.before, attribute) && (deletes || changes)
}

/// Whether an update may change an attribute.
pub(super) fn differs(change: &ResourceInstanceChange, name: &str) -> bool {
    let of = |object: &Value| object.attribute(name).map(|value| value.unmark_deep());
    let after = of(&change.after);
    after.as_ref().is_some_and(|value| !value.is_wholly_known()) || after != of(&change.before)
}

/// Whether an object may have an attribute set. SDKv2 stores an empty string or zero for one that
/// is not.
pub(super) fn has(object: &Value, name: &str) -> bool {
    object.attribute(name).map(|value| value.unmark()).is_some_and(|value| {
        let is_zero = value.as_str() == Some("") || value.as_number().is_some_and(|n| n.is_zero());
        !value.is_known() || is_set(&value) && !is_zero
    })
}

/// Unknown attributes of a new object are nearly all computed ones, which say nothing about its
/// configuration.
pub(super) fn is_set(value: &Value) -> bool {
    let is_empty = value.as_slice().is_some_and(<[Value]>::is_empty)
        || value.as_map().is_some_and(|map| map.is_empty());
    value.is_known() && !value.is_null() && !is_empty && value.as_bool() != Some(false)
}
