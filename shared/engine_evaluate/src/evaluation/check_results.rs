//! Collects the results of all conditions at the end of a plan.

use super::{EvalContext, Named};
use engine_model::checks::{
    BlockResult, CheckResult, CheckResults, CheckedBlock, CheckedInstance, CheckedName,
    blocks_with_rules,
};
use engine_model::plan::PlanMode;
use values::address::{InstanceKey, ModuleInstance};

/// The check results of a planning walk. Conditions that the walk did not reach are unknown.
pub fn planned_checks(context: &EvalContext, mode: PlanMode) -> CheckResults {
    blocks_with_rules(&context.configuration)
        .into_iter()
        .map(|(block, rules)| {
            let result = block_result(context, mode, &block, rules);
            (block, result)
        })
        .collect()
}

fn block_result(
    context: &EvalContext,
    mode: PlanMode,
    block: &CheckedBlock,
    rules: usize,
) -> BlockResult {
    if mode == PlanMode::Destroy {
        // A destroy plan checks nothing. As in Terraform, it still lists root outputs.
        let instances = root_output(block).map(|output| [(output, CheckResult::unknown())].into());
        return BlockResult { instances };
    }
    let Some(instances) = instances(context, block) else { return BlockResult { instances: None } };
    let results = instances.into_iter().map(|instance| {
        let result = context.checks.result(&instance.module, block.checkable(&instance), rules);
        (instance, result.unwrap_or_else(CheckResult::unknown))
    });
    BlockResult { instances: Some(results.collect()) }
}

/// The instances of a block. `None` unless the walk reached it in every instance of its module.
fn instances(context: &EvalContext, block: &CheckedBlock) -> Option<Vec<CheckedInstance>> {
    let working = &context.working;
    if !working.has_expanded(&block.module) {
        return None;
    }
    let mut checked_instances = Vec::new();
    for module in working.module_instances(&block.module).iter() {
        let of = |key| CheckedInstance { module: module.clone(), key };
        if let CheckedName::Resource(resource) = &block.name {
            let expansion = working.expansion(&resource.absolute(module))?;
            checked_instances.extend(expansion.keys().into_iter().map(of));
            continue;
        }
        let instance = of(InstanceKey::None);
        let has_value = match &block.name {
            CheckedName::Variable(name) => {
                working.named(module, Named::Variable(name.clone())).is_some()
            }
            CheckedName::Output(name) => {
                working.named(module, Named::Output(name.clone())).is_some()
            }
            CheckedName::Check(_) | CheckedName::Resource(_) => false,
        };
        let is_evaluated = context.checks.result(module, block.checkable(&instance), 0).is_some();
        if !has_value && !is_evaluated {
            return None;
        }
        checked_instances.push(instance);
    }
    Some(checked_instances)
}

fn root_output(block: &CheckedBlock) -> Option<CheckedInstance> {
    let is_output = matches!(block.name, CheckedName::Output(_));
    (is_output && block.module.is_root())
        .then(|| CheckedInstance { module: ModuleInstance::root(), key: InstanceKey::None })
}
