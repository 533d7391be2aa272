//! Plans and applies in memory with the builtin provider, without starting a process.

use engine_apply::applying::ApplyOptions;
use engine_apply::context::Context;
use engine_evaluate::provider::doubles::Doubles;
use engine_model::applied::Applied;
use engine_model::environment::Environment;
use engine_model::environment::clock::Clock;
use engine_model::environment::random::Random;
use engine_model::environment::stop::Stop;
use engine_model::plan::changes::Action;
use engine_model::plan::options::{PlanOptions, Variables};
use engine_model::plan::{Plan, PlanMode};
use engine_model::state::State;
use engine_transaction::recorder::in_memory::InMemoryRecorder;
use language::diagnostics::Diagnostics;
use language::files::{FileSystem, Memory};
use language::module::{Configuration, LoadInputs, LoadOptions, load};
use language::source::Sources;
use language::variables::{InputValue, ValueSource};
use providers::Providers;
use providers::builtin::BuiltinProvider;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use test_kit::TestProviders;
use values::Value;

pub(crate) struct Fixed;

impl Clock for Fixed {
    fn now(&self) -> jiff::Timestamp {
        jiff::Timestamp::from_second(1_700_000_000).unwrap()
    }
    fn elapsed(&self) -> std::time::Duration {
        std::time::Duration::ZERO
    }
}

#[derive(Default)]
pub(crate) struct Counter(AtomicU64);

impl Random for Counter {
    fn fill(&self, buffer: &mut [u8]) {
        let n = self.0.fetch_add(1, Ordering::SeqCst) + 1;
        buffer.fill(0);
        for (target, source) in buffer.iter_mut().zip(n.to_le_bytes()) {
            *target = source;
        }
    }
}

/// An estate that lives for one test.
pub(crate) struct TestEstate {
    pub(crate) records: Arc<InMemoryRecorder>,
    pub(crate) stop: Stop,
    pub(crate) doubles: Arc<Doubles>,
    pub(crate) parallelism: usize,
    random: Arc<dyn Random>,
    clock: Arc<dyn Clock>,
    providers: Arc<dyn Providers>,
}

impl TestEstate {
    pub(crate) fn new() -> TestEstate {
        TestEstate::with(Arc::new(Fixed), |random| {
            Arc::new(TestProviders::default().with_instance(BuiltinProvider::new(random, None)))
        })
    }

    pub(crate) fn with(
        clock: Arc<dyn Clock>,
        providers: impl FnOnce(Arc<dyn Random>) -> Arc<dyn Providers>,
    ) -> TestEstate {
        let random: Arc<dyn Random> = Arc::new(Counter::default());
        let providers = providers(random.clone());
        TestEstate {
            records: Arc::default(),
            stop: Stop::new(),
            doubles: Arc::default(),
            parallelism: 10,
            random,
            clock,
            providers,
        }
    }

    pub(crate) fn state(&self) -> State {
        self.records.state()
    }

    pub(crate) fn set_state(&self, state: State) {
        self.records.set_state(state);
    }

    pub(crate) fn environment(&self, files: Arc<dyn FileSystem>) -> Environment {
        Environment {
            files,
            working_directory: "/work".into(),
            process_directories: None,
            home_directory: None,
            clock: self.clock.clone(),
            random: self.random.clone(),
            providers: self.providers.clone(),
            hooks: Vec::new(),
            parallelism: self.parallelism,
            workspace: "default".into(),
        }
    }

    pub(crate) fn context(&self, files: Arc<dyn FileSystem>) -> Context {
        Context::new(self.environment(files), self.stop.clone()).with_doubles(self.doubles.clone())
    }

    pub(crate) async fn plan_in(
        &self,
        files: &[(&str, &str)],
        variables: &[(&str, Value)],
        mode: PlanMode,
    ) -> (Arc<Configuration>, Plan, Diagnostics) {
        let options = PlanOptions { mode, ..PlanOptions::default() };
        self.plan_with(files, variables, options).await
    }

    pub(crate) async fn plan_with(
        &self,
        files: &[(&str, &str)],
        variables: &[(&str, Value)],
        options: PlanOptions,
    ) -> (Arc<Configuration>, Plan, Diagnostics) {
        let memory = memory(files);
        let sources = Arc::new(Sources::new());
        let (configuration, mut diagnostics) = load(
            &*memory,
            Path::new("."),
            sources,
            LoadOptions::default(),
            &LoadInputs::new(&*memory),
        );
        let configuration = Arc::new(configuration);
        let inputs: Variables = variables
            .iter()
            .map(|(name, value)| {
                let value = InputValue { value: value.clone(), source: ValueSource::Caller };
                (Arc::from(*name), value)
            })
            .collect();
        let context = self.context(memory);
        let (plan, plan_diagnostics) =
            Box::pin(context.plan(&configuration, inputs, Arc::new(self.state()), options)).await;
        diagnostics.extend(plan_diagnostics);
        (configuration, plan, diagnostics)
    }

    /// The diagnostics from validating these files.
    pub(crate) async fn validate_in(&self, files: &[(&str, &str)]) -> Diagnostics {
        let memory = memory(files);
        let sources = Arc::new(Sources::new());
        let (configuration, mut diagnostics) = load(
            &*memory,
            Path::new("."),
            sources,
            LoadOptions::default(),
            &LoadInputs::new(&*memory),
        );
        let validation_diagnostics = self.context(memory).validate(&Arc::new(configuration)).await;
        diagnostics.extend(validation_diagnostics);
        diagnostics
    }

    /// Plans one file; panics on errors.
    pub(crate) async fn plan(&self, text: &str) -> Plan {
        let (_, plan, diagnostics) =
            self.plan_in(&[("main.tf", text)], &[], PlanMode::Normal).await;
        assert!(!diagnostics.has_errors(), "{diagnostics:#?}");
        plan
    }

    /// The summaries of the errors that planning one file gives.
    pub(crate) async fn errors(&self, text: &str) -> Vec<String> {
        let (_, _, diagnostics) = self.plan_in(&[("main.tf", text)], &[], PlanMode::Normal).await;
        diagnostics
            .iter()
            .filter(|diagnostic| diagnostic.is_error())
            .map(|diagnostic| diagnostic.summary.clone())
            .collect()
    }

    pub(crate) async fn apply_in(
        &self,
        files: &[(&str, &str)],
        variables: &[(&str, Value)],
        mode: PlanMode,
    ) -> (Plan, Applied, Diagnostics) {
        let (configuration, plan, diagnostics) = self.plan_in(files, variables, mode).await;
        assert!(!diagnostics.has_errors(), "{diagnostics:#?}");
        let (applied, apply_diagnostics) =
            self.apply_plan(files, &configuration, plan.clone()).await;
        (plan, applied, apply_diagnostics)
    }

    pub(crate) async fn apply_plan(
        &self,
        files: &[(&str, &str)],
        configuration: &Arc<Configuration>,
        plan: Plan,
    ) -> (Applied, Diagnostics) {
        let context = self.context(memory(files));
        let records = self.records.clone();
        context.apply(configuration, Arc::new(plan), records, ApplyOptions::default()).await
    }

    /// Plans and applies with options; panics on errors.
    pub(crate) async fn apply_with(
        &self,
        files: &[(&str, &str)],
        variables: &[(&str, Value)],
        options: PlanOptions,
    ) -> Applied {
        let context = self.context(memory(files)).with_targets(options.targets.clone());
        let (configuration, plan, diagnostics) = self.plan_with(files, variables, options).await;
        assert!(!diagnostics.has_errors(), "{diagnostics:#?}");
        let (applied, apply_diagnostics) = context
            .apply(&configuration, Arc::new(plan), self.records.clone(), ApplyOptions::default())
            .await;
        assert!(!apply_diagnostics.has_errors(), "{apply_diagnostics:#?}");
        applied
    }

    /// Applies one file; panics on errors.
    pub(crate) async fn apply(&self, text: &str) -> Applied {
        let (_, applied, diagnostics) =
            self.apply_in(&[("main.tf", text)], &[], PlanMode::Normal).await;
        assert!(!diagnostics.has_errors(), "{diagnostics:#?}");
        applied
    }
}

pub(crate) fn memory(files: &[(&str, &str)]) -> Arc<Memory> {
    Arc::new(files.iter().copied().collect())
}

/// A `terraform_data` block. Semicolons separate its arguments.
pub(crate) fn block(name: &str, arguments: &str) -> String {
    format!("resource \"terraform_data\" \"{name}\" {{\n{}\n}}\n", arguments.replace(';', "\n"))
}

/// `ADDRESS ACTION` for every change that is not a no-op.
pub(crate) fn actions(plan: &Plan) -> Vec<String> {
    plan.changes
        .resources
        .iter()
        .filter(|change| change.action != Action::NoOp)
        .map(|change| match change.reason {
            Some(reason) => format!("{} {:?} ({})", change.address, change.action, reason.as_str()),
            None => format!("{} {:?}", change.address, change.action),
        })
        .collect()
}
