//! Validates a configuration, and runs the planner for a plan, a query or generated configuration.

use super::rehearsal_hook::RehearsalHook;
use super::{Context, interrupted, without_repetitions};
use crate::applying;
use engine_evaluate::evaluation::Operation;
use engine_evaluate::provider::pool::ProviderPool;
use engine_evaluate::provisioning;
use engine_model::object::terraform_data::{self, NullStore};
use engine_model::operation_graph::OperationGraph;
use engine_model::plan::options::{PlanOptions, Variables};
use engine_model::plan::query::{Listing, QueryOptions};
use engine_model::plan::{Plan, PlanMode};
use engine_model::state::State;
use engine_plan::planner::{self, CleanTracker, GeneratedResource, Rehearsed};
use jiff::Timestamp;
use language::diagnostics::Diagnostics;
use language::module::{
    Configuration, in_declaration_order, validate_module_arguments, validate_passed_providers,
    validate_references,
};
use std::sync::Arc;

impl Context {
    /// Checks a configuration as far as possible without variable values, records or remote
    /// objects.
    pub async fn validate(&self, configuration: &Arc<Configuration>) -> Diagnostics {
        let _busy = self.busy.lock().await;
        let pool = self.pool();
        let diagnostics = self.supervise(&pool, self.checked(configuration, &pool)).await;
        diagnostics.unwrap_or_else(interrupted)
    }

    /// Makes a plan. After errors it is incomplete: it shows the part that could be planned, and
    /// cannot be applied.
    pub async fn plan(
        &self,
        configuration: &Arc<Configuration>,
        variables: Variables,
        previous: Arc<State>,
        options: PlanOptions,
    ) -> (Plan, Diagnostics) {
        self.plan_tracked(configuration, variables, previous, options, None).await
    }

    pub(super) async fn plan_tracked(
        &self,
        configuration: &Arc<Configuration>,
        variables: Variables,
        previous: Arc<State>,
        options: PlanOptions,
        tracker: Option<Arc<CleanTracker>>,
    ) -> (Plan, Diagnostics) {
        let _busy = self.busy.lock().await;
        let pool = self.pool();
        let mode = options.mode;
        let work = async {
            let mut diagnostics = self.checked(configuration, &pool).await;
            diagnostics.extend(options.contradiction());
            diagnostics.extend(provisioning::unsupported(configuration, mode));
            diagnostics.extend(planner::contradicting_blocks(configuration, &options));
            let now = self.environment.clock.now();
            let mut rehearsed = Rehearsed::default();
            let is_empty = previous.instances.is_empty() && previous.outputs.is_empty();
            if mode == PlanMode::Destroy
                && options.refresh
                && !is_empty
                && !diagnostics.has_errors()
            {
                let variables = variables.clone();
                let options = options.clone();
                match self.rehearsed(configuration, variables, previous.clone(), options, now).await
                {
                    Ok(rehearsal) => rehearsed = rehearsal,
                    Err(errors) => diagnostics.extend(errors),
                }
            }
            if diagnostics.has_errors() {
                let plan = Plan::empty(mode, now.as_second(), previous.clone());
                return (plan, without_repetitions(diagnostics));
            }
            let variables = variables.clone();
            let context =
                self.evaluation(configuration, Operation::Plan, variables, Some(now), &pool);
            let targets = options.targets.clone();
            let renames = options.renames;
            let (mut plan, plan_diagnostics) =
                planner::plan(context, options, previous.clone(), rehearsed, tracker).await;
            diagnostics.extend(plan_diagnostics);
            if !diagnostics.has_errors() {
                let context = self.planned(configuration, &plan, Operation::Plan, &pool);
                plan.changes.namesakes = applying::find_namesakes(&context, &plan);
                diagnostics.extend(applying::check_order(&context, &plan, &targets, renames));
                applying::record_object_keys(&context, &plan);
                plan.complete &= !diagnostics.has_errors();
            }
            (plan, without_repetitions(diagnostics))
        };
        match self.supervise(&pool, work).await {
            Some(result) => result,
            None => {
                let now = self.environment.clock.now().as_second();
                (Plan::empty(mode, now, previous.clone()), interrupted())
            }
        }
    }

    /// The graph that planning would walk. Nothing is evaluated, and no provider is started.
    pub fn plan_graph(
        &self,
        configuration: &Arc<Configuration>,
        previous: &State,
        mode: PlanMode,
    ) -> OperationGraph {
        let context =
            self.evaluation(configuration, Operation::Plan, Variables::new(), None, &self.pool());
        let options = PlanOptions { mode, ..PlanOptions::default() };
        crate::operation_graph::plan_graph(
            &planner::build_graph(&context, &options, previous, &Rehearsed::default()).1,
        )
    }

    /// Generates configuration for imported objects that have no resource block. Nothing is planned
    /// or recorded.
    pub async fn generate(
        &self,
        configuration: &Arc<Configuration>,
        variables: Variables,
        previous: Arc<State>,
        options: PlanOptions,
    ) -> (Vec<GeneratedResource>, Diagnostics) {
        let _busy = self.busy.lock().await;
        let pool = self.pool();
        let work = async {
            let diagnostics = self.checked(configuration, &pool).await;
            if diagnostics.has_errors() {
                return (Vec::new(), diagnostics);
            }
            let now = self.environment.clock.now();
            let context =
                self.evaluation(configuration, Operation::Plan, variables, Some(now), &pool);
            planner::generate(context, options, previous).await
        };
        let generated = self.supervise(&pool, work).await;
        generated.unwrap_or_else(|| (Vec::new(), interrupted()))
    }

    /// Runs the `list` blocks of a configuration that was loaded with its query files. No plan is
    /// produced, and nothing is recorded. If some blocks fail, the results of the others are still
    /// returned.
    pub async fn query(
        &self,
        configuration: &Arc<Configuration>,
        variables: Variables,
        previous: Arc<State>,
        options: QueryOptions,
    ) -> (Vec<Listing>, Diagnostics) {
        let _busy = self.busy.lock().await;
        let pool = self.pool();
        let work = async {
            let mut diagnostics = self.checked(configuration, &pool).await;
            if diagnostics.has_errors() {
                return (Vec::new(), diagnostics);
            }
            let now = self.environment.clock.now();
            let context =
                self.evaluation(configuration, Operation::Plan, variables, Some(now), &pool);
            let (listings, query_diagnostics) = planner::query(context, options, previous).await;
            diagnostics.extend(query_diagnostics);
            if self.stop.is_stopping() && !diagnostics.has_errors() {
                diagnostics.extend(interrupted());
            }
            (listings, without_repetitions(diagnostics))
        };
        let outcome = self.supervise(&pool, work).await;
        outcome.unwrap_or_else(|| (Vec::new(), interrupted()))
    }

    /// Makes the hidden normal plan that precedes a destroy plan. It has its own provider pool, so
    /// that no process is configured twice.
    async fn rehearsed(
        &self,
        configuration: &Arc<Configuration>,
        variables: Variables,
        previous: Arc<State>,
        options: PlanOptions,
        now: Timestamp,
    ) -> Result<Rehearsed, Diagnostics> {
        let pool = self.pool();
        let mut rehearsal = self.unobserved();
        for hook in &self.environment.hooks {
            rehearsal.environment.hooks.push(Arc::new(RehearsalHook(hook.clone())));
        }
        let operation = Operation::Plan;
        let context = rehearsal.evaluation(configuration, operation, variables, Some(now), &pool);
        let rehearsed = planner::rehearse(context, options, previous).await;
        pool.close().await;
        rehearsed
    }

    /// Validates references, arguments and types, and has providers validate the configuration.
    async fn checked(
        &self,
        configuration: &Arc<Configuration>,
        pool: &Arc<ProviderPool>,
    ) -> Diagnostics {
        let mut diagnostics = Diagnostics::new();
        // Evaluation needs a module's provisioners, arguments and providers, so stop if any is
        // missing.
        for check in
            [provisioning::unavailable, validate_module_arguments, validate_passed_providers]
        {
            diagnostics.extend(check(configuration));
            if diagnostics.has_errors() {
                return diagnostics;
            }
        }
        diagnostics.extend(planner::impossible_imports(configuration));
        // Validation has no records, so it accepts whole `terraform_data` objects in either form.
        let mut plan_diagnostics =
            self.walk_to_check(configuration, pool, NullStore::Omitted).await;
        if plan_diagnostics.has_errors() && has_terraform_data(configuration) {
            let with_store = self.walk_to_check(configuration, pool, NullStore::Present).await;
            if !with_store.has_errors() {
                plan_diagnostics = with_store;
            }
        }
        diagnostics.extend(in_declaration_order(configuration, plan_diagnostics));
        // The walk does not evaluate every expression, so check all references too. Skip that after
        // an error, to avoid reporting its consequences.
        if !diagnostics.has_errors() {
            diagnostics.extend(validate_references(configuration));
        }
        without_repetitions(diagnostics)
    }

    async fn walk_to_check(
        &self,
        configuration: &Arc<Configuration>,
        pool: &Arc<ProviderPool>,
        null_store: NullStore,
    ) -> Diagnostics {
        let mut context =
            self.evaluation(configuration, Operation::Validate, Variables::new(), None, pool);
        context.working.null_store = null_store;
        let options = PlanOptions::default();
        let walk = planner::plan(context, options, Arc::default(), Rehearsed::default(), None);
        Box::pin(walk).await.1
    }
}

fn has_terraform_data(configuration: &Configuration) -> bool {
    let mut resources = configuration.modules().flat_map(|node| node.module.resources.keys());
    resources.any(|resource| &*resource.ty == terraform_data::TYPE)
}
