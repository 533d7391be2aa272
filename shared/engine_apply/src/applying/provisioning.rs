//! Runs provisioners after an object is created and before one is destroyed.
//!
//! A new object is recorded as tainted, in the same write that marks its provisioners as running,
//! and as ready once they have ended. An invocation that finds the tainted record knows that they
//! may have run, and never runs them again for that object.

use super::ApplyWalk;
use super::target::Target;
use engine_evaluate::evaluation::{ModuleScope, RepetitionData, evaluating};
use engine_evaluate::provisioning::{LocalExec, Outcome, schema};
use engine_model::durations::CallKind;
use engine_model::environment::hooks::HookObject;
use engine_model::environment::stop::{StopCause, StopLevel};
use engine_model::object::{Object, ObjectStatus};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::record_format::body::{
    Claim, ClaimedAction, ClaimedObject, ProvisionersStanding,
};
use engine_transaction::recorder::{Call, NothingMore, Step};
use language::diagnostics::{Cause, Diagnostic};
use language::module::{Provisioner, ProvisionerOnFailure, ProvisionerWhen};
use std::sync::Arc;
use values::Value;
use values::address::{ModuleInstance, ResourceInstance};

/// The error that hooks get for a change whose provisioners are left to the next invocation.
const LEFT: &str = "its provisioners will run in the next attempt of this apply";

/// The object that provisioners run for.
pub(super) struct Provisioned {
    pub(super) address: ResourceInstance,
    /// The module instance in which their arguments are evaluated.
    pub(super) scope: ModuleInstance,
    pub(super) data: RepetitionData,
    /// The value of `self`.
    pub(super) object: Value,
}

/// Why the provisioners did not all complete.
pub(super) enum Unprovisioned {
    /// One failed or was stopped, and that has been reported. Holds the error for hooks.
    Failed(String),
    /// The lease has ended, so nothing more may start.
    NothingMore,
}

impl ApplyWalk {
    /// Runs provisioners one after the other, until one fails.
    pub(super) async fn provision(
        self: &Arc<Self>,
        on: Provisioned,
        provisioners: Vec<Provisioner>,
    ) -> Result<(), Unprovisioned> {
        let on = Arc::new(on);
        for provisioner in provisioners {
            // An object's provisioners are one unit of work. It continues past the time for
            // starting new work, but not past the lease.
            match self.recorder.may_begin() {
                Ok(()) | Err(NothingMore::TimeIsUp) => {}
                Err(nothing_more) => {
                    self.context.report([not_run(&on.address, &nothing_more)]);
                    return Err(Unprovisioned::NothingMore);
                }
            }
            self.run_provisioner(&on, &Arc::new(provisioner)).await?;
        }
        Ok(())
    }

    async fn run_provisioner(
        self: &Arc<Self>,
        on: &Arc<Provisioned>,
        provisioner: &Arc<Provisioner>,
    ) -> Result<(), Unprovisioned> {
        let kind = &*provisioner.kind;
        let address = &on.address;
        let Some(config) = self.arguments(on, provisioner).await else {
            return Err(Unprovisioned::Failed("invalid provisioner configuration".into()));
        };
        let environment = &self.context.environment;
        environment.hook(|hook| hook.pre_provision(address, kind));
        let show = |line: &str| {
            for hook in &environment.hooks {
                hook.provision_output(address, kind, line);
            }
        };
        let outcome = match environment.providers.commands() {
            Some(commands) if !self.must_stop() => {
                let working_directory = &environment.working_directory;
                let stop = Box::pin(self.context.stop.reached(StopLevel::Graceful));
                LocalExec::new(&config).run(&*commands, working_directory, &show, stop).await
            }
            Some(_) => Outcome::Stopped { detail: "It was not started.".into() },
            None => Outcome::Failed {
                summary: "Commands cannot be run here",
                detail: "Starting processes is disabled in this environment, so provisioners cannot run.".into(),
            },
        };
        environment.hook(|hook| hook.post_provision(address, kind, outcome == Outcome::Done));
        let error = match outcome {
            Outcome::Done => return Ok(()),
            Outcome::Failed { detail, .. }
                if provisioner.on_failure == ProvisionerOnFailure::Continue =>
            {
                tracing::warn!(%address, "a provisioner failed, and on_failure is continue");
                // This quotes the command and its output, which a deployment must not log.
                tracing::debug!(%address, "{detail}");
                return Ok(());
            }
            Outcome::Failed { summary, detail } => Diagnostic::error(summary, detail),
            Outcome::Stopped { detail } => self.stopped(&detail),
        };
        let summary = error.summary.clone();
        let span = provisioner.config.missing_item_span();
        self.context
            .report([error.because(Cause::Provisioner).at(span).for_address(address.to_string())]);
        Err(Unprovisioned::Failed(summary))
    }

    fn must_stop(&self) -> bool {
        self.has_cancelled() || self.context.stop.cause() == Some(StopCause::Interrupt)
    }

    fn stopped(&self, detail: &str) -> Diagnostic {
        let explanation = match self.context.stop.cause() {
            Some(StopCause::Deadline) if self.context.stop.is_handing_over() => {
                "The server was shutting down, so the provisioner was stopped. It may have done \
                 part of its work, and this plan does not run it again."
            }
            Some(StopCause::Deadline) => {
                "This attempt of the apply reached its deadline, so the provisioner was stopped. \
                 It may have done part of its work, and this plan does not run it again."
            }
            _ => "The apply was interrupted, so the provisioner was stopped.",
        };
        Diagnostic::error("local-exec provisioner error", format!("{explanation} {detail}"))
    }

    /// The arguments with what is known now; `None` after an error.
    async fn arguments(
        self: &Arc<Self>,
        on: &Arc<Provisioned>,
        provisioner: &Arc<Provisioner>,
    ) -> Option<Value> {
        let walk = self.clone();
        let on = on.clone();
        let provisioner = provisioner.clone();
        let config = evaluating(move || {
            let schema = schema(&provisioner.kind)?;
            let this = Some(on.object.clone());
            let node = walk.context.node(&on.scope.path())?;
            let scope = ModuleScope::new(&walk.context, node, &on.scope, &on.data, this)
                .provisioning(&on.address);
            walk.context
                .evaluate_in(&scope, |evaluation| evaluation.body(&provisioner.config, schema))
        });
        config.await
    }
}

fn not_run(address: &ResourceInstance, reason: &NothingMore) -> Diagnostic {
    Diagnostic::error(
        "Provisioners were not run",
        format!("Not all provisioners of {address} were run: {reason}."),
    )
    .for_address(address.to_string())
}

impl Target {
    fn creation_provisioners(&self) -> Vec<Provisioner> {
        let provisioners = self.block().map_or(&[][..], |block| block.provisioners.as_slice());
        provisioners
            .iter()
            .filter(|provisioner| provisioner.when == ProvisionerWhen::Create)
            .cloned()
            .collect()
    }

    /// Whether provisioners run once this change has made its object.
    fn is_provisioned(&self, change: &ResourceInstanceChange) -> bool {
        change.action.creates() && !self.creation_provisioners().is_empty()
    }

    /// The provisioner status to store in the claim of a create.
    pub(super) fn provisioners_standing(
        &self,
        change: &ResourceInstanceChange,
    ) -> Option<ProvisionersStanding> {
        self.is_provisioned(change).then_some(ProvisionersStanding::Pending)
    }

    /// Records a created or updated object, and runs its creation-time provisioners. The error is
    /// for hooks.
    pub(super) async fn record_made(
        self: &Arc<Self>,
        change: &ResourceInstanceChange,
        object: Object,
    ) -> Result<(), Option<String>> {
        if !self.is_provisioned(change) {
            let step = self.walk.members.step(&self.address, true);
            return if self.record(&object, step).await { Ok(()) } else { Err(None) };
        }
        let tainted = Object { status: ObjectStatus::Tainted, ..object.clone() };
        if !self.walk.may_begin() {
            self.record(&tainted, Step::BeforeProvisioners).await;
            if self.walk.context.stop.cause() == Some(StopCause::Interrupt) {
                self.fail(
                    "Provisioners were not run",
                    format!(
                        "The apply was interrupted before the provisioners of {} started, so \
                        it is recorded as tainted and the next plan replaces it.",
                        self.address
                    ),
                );
            }
            return Err(Some(LEFT.into()));
        }
        if !self.record(&tainted, Step::Provisioning).await {
            return Err(None);
        }
        self.walk.release_turns(&self.address).await;
        self.provision(object).await
    }

    /// Runs the provisioners of an object whose record marks them as running, and records the
    /// result.
    async fn provision(self: &Arc<Self>, object: Object) -> Result<(), Option<String>> {
        let on = Provisioned {
            address: self.address.clone(),
            scope: self.address.module.clone(),
            data: self.data.clone(),
            object: object.value.clone(),
        };
        let done = self.walk.provision(on, self.creation_provisioners()).await;
        let status = match done {
            Ok(()) => ObjectStatus::Ready,
            Err(_) => ObjectStatus::Tainted,
        };
        let step = self.walk.members.step(&self.address, done.is_ok());
        let recorded = self.record(&Object { status, ..object }, step).await;
        match done {
            Ok(()) if recorded => Ok(()),
            Ok(()) | Err(Unprovisioned::NothingMore) => Err(None),
            Err(Unprovisioned::Failed(error)) => Err(Some(error)),
        }
    }

    /// Runs the provisioners that an earlier invocation had no time to begin.
    pub(super) async fn provision_left(self: &Arc<Self>, change: &ResourceInstanceChange) -> bool {
        let planned = self.walk.planned_call(change, CallKind::Create);
        if !self.admit(&planned) {
            return false;
        }
        let Ok(Some(object)) = self.recorded().await else { return false };
        let call = Call {
            provisioners: Some(ProvisionersStanding::Begun),
            ..Call::new(ClaimedObject::Current, ClaimedAction::Create)
        };
        if !self.begin(&call).await {
            return false;
        }
        let environment = &self.walk.context.environment;
        let hooked = HookObject { address: &self.address, deposed: None };
        let action = Action::Create;
        environment.hook(|hook| hook.pre_apply(&hooked, action, &change.before, &object.value));
        let value = object.value.clone();
        let stopwatch = self.walk.stopwatch(&planned);
        let done = self.provision(object).await;
        stopwatch.stop(done.is_ok());
        let error = done.as_ref().err().map(|error| error.as_deref().unwrap_or(LEFT));
        environment.hook(|hook| hook.post_apply(&hooked, action, &value, error));
        done.is_ok() && self.made(change, value).await
    }

    /// Fails a change whose provisioners were running when an earlier invocation died, because
    /// their progress is unknown.
    pub(super) async fn provisioners_were_cut_off(&self, claim: &Claim) {
        if !self.walk.outlast(&self.address, self.walk.quiet_from(claim)).await {
            return;
        }
        let step = self.walk.members.step(&self.address, false);
        let recorder = &*self.walk.recorder;
        if let Err(e) = self.walk.records.write(recorder, &self.address, step, |_| {}).await {
            self.fail_with(e);
        }
        self.fail(
            "Provisioners were interrupted",
            format!(
                "An earlier attempt of this apply stopped while the provisioners of {} were \
                running. They may have run fully or partly, and are not run again for this object. \
                It is recorded as tainted, so the next plan replaces it.",
                self.address
            ),
        );
    }
}
