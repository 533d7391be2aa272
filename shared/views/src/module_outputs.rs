//! Finds the outputs of child modules that Terraform counts as changed.
//!
//! These outputs are not stored in the state, so every plan treats each non-null one as newly
//! created.

use engine_model::plan::{Plan, PlanMode};
use language::evaluate::constant;
use language::module::Configuration;
use language::reference::{Reference, Subject};
use language::syntax::ast::{Expression, ExpressionKind};
use std::collections::BTreeSet;
use values::address::{InstanceKey, ModuleInstance, ResourceInstance};

use crate::static_references::instance_key;

/// The expression of each such output, with its module instance.
pub(crate) fn changed<'a>(
    configuration: &'a Configuration,
    plan: &Plan,
) -> Vec<(ModuleInstance, &'a Expression)> {
    if plan.targeted || plan.mode == PlanMode::Destroy {
        return Vec::new();
    }
    let instances = instances_after(plan);
    let mut outputs = Vec::new();
    for module in module_instances(configuration, &instances) {
        if module.is_root() {
            continue;
        }
        let Some(node) = configuration.get(&module.path()) else { continue };
        let expressions = node.module.outputs.values().map(|output| &output.expression);
        // Instances that are deferred are missing from the plan, but may exist.
        let changed = expressions
            .filter(|expression| plan.is_partial() || !is_null(expression, &module, &instances));
        outputs.extend(changed.map(|expression| (module.clone(), expression)));
    }
    outputs
}

/// The resource instances that exist once the plan is applied.
fn instances_after(plan: &Plan) -> BTreeSet<&ResourceInstance> {
    let mut instances: BTreeSet<_> = plan
        .refreshed
        .iter()
        .filter(|(_, refreshed)| refreshed.current.is_some())
        .map(|(address, _)| address)
        .collect();
    for change in plan.changes.resources.iter().filter(|change| change.deposed.is_none()) {
        if change.after.is_null() {
            instances.remove(&change.address)
        } else {
            instances.insert(&change.address)
        };
    }
    instances
}

/// The module instances that are known to exist. A plan does not list them, so this takes those
/// that have resources, their callers, and every module that those call without `count` or
/// `for_each`.
fn module_instances(
    configuration: &Configuration,
    instances: &BTreeSet<&ResourceInstance>,
) -> BTreeSet<ModuleInstance> {
    let mut modules = BTreeSet::new();
    let mut pending: Vec<_> = instances.iter().map(|address| address.module.clone()).collect();
    pending.push(ModuleInstance::root());
    while let Some(module) = pending.pop() {
        if !modules.insert(module.clone()) {
            continue;
        }
        pending.extend(module.parent());
        let Some(node) = configuration.get(&module.path()) else { continue };
        let single = node
            .module
            .module_calls
            .iter()
            .filter(|(_, call)| call.count().or(call.for_each()).is_none());
        pending.extend(single.map(|(name, _)| module.child(name.clone(), InstanceKey::None)));
    }
    modules
}

/// Whether an expression is certainly null. Recognizes `try(aws_vpc.this[0].id, null)`, the idiom
/// for an optional resource.
fn is_null(
    expression: &Expression,
    module: &ModuleInstance,
    instances: &BTreeSet<&ResourceInstance>,
) -> bool {
    let ExpressionKind::FunctionCall(call) = &expression.without_parentheses().kind else {
        return false;
    };
    if &*call.name != "try" || call.expand_final {
        return false;
    }
    let fails = |argument: &Expression| {
        keyed_instance(argument, module).is_some_and(|address| !instances.contains(&address))
    };
    call.arguments.iter().find(|argument| !fails(argument)).is_some_and(|result| {
        let (value, diagnostics) = constant(result);
        !diagnostics.has_errors() && value.is_null()
    })
}

/// The instance that an expression such as `aws_vpc.this[0].id` refers to.
fn keyed_instance(expression: &Expression, module: &ModuleInstance) -> Option<ResourceInstance> {
    let ExpressionKind::ScopeTraversal(traversal) = &expression.kind else { return None };
    let reference = Reference::parse(traversal).ok()?;
    let Subject::Resource(resource) = &reference.subject else { return None };
    let (key, _) = instance_key(reference.remaining());
    (key != InstanceKey::None).then(|| resource.absolute(module).instance(key))
}
