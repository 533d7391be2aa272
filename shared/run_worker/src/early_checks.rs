//! The checks of a plan that need no provider, for a dry run.

use engine_model::plan::options::Variables;
use language::Dialect;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::functions::{CallError, FunctionContext};
use language::module::{
    Configuration, EarlyScope, LoadInputs, validate_module_arguments, validate_passed_providers,
    validate_references,
};
use language::reference::{Reference, Subject};
use language::scope::{ProviderFunction, ProviderFunctionName, Scope};
use language::source::Sources;
use language::variables::{check_variable, final_value};
use std::collections::BTreeMap;
use std::sync::Arc;
use values::Value;
use values::address::ModuleInstance;

/// Checks module calls, references, and the values of the root variables other than those that
/// `is_unknown` accepts.
pub(crate) fn check(
    configuration: &Configuration,
    inputs: &LoadInputs<'_>,
    variables: &Variables,
    is_unknown: impl Fn(&str) -> bool,
) -> Diagnostics {
    for validate in [validate_module_arguments, validate_passed_providers, validate_references] {
        let validation = validate(configuration);
        if validation.has_errors() {
            return validation;
        }
    }
    let module = &configuration.root.module;
    let sources = &*configuration.sources;
    let mut values = BTreeMap::new();
    let mut diagnostics = Diagnostics::new();
    for (name, variable) in module.variables.iter().filter(|(name, _)| !is_unknown(name)) {
        match final_value(variable, variables.get(name), sources) {
            Ok(value) => {
                values.insert(name.clone(), value);
            }
            Err(error) => diagnostics.push(*error),
        }
    }
    let scope = VariableScope { early: EarlyScope::root(module.clone(), inputs, sources), values };
    for variable in module.variables.values() {
        let (_, _, variable_diagnostics) =
            check_variable(&scope, &ModuleInstance::root(), variable, variable.span);
        diagnostics.extend(variable_diagnostics);
    }
    diagnostics
}

/// A scope in which only the root variables are known.
struct VariableScope<'a> {
    early: Arc<EarlyScope<'a>>,
    values: BTreeMap<Arc<str>, Value>,
}

impl Scope for VariableScope<'_> {
    fn value(&self, reference: &Reference) -> Result<Value, Diagnostics> {
        let known_value = match &reference.subject {
            Subject::Variable(name) => self.values.get(name).cloned(),
            _ => None,
        };
        Ok(known_value.unwrap_or(Value::dynamic()))
    }

    fn provider_function(
        &self,
        name: &ProviderFunctionName<'_>,
    ) -> Result<ProviderFunction, Box<Diagnostic>> {
        self.early.provider_function(name)
    }

    fn call_provider_function(
        &self,
        name: &ProviderFunctionName<'_>,
        arguments: Vec<Value>,
    ) -> Result<Value, CallError> {
        self.early.call_provider_function(name, arguments)
    }

    fn function_context(&self) -> FunctionContext<'_> {
        self.early.function_context()
    }

    fn sources(&self) -> &Sources {
        self.early.sources()
    }

    fn dialect(&self) -> Dialect {
        self.early.dialect()
    }
}
