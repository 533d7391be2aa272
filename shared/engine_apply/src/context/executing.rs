//! Applies a plan, on its own or as one invocation of a decided transaction.

use super::{Context, interrupted, without_repetitions};
use crate::applying::drift_log::DriftLog;
use crate::applying::{self, ApplyOptions, Invocation, Parents, Pass, ValidatedUpdates};
use engine_evaluate::evaluation::Operation;
use engine_model::applied::Applied;
use engine_model::durations::CallSchedule;
use engine_model::environment::in_flight::InFlightCalls;
use engine_model::environment::stop::{Deadline, StopCause, StopLevel};
use engine_model::plan::Plan;
use engine_model::saved_plan::SavedPlan;
use engine_plan::validation::Replanning;
use engine_transaction::recorder::Recorder;
use engine_transaction::transaction::Executing;
use language::diagnostics::Diagnostics;
use language::module::Configuration;
use std::sync::Arc;
use std::time::Duration;

impl Context {
    /// Makes [`Context::execute`] start the plan's updates from the objects as validation read
    /// them. `replanning` is `None` in a resumed apply, which reads each object before it changes
    /// it, and checks the plan's files itself.
    #[must_use]
    pub fn with_validation(self, saved: &SavedPlan, replanning: Option<&Replanning>) -> Context {
        let has_files =
            self.inputs.planned.iter().any(|inputs| inputs.written_files().next().is_some());
        let with_files = (has_files && replanning.is_none()).then(|| Arc::new(saved.clone()));
        Context {
            validated: Arc::new(ValidatedUpdates::new(saved, replanning)),
            with_files,
            ..self
        }
    }

    /// Makes [`Context::execute`] read the parents of changed resources, and makes it and takeovers
    /// report outside changes to `log`.
    #[must_use]
    pub fn with_drift_log(self, log: Arc<dyn DriftLog>) -> Context {
        Context { drift_log: Some(log), ..self }
    }

    /// Like [`Context::apply`], but a provider call starts only if `schedule` has time for it. If a
    /// provider dies during a create whose object can be looked up, the provider is started again
    /// to find it.
    pub async fn execute(
        &self,
        configuration: &Arc<Configuration>,
        plan: Arc<Plan>,
        executing: &Executing,
        options: ApplyOptions,
        schedule: &Arc<CallSchedule>,
    ) -> (Applied, Diagnostics) {
        let impure = Some(Arc::new(executing.impure_values().await));
        let attempts_without_progress = executing.attempts_without_progress().await;
        let validated = self.validated.clone();
        let with_files = self.with_files.clone();
        let invocation = Invocation {
            schedule: schedule.clone(),
            impure,
            attempts_without_progress,
            validated,
            with_files,
            targets: self.targets.clone(),
            parents: None,
            turns: Some(executing.turns()),
        };
        let run = |options, pass| {
            let recorder = executing.recorder();
            let parents = self.drift_log.clone().map(|log| Parents::new(log, recorder.clone()));
            let invocation = Invocation { parents: parents.map(Arc::new), ..invocation.clone() };
            self.apply_pass(configuration, plan.clone(), recorder, options, invocation, pass)
        };
        let (applied, mut diagnostics) = run(options.clone(), Pass::Main).await;
        if let Some(applied) = applied {
            return (applied, diagnostics);
        }
        let settle_not_before = executing.abandon_calls().await;
        let options =
            ApplyOptions { resumed: Some(executing.progress()), settle_not_before, ..options };
        let (applied, recovery_diagnostics) = run(options, Pass::Recovery).await;
        diagnostics.extend(recovery_diagnostics);
        (applied.unwrap_or_default(), without_repetitions(diagnostics))
    }

    /// Applies a plan, and records each result at once through `recorder`. With a deadline, work
    /// that cannot start in time is left to another call. Durations are not estimated: see
    /// [`Context::execute`].
    pub async fn apply(
        &self,
        configuration: &Arc<Configuration>,
        plan: Arc<Plan>,
        recorder: Arc<dyn Recorder>,
        options: ApplyOptions,
    ) -> (Applied, Diagnostics) {
        let invocation = Invocation { targets: self.targets.clone(), ..Invocation::default() };
        let (applied, diagnostics) =
            self.apply_pass(configuration, plan, recorder, options, invocation, Pass::Only).await;
        (applied.unwrap_or_default(), diagnostics)
    }

    /// One walk over the changes. It has no result if a provider died and a second walk must
    /// recover its calls.
    async fn apply_pass(
        &self,
        configuration: &Arc<Configuration>,
        plan: Arc<Plan>,
        recorder: Arc<dyn Recorder>,
        options: ApplyOptions,
        invocation: Invocation,
        pass: Pass,
    ) -> (Option<Applied>, Diagnostics) {
        let _busy = self.busy.lock().await;
        let pool = self.pool();
        let deadline = options.deadline;
        let mut changing = self.for_changes();
        changing.inputs.is_resumed = options.resumed.is_some();
        let schedule = invocation.schedule.clone();
        let context = changing.planned(configuration, &plan, Operation::Apply, &pool);
        let reported = context.diagnostics.clone();
        let inputs = self.provider_inputs;
        let work = applying::apply(context, plan, recorder, options, invocation, pass, inputs);
        let applied = changing.supervise_until(&pool, deadline, work).await;
        schedule.walk_ended(self.stop.cause(), self.environment.clock.now());
        applied.unwrap_or_else(|| {
            // A failed change is not tried again, so no later invocation could report its error.
            let mut diagnostics = reported.take();
            if self.stop.cause() == Some(StopCause::Deadline) {
                return (Some(Applied::continued()), diagnostics);
            }
            diagnostics.extend(interrupted());
            (Some(Applied::default()), diagnostics)
        })
    }

    /// Waits until unanswered provider calls can no longer take effect. Call this before ending a
    /// transaction.
    ///
    /// # Errors
    /// If there is no time to wait, or the user interrupts. The transaction must then be paused,
    /// and the invocation that resumes it settles the calls.
    pub async fn outlast(
        &self,
        executing: &Executing,
        deadline: Option<Deadline>,
    ) -> Result<(), InFlightCalls> {
        // A commit would leave unanswered creates in doubt for the user, although the next apply
        // can look them up.
        let creates = executing.creates_to_look_up();
        if self.stop.cause() == Some(StopCause::Interrupt) && !creates.is_empty() {
            let now = self.environment.clock.now();
            let none = || InFlightCalls::new(Vec::new(), now, Duration::ZERO);
            let mut unanswered = executing.unanswered().unwrap_or_else(none);
            unanswered.addresses.extend(creates);
            unanswered.addresses.sort();
            return Err(unanswered);
        }
        let Some(unanswered) = executing.unanswered() else { return Ok(()) };
        let changes = self.stop.for_changes();
        let cancelled = changes.reached(StopLevel::Graceful);
        if unanswered.outlast(&self.environment, deadline, cancelled).await {
            Ok(())
        } else {
            Err(unanswered)
        }
    }
}
