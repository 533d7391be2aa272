//! Plans action invocations: which actions the planned changes trigger, and with which arguments.

use super::PlanWalk;
use engine_evaluate::evaluation::declared_action::{DeclaredAction, expand};
use engine_evaluate::evaluation::deferrals::Obstacle;
use engine_evaluate::evaluation::{Operation, Reader, RepetitionData, evaluating};
use engine_evaluate::graph::vertex::{ConfigurationEdges, Vertex};
use engine_evaluate::graph::{VertexId, Walked};
use engine_evaluate::provider::diagnostics::CallFailure;
use engine_model::plan::PlanMode;
use engine_model::plan::actions::{ActionInvocation, InvocationTrigger, LifecycleTrigger};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use language::diagnostics::Diagnostic;
use language::module::{ActionEvent, ActionTrigger, TriggeredAction, TriggeredKey};
use language::source::Span;
use providers::{PlanActionRequest, ProviderDiagnostic};
use std::sync::Arc;
use values::address::{
    ActionInstance, ConfigAction, ConfigResource, InstanceKey, ResourceInstance, ResourceMode,
};
use values::remedy::PLUMB;
use values::{Type, Value};

/// Adds the vertices for actions. Validation gets every action. A plan gets only those that a
/// change can trigger or that `-invoke` names.
pub(super) fn add_vertices(
    edges: &mut ConfigurationEdges<'_>,
    operation: Operation,
    mode: PlanMode,
    invoke: Option<&ActionInstance>,
) {
    let nodes: Vec<_> = edges.configuration.modules().cloned().collect();
    for node in nodes {
        if operation == Operation::Validate {
            for action in node.module.actions.keys() {
                edges.add_action(&action.in_module(&node.path));
            }
            continue;
        }
        if operation != Operation::Plan || mode != PlanMode::Normal {
            continue;
        }
        for (resource, block) in &node.module.resources {
            let triggers = &block.lifecycle.action_triggers;
            if triggers.is_empty() || resource.mode != ResourceMode::Managed {
                continue;
            }
            let resource = resource.in_module(&node.path);
            let resource_id = edges.graph.add(Vertex::Resource(resource.clone()));
            let id = edges.graph.add(Vertex::Triggers(resource));
            edges.graph.connect(id, resource_id);
            for trigger in triggers {
                add_trigger(edges, id, &node, trigger);
            }
        }
    }
    if let Some(invoke) = invoke
        && edges.configuration.action(&invoke.config()).is_some()
    {
        edges.add_action(&invoke.config());
    }
}

fn add_trigger(
    edges: &mut ConfigurationEdges<'_>,
    id: VertexId,
    node: &language::module::ModuleNode,
    trigger: &ActionTrigger,
) {
    if let Some(condition) = &trigger.condition {
        edges.refer(id, node, condition);
    }
    for triggered_action in &trigger.actions {
        if let TriggeredKey::Computed(key) = &triggered_action.key {
            edges.refer(id, node, key);
        }
        let action = triggered_action.action.in_module(&node.path);
        if edges.configuration.action(&action).is_some() {
            let action = edges.add_action(&action);
            edges.graph.connect(id, action);
        }
    }
}

/// Expands an action, then validates its instances or plans those that `-invoke` names.
pub(super) async fn visit(walk: Arc<PlanWalk>, action: ConfigAction) -> Walked {
    let Some(declared) = expand(&walk.context, &action).await else { return Walked::Failed };
    let mut ok = true;
    if walk.validating() {
        for (address, data) in instances(&walk, &action) {
            ok &= validate(&walk, &declared, &address, &data).await.is_some();
        }
    } else if let Some(requested) = walk.options.invoke.clone().filter(|i| i.config() == action) {
        ok = invoke(&walk, &declared, &requested).await;
    }
    if ok { Walked::Done } else { Walked::Failed }
}

fn instances(walk: &PlanWalk, action: &ConfigAction) -> Vec<(ActionInstance, RepetitionData)> {
    let mut found = Vec::new();
    for module in walk.modules(&action.module).iter() {
        let absolute = action.action.absolute(module);
        let Some(expansion) = walk.context.working.action_expansion(&absolute) else { continue };
        for key in expansion.keys() {
            let data = expansion.data(&key);
            found.push((absolute.instance(key), data));
        }
    }
    found
}

/// Plans the action instances that `-invoke` names. An address without a key means all instances.
async fn invoke(
    walk: &Arc<PlanWalk>,
    declared: &Arc<DeclaredAction>,
    requested: &ActionInstance,
) -> bool {
    let chosen: Vec<_> = instances(walk, &requested.config())
        .into_iter()
        .filter(|(address, _)| {
            address.module == requested.module
                && (requested.key == InstanceKey::None || address.key == requested.key)
        })
        .collect();
    if chosen.is_empty() {
        let detail = format!("The action {requested} has no such instance.");
        let span = declared.block().map(|block| block.span);
        let error = Diagnostic::error("Invalid action", detail);
        walk.context.report([match span {
            Some(span) => error.at(span),
            None => error,
        }]);
        return false;
    }
    let mut ok = true;
    for (address, data) in chosen {
        let Some(_permit) = walk.context.permit().await else { return false };
        let span = declared.block().map(|block| block.span);
        ok &= plan(walk, declared, address, &data, InvocationTrigger::Command, span).await;
    }
    ok
}

/// Plans the actions that the changes of a resource's instances trigger.
pub(super) async fn triggered(walk: Arc<PlanWalk>, resource: ConfigResource) -> Walked {
    let mut ok = true;
    for module in walk.modules(&resource.module).iter() {
        let absolute = resource.resource.absolute(module);
        let Some(expansion) = walk.context.working.expansion(&absolute) else { continue };
        for key in expansion.keys() {
            let data = expansion.data(&key);
            let Some(change) = walk.outcome.planned(&absolute.instance(key)) else { continue };
            let Some(_permit) = walk.context.permit().await else { return Walked::Failed };
            ok &= triggered_by(&walk, &change, &data).await;
        }
    }
    if ok { Walked::Done } else { Walked::Failed }
}

async fn triggered_by(
    walk: &Arc<PlanWalk>,
    change: &Arc<ResourceInstanceChange>,
    data: &RepetitionData,
) -> bool {
    let events: &[ActionEvent] = match change.action {
        action if action.creates() => &[ActionEvent::BeforeCreate, ActionEvent::AfterCreate],
        Action::Update => &[ActionEvent::BeforeUpdate, ActionEvent::AfterUpdate],
        _ => return true,
    };
    let context = &walk.context;
    let Some(block) = context.configuration.resource(&change.address.config()) else { return true };
    for (at, trigger) in block.lifecycle.action_triggers.iter().enumerate() {
        let happening: Vec<ActionEvent> =
            events.iter().copied().filter(|event| trigger.events.contains(event)).collect();
        if happening.is_empty() {
            continue;
        }
        match holds(walk, &change.address, data, trigger).await {
            None => return false,
            Some(false) => continue,
            Some(true) => {}
        }
        for event in happening {
            for (position, triggered_action) in trigger.actions.iter().enumerate() {
                let resource = change.address.clone();
                let trigger = LifecycleTrigger { resource, event, block: at, position };
                if !plan_triggered(walk, data, triggered_action, trigger).await {
                    return false;
                }
            }
        }
    }
    true
}

/// Whether a trigger's condition holds; `None` after an error.
async fn holds(
    walk: &Arc<PlanWalk>,
    address: &ResourceInstance,
    data: &RepetitionData,
    trigger: &ActionTrigger,
) -> Option<bool> {
    let Some(condition) = trigger.condition.clone() else { return Some(true) };
    let walk = walk.clone();
    let address = address.clone();
    let data = data.clone();
    evaluating(move || {
        let reader = Reader::Instance(address.clone());
        let value = walk
            .context
            .evaluate_for(&reader, &address.module, &data, None, |evaluation| evaluation.expression(&condition))?;
        let refuse = |summary: &str, detail: String| {
            walk.fail(&address, Diagnostic::error(summary, detail).at(condition.span));
            None
        };
        match values::convert::convert(&value.unmark(), &Type::Bool) {
            Err(e) => refuse("Incorrect value type", format!("Invalid expression value: {}.", e.message)),
            Ok(value) if !value.is_known() => refuse(
                "Condition must be known",
                "Actions are selected during planning, but this action_trigger condition is known only after apply.".into(),
            ),
            Ok(value) if value.is_null() => refuse(
                "Incorrect value type",
                "Invalid expression value: a condition must be true or false, not null.".into(),
            ),
            Ok(value) => value.as_bool(),
        }
    })
    .await
}

async fn plan_triggered(
    walk: &Arc<PlanWalk>,
    data: &RepetitionData,
    triggered_action: &TriggeredAction,
    trigger: LifecycleTrigger,
) -> bool {
    let resource = &trigger.resource;
    let config = triggered_action.action.in_module(&resource.module.path());
    let Some(key) = key_of(walk, resource, data, triggered_action).await else { return false };
    let action = triggered_action.action.absolute(&resource.module);
    let expansion = walk.context.working.action_expansion(&action);
    let Some(expansion) = expansion.filter(|expansion| expansion.contains(&key)) else {
        let address = action.instance(key);
        let detail = format!("The action {address} has no such instance.");
        let error = Diagnostic::error("Reference to non-existent action instance", detail);
        walk.fail(resource, error.at(triggered_action.span));
        return false;
    };
    let Some(declared) = DeclaredAction::look_up(&walk.context, &config).map(Arc::new) else {
        return false;
    };
    let data = expansion.data(&key);
    let trigger = InvocationTrigger::Lifecycle(trigger);
    plan(walk, &declared, action.instance(key), &data, trigger, Some(triggered_action.span)).await
}

async fn key_of(
    walk: &Arc<PlanWalk>,
    resource: &ResourceInstance,
    data: &RepetitionData,
    triggered_action: &TriggeredAction,
) -> Option<InstanceKey> {
    let key = match &triggered_action.key {
        TriggeredKey::Static(key) => return Some(key.clone()),
        TriggeredKey::Computed(key) => key.clone(),
    };
    let walk = walk.clone();
    let resource = resource.clone();
    let data = data.clone();
    evaluating(move || {
        let reader = Reader::Instance(resource.clone());
        let value = walk
            .context
            .evaluate_for(&reader, &resource.module, &data, None, |evaluation| evaluation.expression(&key))?;
        let value = value.unmark();
        let number = value.as_number().and_then(|n| n.to_u64()).map(InstanceKey::Int);
        let instance_key = number.or_else(|| value.as_str().map(|key| InstanceKey::String(key.into())));
        if instance_key.is_none() {
            let detail = "An action's instance key must be a whole number or a string that is known during planning.";
            let error = Diagnostic::error("Invalid index key", detail);
            walk.fail(&resource, error.at(key.span));
        }
        instance_key
    })
    .await
}

/// Evaluates an action instance's configuration and has the provider validate it. Returns `None`
/// after reporting an error.
async fn validate(
    walk: &Arc<PlanWalk>,
    declared: &Arc<DeclaredAction>,
    address: &ActionInstance,
    data: &RepetitionData,
) -> Option<Value> {
    let config = {
        let walk = walk.clone();
        let declared = declared.clone();
        let address = address.clone();
        let data = data.clone();
        evaluating(move || declared.configuration(&walk.context, &address, &data)).await?
    };
    let ty = &address.action.ty;
    let reported = declared.provider.validate_action_config(ty, &config.unmark_deep()).await;
    match reported {
        Ok(response) => {
            let refused = declared.report(&walk.context, address, response.diagnostics);
            (!refused).then_some(config)
        }
        Err(error) => {
            declared.report_failure(&walk.context, address, &error);
            None
        }
    }
}

fn placed(error: Diagnostic, span: Option<Span>, address: &ActionInstance) -> Diagnostic {
    let error = match span {
        Some(span) => error.at(span),
        None => error,
    };
    error.for_address(address.to_string())
}

async fn plan(
    walk: &Arc<PlanWalk>,
    declared: &Arc<DeclaredAction>,
    address: ActionInstance,
    data: &RepetitionData,
    trigger: InvocationTrigger,
    span: Option<Span>,
) -> bool {
    let Some(config) = validate(walk, declared, &address, data).await else { return false };
    let context = &walk.context;
    if trigger == InvocationTrigger::Command && !config.is_wholly_known() {
        let detail = format!(
            "The action {address} is configured with values that are known only after other changes are applied. Run \"{PLUMB} apply\" without -invoke first."
        );
        let error = Diagnostic::error("Partially applied configuration", detail);
        context.report([placed(error, span, &address)]);
        return false;
    }
    let request = PlanActionRequest {
        ty: address.action.ty.clone(),
        config: config.unmark_deep(),
        deferral_allowed: context.deferrals.are_allowed(),
    };
    let (answer, reported) = match declared.provider.plan_action(request).await {
        Ok(response) => (response.value, response.diagnostics),
        Err(error) => {
            declared.report_failure(context, &address, &error);
            return false;
        }
    };
    let (errors, warnings): (Vec<_>, Vec<_>) =
        reported.into_iter().partition(ProviderDiagnostic::is_error);
    declared.report(context, &address, warnings);
    let errors = errors.into_iter().map(|reported| {
        let text = if reported.detail.is_empty() {
            reported.summary
        } else {
            format!("{}\n\n{}", reported.summary, reported.detail)
        };
        placed(Diagnostic::error("Failed to plan action", text), span, &address)
    });
    if context.report(errors.collect::<Vec<_>>()) {
        return false;
    }
    if let Some(reason) = answer.and_then(|answer| answer.deferred) {
        let put_off = |trigger: &LifecycleTrigger| {
            context
                .deferrals
                .put_off(Obstacle::Vertex(Vertex::Triggers(trigger.resource.config())), reason)
        };
        if !matches!(&trigger, InvocationTrigger::Lifecycle(trigger) if put_off(trigger)) {
            context.report(CallFailure::Deferred(reason).into_diagnostics(
                None,
                span,
                &address.to_string(),
            ));
        }
        return false;
    }
    let invocation = ActionInvocation {
        provider: declared.provider_address.clone(),
        trigger,
        config: declared.without_write_only(&config),
        address,
    };
    walk.outcome.invoked(invocation, &declared.schema);
    true
}
