//! Finds the claims of other transactions on the records that a plan writes or depends on.

use super::destroy_scope::DestroyScope;
use super::namesakes::namesakes;
use super::reads::is_spared;
use crate::estate::{EstateReading, RecordFacts};
use engine_model::hashing::HashSet;
use engine_model::plan::dependents::{Leaving, SelfReferringModules};
use engine_model::plan::reads::LookedAt;
use engine_model::record_format::body::Claim;
use engine_model::saved_plan::SavedPlan;
use values::address::{ResourceInstance, ResourceMode};

/// Like `claims_in_the_way`, but including transactions that have ended.
pub(crate) fn foreign_claims<'r>(
    plan: &SavedPlan,
    reading: &'r EstateReading,
) -> Vec<(&'r ResourceInstance, &'r Claim)> {
    let (deleted, assumptions) = (deleted(plan, reading), plan.assumptions());
    let namesakes = namesakes(plan, assumptions.as_ref(), reading).into_iter();
    let namesakes: HashSet<_> = namesakes.map(|namesake| namesake.address).collect();
    let existence = LookedAt::Paths(Vec::new());
    let destroyed = DestroyScope::of(plan);
    let in_the_way = |(address, facts): (&'r ResourceInstance, &'r RecordFacts)| {
        let claim = facts.claim.as_ref().filter(|claim| claim.transaction != plan.id)?;
        let managed = address.resource.mode == ResourceMode::Managed;
        let read = plan.read_set.get(address).filter(|_| managed).map(|member| &member.looked_at);
        let read = read.or(plan.key_sets.contains(&address.containing()).then_some(&existence));
        let ours = plan.write_set.contains_key(address)
            || destroyed.as_ref().is_some_and(|scope| scope.contains(address))
            || namesakes.contains(address)
            || read.is_some_and(|read| assumptions.is_none() || !is_spared(read, facts, claim));
        let depends = || deleted.first_referring(address, &claim.dependencies).is_some();
        (ours || depends()).then_some((address, claim))
    };
    reading.records.iter().filter_map(in_the_way).collect()
}

pub(super) fn deleted<'p>(plan: &'p SavedPlan, reading: &EstateReading) -> Leaving<'p> {
    Leaving::deleted_by(&plan.plan.changes.resources, &self_referring(plan, reading))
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
