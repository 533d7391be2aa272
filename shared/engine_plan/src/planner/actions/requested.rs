//! Plans the action that `-invoke` names.

use super::graph::callers_of;
use super::invocation::Call;
use crate::planner::PlanWalk;
use engine_evaluate::evaluation::declared_action::{Caller, DeclaredAction, uses_caller};
use engine_evaluate::graph::Walked;
use engine_model::plan::actions::Cause;
use language::diagnostics::Diagnostic;
use std::sync::Arc;
use values::Value;
use values::address::{ActionInstance, InstanceKey, ResourceInstance};
use values::remedy::PLUMB;

/// Plans the instances that `-invoke` names. An address without a key means all instances.
pub(in crate::planner) async fn visit(walk: Arc<PlanWalk>, requested: ActionInstance) -> Walked {
    let context = &walk.context;
    let Some(declared) = DeclaredAction::look_up(context, &requested.config()).map(Arc::new) else {
        return Walked::Failed;
    };
    let Some(block) = declared.block() else { return Walked::Failed };
    let mut calls = Call::of_instances(&walk, &declared, &requested.containing(), None);
    calls.retain(|call| requested.key == InstanceKey::None || call.address.key == requested.key);
    if calls.is_empty() {
        let detail = format!("The action {requested} has no such instance.");
        context.report([Diagnostic::error("Invalid action", detail).at(block.span)]);
        return Walked::Failed;
    }
    let callers = if uses_caller(block) {
        let Some(callers) = callers(&walk, &requested) else { return Walked::Failed };
        callers.into_iter().map(Some).collect()
    } else {
        vec![None]
    };
    let mut walked = Walked::Done;
    for caller in callers {
        let (caller, value) = caller.unzip();
        for call in &calls {
            let Some(_permit) = context.permit().await else { return Walked::Failed };
            let call = Call { caller: value.clone().map(Caller::new), ..call.clone() };
            if let Err(errors) = call.plan(&walk, Cause::Command { caller: caller.clone() }).await {
                context.report(errors);
                walked = Walked::Failed;
            }
        }
    }
    walked
}

/// The existing instances of the resources whose triggers name the action, as far as `-target`
/// selects them. Returns `None` after reporting an error.
fn callers(walk: &PlanWalk, action: &ActionInstance) -> Option<Vec<(ResourceInstance, Value)>> {
    let targets = &walk.options.targets;
    let mut callers = Vec::new();
    for resource in callers_of(&walk.context.configuration, &action.config()) {
        if !targets.is_empty() && !targets.iter().any(|target| target.concerns(&resource)) {
            continue;
        }
        let before = callers.len();
        let recorded = walk.plan_graph.recorded.get(&resource).into_iter().flatten();
        for address in recorded.filter(|address| address.module == action.module) {
            if let Some(value) = walk.context.working.instance(address)
                && value.is_known()
                && !value.is_null()
            {
                callers.push((address.clone(), value));
            }
        }
        if callers.len() == before {
            let detail = format!(
                "{action} uses \"caller\", but its caller {resource} has no object. Run \"{PLUMB} apply\" without -invoke first, or select other callers with -target."
            );
            walk.context.report([Diagnostic::error("Partially applied configuration", detail)]);
            return None;
        }
    }
    callers.retain(|(address, _)| {
        targets.is_empty() || targets.iter().any(|target| target.contains(address))
    });
    if callers.is_empty() {
        let detail = format!(
            "{action} uses \"caller\", but -target selects no instance whose action_trigger names it, so it is not invoked."
        );
        walk.context.report([Diagnostic::warning("No caller is targeted", detail)]);
    }
    Some(callers)
}
