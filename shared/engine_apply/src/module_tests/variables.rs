//! Resolves a run's variables from external values, the test file and the run itself.

use super::file_scope::TestFileScope;
use super::states::States;
use engine_model::environment::Environment;
use engine_model::module_tests::SuiteFile;
use engine_model::plan::options::Variables;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::Configuration;
use language::module::test_file::Run;
use language::reference::{Subject, references_in, traversals_in};
use language::source::Span;
use language::syntax::ast::{Body, Expression, with_stack};
use language::variables::{InputValue, ValueSource, Variable, final_value};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, PoisonError};
use values::Value;

/// The resolved variables of a run.
#[derive(Default)]
pub(super) struct RunVariables {
    /// The variables that the module declares.
    pub(super) given: Variables,
    /// The variables that the module does not declare, which assertions and provider blocks may
    /// still use.
    pub(super) others: BTreeMap<Arc<str>, Value>,
}

/// The context for resolving a run's variables.
pub(super) struct Valuation<'a> {
    pub(super) environment: &'a Environment,
    pub(super) configuration: &'a Configuration,
    pub(super) file: &'a SuiteFile,
    pub(super) run: &'a Run,
    pub(super) states: &'a States,
}

/// The state of finding one run's values.
struct Search {
    /// Values from the command line, the environment and variable files.
    external: Variables,
    /// File variables that are being evaluated. Their own expressions see the external value.
    pending: BTreeSet<Arc<str>>,
    /// File variables whose errors were reported.
    failed: BTreeSet<Arc<str>>,
    diagnostics: Diagnostics,
}

/// An error was added to the diagnostics.
struct Failed;

impl Valuation<'_> {
    /// Finds all values that the module and its test need.
    pub(super) fn variables(&self) -> (RunVariables, Diagnostics) {
        let module = &self.configuration.root.module;
        let (resolved, others, diagnostics) =
            self.file.values.divide(&module.variables, &self.configuration.sources);
        let mut external = resolved.values;
        let untyped = |value| InputValue { value, source: ValueSource::Caller };
        external.extend(others.into_iter().map(|(name, value)| (name, untyped(value))));
        let pending = BTreeSet::new();
        let failed = BTreeSet::new();
        let mut search = Search { external, pending, failed, diagnostics };

        let mut inputs = Variables::new();
        let used = self.used_by_assertions_and_providers();
        let in_values = variables_in(self.run.variables.values());
        for (name, expression) in &self.run.variables {
            let is_used = used.contains_key(name) || in_values.contains_key(name);
            if !is_used && !module.variables.contains_key(name) {
                let detail = format!(
                    "The module under test does not declare a variable named {name:?}, but it is declared in run block {:?}.",
                    self.run.name
                );
                let warning = Diagnostic::warning("Value for undeclared variable", detail);
                search.diagnostics.push(warning.at(expression.span));
            }
            if let Ok(value) = self.evaluate(expression, &mut search) {
                inputs.insert(name.clone(), value);
            }
        }
        let undeclared = used.iter().filter(|(name, _)| !module.variables.contains_key(*name));
        let declared = module.variables.keys().map(|name| (name, None));
        for (name, used_at) in declared.chain(undeclared.map(|(name, at)| (name, Some(*at)))) {
            if !self.run.variables.contains_key(name)
                && let Ok(Some(value)) = self.lookup(name, used_at, &mut search)
            {
                inputs.insert(name.clone(), value);
            }
        }

        let (module_inputs, others): (Variables, Variables) =
            inputs.into_iter().partition(|(name, _)| module.variables.contains_key(name));
        let others = others.into_iter().map(|(name, input)| (name, input.value)).collect();
        let mut diagnostics = search.diagnostics;
        if !diagnostics.has_errors() {
            diagnostics.extend(self.missing(&module_inputs));
        }
        (RunVariables { given: module_inputs, others }, diagnostics)
    }

    /// The value that the test file gives to a variable, or else the external one. `used_at` is the
    /// reference to it in the test file, if there is one.
    fn lookup(
        &self,
        name: &Arc<str>,
        used_at: Option<Span>,
        search: &mut Search,
    ) -> Result<Option<InputValue>, Failed> {
        let cache = || self.states.file_variables.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(value) = cache().get(name) {
            return Ok(Some(value.clone()));
        }
        if search.failed.contains(name) {
            return Err(Failed);
        }
        let file = &self.file.file;
        let value = if let Some(variable) = file.declared_variables.get(name) {
            self.declared_value(variable).map_err(|errors| {
                search.diagnostics.extend(errors);
                Failed
            })
        } else if let Some(expression) = file.variables.get(name)
            && search.pending.insert(name.clone())
        {
            let value = with_stack(|| self.evaluate(expression, search));
            search.pending.remove(name);
            value
        } else {
            let value = search.external.get(name).cloned();
            if let (Some(_), Some(span)) = (&value, used_at) {
                let detail = format!(
                    "The variable {name:?} gets its value from outside the test file. Declare it there with a \"variable\" block, which also gives it a type."
                );
                let warning = Diagnostic::warning("Variable referenced without definition", detail);
                search.diagnostics.push(warning.at(span));
            }
            return Ok(value);
        };
        match &value {
            Ok(value) => cache().extend([(name.clone(), value.clone())]),
            Err(Failed) => search.failed.extend([name.clone()]),
        }
        value.map(Some)
    }

    /// The value of a `variable` block of the test file.
    fn declared_value(&self, variable: &Variable) -> Result<InputValue, Diagnostics> {
        let sources = &self.configuration.sources;
        let input = self.file.values.value_for(variable, sources)?;
        if input.is_none() && variable.is_required() {
            let detail = format!(
                "The variable {:?} of the test file has no value. Set it with -var or -var-file, or give it a default.",
                variable.name
            );
            let error = Diagnostic::error("Required variable not set", detail);
            return Err(error.at(variable.span).into());
        }
        let value = final_value(variable, input.as_ref(), sources).map_err(|error| *error)?;
        Ok(InputValue { value, source: ValueSource::Test(variable.span) })
    }

    /// Evaluates an entry of a `variables` block, after the variables that it refers to.
    fn evaluate(&self, expression: &Expression, search: &mut Search) -> Result<InputValue, Failed> {
        let mut variables = BTreeMap::new();
        for (name, span) in variables_in([expression]) {
            if let Some(input) = self.lookup(&name, Some(span), search)? {
                variables.insert(name, input.value);
            }
        }
        let value = self.scope(&variables).evaluate(expression, &mut search.diagnostics);
        Ok(InputValue { value: value.ok_or(Failed)?, source: ValueSource::Test(expression.span) })
    }

    fn missing(&self, inputs: &Variables) -> Vec<Diagnostic> {
        let missing = self
            .configuration
            .root
            .module
            .variables
            .values()
            .filter(|variable| variable.is_required() && !inputs.contains_key(&variable.name));
        let error = |variable: &Variable| {
            Diagnostic::error(
                "No value for required variable",
                format!(
                    "The module under test for run block {:?} has a required variable {:?} with no set value. Use a -var or -var-file command line argument or add this variable into a \"variables\" block within the test file or run block.",
                    self.run.name, variable.name
                ),
            )
            .at(variable.span)
        };
        missing.map(error).collect()
    }

    /// The value of an argument of a provider block in the test file.
    pub(super) fn provider_argument(
        &self,
        expression: &Expression,
        variables: &RunVariables,
        diagnostics: &mut Diagnostics,
    ) -> Option<Value> {
        // An expression without references is left as it is written.
        if traversals_in(expression).is_empty() {
            return None;
        }
        let mut visible = variables.others.clone();
        let inputs = variables.given.iter().map(|(name, v)| (name.clone(), v.value.clone()));
        visible.extend(inputs);
        self.scope(&visible).evaluate(expression, diagnostics)
    }

    fn used_by_assertions_and_providers(&self) -> BTreeMap<Arc<str>, Span> {
        let mut expressions: Vec<&Expression> = self
            .run
            .asserts
            .iter()
            .flat_map(|rule| [&rule.condition, &rule.error_message])
            .collect();
        let mut bodies: Vec<&Body> =
            self.file.file.providers.values().map(|provider| &*provider.config.config).collect();
        while let Some(body) = bodies.pop() {
            expressions.extend(body.attributes.iter().map(|attribute| &attribute.expression));
            bodies.extend(body.blocks.iter().map(|block| &block.body));
        }
        variables_in(expressions)
    }

    fn scope<'s>(&'s self, variables: &'s BTreeMap<Arc<str>, Value>) -> TestFileScope<'s> {
        TestFileScope {
            environment: self.environment,
            configuration: self.configuration,
            runs: &self.file.file.runs,
            outputs: &self.states.outputs,
            variables,
        }
    }
}

/// The variables that expressions refer to, each with its first reference.
fn variables_in<'e>(
    expressions: impl IntoIterator<Item = &'e Expression>,
) -> BTreeMap<Arc<str>, Span> {
    let mut names = BTreeMap::new();
    for reference in expressions.into_iter().flat_map(references_in).flatten() {
        if let Subject::Variable(name) = reference.subject {
            names.entry(name).or_insert(reference.span);
        }
    }
    names
}
