//! Validates a saved plan by reading its objects and planning its changes again.

use super::{Context, interrupted, without_repetitions};
use engine_evaluate::evaluation::Operation;
use engine_model::plan::options::Variables;
use engine_model::plan::{Plan, RefreshedInstance};
use engine_model::saved_plan::SavedPlan;
use engine_model::waiver::Waiver;
use engine_plan::planner;
use engine_plan::validation::Replanning;
use language::diagnostics::Diagnostics;
use language::module::Configuration;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::Value;
use values::address::ResourceInstance;

impl Context {
    /// Reads a saved plan's write set and read set again, and plans its changes again from what is
    /// there now. Nothing is changed. Pass the result to the stages as
    /// [`RemoteObjects::Replanned`](engine_plan::validation::RemoteObjects::Replanned), with the
    /// same waivers. The diagnostics are the errors behind a refusal.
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
            let missing =
                declared.is_some_and(|variable| variable.default.is_none()).then(Value::dynamic);
            if let Some(value) = ephemeral.get(name).map(|input| input.value.clone()).or(missing) {
                saved.plan.variables.insert(name.clone(), value);
            }
        }
        let saved = Arc::new(saved);
        let pool = self.pool();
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

    /// Refreshes instances as planning did, for comparison with the values that a plan depends on.
    /// An instance whose object no longer exists has no current object.
    pub async fn read_world(
        &self,
        configuration: &Arc<Configuration>,
        plan: &Plan,
        addresses: &BTreeSet<ResourceInstance>,
    ) -> (BTreeMap<ResourceInstance, RefreshedInstance>, Diagnostics) {
        let _busy = self.busy.lock().await;
        let mut remote_objects = BTreeMap::new();
        let mut diagnostics = Diagnostics::new();
        for addresses in planner::by_providers(plan, addresses, self.environment.parallelism) {
            let pool = self.pool();
            let context = self.planned(configuration, plan, Operation::Plan, &pool);
            let work = planner::read_world(context, plan, &addresses);
            let Some((read, reported)) = self.supervise(&pool, work).await else {
                return (BTreeMap::new(), interrupted());
            };
            remote_objects.extend(read);
            diagnostics.extend(reported);
        }
        (remote_objects, diagnostics)
    }
}
