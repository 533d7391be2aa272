//! Invokes actions, before or after a change or because `-invoke` names them.
//!
//! An action changes no record but has external effects, so the transaction records its start
//! beforehand and its result afterwards. An action that was started and has no known result is
//! never invoked again by the same plan. An action after a change is owed from the start of that
//! change until its own start, so a later plan invokes it if this apply is interrupted.

mod arguments;
mod graph;
mod owing;

pub(super) use graph::{
    BeforeReplacements, add_invocations, order_owed_before_deletions, order_with_changes,
};

use super::ApplyWalk;
use super::planned_calls::on_failure;
use arguments::PlannedResources;
use engine_evaluate::evaluation::declared_action::{DeclaredAction, Errors};
use engine_evaluate::graph::Walked;
use engine_evaluate::graph::vertex::Vertex;
use engine_model::durations::PlannedCall;
use engine_model::object::ObjectStatus;
use engine_model::plan::actions::{ActionInvocation, ActionOnFailure, Cause, TriggerEvent};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::record_format::body::transaction::InvocationStanding;
use engine_model::state::InstanceState;
use engine_transaction::recorder::{CallRefused, RecordError};
use language::diagnostics::Diagnostic;
use language::source::Span;
use providers::InvokeActionRequest;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use values::Value;
use values::address::{ActionInstance, ResourceInstance};
use values::remedy::PLUMB;

/// The text that replaces a secret in an action's output.
const HIDDEN: &str = "(sensitive value)";

/// The result of an invocation, as it affects the work that follows it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    /// It succeeded, it is skipped, its condition is false, or its failure is only a warning.
    Passed,
    /// It failed or is in doubt, and that has been reported.
    Failed,
    /// It was not started, and is left to the next attempt of this apply.
    Left,
}

/// The state of the plan's invocations in this process.
pub(super) struct Invoked {
    /// By the id of the invocation.
    outcomes: Mutex<BTreeMap<String, Outcome>>,
    planned_resources: PlannedResources,
    /// The replaced instances whose `before_create` actions precede their deletions.
    before_deletion: BTreeSet<ResourceInstance>,
}

impl Invoked {
    pub(super) fn new(before_deletion: BTreeSet<ResourceInstance>) -> Invoked {
        Invoked {
            outcomes: Mutex::default(),
            planned_resources: PlannedResources::default(),
            before_deletion,
        }
    }
}

/// Invokes the actions that follow the change of an instance.
pub(super) async fn visit_after(walk: Arc<ApplyWalk>, resource: ResourceInstance) -> Walked {
    let Some(_permit) = walk.context.permit().await else { return Walked::Failed };
    let object = walk.context.working.instance(&resource);
    let invocations = walk.plan.changes.actions.at_change(&resource, false).collect();
    match invoke_all(&walk, invocations, object.as_ref()).await {
        Outcome::Passed => Walked::Done,
        Outcome::Failed | Outcome::Left => Walked::Failed,
    }
}

/// Invokes the actions that an earlier apply's deletion has left.
pub(super) async fn visit_after_deletion(
    walk: Arc<ApplyWalk>,
    resource: ResourceInstance,
) -> Walked {
    let Some(_permit) = walk.context.permit().await else { return Walked::Failed };
    let invocations = walk.plan.changes.actions.at_deletion(&resource, false).collect();
    match invoke_all(&walk, invocations, None).await {
        Outcome::Passed => Walked::Done,
        Outcome::Failed | Outcome::Left => Walked::Failed,
    }
}

/// Invokes an action that `-invoke` named, for each of its callers.
pub(super) async fn visit(walk: Arc<ApplyWalk>, address: ActionInstance) -> Walked {
    let Some(_permit) = walk.context.permit().await else { return Walked::Failed };
    let mut walked = Walked::Done;
    for invocation in walk.plan.changes.actions.requested_of(&address) {
        let caller = invocation.caller().and_then(|caller| walk.plan.refreshed.get(caller));
        let object = caller.and_then(|caller| caller.current.as_ref()).map(|object| &object.value);
        if invoke_all(&walk, vec![invocation], object).await != Outcome::Passed {
            walked = Walked::Failed;
        }
    }
    walked
}

impl ApplyWalk {
    /// Invokes the actions that precede a create or an update, which will result in `planned`.
    /// Returns whether the change may start.
    pub(super) async fn invoke_before(
        self: &Arc<Self>,
        resource: &ResourceInstance,
        planned: &Value,
    ) -> bool {
        let invocations = self.plan.changes.actions.at_change(resource, true).collect();
        invoke_all(self, invocations, Some(planned)).await == Outcome::Passed
    }

    /// Skips the actions after a change, in this and all later attempts of the apply. Those that an
    /// earlier apply has left are still invoked.
    pub(super) async fn skip_actions_after(
        &self,
        resource: &ResourceInstance,
    ) -> Result<(), RecordError> {
        let invocations = self.plan.changes.actions.at_change(resource, false);
        let own = invocations.filter(|invocation| invocation.belongs_to_change());
        let ids: Vec<String> = own.map(ActionInvocation::id).collect();
        if ids.is_empty() {
            return Ok(());
        }
        self.recorder.skip_invocations(&ids).await?;
        let mut outcomes = self.invoked.outcomes.lock().unwrap_or_else(PoisonError::into_inner);
        outcomes.extend(ids.into_iter().map(|id| (id, Outcome::Passed)));
        Ok(())
    }

    /// Like `invoke_before`, at the deletion of a replacement, if its actions can run that early.
    pub(super) async fn invoke_before_replacement(
        self: &Arc<Self>,
        change: &ResourceInstanceChange,
    ) -> bool {
        change.action != Action::DeleteThenCreate
            || !self.invoked.before_deletion.contains(&change.address)
            || self.invoke_before(&change.address, &change.after).await
    }

    /// Invokes the actions before or after a change's deletion. An object that an earlier apply
    /// left deposed has none.
    pub(super) async fn invoke_at_deletion(
        self: &Arc<Self>,
        change: &ResourceInstanceChange,
        before: bool,
    ) -> Outcome {
        if change.deposed.is_some() {
            return Outcome::Passed;
        }
        let invocations = self.plan.changes.actions.at_deletion(&change.address, before).collect();
        invoke_all(self, invocations, None).await
    }
}

/// Invokes actions in order, until one does not pass. `object` is the value of `caller`.
async fn invoke_all(
    walk: &Arc<ApplyWalk>,
    invocations: Vec<&ActionInvocation>,
    object: Option<&Value>,
) -> Outcome {
    let outcomes = || walk.invoked.outcomes.lock().unwrap_or_else(PoisonError::into_inner);
    for (position, invocation) in invocations.iter().copied().enumerate() {
        let id = invocation.id();
        // A replacement gets here twice: before its delete and before its create.
        let known = outcomes().get(&id).copied();
        let outcome = match known {
            Some(outcome) => outcome,
            None => Box::pin(Invocation { walk, invocation, id: &id }.run(object)).await,
        };
        outcomes().insert(id.clone(), outcome);
        match (outcome, walk.recorder.invocation(&id).await) {
            // Its condition is false, or its arguments have an error that is only a warning.
            (Outcome::Passed, None) => walk.strike_actions(&[invocation]).await,
            // As in Terraform, no later apply invokes the actions after one that has failed.
            (Outcome::Failed, Some(InvocationStanding::Failed)) if !walk.has_cancelled() => {
                walk.strike_actions(&invocations[position + 1..]).await;
            }
            _ => {}
        }
        if outcome != Outcome::Passed {
            return outcome;
        }
    }
    Outcome::Passed
}

/// One invocation of the plan.
struct Invocation<'a> {
    walk: &'a Arc<ApplyWalk>,
    invocation: &'a ActionInvocation,
    id: &'a str,
}

/// The result of a provider's call.
struct Called {
    standing: InvocationStanding,
    errors: Errors,
}

impl Invocation<'_> {
    async fn run(self, object: Option<&Value>) -> Outcome {
        let Invocation { walk, invocation, id } = self;
        if let Some(standing) = walk.recorder.invocation(id).await {
            return self.resume(standing).await;
        }
        if walk.recorder.is_invocation_skipped(id).await {
            return Outcome::Passed;
        }
        match arguments::is_wanted(walk, invocation, object).await {
            Ok(true) => {}
            Ok(false) => return Outcome::Passed,
            Err(errors) => return self.halt(errors).await,
        }
        let call = PlannedCall::for_action(invocation);
        if !walk.may_begin() || !walk.admit(&self.vertex(), &call) {
            return Outcome::Left;
        }
        let declared = DeclaredAction::look_up(&walk.context, &invocation.address.config());
        let Some(declared) = declared.map(Arc::new) else { return self.halt(Errors::new()).await };
        let planned = &walk.invoked.planned_resources;
        let config = match arguments::configured(walk, &declared, planned, invocation, object).await
        {
            Ok(config) => config,
            Err(errors) => return self.fail(errors).await,
        };
        let following = walk.following(invocation);
        match walk.recorder.begin_invocation(id, &invocation.to_string(), following.as_ref()).await
        {
            Ok(()) => {}
            Err(CallRefused::Unrecorded(e)) => {
                return self.halt(vec![Diagnostic::from(e)]).await;
            }
            Err(_) => {
                walk.leave();
                return Outcome::Left;
            }
        }
        let environment = &walk.context.environment;
        environment.hook(|hook| hook.pre_invoke(invocation));
        let stopwatch = walk.stopwatch(&call);
        let Called { standing, errors } = self.call(&declared, &config).await;
        stopwatch.stop(standing == InvocationStanding::Done);
        let error = errors.first().map(|error| error.summary.clone());
        // The object is tainted before the result is recorded, so that a crash cannot skip that.
        let mut outcome = self.conclude(standing, errors).await;
        if let Err(e) = walk.recorder.end_invocation(id, standing).await {
            self.report([Diagnostic::from(e)]);
            outcome = Outcome::Failed;
        }
        environment.hook(|hook| hook.post_invoke(invocation, error.as_deref()));
        outcome
    }

    /// Takes over the result of an earlier attempt of this apply.
    async fn resume(&self, standing: InvocationStanding) -> Outcome {
        let Invocation { walk, invocation, id } = *self;
        let errors = match standing {
            InvocationStanding::Done => Errors::new(),
            InvocationStanding::Failed => {
                let detail = format!(
                    "{invocation} failed in an earlier attempt of this apply, so this plan does not invoke it again."
                );
                vec![Diagnostic::error("Error when invoking action", detail)]
            }
            InvocationStanding::Begun | InvocationStanding::InDoubt => vec![in_doubt(
                invocation,
                "was started by an earlier attempt of this apply, which stopped before the action finished",
            )],
        };
        let outcome = self.conclude(standing, errors).await;
        if standing == InvocationStanding::Begun {
            // That attempt may have ended between the action's mark and the write of the list.
            walk.strike_actions(&[invocation]).await;
        }
        // Record the doubt only once, because doing so counts as progress.
        if standing == InvocationStanding::Begun
            && let Err(error) = walk.recorder.end_invocation(id, InvocationStanding::InDoubt).await
        {
            tracing::warn!(%invocation, "the action stays recorded as begun: {error}");
        }
        outcome
    }

    /// Calls the provider, and reports its warnings. Secrets are hidden in all that it says.
    async fn call(&self, declared: &DeclaredAction, config: &Value) -> Called {
        let Invocation { walk, invocation, .. } = *self;
        let secrets = secrets(config);
        let on_progress = |message: &str| {
            let message = concealed(&secrets, message);
            for hook in walk.context.environment.hooks.iter() {
                hook.invocation_progress(invocation, &message);
            }
        };
        let ty = invocation.address.action.ty.clone();
        let request = InvokeActionRequest { ty, config: config.unmark_deep() };
        let response = match walk
            .answer(declared.provider.invoke_action(request, &on_progress))
            .await
        {
            Some(Ok(response)) => response,
            None => {
                let error = in_doubt(invocation, "was abandoned before its provider responded");
                return Called { standing: InvocationStanding::InDoubt, errors: vec![error] };
            }
            Some(Err(error)) => {
                let mut errors = vec![declared.failed_call(&invocation.address, &error)];
                if !error.leaves_doubt() {
                    return Called { standing: InvocationStanding::Failed, errors };
                }
                errors.push(in_doubt(invocation, "was started, but its provider did not respond"));
                return Called { standing: InvocationStanding::InDoubt, errors };
            }
        };
        let mut errors = Errors::new();
        for diagnostic in response.diagnostics {
            let summary = concealed(&secrets, &diagnostic.summary);
            let detail = concealed(&secrets, &diagnostic.detail);
            if diagnostic.is_error() {
                errors.push(Diagnostic::error(summary, detail));
            } else {
                self.report([Diagnostic::warning(summary, detail)]);
            }
        }
        let standing =
            if errors.is_empty() { InvocationStanding::Done } else { InvocationStanding::Failed };
        Called { standing, errors }
    }

    /// Acts on the result of a call. `on_failure = continue` does not cover an unknown result, nor
    /// a call that Plumbline has cancelled.
    async fn conclude(&self, standing: InvocationStanding, errors: Errors) -> Outcome {
        let outcome = match standing {
            InvocationStanding::Done => Outcome::Passed,
            InvocationStanding::Failed if !self.walk.has_cancelled() => self.fail(errors).await,
            _ => self.halt(errors).await,
        };
        if outcome == Outcome::Passed {
            self.walk.count(|summary| summary.invoke += 1);
        }
        outcome
    }

    /// Handles a failure as the trigger's `on_failure` says.
    async fn fail(&self, errors: Errors) -> Outcome {
        let continues = on_failure(&self.walk.plan, self.invocation) == ActionOnFailure::Continue;
        if !continues || errors.is_empty() {
            return self.halt(errors).await;
        }
        self.report(errors.into_iter().map(Diagnostic::as_warning));
        Outcome::Passed
    }

    /// Reports errors, and taints a new object if the trigger asks for that.
    async fn halt(&self, errors: Errors) -> Outcome {
        self.report(errors);
        if let Some(triggered) = self.invocation.triggered()
            && triggered.event == TriggerEvent::AfterCreate
            && triggered.on_failure == ActionOnFailure::Taint
        {
            self.taint(&triggered.resource).await;
        }
        Outcome::Failed
    }

    async fn taint(&self, address: &ResourceInstance) {
        let walk = self.walk;
        let _guard = walk.members.lock(address).await;
        let step = walk.members.step(address, false);
        let taint = |state: &mut InstanceState| {
            if let Some(object) = &mut state.current {
                object.status = ObjectStatus::Tainted;
            }
        };
        if let Err(e) = walk.records.write(&*walk.recorder, address, step, taint).await {
            self.report([Diagnostic::from(e)]);
        }
    }

    fn report(&self, diagnostics: impl IntoIterator<Item = Diagnostic>) {
        let location = self.location();
        self.walk.context.report(diagnostics.into_iter().map(|mut diagnostic| {
            diagnostic.subject = diagnostic.subject.or(location);
            diagnostic.for_address(self.invocation.address.to_string())
        }));
    }

    /// The vertex whose visit makes the call.
    fn vertex(&self) -> Vertex {
        let Some(triggered) = self.invocation.triggered() else {
            return Vertex::Invoked(self.invocation.address.clone());
        };
        let resource = triggered.resource.clone();
        if triggered.event.is_destroy() && triggered.owed.is_some() {
            Vertex::InvokedAfterDeletion(resource)
        } else if triggered.event.is_destroy() {
            let deposed = self.walk.deposed_key(&resource).cloned();
            Vertex::Destroy(resource, deposed)
        } else if triggered.event.is_before() {
            Vertex::Change(resource)
        } else {
            Vertex::InvokedAfter(resource)
        }
    }

    /// Where the invocation is configured.
    fn location(&self) -> Option<Span> {
        let configuration = &self.walk.context.configuration;
        match &self.invocation.cause {
            Cause::Command { .. } => {
                configuration.action(&self.invocation.address.config()).map(|block| block.span)
            }
            Cause::Change(triggered) => {
                let block = configuration.resource(&triggered.resource.config())?;
                let trigger = block.lifecycle.action_triggers.get(triggered.block)?;
                trigger.actions.get(triggered.position).map(|action| action.span)
            }
        }
    }
}

/// The error for an action whose result is unknown.
fn in_doubt(invocation: &ActionInvocation, reason: &str) -> Diagnostic {
    let action = values::quote::shell_quoted(&invocation.address);
    let target = match invocation.caller() {
        Some(caller) => format!(" -target={}", values::quote::shell_quoted(caller)),
        None => String::new(),
    };
    let remedy = match invocation.triggered().map(|triggered| triggered.event) {
        Some(TriggerEvent::BeforeDestroy) => {
            "plan again. The object was not destroyed, and unless it is deposed, the next plan invokes the action again"
                .to_owned()
        }
        Some(TriggerEvent::AfterDestroy) => {
            "finish its work yourself. The object was destroyed, so no plan invokes the action again"
                .to_owned()
        }
        _ => format!("run \"{PLUMB} apply -invoke={action}{target}\""),
    };
    Diagnostic::error(
        "An action is in doubt",
        format!(
            "{invocation} {reason}: it may have done all, part or none of its work. This plan does \
             not invoke it again. Check its effects and, if it is incomplete, {remedy}."
        ),
    )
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
