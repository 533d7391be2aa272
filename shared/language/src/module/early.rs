//! Early evaluation: the values that are known before any module is installed or any provider runs.

use std::collections::HashMap;
use std::path::Path;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use jiff::Timestamp;
use values::address::{ModuleInstance, ModulePath};
use values::{Type, Value};

use super::Module;
use super::load_inputs::LoadInputs;
use crate::Dialect;
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::evaluate::Evaluation;
use crate::functions::{CallError, FunctionContext, Random};
use crate::reference::{PathAttribute, Reference, Subject, TerraformAttribute};
use crate::scope::{ProviderFunction, ProviderFunctionName, ProviderParameter, Scope};
use crate::source::Sources;
use crate::syntax::ast::{Expression, with_stack};
use crate::variables::{
    InputValue, Resolved, RootValues, ValueSource, Variable, check_variable, final_value,
    given_values,
};

/// Evaluates expressions of one module from its `const` variables, its locals and `path`.
/// Everything else is unknown.
///
/// Each variable and local is evaluated at most once, when it is first needed.
pub struct EarlyScope<'a> {
    pub(super) module: Arc<Module>,
    pub(super) path: ModulePath,
    pub(super) inputs: &'a LoadInputs<'a>,
    pub(super) sources: &'a Sources,
    /// `None` in the root module.
    caller: Option<Arc<EarlyScope<'a>>>,
    given: OnceLock<(RootValues, Diagnostics)>,
    /// `None` while the value is being evaluated.
    values: Mutex<HashMap<Subject, Option<Evaluated>>>,
    /// Shared with the caller, whose expressions give this module's variables their values.
    warnings: Arc<Mutex<Diagnostics>>,
}

type Evaluated = Result<Value, Diagnostics>;

impl<'a> EarlyScope<'a> {
    /// The scope of a root module.
    pub fn root(
        module: Arc<Module>,
        inputs: &'a LoadInputs<'a>,
        sources: &'a Sources,
    ) -> Arc<EarlyScope<'a>> {
        Arc::new(EarlyScope {
            module,
            path: ModulePath::root(),
            inputs,
            sources,
            caller: None,
            given: OnceLock::new(),
            values: Mutex::default(),
            warnings: Arc::default(),
        })
    }

    /// The scope of the module that this one calls by the name `call`.
    pub fn child(self: &Arc<Self>, call: &Arc<str>, module: Arc<Module>) -> Arc<EarlyScope<'a>> {
        Arc::new(EarlyScope {
            module,
            path: self.path.child(call.clone()),
            inputs: self.inputs,
            sources: self.sources,
            caller: Some(self.clone()),
            given: OnceLock::new(),
            values: Mutex::default(),
            warnings: self.warnings.clone(),
        })
    }

    /// Evaluates an expression and converts the result. It is unknown after an error, or if it is
    /// not known this early.
    pub fn evaluate(&self, expression: &Expression, ty: &Type) -> (Value, Diagnostics) {
        let mut evaluation = Evaluation::new(self);
        let value = evaluation.expression_as(expression, ty);
        (value, evaluation.diagnostics)
    }

    /// The warnings of the evaluations since the last call.
    pub(super) fn take_warnings(&self) -> Diagnostics {
        distinct(std::mem::take(&mut *self.warnings.lock().unwrap_or_else(PoisonError::into_inner)))
    }

    /// Checks that every `const` variable has a known and valid value.
    pub(super) fn check_constants(&self) -> Diagnostics {
        // Skip the check for a saved plan, which has already passed it, and for the module of a
        // test's `run` block, which gets its values later.
        let is_tested = self.caller.is_none() && !self.module.directory.as_os_str().is_empty();
        if self.inputs.saved_sources.is_some() || is_tested {
            return Diagnostics::new();
        }
        let constants = self.module.variables.values().filter(|variable| variable.constant);
        distinct(constants.flat_map(|variable| self.check_constant(variable)))
    }

    fn check_constant(&self, variable: &Variable) -> Diagnostics {
        let argument = self.argument(variable);
        let span = argument.map_or(variable.span, |expression| expression.span);
        match self.evaluate_subject(&Subject::Variable(variable.name.clone())) {
            Err(errors) => errors,
            Ok(value) if argument.is_some() && !value.is_wholly_known() => {
                let detail = format!(
                    "The variable \"{}\" of {} is const, so its value can depend only on literals, const variables and locals made from them.",
                    variable.name, self.path
                );
                Diagnostic::error("Const variables must be known", detail).at(span).into()
            }
            Ok(_) => {
                let (_, _, diagnostics) =
                    check_variable(self, &ModuleInstance::root(), variable, span);
                // The plan evaluates the rules again, and reports their warnings.
                diagnostics.into_iter().filter(Diagnostic::is_error).collect()
            }
        }
    }

    /// Whether early evaluation may use a variable's value.
    fn is_available(&self, variable: &Variable) -> bool {
        variable.constant || self.module.dialect == Dialect::OpenTofu
    }

    fn evaluate_subject(&self, subject: &Subject) -> Evaluated {
        let values = || self.values.lock().unwrap_or_else(PoisonError::into_inner);
        match values().get(subject) {
            Some(Some(evaluated)) => return evaluated.clone(),
            Some(None) => return Err(self.cycle(subject).into()),
            None => {}
        }
        values().insert(subject.clone(), None);
        let evaluated = with_stack(|| match subject {
            Subject::Variable(name) => self.variable(name),
            Subject::Local(name) => self.local(name),
            _ => Ok(Value::dynamic()),
        });
        // Without `distinct`, errors would double with each level of locals that use a failed one
        // twice.
        let evaluated = evaluated.map_err(distinct);
        values().insert(subject.clone(), Some(evaluated.clone()));
        evaluated
    }

    fn cycle(&self, subject: &Subject) -> Diagnostic {
        let detail = "This local value is needed to install modules or providers, and it depends on itself. Remove one of the references in the cycle.";
        let error = Diagnostic::error("Self-referencing local value", detail);
        match subject {
            Subject::Local(name) => match self.module.locals.get(name) {
                Some(local) => error.at(local.span),
                None => error,
            },
            _ => error,
        }
    }

    fn local(&self, name: &str) -> Evaluated {
        match self.module.locals.get(name) {
            Some(local) => self.value_of(&local.expression),
            None => Ok(Value::dynamic()),
        }
    }

    fn value_of(&self, expression: &Expression) -> Evaluated {
        let (value, diagnostics) = self.evaluate(expression, &Type::Dynamic);
        if diagnostics.has_errors() { Err(diagnostics) } else { Ok(value) }
    }

    fn variable(&self, name: &str) -> Evaluated {
        let Some(variable) = self.module.variables.get(name) else { return Ok(Value::dynamic()) };
        if !self.is_available(variable) {
            return Ok(Value::unknown(variable.constraint.ty.without_optional()));
        }
        let input = match (&self.caller, self.argument(variable)) {
            (None, _) => self.root_value(variable)?,
            (Some(caller), Some(expression)) => Some(InputValue {
                value: caller.value_of(expression)?,
                source: ValueSource::File(expression.span),
            }),
            (Some(_), None) => None,
        };
        final_value(variable, input.as_ref(), self.sources).map_err(|error| (*error).into())
    }

    /// The expression that the calling module passes for a variable.
    fn argument(&self, variable: &Variable) -> Option<&Expression> {
        let call = self.caller.as_ref()?.module.module_calls.get(self.path.name()?)?;
        Some(&call.config.attribute(&variable.name)?.expression)
    }

    fn root_value(&self, variable: &Variable) -> Result<Option<InputValue>, Diagnostics> {
        let LoadInputs { files, variables, secret_variables, .. } = self.inputs;
        if secret_variables.contains(&*variable.name) {
            let detail = format!(
                "The variable \"{}\" is needed to install modules or providers, so its value appears in logs and plans and cannot come from a secret or a parameter. Set it to a plain string in deployment.toml, or in a variable file.",
                variable.name
            );
            let error = Diagnostic::error("Secret value not allowed", detail);
            return Err(error.at(variable.span).into());
        }
        let gather =
            || given_values(&self.module.variables, *files, Path::new(""), variables, self.sources);
        let (root_values, diagnostics) = self.given.get_or_init(gather);
        if diagnostics.has_errors() {
            return Err(diagnostics.clone());
        }
        match root_values.value_for(variable, self.sources)? {
            None if variable.is_required() => {
                let missing = vec![variable.name.clone()];
                Err(Resolved { missing, ..Resolved::default() }
                    .refuse_missing(&self.module.variables))
            }
            value => Ok(value),
        }
    }

    fn root_module(&self) -> &Module {
        let lineage = std::iter::successors(Some(self), |scope| scope.caller.as_deref());
        &lineage.last().unwrap_or(self).module
    }
}

/// Drops repeated diagnostics. Every use of a failed value repeats its errors.
pub(super) fn distinct(diagnostics: impl IntoIterator<Item = Diagnostic>) -> Diagnostics {
    let mut kept = Diagnostics::new();
    for diagnostic in diagnostics {
        if !kept.iter().any(|existing| *existing == diagnostic) {
            kept.push(diagnostic);
        }
    }
    kept
}

impl Scope for EarlyScope<'_> {
    fn check(&self, reference: &Reference) -> Diagnostics {
        let (kind, name) = match &reference.subject {
            Subject::Variable(name) if !self.module.variables.contains_key(name) => {
                ("input variable", name)
            }
            Subject::Local(name) if !self.module.locals.contains_key(name) => ("local value", name),
            _ => return Diagnostics::new(),
        };
        let summary = format!("Reference to undeclared {kind}");
        let detail = format!("This module declares no {kind} named \"{name}\".");
        Diagnostic::error(summary, detail).at(reference.span).into()
    }

    fn value(&self, reference: &Reference) -> Evaluated {
        Ok(match &reference.subject {
            subject @ (Subject::Variable(_) | Subject::Local(_)) => {
                self.evaluate_subject(subject)?
            }
            Subject::Terraform(TerraformAttribute::Workspace)
                if self.module.dialect == Dialect::OpenTofu =>
            {
                Value::shared_string(self.inputs.workspace.clone())
            }
            Subject::Path(PathAttribute::Module) => Value::string(self.module.path_text()),
            Subject::Path(PathAttribute::Root) => Value::string(self.root_module().path_text()),
            Subject::Path(PathAttribute::Cwd) => {
                let starting = self.inputs.starting_directory.as_ref();
                Value::string(starting.unwrap_or(&self.inputs.working_directory).to_string_lossy())
            }
            _ => Value::dynamic(),
        })
    }

    fn warn(&self, warning: Diagnostic) {
        self.warnings.lock().unwrap_or_else(PoisonError::into_inner).push(warning);
    }

    /// No provider is installed yet, so every function accepts anything.
    fn provider_function(
        &self,
        _name: &ProviderFunctionName<'_>,
    ) -> Result<ProviderFunction, Box<Diagnostic>> {
        let any_parameter = ProviderParameter {
            name: "argument".into(),
            ty: Type::Dynamic,
            allow_null: true,
            allow_unknown: true,
        };
        Ok(ProviderFunction {
            parameters: Vec::new(),
            variadic: Some(any_parameter),
            returns: Type::Dynamic,
        })
    }

    fn call_provider_function(
        &self,
        _name: &ProviderFunctionName<'_>,
        _arguments: Vec<Value>,
    ) -> Result<Value, CallError> {
        Ok(Value::dynamic())
    }

    fn function_context(&self) -> FunctionContext<'_> {
        FunctionContext {
            files: self.inputs.files,
            base_directory: Path::new("."),
            working_directory: &self.inputs.working_directory,
            home_directory: self.inputs.home_directory.as_deref(),
            pure_only: true,
            now: Timestamp::UNIX_EPOCH,
            plan_timestamp: None,
            random: &NoRandom,
        }
    }

    fn dialect(&self) -> Dialect {
        self.module.dialect
    }

    fn sources(&self) -> &Sources {
        self.sources
    }
}

/// Never called: with `pure_only`, the functions that need randomness return unknown values.
struct NoRandom;

impl Random for NoRandom {
    fn fill(&self, _buffer: &mut [u8]) {}
}
