//! The engine's entry point: validates, plans or applies one configuration.

mod executing;
mod importing;
mod inputs;
pub mod observing;
mod planning;
mod rehearsal_hook;
mod replanning;
pub mod settler;
mod supervising;

use crate::applying::ValidatedUpdates;
use crate::applying::drift_log::DriftLog;
use engine_evaluate::evaluation::input_tracking::InputTracking;
use engine_evaluate::evaluation::{EvalContext, Operation};
use engine_evaluate::inspection::{Basis, Inspection};
use engine_evaluate::provider::concurrency::RefreshWindow;
use engine_evaluate::provider::doubles::Doubles;
use engine_evaluate::provider::pool::ProviderPool;
use engine_model::environment::Environment;
use engine_model::environment::stop::Stop;
use engine_model::plan::Plan;
use engine_model::plan::options::Variables;
use engine_model::planned_upstream::PlannedUpstream;
use engine_model::saved_plan::SavedPlan;
use engine_model::state::null_store;
use engine_model::target::Target;
use engine_plan::planner::fresh_inputs::ProviderInputs;
use jiff::Timestamp;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::Configuration;
use language::variables::{InputValue, ValueSource};
use std::sync::Arc;
use tokio::sync::Mutex;

/// Validates, plans and applies. It runs one operation at a time, and others wait.
pub struct Context {
    environment: Environment,
    stop: Stop,
    doubles: Arc<Doubles>,
    provider_inputs: ProviderInputs,
    inputs: InputTracking,
    upstream: Option<Arc<PlannedUpstream>>,
    postpones_provider_validation: bool,
    validated: Arc<ValidatedUpdates>,
    with_files: Option<Arc<SavedPlan>>,
    targets: Arc<[Target]>,
    drift_log: Option<Arc<dyn DriftLog>>,
    refresh_window: RefreshWindow,
    busy: Mutex<()>,
}

impl Context {
    /// A context for this environment. `stop` is shared with the code that may request a stop.
    pub fn new(environment: Environment, stop: Stop) -> Context {
        Context {
            environment,
            stop,
            doubles: Arc::default(),
            provider_inputs: ProviderInputs::default(),
            inputs: InputTracking::default(),
            upstream: None,
            postpones_provider_validation: false,
            validated: Arc::default(),
            with_files: None,
            targets: Arc::default(),
            drift_log: None,
            refresh_window: RefreshWindow::default(),
            busy: Mutex::new(()),
        }
    }

    /// Sets the mocks and overrides of a test.
    #[must_use]
    pub fn with_doubles(self, doubles: Arc<Doubles>) -> Context {
        Context { doubles, ..self }
    }

    /// Sets which data source values applies give to provider blocks and ephemeral resources.
    #[must_use]
    pub fn with_provider_inputs(self, provider_inputs: ProviderInputs) -> Context {
        Context { provider_inputs, ..self }
    }

    /// How many refreshes start at once, if their number adapts.
    pub fn refresh_window(&self) -> &RefreshWindow {
        &self.refresh_window
    }

    /// Sets the targets with which the plan to apply was made.
    #[must_use]
    pub fn with_targets(self, targets: impl IntoIterator<Item = Target>) -> Context {
        Context { targets: targets.into_iter().collect(), ..self }
    }

    /// Makes plans validate a provider block only when they configure it. An error in the block
    /// then stops its own resources and their dependents, and not the whole plan.
    #[must_use]
    pub fn postponing_provider_validation(self) -> Context {
        Context { postpones_provider_validation: true, ..self }
    }

    /// The same context for work that changes remote objects, which the first interrupt does not
    /// cancel.
    fn for_changes(&self) -> Context {
        let context = Context::new(self.environment.clone(), self.stop.for_changes());
        let context = Context { inputs: self.inputs.clone(), ..context };
        context.with_doubles(self.doubles.clone()).with_provider_inputs(self.provider_inputs)
    }

    /// A context with the same environment but no hooks.
    pub fn unobserved(&self) -> Context {
        let environment = Environment { hooks: Vec::new(), ..self.environment.clone() };
        Context::new(environment, self.stop.clone()).with_doubles(self.doubles.clone())
    }

    /// Evaluates a configuration's named values, so that expressions can be evaluated against them.
    /// Variables without a value are unknown. Values that cannot be evaluated are reported, and are
    /// unknown too. Providers run until the inspection is closed, since expressions may call their
    /// functions.
    pub async fn inspect(
        &self,
        configuration: &Arc<Configuration>,
        variables: Variables,
        basis: Basis,
    ) -> (Option<Inspection>, Diagnostics) {
        let _busy = self.busy.lock().await;
        let pool = self.pool();
        let now = self.environment.clock.now();
        let operation = Operation::Inspect;
        let context = self.evaluation(configuration, operation, variables, Some(now), &pool);
        match self.run_stoppable(&pool, None, Inspection::begin(context, basis)).await {
            Some((inspection, diagnostics)) => (Some(inspection), diagnostics),
            None => {
                pool.close().await;
                (None, interrupted())
            }
        }
    }

    fn pool(&self) -> Arc<ProviderPool> {
        Arc::new(ProviderPool::new(
            &self.environment,
            self.doubles.clone(),
            self.refresh_window.clone(),
        ))
    }

    fn planned(
        &self,
        configuration: &Arc<Configuration>,
        plan: &Plan,
        operation: Operation,
        pool: &Arc<ProviderPool>,
    ) -> EvalContext {
        let to_input = |value: &values::Value| InputValue {
            value: value.clone(),
            source: ValueSource::Caller,
        };
        let variables =
            plan.variables.iter().map(|(name, v)| (name.clone(), to_input(v))).collect();
        let planned_at = Timestamp::from_second(plan.timestamp).ok();
        let mut context = self.evaluation(configuration, operation, variables, planned_at, pool);
        context.working.null_store = null_store(&plan.previous);
        context
    }

    fn evaluation(
        &self,
        configuration: &Arc<Configuration>,
        operation: Operation,
        variables: Variables,
        plan_timestamp: Option<Timestamp>,
        pool: &Arc<ProviderPool>,
    ) -> EvalContext {
        let mut context = EvalContext::new(
            self.environment.clone(),
            configuration.clone(),
            operation,
            variables,
            plan_timestamp,
            pool.clone(),
            self.stop.clone(),
        );
        context.deferrals.upstream =
            if operation == Operation::Plan { self.upstream.clone() } else { None };
        context.inputs.clone_from(&self.inputs);
        context.postpones_provider_validation = self.postpones_provider_validation;
        context
    }
}

/// Removes duplicates, since validation and planning may report the same error.
fn without_repetitions(diagnostics: Diagnostics) -> Diagnostics {
    let mut kept: Vec<Diagnostic> = Vec::new();
    let mut seen = engine_model::hashing::HashSet::default();
    for diagnostic in diagnostics {
        let key = (
            diagnostic.summary.clone(),
            diagnostic.detail.clone(),
            diagnostic.subject,
            diagnostic.address.clone(),
        );
        if seen.insert(key) {
            kept.push(diagnostic);
        }
    }
    kept.into_iter().collect()
}

fn interrupted() -> Diagnostics {
    let error = Diagnostic::error(
        "Operation interrupted",
        "The operation was aborted. Completed changes are recorded. Provider calls in progress \
         were abandoned, so the next plan reads their objects again.",
    );
    [error].into_iter().collect()
}
