//! Invokes actions, before or after a change or because `-invoke` names them.
//!
//! An action changes no record but has external effects, so the transaction records its start
//! beforehand and its result afterwards. An action that was started and has no known result is
//! never invoked again by the same plan.

use super::ApplyWalk;
use engine_evaluate::change_rules::assert_object_compatible;
use engine_evaluate::evaluation::declared_action::DeclaredAction;
use engine_evaluate::evaluation::evaluating;
use engine_evaluate::graph::vertex::{ConfigurationEdges, Vertex};
use engine_evaluate::graph::{VertexId, Walked};
use engine_model::durations::PlannedCall;
use engine_model::plan::Plan;
use engine_model::plan::actions::{ActionInvocation, InvocationTrigger};
use engine_model::record_format::body::transaction::InvocationStanding;
use engine_transaction::recorder::CallRefused;
use language::diagnostics::Diagnostic;
use language::source::Span;
use providers::{InvokeActionRequest, ProviderDiagnostic};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use values::Value;
use values::address::{ActionInstance, ResourceInstance};
use values::remedy::PLUMB;

/// The text that replaces a secret in an action's output.
const HIDDEN: &str = "(sensitive value)";

/// Adds the plan's invocations to the graph. Actions before a change run in the change's vertex.
/// Actions after it get a vertex that waits for it.
pub(super) fn add_invocations(edges: &mut ConfigurationEdges<'_>, plan: &Plan) {
    for invocation in &plan.changes.actions.all {
        let action = edges.add_action(&invocation.address.config());
        let Some(trigger) = invocation.lifecycle() else {
            let id = edges.graph.add(Vertex::Invoked(invocation.address.clone()));
            edges.graph.connect(id, action);
            continue;
        };
        let resource = trigger.resource.clone();
        let change = edges.graph.id(&Vertex::Change(resource.clone()));
        if !trigger.event.is_before() {
            let id = edges.graph.add(Vertex::InvokedAfter(resource));
            edges.graph.connect(id, action);
            if let Some(change) = change {
                edges.graph.connect(id, change);
            }
            continue;
        }
        // A delete-first replacement runs the actions before its deletion, so the deletion also
        // waits for what they depend on.
        let deletion = edges.graph.id(&Vertex::Destroy(resource, None));
        let parts: [Option<VertexId>; 2] = [change, deletion];
        for part in parts.into_iter().flatten() {
            edges.graph.connect(part, action);
        }
    }
}

/// Whether each invocation of this process succeeded, by id.
#[derive(Default)]
pub(super) struct Invoked(Mutex<BTreeMap<String, bool>>);

impl Invoked {
    fn get(&self, id: &str) -> Option<bool> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).get(id).copied()
    }
    fn set(&self, id: String, ok: bool) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(id, ok);
    }
}

/// Invokes the actions that follow the change of an instance.
pub(super) async fn visit_after(walk: Arc<ApplyWalk>, resource: ResourceInstance) -> Walked {
    let Some(_permit) = walk.context.permit().await else { return Walked::Failed };
    if walk.invoke_all(&resource, false).await { Walked::Done } else { Walked::Failed }
}

/// Invokes an action that `-invoke` named.
pub(super) async fn visit(walk: Arc<ApplyWalk>, address: ActionInstance) -> Walked {
    let Some(_permit) = walk.context.permit().await else { return Walked::Failed };
    let mut invocations = walk.plan.changes.actions.all.iter();
    let is_requested =
        |i: &&ActionInvocation| i.address == address && i.trigger == InvocationTrigger::Command;
    let Some(invocation) = invocations.find(is_requested) else { return Walked::Done };
    if invoke(&walk, invocation).await { Walked::Done } else { Walked::Failed }
}

impl ApplyWalk {
    /// Invokes the actions that precede the change of an instance. Returns whether all succeeded.
    pub(super) async fn invoke_before(self: &Arc<Self>, resource: &ResourceInstance) -> bool {
        self.invoke_all(resource, true).await
    }

    /// Invokes the actions before or after an instance's change, in order, and stops at the first
    /// failure. Returns whether all succeeded.
    async fn invoke_all(self: &Arc<Self>, resource: &ResourceInstance, before: bool) -> bool {
        let invocations: Vec<_> = self.plan.changes.actions.at(resource, before).cloned().collect();
        for invocation in &invocations {
            if !invoke(self, invocation).await {
                return false;
            }
        }
        true
    }

    fn invocation_failed(&self, invocation: &ActionInvocation, error: Diagnostic) {
        let error = match place(self, invocation) {
            Some(location) => error.at(location),
            None => error,
        };
        self.context.report([error.for_address(invocation.address.to_string())]);
    }
}

fn vertex_of(invocation: &ActionInvocation) -> Vertex {
    match invocation.lifecycle() {
        None => Vertex::Invoked(invocation.address.clone()),
        Some(trigger) if trigger.event.is_before() => Vertex::Change(trigger.resource.clone()),
        Some(trigger) => Vertex::InvokedAfter(trigger.resource.clone()),
    }
}

/// Where an invocation is configured.
fn place(walk: &ApplyWalk, invocation: &ActionInvocation) -> Option<Span> {
    let configuration = &walk.context.configuration;
    match invocation.lifecycle() {
        None => configuration.action(&invocation.address.config()).map(|block| block.span),
        Some(trigger) => {
            let block = configuration.resource(&trigger.resource.config())?;
            let triggers = block.lifecycle.action_triggers.get(trigger.block)?;
            triggers.actions.get(trigger.position).map(|action| action.span)
        }
    }
}

async fn invoke(walk: &Arc<ApplyWalk>, invocation: &ActionInvocation) -> bool {
    let id = invocation.id();
    // A replacement gets here twice: before its delete and before its create.
    if let Some(ok) = walk.invoked.get(&id) {
        return ok;
    }
    match walk.recorder.invocation(&id).await {
        None => {}
        Some(InvocationStanding::Done) => {
            walk.count(|summary| summary.invoke += 1);
            walk.invoked.set(id, true);
            return true;
        }
        Some(InvocationStanding::Failed) => {
            let detail = format!(
                "{invocation} failed in an earlier attempt of this apply, so this plan does not invoke it again."
            );
            walk.invocation_failed(
                invocation,
                Diagnostic::error("Error when invoking action", detail),
            );
            walk.invoked.set(id, false);
            return false;
        }
        Some(standing @ (InvocationStanding::Begun | InvocationStanding::InDoubt)) => {
            walk.invocation_failed(
                invocation,
                in_doubt(
                    invocation,
                    "was started by an earlier attempt of this apply, which stopped before the action finished",
                ),
            );
            // Record the doubt only once, because doing so counts as progress.
            if standing == InvocationStanding::Begun {
                let _ = walk.recorder.end_invocation(&id, InvocationStanding::InDoubt).await;
            }
            walk.invoked.set(id, false);
            return false;
        }
    }
    let call = PlannedCall::for_action(invocation);
    if !walk.may_begin() || !walk.admit(&vertex_of(invocation), &call) {
        return false;
    }
    let Some((declared, config)) = configured(walk, invocation).await else { return false };
    match walk.recorder.begin_invocation(&id, &invocation.to_string()).await {
        Ok(()) => {}
        Err(CallRefused::Unrecorded(e)) => {
            walk.invocation_failed(invocation, Diagnostic::error(e.summary, e.detail));
            return false;
        }
        Err(_) => {
            walk.leave();
            return false;
        }
    }
    let environment = &walk.context.environment;
    environment.hook(|hook| hook.pre_invoke(invocation));
    let secrets = secrets(&config);
    let on_progress = |message: &str| {
        let message = concealed(&secrets, message);
        for hook in environment.hooks.iter() {
            hook.invocation_progress(invocation, &message);
        }
    };
    let request = InvokeActionRequest {
        ty: invocation.address.action.ty.clone(),
        config: config.unmark_deep(),
    };
    let stopwatch = walk.stopwatch(&call);
    let answer = walk.answer(declared.provider.invoke_action(request, &on_progress)).await;
    let (standing, error) = match answer {
        None => {
            walk.invocation_failed(
                invocation,
                in_doubt(invocation, "was abandoned before its provider responded"),
            );
            (InvocationStanding::InDoubt, Some("abandoned before it finished".to_owned()))
        }
        Some(Err(error)) => {
            declared.report_failure(&walk.context, &invocation.address, &error);
            let text = error.to_string();
            if error.leaves_doubt() {
                walk.invocation_failed(
                    invocation,
                    in_doubt(invocation, "was started, but its provider did not respond"),
                );
                (InvocationStanding::InDoubt, Some(text))
            } else {
                (InvocationStanding::Failed, Some(text))
            }
        }
        Some(Ok(response)) => match refused(walk, invocation, &secrets, response.diagnostics) {
            None => (InvocationStanding::Done, None),
            error => (InvocationStanding::Failed, error),
        },
    };
    let mut ok = standing == InvocationStanding::Done;
    stopwatch.stop(ok);
    if let Err(e) = walk.recorder.end_invocation(&id, standing).await {
        walk.invocation_failed(invocation, Diagnostic::error(e.summary, e.detail));
        ok = false;
    }
    environment.hook(|hook| hook.post_invoke(invocation, error.as_deref()));
    if ok {
        walk.count(|summary| summary.invoke += 1);
    }
    walk.invoked.set(id, ok);
    ok
}

/// Reports the provider's diagnostics with secrets hidden. Returns the first error, for hooks.
fn refused(
    walk: &ApplyWalk,
    invocation: &ActionInvocation,
    secrets: &BTreeSet<String>,
    reported: Vec<ProviderDiagnostic>,
) -> Option<String> {
    let mut first = None;
    for diagnostic in reported {
        let is_error = diagnostic.is_error();
        let summary = concealed(secrets, &diagnostic.summary);
        let detail = concealed(secrets, &diagnostic.detail);
        if !is_error {
            walk.invocation_failed(invocation, Diagnostic::warning(summary, detail));
            continue;
        }
        let text =
            if detail.is_empty() { summary.clone() } else { format!("{summary}\n\n{detail}") };
        walk.invocation_failed(invocation, Diagnostic::error("Error when invoking action", text));
        first.get_or_insert(summary);
    }
    first
}

/// The error for an action whose result is unknown.
fn in_doubt(invocation: &ActionInvocation, reason: &str) -> Diagnostic {
    Diagnostic::error(
        "An action is in doubt",
        format!(
            "{invocation} {reason}: it may have done all, part or none of its work. This plan does \
             not invoke it again. Check its effects and, if it is incomplete, run \"{PLUMB} apply \
             -invoke={}\".",
            values::quote::shell_quoted(&invocation.address)
        ),
    )
}

/// Evaluates the action's final configuration and checks it against the plan. Returns `None` after
/// reporting an error.
async fn configured(
    walk: &Arc<ApplyWalk>,
    invocation: &ActionInvocation,
) -> Option<(Arc<DeclaredAction>, Value)> {
    let address = &invocation.address;
    let declared = Arc::new(DeclaredAction::look_up(&walk.context, &address.config())?);
    let expansion = walk.context.working.action_expansion(&address.containing());
    let Some(expansion) = expansion.filter(|expansion| expansion.contains(&address.key)) else {
        let detail = format!(
            "The plan invokes {address}, but with the values known now the configuration has no such instance. Plan again."
        );
        walk.invocation_failed(
            invocation,
            Diagnostic::error("Configuration contradicts the plan", detail),
        );
        return None;
    };
    let config = {
        let walk = walk.clone();
        let declared = declared.clone();
        let data = expansion.data(&address.key);
        let address = address.clone();
        evaluating(move || declared.configuration(&walk.context, &address, &data)).await?
    };
    if !config.is_wholly_known() {
        let detail = format!(
            "The configuration of {address} still contains unknown values, so it cannot be \
             invoked. Something that it refers to was not created."
        );
        walk.invocation_failed(
            invocation,
            Diagnostic::error("Unknown action configuration", detail),
        );
        return None;
    }
    let kept = declared.without_write_only(&config);
    let violations = assert_object_compatible(&declared.schema.block, &invocation.config, &kept);
    for violation in &violations {
        let detail = format!(
            "With the values known now, {address} would be invoked with different arguments than \
             planned: {violation}. Plan again."
        );
        walk.invocation_failed(
            invocation,
            Diagnostic::error("Configuration contradicts the plan", detail),
        );
    }
    violations.is_empty().then_some((declared, config))
}

/// The sensitive and ephemeral strings in a configuration.
fn secrets(config: &Value) -> BTreeSet<String> {
    let mut secrets = BTreeSet::new();
    let mut open = vec![(config.clone(), false)];
    while let Some((value, above)) = open.pop() {
        let marks = value.marks();
        let hidden = above || marks.is_secret() || marks.is_ephemeral();
        if let Some(text) = value.unmark().as_str().filter(|text| hidden && !text.is_empty()) {
            secrets.insert(text.to_owned());
        }
        value.unmark().for_each_child(|_, child| open.push((child.clone(), hidden)));
    }
    secrets
}

fn concealed(secrets: &BTreeSet<String>, text: &str) -> String {
    let mut present_secrets: Vec<&String> =
        secrets.iter().filter(|secret| text.contains(secret.as_str())).collect();
    // Replace longer secrets first, because one may contain another.
    present_secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
    present_secrets
        .iter()
        .fold(text.to_owned(), |text, secret| text.replace(secret.as_str(), HIDDEN))
}
