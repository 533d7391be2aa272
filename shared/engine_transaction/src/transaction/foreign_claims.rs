//! Finds the claims of other transactions on the records that a plan writes or depends on.

use super::destroy_scope::DestroyScope;
use super::namesakes::namesakes;
use super::overlap::Overlap;
use super::reads::{is_spared, with_new_result};
use super::references::DeletedInstances;
use super::{prefixes, uses};
use crate::estate::EstateReading;
use engine_model::hashing::HashSet;
use engine_model::plan::dependents::{Leaving, SelfReferringModules};
use engine_model::plan::reads::LookedAt;
use engine_model::record_format::body::Claim;
use engine_model::saved_plan::SavedPlan;
use engine_model::saved_plan::inputs::Assumptions;
use values::address::{ResourceInstance, ResourceMode};

/// Like `claims_in_the_way`, but including transactions that have ended.
pub(crate) fn foreign_claims<'r>(
    plan: &SavedPlan,
    reading: &'r EstateReading,
) -> Vec<(&'r ResourceInstance, &'r Claim)> {
    let deleted = deleted(plan, reading);
    let deleted_instances = DeletedInstances::from_plan(&plan.plan);
    let assumptions = plan.assumptions();
    let mut contested: HashSet<_> = namesakes(plan, assumptions.as_ref(), reading)
        .into_iter()
        .map(|namesake| namesake.address)
        .collect();
    contested.extend(
        overlaps(plan, assumptions.as_ref(), reading).iter().map(|overlap| overlap.address),
    );
    contested.extend(with_new_result(plan));
    let existence = LookedAt::Paths(Vec::new());
    let destroyed = DestroyScope::from_plan(plan);
    let mut in_the_way = Vec::new();
    for (address, facts) in &reading.records {
        let Some(claim) = &facts.claim else { continue };
        if claim.transaction == plan.id {
            continue;
        }
        let is_managed = address.resource.mode == ResourceMode::Managed;
        let read = match plan.read_set.get(address) {
            Some(member) if is_managed => Some(&member.looked_at),
            _ => plan.key_sets.contains(&address.containing()).then_some(&existence),
        };
        let is_ours = plan.write_set.contains_key(address)
            || destroyed.as_ref().is_some_and(|scope| scope.contains(address))
            || contested.contains(address)
            || read.is_some_and(|read| assumptions.is_none() || !is_spared(read, facts, claim));
        let may_use_deleted = deleted.first_referring(address, &claim.dependencies).is_some()
            && !deleted_instances.are_unused_by_claim(facts, claim);
        if is_ours || may_use_deleted {
            in_the_way.push((address, claim));
        }
    }
    in_the_way
}

pub(super) fn overlaps<'r>(
    plan: &SavedPlan,
    assumptions: Option<&Assumptions>,
    reading: &'r EstateReading,
) -> Vec<Overlap<'r>> {
    let mut overlaps =
        prefixes::appearing(plan, assumptions.unwrap_or(&Assumptions::default()), reading);
    overlaps.extend(uses::users_of_deleted(plan, reading));
    if let Some(assumptions) = assumptions {
        overlaps.extend(prefixes::vacating(plan, assumptions, reading));
        overlaps.extend(uses::deleted_by_others(plan, assumptions, reading));
    }
    overlaps
}

pub(super) fn deleted<'a>(plan: &'a SavedPlan, reading: &'a EstateReading) -> Leaving<'a> {
    uses::deleted_with_readers(&plan.plan, &reading.state, &self_referring(plan, reading))
}

/// The self-referring modules of the plan's configuration and of those that other runs have
/// applied.
pub(super) fn self_referring(plan: &SavedPlan, reading: &EstateReading) -> SelfReferringModules {
    let mut modules = plan.self_referring_modules.clone();
    if let Some(header) = &reading.header {
        modules.include(&header.self_referring_modules);
    }
    modules
}
