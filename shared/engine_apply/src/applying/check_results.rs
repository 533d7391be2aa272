//! Collects the results of all conditions after an apply, and checks those of unchanged instances
//! that were unknown in the plan.

use super::ApplyWalk;
use engine_evaluate::evaluation::{CheckedObject, check_rules};
use engine_evaluate::graph::Walked;
use engine_model::checks::{
    CheckResult, CheckResults, CheckStatus, CheckedBlock, CheckedInstance, CheckedName,
    blocks_with_rules,
};
use engine_model::plan::changes::Action;
use engine_model::plan::{Plan, PlanMode};
use engine_transaction::transaction::ClaimStatus;
use std::collections::{BTreeMap, HashSet};
use values::address::{ConfigResource, ResourceInstance, ResourceMode};

/// Unchanged instances whose conditions depend on something that changes.
pub(super) type Unchecked = BTreeMap<ConfigResource, Vec<ResourceInstance>>;

pub(super) fn unchecked(plan: &Plan) -> Unchecked {
    let mut unknown = HashSet::new();
    for (block, result) in &plan.checks {
        let CheckedName::Resource(resource) = &block.name else { continue };
        if resource.mode != ResourceMode::Managed || plan.mode != PlanMode::Normal {
            continue;
        }
        let instances = result
            .instances
            .iter()
            .flatten()
            .filter(|(_, result)| result.status == CheckStatus::Unknown);
        unknown.extend(instances.map(|(instance, _)| {
            resource.absolute(&instance.module).instance(instance.key.clone())
        }));
    }
    let mut unchecked = Unchecked::new();
    if unknown.is_empty() {
        return unchecked;
    }
    let current = plan.changes.resources.iter().filter(|change| change.deposed.is_none());
    for change in current.filter(|change| change.action == Action::NoOp) {
        if unknown.contains(&change.address) {
            unchecked.entry(change.address.config()).or_default().push(change.address.clone());
        }
    }
    unchecked
}

/// Evaluates the conditions of instances that stay as they are, once all that they refer to is
/// known.
pub(super) fn check_unchanged(walk: &ApplyWalk, resource: &ConfigResource) -> Walked {
    let context = &walk.context;
    let Some(block) = context.configuration.resource(resource) else { return Walked::Done };
    let before = &block.lifecycle.preconditions;
    let after = &block.lifecycle.postconditions;
    let mut hold = true;
    for address in walk.unchecked(resource) {
        let Some(expansion) = context.working.expansion(&address.containing()) else { continue };
        let module = &address.module;
        let data = expansion.data(&address.key);
        let this = context.working.instance(address);
        let precondition = CheckedObject::ResourcePrecondition(address);
        let postcondition = CheckedObject::ResourcePostcondition(address);
        hold &= check_rules(context, module, &data, None, precondition, before)
            && check_rules(context, module, &data, this.as_ref(), postcondition, after);
    }
    if hold { Walked::Done } else { Walked::Failed }
}

/// The check results after an apply, for the objects that the plan lists.
pub(super) fn results(walk: &ApplyWalk) -> CheckResults {
    let plan = &walk.plan;
    if plan.mode == PlanMode::RefreshOnly {
        // Nothing changes, so the plan's results are final.
        return plan.checks.clone();
    }
    let rules = blocks_with_rules(&walk.context.configuration);
    let mut results = CheckResults::new();
    for (block, planned) in &plan.checks {
        let rules = rules.get(block).copied().unwrap_or_default();
        let mut result = planned.clone();
        for (instance, result) in result.instances.iter_mut().flatten() {
            let object = block.checkable(instance);
            let evaluated = walk.context.checks.result(&instance.module, object, rules);
            *result = evaluated.unwrap_or_else(|| not_evaluated(walk, block, instance, result));
        }
        results.insert(block.clone(), result);
    }
    results
}

/// The result for conditions that this invocation did not evaluate.
fn not_evaluated(
    walk: &ApplyWalk,
    block: &CheckedBlock,
    instance: &CheckedInstance,
    planned: &CheckResult,
) -> CheckResult {
    let CheckedName::Resource(resource) = &block.name else { return CheckResult::unknown() };
    let address = resource.absolute(&instance.module).instance(instance.key.clone());
    let Some(change) = walk.change(&address) else { return CheckResult::unknown() };
    if change.action == Action::NoOp {
        return planned.clone();
    }
    let members = walk.members.resumed().map(|progress| &progress.members);
    match members.and_then(|members| members.get(&address)).map(|member| &member.standing) {
        // A failed condition would have made the earlier invocation mark the change as failed.
        Some(ClaimStatus::Done { failed: false }) => CheckResult::default(),
        _ => CheckResult::unknown(),
    }
}
