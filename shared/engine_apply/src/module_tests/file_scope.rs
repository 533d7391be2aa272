//! Evaluates the expressions of a test file that are outside assertions.

use super::states::RunOutputs;
use engine_model::environment::Environment;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::evaluate::Evaluation;
use language::functions::FunctionContext;
use language::module::Configuration;
use language::module::test_file::{Command, Run, TestFile};
use language::reference::{Reference, Subject, traversals_in};
use language::scope::{ProviderFunctionName, Scope};
use language::source::Sources;
use language::syntax::ast::{Expression, Traversal, TraversalStep};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use values::Value;

/// Provides functions, variables and the outputs of finished runs.
pub(super) struct TestFileScope<'a> {
    pub(super) environment: &'a Environment,
    pub(super) configuration: &'a Configuration,
    pub(super) runs: &'a [Run],
    pub(super) outputs: &'a BTreeMap<Arc<str>, RunOutputs>,
    pub(super) variables: &'a BTreeMap<Arc<str>, Value>,
}

/// Evaluates the function calls in a file's mocks and overrides, once for all its runs. Returns the
/// errors.
pub(super) fn evaluate_mocks(
    file: &mut TestFile,
    environment: &Environment,
    configuration: &Configuration,
) -> Diagnostics {
    let outputs = &BTreeMap::new();
    let variables = &BTreeMap::new();
    let scope = TestFileScope { environment, configuration, runs: &[], outputs, variables };
    let mut errors = Diagnostics::new();
    for values in file.mock_values_mut() {
        let Some(expression) = values.expression.take() else { continue };
        if let Some(reference) = traversals_in(&expression).first() {
            let detail = "Mocks and overrides can call functions, but cannot refer to variables or runs. Write the value here.";
            errors.push(Diagnostic::error("Variables not allowed", detail).at(reference.span()));
            continue;
        }
        let Some(value) = scope.evaluate(&expression, &mut errors) else { continue };
        let value = value.unmark_deep();
        if value.as_map().is_some() && value.is_wholly_known() {
            values.value = value;
        } else {
            let detail = "The value of a mock or an override must be a known object.";
            errors.push(Diagnostic::error("Invalid outputs attribute", detail).at(expression.span));
        }
    }
    errors
}

impl TestFileScope<'_> {
    /// Returns `None` after an error.
    pub(super) fn evaluate(
        &self,
        expression: &Expression,
        diagnostics: &mut Diagnostics,
    ) -> Option<Value> {
        let mut evaluation = Evaluation::new(self);
        let value = evaluation.expression(expression);
        let failed = evaluation.diagnostics.has_errors();
        diagnostics.extend(evaluation.diagnostics);
        (!failed).then_some(value)
    }

    fn check_run(&self, reference: &Reference, name: &Arc<str>) -> Option<(&'static str, String)> {
        let Some(outputs) = self.outputs.get(name) else {
            const RULE: &str = "You can only reference run blocks that are in the same test file and will execute before the current run block.";
            return Some(if self.runs.iter().any(|run| run.name == *name) {
                (
                    "Reference to unavailable run block",
                    format!("The run block {name:?} has not executed yet. {RULE}"),
                )
            } else {
                (
                    "Reference to unknown run block",
                    format!("The run block {name:?} does not exist within this test file. {RULE}"),
                )
            });
        };
        let named_output = match reference.remaining().first() {
            Some(TraversalStep::Attribute { name, .. }) => outputs.values.attribute(name),
            _ => None,
        };
        if named_output.is_some_and(|value| !value.is_wholly_known()) {
            let operation = match outputs.command {
                Command::Plan => "plan",
                Command::Apply => "apply",
            };
            return Some((
                "Reference to unknown value",
                format!(
                    "The value for {reference} is unknown. Run block {name:?} is executing a {operation:?} operation, and the specified output value is only known after apply."
                ),
            ));
        }
        None
    }
}

impl Scope for TestFileScope<'_> {
    fn parse(&self, traversal: &Arc<Traversal>) -> Result<Reference, Box<Diagnostic>> {
        Reference::parse_in_test(traversal)
    }

    fn check(&self, reference: &Reference) -> Diagnostics {
        let problem = match &reference.subject {
            Subject::Variable(name) if self.variables.contains_key(name) => None,
            Subject::Variable(name) => Some((
                "Reference to unavailable variable",
                format!(
                    "The variable {name:?} has no value here. Declare it with a \"variable\" block in the test file, or set it in the file's \"variables\" block to a value that does not depend on itself."
                ),
            )),
            Subject::Run(name) => self.check_run(reference, name),
            _ => Some((
                "Invalid reference",
                "Outside assertions, a test file can refer only to variables and earlier run blocks."
                    .to_owned(),
            )),
        };
        problem
            .map(|(summary, detail)| Diagnostic::error(summary, detail).at(reference.span))
            .into_iter()
            .collect()
    }

    fn value(&self, reference: &Reference) -> Result<Value, Diagnostics> {
        Ok(match &reference.subject {
            Subject::Variable(name) => self.variables.get(name).cloned(),
            Subject::Run(name) => self.outputs.get(name).map(|run| run.values.clone()),
            _ => None,
        }
        .unwrap_or_else(Value::dynamic))
    }

    fn lacks_provider(&self, _: &ProviderFunctionName<'_>) -> bool {
        true
    }

    fn function_context(&self) -> FunctionContext<'_> {
        let environment = self.environment;
        FunctionContext {
            files: &*environment.files,
            base_directory: Path::new("."),
            working_directory: &environment.working_directory,
            home_directory: environment.home_directory.as_deref(),
            pure_only: false,
            now: environment.clock.now(),
            plan_timestamp: None,
            random: &*environment.random,
        }
    }

    fn dialect(&self) -> language::Dialect {
        self.configuration.dialect()
    }

    fn sources(&self) -> &Sources {
        &self.configuration.sources
    }
}
