//! Expands actions, and validates them without planning.

use super::graph::actions_of;
use super::invocation::Call;
use crate::planner::PlanWalk;
use engine_evaluate::evaluation::declared::Declared;
use engine_evaluate::evaluation::declared_action::{
    Caller, DeclaredAction, expand, references_to, uses_caller,
};
use engine_evaluate::graph::Walked;
use engine_evaluate::objects::codec::mark_by_schema;
use language::diagnostics::Diagnostic;
use std::collections::BTreeSet;
use std::sync::Arc;
use values::Value;
use values::address::{ConfigAction, ConfigResource};

/// Expands an action. A validation also validates it, unless that is left to its callers.
pub(in crate::planner) async fn visit(walk: Arc<PlanWalk>, action: ConfigAction) -> Walked {
    let Some(declared) = expand(&walk.context, &action).await else { return Walked::Failed };
    let has_callers = || walk.plan_graph.called_actions.contains(&action);
    if !walk.validating() || declared.block().is_some_and(uses_caller) && has_callers() {
        return Walked::Done;
    }
    if validate(&walk, &action, &declared, None).await { Walked::Done } else { Walked::Failed }
}

/// Validates the actions of a resource's triggers that use `caller`, against its schema.
pub(super) async fn of_caller(walk: &Arc<PlanWalk>, resource: &ConfigResource) -> bool {
    let context = &walk.context;
    let Some(block) = context.configuration.resource(resource) else { return true };
    let Some(Declared { schema, .. }) = Declared::look_up(context, resource) else { return false };
    let caller = Caller::new(mark_by_schema(&schema, &Value::unknown(schema.ty().clone())));
    let actions: BTreeSet<ConfigAction> =
        actions_of(block).map(|action| action.in_module(&resource.module)).collect();
    let mut ok = true;
    for action in actions {
        let Some(action_block) = context.configuration.action(&action) else { continue };
        for reference in references_to(action_block, &resource.resource) {
            if !reference.remaining().is_empty() {
                let detail = format!(
                    "{} triggers this action. Write \"caller\" instead of its name, so that the action can run in the order of its dependencies.",
                    resource.resource
                );
                let warning = Diagnostic::warning("Reference to triggering resource", detail);
                context.report([warning.at(reference.span)]);
            }
        }
        if uses_caller(action_block) {
            let Some(declared) = DeclaredAction::look_up(context, &action) else { return false };
            ok &= validate(walk, &action, &Arc::new(declared), Some(&caller)).await;
        }
    }
    ok
}

async fn validate(
    walk: &Arc<PlanWalk>,
    action: &ConfigAction,
    declared: &Arc<DeclaredAction>,
    caller: Option<&Caller>,
) -> bool {
    let mut ok = true;
    for module in walk.modules(&action.module).iter() {
        for call in Call::of_instances(walk, declared, &action.action.absolute(module), caller) {
            if let Err(errors) = call.validate(walk).await {
                walk.context.report(errors);
                ok = false;
            }
        }
    }
    ok
}
