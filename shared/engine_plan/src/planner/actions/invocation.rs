//! Plans one invocation of an action instance.

use crate::planner::PlanWalk;
use engine_evaluate::evaluation::declared_action::{Caller, DeclaredAction, Errors};
use engine_evaluate::evaluation::deferrals::Obstacle;
use engine_evaluate::evaluation::{RepetitionData, evaluating};
use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::provider::diagnostics::CallFailure;
use engine_model::plan::actions::{ActionInvocation, Cause};
use language::diagnostics::Diagnostic;
use providers::{PlanActionRequest, ProviderDiagnostic};
use std::sync::Arc;
use values::address::{AbsoluteAction, ActionInstance};
use values::remedy::PLUMB;
use values::{Marks, Value};

/// An instance of an action, with the object that calls it.
#[derive(Clone)]
pub(super) struct Call {
    pub(super) declared: Arc<DeclaredAction>,
    pub(super) address: ActionInstance,
    pub(super) data: RepetitionData,
    pub(super) caller: Option<Caller>,
}

impl Call {
    /// A call of each instance of an action that has been expanded.
    pub(super) fn of_instances(
        walk: &PlanWalk,
        declared: &Arc<DeclaredAction>,
        action: &AbsoluteAction,
        caller: Option<&Caller>,
    ) -> Vec<Call> {
        let Some(expansion) = walk.context.working.action_expansion(action) else {
            return Vec::new();
        };
        let calls = expansion.keys().into_iter().map(|key| Call {
            declared: declared.clone(),
            data: expansion.data(&key),
            address: action.instance(key),
            caller: caller.cloned(),
        });
        calls.collect()
    }

    /// Evaluates the configuration and has the provider validate it.
    pub(super) async fn validate(&self, walk: &Arc<PlanWalk>) -> Result<Value, Errors> {
        let config = {
            let walk = walk.clone();
            let Call { declared, address, data, caller } = self.clone();
            evaluating(move || declared.configuration(&walk.context, &address, &data, caller))
                .await?
        };
        let ty = &self.address.action.ty;
        match self.declared.provider.validate_action_config(ty, &config.unmark_deep()).await {
            Ok(response) => self.accept(walk, response.diagnostics).map(|()| config),
            Err(error) => {
                walk.context.report([self.declared.failed_call(&self.address, &error)]);
                Err(Errors::new())
            }
        }
    }

    /// Adds the invocation to the plan.
    pub(super) async fn plan(self, walk: &Arc<PlanWalk>, cause: Cause) -> Result<(), Errors> {
        let config = self.validate(walk).await?;
        self.plan_with(walk, cause, config).await
    }

    /// Like [`Call::plan`], with arguments that are already evaluated.
    pub(super) async fn plan_with(
        self,
        walk: &Arc<PlanWalk>,
        cause: Cause,
        config: Value,
    ) -> Result<(), Errors> {
        let context = &walk.context;
        let planned = self.for_plan(&cause, &config)?;
        let request = PlanActionRequest {
            ty: self.address.action.ty.clone(),
            config: config.unmark_deep(),
            deferral_allowed: context.deferrals.are_allowed(),
        };
        let response = match self.declared.provider.plan_action(request).await {
            Ok(response) => response,
            Err(error) => {
                context.report([self.declared.failed_call(&self.address, &error)]);
                return Err(Errors::new());
            }
        };
        self.accept(walk, response.diagnostics)?;
        if let Some(reason) = response.value.and_then(|answer| answer.deferred) {
            let is_put_off = match &cause {
                Cause::Change(triggered) => {
                    let triggers = Vertex::Triggers(triggered.resource.config());
                    context.deferrals.put_off(Obstacle::Vertex(triggers), reason)
                }
                Cause::Command { .. } => false,
            };
            if !is_put_off {
                let span = self.declared.block().map(|block| block.span);
                let shown = self.address.to_string();
                context.report(CallFailure::Deferred(reason).into_diagnostics(None, span, &shown));
            }
            return Err(Errors::new());
        }
        let invocation = ActionInvocation {
            address: self.address,
            provider: self.declared.provider_address.clone(),
            cause,
            config: planned,
        };
        walk.outcome.invoked(invocation, &self.declared.schema);
        Ok(())
    }

    /// The configuration as the plan stores it, if it is complete enough for this cause.
    fn for_plan(&self, cause: &Cause, config: &Value) -> Result<Value, Errors> {
        let address = &self.address;
        match cause {
            Cause::Change(triggered) if triggered.event.is_destroy() => self.for_deletion(config),
            Cause::Command { .. } if !config.is_wholly_known() => Err(self.error(
                "Partially applied configuration",
                format!(
                    "The action {address} is configured with values that are known only after other changes are applied. Run \"{PLUMB} apply\" without -invoke first."
                ),
            )),
            _ => Ok(self.declared.without_write_only(config)),
        }
    }

    /// A deletion cannot wait for other changes, so the plan stores all arguments of its actions.
    fn for_deletion(&self, config: &Value) -> Result<Value, Errors> {
        let address = &self.address;
        if !config.is_wholly_known() {
            let detail = format!(
                "{address} is invoked around a deletion, so all its arguments must be known while planning. Use \"caller\" for the attributes of the deleted object, and apply other changes that it refers to first."
            );
            return Err(self.error("Unknown action config", detail));
        }
        if config.deep_marks().is_ephemeral() {
            let detail = format!(
                "{address} is invoked around a deletion, so its arguments are saved in the plan and cannot be ephemeral. Use a sensitive value instead."
            );
            return Err(self.error("Action config contains ephemeral values", detail));
        }
        let write_only = self.declared.schema.block.write_only_paths(&config.unmark_deep());
        let is_set = |path: &&values::Path| path.get(config).is_none_or(|value| !value.is_null());
        Ok(config.mark_paths(write_only.iter().filter(is_set).map(|path| (path, Marks::SENSITIVE))))
    }

    /// Reports the provider's warnings, and returns its errors.
    fn accept(&self, walk: &PlanWalk, reported: Vec<ProviderDiagnostic>) -> Result<(), Errors> {
        let placed = self.declared.placed(&self.address, reported);
        let (errors, warnings): (Errors, Vec<_>) =
            placed.into_iter().partition(Diagnostic::is_error);
        walk.context.report(warnings);
        if errors.is_empty() { Ok(()) } else { Err(errors) }
    }

    fn error(&self, summary: &str, detail: String) -> Errors {
        let mut error = Diagnostic::error(summary, detail).for_address(self.address.to_string());
        error.subject = self.declared.block().map(|block| block.span);
        vec![error]
    }
}
