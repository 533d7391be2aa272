//! Runs one invocation of a decided transaction.

use super::Context;
use crate::applying::drift_log::DriftLog;
use crate::applying::{ApplyOptions, Invocation, Parents, Pass, ValidatedUpdates};
use engine_model::applied::Applied;
use engine_model::durations::CallSchedule;
use engine_model::plan::Plan;
use engine_model::saved_plan::SavedPlan;
use engine_plan::validation::Replanning;
use engine_transaction::transaction::Executing;
use language::diagnostics::Diagnostics;
use language::module::Configuration;
use std::sync::Arc;

impl Context {
    /// Makes [`Context::execute`] start the plan's updates from the objects as validation read them. `replanning` is
    /// `None` in a resumed apply, which reads each object before it changes it, and checks the plan's files itself.
    #[must_use]
    pub fn with_validation(self, saved: &SavedPlan, replanning: Option<&Replanning>) -> Context {
        let has_files = self.inputs.planned.iter().any(|it| it.written_files().next().is_some());
        let with_files = (has_files && replanning.is_none()).then(|| Arc::new(saved.clone()));
        Context {
            validated: Arc::new(ValidatedUpdates::new(saved, replanning)),
            with_files,
            ..self
        }
    }

    /// Makes [`Context::execute`] read the parents of changed resources, and makes it and takeovers report outside changes to `log`.
    #[must_use]
    pub fn with_drift_log(self, log: Arc<dyn DriftLog>) -> Context {
        Context { drift_log: Some(log), ..self }
    }

    /// Like [`Context::apply`], but a provider call starts only if `schedule` has time for it. If a provider dies during a create
    /// whose object can be looked up, the provider is started again to find it.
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
        let (validated, with_files) = (self.validated.clone(), self.with_files.clone());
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
        let (applied, found) = run(options, Pass::Recovery).await;
        diagnostics.extend(found);
        (applied.unwrap_or_default(), super::without_repetitions(diagnostics))
    }
}
