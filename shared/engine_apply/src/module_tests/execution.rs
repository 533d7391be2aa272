//! Executes one run: its plan, its apply and its assertions.

use super::Tester;
use super::doubles::{doubles, overrides};
use super::expectations::{Expectations, Judgement};
use super::states::{RunOutputs, StateKey, States};
use super::variables::{RunVariables, Valuation};
use crate::applying::ApplyOptions;
use crate::context::Context;
use engine_evaluate::inspection::{Basis, TestNames};
use engine_evaluate::provider::doubles::Doubles;
use engine_model::environment::stop::Stop;
use engine_model::module_tests::{RunReport, ShownResult, SuiteFile, TestStatus, TestSuite};
use engine_model::plan::options::{PlanOptions, Renames};
use engine_model::plan::{Plan, PlanMode};
use engine_model::target::Target;
use language::diagnostics::{Diagnostic, Diagnostics, Severity};
use language::module::Configuration;
use language::module::test_file::{
    self, Command, OverrideTarget, Run, UnderTest, parse_replaced, parse_targeted,
};
use language::variables::RuleOutcome;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::Value;
use values::address::InstanceKey;

/// One run, with its file and suite.
pub(super) struct Execution<'a> {
    pub(super) tester: &'a Tester,
    pub(super) suite: &'a TestSuite,
    pub(super) file: &'a SuiteFile,
    pub(super) run: &'a Run,
    /// Its index in the file.
    pub(super) index: usize,
}

/// The inputs of a run, which are used both to execute it and to destroy its objects.
pub(super) struct Prepared {
    pub(super) configuration: Arc<Configuration>,
    pub(super) variables: RunVariables,
    pub(super) doubles: Arc<Doubles>,
}

/// The result of a run's plan or apply.
struct CarriedOut {
    basis: Basis,
    outputs: BTreeMap<Arc<str>, Value>,
    diagnostics: Diagnostics,
    /// The expected failures that occurred, which `-verbose` shows.
    expected: Diagnostics,
    shown: ShownResult,
}

impl Execution<'_> {
    /// Executes the run, and stores its state changes and outputs in `states`.
    pub(super) async fn carry_out(&self, states: &mut States) -> RunReport {
        let expectations = match Expectations::from_run(self.run) {
            Ok(expectations) => expectations,
            Err(errors) => return RunReport::error(errors),
        };
        let (prepared, mut diagnostics) = match self.prepare(states) {
            Ok(prepared) => prepared,
            Err(errors) => return RunReport::error(errors),
        };
        let options = match self.options() {
            Ok(options) => options,
            Err(errors) => {
                diagnostics.extend(errors);
                return RunReport::error(diagnostics);
            }
        };
        let key = StateKey::for_run(self.run);
        let records = states.modules.entry(key.clone()).or_default().records.clone();
        let previous = Arc::new(records.state());
        let stop = Stop::new();
        let context = self.context(&prepared, stop.clone()).with_targets(options.targets.clone());
        let inputs = prepared.variables.given.clone();
        let planning = context.plan(&prepared.configuration, inputs, previous, options);
        let (plan, raw_diagnostics) = self.tester.supervised(&stop, planning).await;
        let plan = Arc::new(plan);
        if self.run.command == Command::Plan {
            let Judgement { unexpected, met, missing } = expectations.judge(raw_diagnostics);
            diagnostics.extend(unexpected.into_iter().chain(missing));
            if diagnostics.has_errors() {
                return self.ended(diagnostics, ShownResult::Planned(plan));
            }
            let outputs = self.outputs(&prepared.configuration, &planned_outputs(&plan), &plan);
            let basis = Basis::Planned(plan.clone());
            let shown = ShownResult::Planned(plan);
            let result = CarriedOut { basis, outputs, diagnostics, expected: met, shown };
            return self.assess(states, &context, &prepared, result).await;
        }
        let plan_diagnostics = expectations.explain(raw_diagnostics);
        let failed = plan_diagnostics.has_errors();
        // Drop the plan's check warnings, because the apply evaluates the checks again.
        let reported =
            plan_diagnostics.into_iter().filter(|diagnostic| failed || !is_check(diagnostic));
        diagnostics.extend(reported);
        if failed {
            return RunReport::error(diagnostics);
        }
        let options = ApplyOptions::default();
        let applying =
            context.apply(&prepared.configuration, plan.clone(), records.clone(), options);
        let (applied, apply_diagnostics) = self.tester.supervised(&stop, applying).await;
        if let Some(state) = states.modules.get_mut(&key) {
            state.changed_by = Some(self.index);
        }
        let Judgement { unexpected, met, missing } = expectations.judge(apply_diagnostics);
        diagnostics.extend(unexpected);
        let state = Arc::new(records.state());
        let shown = ShownResult::Applied { state: state.clone(), plan: plan.clone() };
        let has_errors = diagnostics.has_errors();
        // The apply succeeded, so a missing failure fails this run without skipping the later ones.
        let least = if missing.is_empty() { TestStatus::Pass } else { TestStatus::Fail };
        diagnostics.extend(missing);
        if has_errors {
            return self.ended(diagnostics, shown);
        }
        let known_outputs = applied.outputs.unwrap_or_default();
        let outputs = self.outputs(&prepared.configuration, &known_outputs, &plan);
        let basis = Basis::Recorded(state);
        let result = CarriedOut { basis, outputs, diagnostics, expected: met, shown };
        let report = self.assess(states, &context, &prepared, result).await;
        RunReport { status: report.status.max(least), ..report }
    }

    /// The configuration, variables, mocks and overrides of the run, with warnings.
    ///
    /// # Errors
    /// If any of them is invalid.
    pub(super) fn prepare(&self, states: &States) -> Result<(Prepared, Diagnostics), Diagnostics> {
        let base = self.base();
        let under_test = UnderTest::of(base, &self.file.file, self.run)?;
        let valuation = Valuation {
            environment: &self.tester.environment,
            configuration: base,
            file: self.file,
            run: self.run,
            states,
        };
        let (variables, mut diagnostics) = valuation.variables();
        if diagnostics.has_errors() {
            return Err(diagnostics);
        }
        let mut new_diagnostics = Diagnostics::new();
        let configuration =
            under_test.configuration(overrides(&self.file.file, self.run), &mut |expression| {
                valuation.provider_argument(expression, &variables, &mut new_diagnostics)
            });
        diagnostics.extend(new_diagnostics);
        if diagnostics.has_errors() {
            return Err(diagnostics);
        }
        let environment = &self.tester.environment;
        let doubles = doubles(environment, &under_test, &configuration, &self.file.file, self.run);
        let configuration = Arc::new(configuration);
        let doubles = Arc::new(doubles);
        Ok((Prepared { configuration, variables, doubles }, diagnostics))
    }

    /// The module that the run tests.
    fn base(&self) -> &Configuration {
        match self.file.modules.get(&self.run.name) {
            Some(module) if self.run.module.is_some() => module,
            _ => &self.suite.configuration,
        }
    }

    pub(super) fn context(&self, prepared: &Prepared, stop: Stop) -> Context {
        let environment = self.tester.environment.clone();
        Context::new(environment, stop).with_doubles(prepared.doubles.clone())
    }

    fn options(&self) -> Result<PlanOptions, Diagnostics> {
        let run_options = &self.run.options;
        let mut diagnostics = Diagnostics::new();
        let mut options = PlanOptions {
            mode: match run_options.mode {
                test_file::PlanMode::Normal => PlanMode::Normal,
                test_file::PlanMode::RefreshOnly => PlanMode::RefreshOnly,
            },
            refresh: run_options.refresh,
            renames: Renames::Ignored,
            ..PlanOptions::default()
        };
        for traversal in &run_options.target {
            match parse_targeted(traversal) {
                Ok(OverrideTarget::Module(module)) => options.targets.push(Target::Module(module)),
                Ok(OverrideTarget::Resource(address)) => {
                    options.targets.push(match address.key {
                        InstanceKey::None => Target::Resource(address.containing()),
                        _ => Target::Instance(address),
                    });
                }
                Err(error) => diagnostics.push(*error),
            }
        }
        for traversal in &run_options.replace {
            match parse_replaced(traversal) {
                Ok(address) => options.replace.push(address),
                Err(error) => diagnostics.push(*error),
            }
        }
        if diagnostics.has_errors() { Err(diagnostics) } else { Ok(options) }
    }

    /// The values of all declared outputs. `known_outputs` omits null ones, so a missing output is
    /// null after a complete, untargeted plan, and unknown otherwise.
    fn outputs(
        &self,
        configuration: &Configuration,
        known_outputs: &BTreeMap<Arc<str>, Value>,
        plan: &Plan,
    ) -> BTreeMap<Arc<str>, Value> {
        let declared = configuration.root.module.outputs.keys();
        let value = |name: &Arc<str>| match known_outputs.get(name) {
            Some(value) => value.clone(),
            None if plan.complete && !plan.targeted => Value::dynamic_null(),
            None => Value::dynamic(),
        };
        declared.map(|name| (name.clone(), value(name))).collect()
    }

    /// Evaluates the assertions, and stores the run's outputs.
    async fn assess(
        &self,
        states: &mut States,
        context: &Context,
        prepared: &Prepared,
        result: CarriedOut,
    ) -> RunReport {
        let CarriedOut { basis, outputs, mut diagnostics, expected, shown } = result;
        if self.tester.verbose {
            diagnostics.extend(expected);
        }
        let values = Value::object(outputs.clone());
        let mut outcomes = Vec::new();
        if !self.run.asserts.is_empty() {
            let names = TestNames {
                variables: prepared.variables.others.clone(),
                outputs,
                runs: self.runs(states),
            };
            let inputs = prepared.variables.given.clone();
            // Errors in the module were already reported by the plan or apply.
            let (inspection, _) = context.inspect(&prepared.configuration, inputs, basis).await;
            let Some(inspection) = inspection else {
                return self.ended(diagnostics, shown);
            };
            let (found, reported) = inspection.assert(&self.run.asserts, &names);
            inspection.close().await;
            outcomes = found;
            diagnostics.extend(reported);
        }
        let command = self.run.command;
        states.outputs.insert(self.run.name.clone(), RunOutputs { values, command });
        let status = outcomes.iter().map(|outcome| match outcome {
            RuleOutcome::Pass => TestStatus::Pass,
            RuleOutcome::Fail(_) => TestStatus::Fail,
            RuleOutcome::Unknown | RuleOutcome::Error => TestStatus::Error,
        });
        let failed =
            outcomes.iter().filter(|outcome| matches!(outcome, RuleOutcome::Fail(_))).count();
        RunReport {
            status: status.max().unwrap_or(TestStatus::Pass),
            diagnostics,
            shown: self.tester.verbose.then_some(shown),
            assertions: outcomes.len(),
            failed_assertions: failed,
            ..RunReport::default()
        }
    }

    fn runs(&self, states: &States) -> BTreeMap<Arc<str>, Option<Value>> {
        let outputs = |name: &Arc<str>| states.outputs.get(name).map(|run| run.values.clone());
        self.file.file.runs.iter().map(|run| (run.name.clone(), outputs(&run.name))).collect()
    }

    /// The report of a run that ended with an error.
    fn ended(&self, diagnostics: Diagnostics, shown: ShownResult) -> RunReport {
        let shown = self.tester.verbose.then_some(shown);
        RunReport { shown, ..RunReport::error(diagnostics) }
    }
}

fn planned_outputs(plan: &Plan) -> BTreeMap<Arc<str>, Value> {
    plan.changes.outputs.iter().map(|(name, change)| (name.clone(), change.after.clone())).collect()
}

fn is_check(diagnostic: &Diagnostic) -> bool {
    let condition = diagnostic.condition.as_ref();
    condition.is_some_and(|condition| {
        matches!(condition.object, language::diagnostics::Checkable::Check(_))
            && diagnostic.severity == Severity::Warning
    })
}
