//! Validating a saved plan by planning its changes again.

use super::{Context, Variables, interrupted, without_repetitions};
use engine_evaluate::evaluation::Operation;
use engine_model::saved_plan::SavedPlan;
use engine_model::waiver::Waiver;
use engine_plan::validation::Replanning;
use language::diagnostics::Diagnostics;
use language::module::Configuration;
use std::sync::Arc;
use values::Value;

impl Context {
    /// Reads a saved plan's write set and read set again, and plans its changes again from what is there now. Nothing is
    /// changed. Pass the result to the stages as [`RemoteObjects::Replanned`](engine_plan::validation::RemoteObjects::Replanned), with the same
    /// waivers. The diagnostics are the errors behind a refusal.
    ///
    /// `ephemeral` supplies the values of the plan's ephemeral variables.
    pub async fn replan(
        &self,
        configuration: &Arc<Configuration>,
        saved: &SavedPlan,
        ephemeral: &Variables,
        waivers: &[Waiver],
    ) -> (Replanning, Diagnostics) {
        let _busy = self.busy.lock().await;
        let mut saved = saved.clone();
        for name in &saved.ephemeral_variables {
            let declared = configuration.root.module.variables.get(name);
            // A write-only argument can be planned without its value.
            let missing = declared.is_some_and(|v| v.default.is_none()).then(Value::dynamic);
            if let Some(value) = ephemeral.get(name).map(|given| given.value.clone()).or(missing) {
                saved.plan.variables.insert(name.clone(), value);
            }
        }
        let (saved, pool) = (Arc::new(saved), self.pool());
        let recorded = saved.inputs().map(Arc::new);
        let new_context = || {
            let mut context = self.planned(configuration, &saved.plan, Operation::Plan, &pool);
            context.inputs.planned.clone_from(&recorded);
            context
        };
        let work = Replanning::run(saved.clone(), configuration, waivers, &new_context);
        match self.supervise(&pool, Box::pin(work)).await {
            Some((replanning, errors)) if !self.stop.is_stopping() => {
                (replanning, without_repetitions(errors))
            }
            _ => (Replanning::failed(), interrupted()),
        }
    }
}
