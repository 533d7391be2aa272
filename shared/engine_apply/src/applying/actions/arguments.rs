//! Evaluates an invocation's condition and arguments with the values that the apply knows.

use super::graph::pending_condition;
use crate::applying::ApplyWalk;
use crate::applying::resource::value_of;
use engine_evaluate::change_rules::assert_object_compatible;
use engine_evaluate::evaluation::declared_action::{
    Caller, DeclaredAction, Errors, condition, references_to,
};
use engine_evaluate::evaluation::evaluating;
use engine_model::hashing::HashMap;
use engine_model::plan::actions::ActionInvocation;
use language::diagnostics::Diagnostic;
use std::sync::{Arc, Mutex, PoisonError};
use values::Value;
use values::address::AbsoluteResource;

const CONTRADICTION: &str = "Configuration contradicts the plan";

/// The planned values of whole resources, for the actions that precede their changes.
#[derive(Default)]
pub(super) struct PlannedResources(Mutex<HashMap<AbsoluteResource, Value>>);

impl PlannedResources {
    fn get(&self, walk: &ApplyWalk, resource: &AbsoluteResource) -> Option<Value> {
        let expansion = walk.context.working.expansion(resource)?;
        let mut values = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let value = values.entry(resource.clone()).or_insert_with(|| {
            expansion.collect(|key| {
                value_of(walk, &resource.instance(key.clone())).unwrap_or_else(Value::dynamic)
            })
        });
        Some(value.clone())
    }
}

/// Whether the trigger's condition holds. `object` is the value of `self`.
pub(super) async fn is_wanted(
    walk: &Arc<ApplyWalk>,
    invocation: &ActionInvocation,
    object: Option<&Value>,
) -> Result<bool, Errors> {
    let Some(triggered) =
        invocation.triggered().filter(|triggered| triggered.is_conditional).cloned()
    else {
        return Ok(true);
    };
    let walk = walk.clone();
    let caller = Caller::new(object.cloned().unwrap_or_else(Value::dynamic));
    evaluating(move || {
        let context = &walk.context;
        let resource = &triggered.resource;
        let expression = pending_condition(&context.configuration, &triggered);
        let expansion = context.working.expansion(&resource.containing());
        let holds = match expression.zip(expansion) {
            Some((expression, expansion)) => {
                condition(context, resource, &expansion.data(&resource.key), caller, expression)?
            }
            None => None,
        };
        holds.ok_or_else(|| {
            let detail = format!(
                "The condition of this action_trigger of {resource} is still unknown. Before a change, it cannot use attributes that the change computes."
            );
            vec![Diagnostic::error("Unknown condition when invoking action before apply", detail)]
        })
    })
    .await
}

/// The final configuration of an invocation, checked against the plan. `object` is the value of
/// `caller`.
pub(super) async fn configured(
    walk: &Arc<ApplyWalk>,
    declared: &Arc<DeclaredAction>,
    planned_resources: &PlannedResources,
    invocation: &ActionInvocation,
    object: Option<&Value>,
) -> Result<Value, Errors> {
    if invocation.triggered().is_some_and(|triggered| triggered.event.is_destroy()) {
        return Ok(invocation.config.clone());
    }
    let address = &invocation.address;
    let expansion = walk.context.working.action_expansion(&address.containing());
    let Some(expansion) = expansion.filter(|expansion| expansion.contains(&address.key)) else {
        let detail = format!(
            "The plan invokes {address}, but with the values known now the configuration has no such instance. Plan again."
        );
        return Err(vec![Diagnostic::error(CONTRADICTION, detail)]);
    };
    let mut caller = object.cloned().map(Caller::new);
    if let Some(caller) = &mut caller
        && let Some(trigger) = invocation.lifecycle().filter(|trigger| trigger.event.is_before())
        && let Some(block) = declared.block()
        && !references_to(block, &trigger.resource.resource).is_empty()
        && let Some(planned) = planned_resources.get(walk, &trigger.resource.containing())
    {
        caller.planned_resource = Some((trigger.resource.resource.clone(), planned));
    }
    let config = {
        let walk = walk.clone();
        let declared = declared.clone();
        let data = expansion.data(&address.key);
        let address = address.clone();
        evaluating(move || declared.configuration(&walk.context, &address, &data, caller)).await?
    };
    if !config.is_wholly_known() {
        let detail = format!(
            "The configuration of {address} still contains unknown values, so it cannot be \
             invoked. It refers to something that was not created, or it precedes a change and \
             uses an attribute that this change computes."
        );
        return Err(vec![Diagnostic::error("Action configuration unknown during apply", detail)]);
    }
    let kept = declared.without_write_only(&config);
    let mut errors = Errors::new();
    for violation in assert_object_compatible(&declared.schema.block, &invocation.config, &kept) {
        let detail = format!(
            "With the values known now, {address} would be invoked with different arguments than \
             planned: {violation}. Plan again."
        );
        errors.push(Diagnostic::error(CONTRADICTION, detail));
    }
    if errors.is_empty() { Ok(config) } else { Err(errors) }
}
