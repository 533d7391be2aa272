//! Parses the given values for the variables that a module declares.

use std::collections::BTreeMap;
use std::sync::Arc;

use values::{Marks, Value};

use super::{
    Content, GivenValue, InputValue, RootValues, TextForm, ValueSource, Variable, Variables,
};
use crate::diagnostics::{Cause, Diagnostic, Diagnostics};
use crate::evaluate::constant;
use crate::source::Sources;
use crate::syntax::parse_expression;

/// The end of the error for a missing variable.
pub const HOW_TO_SET: &str =
    "Use a -var or -var-file command line argument to provide a value for this variable.";

/// The values that were given for a module's variables.
#[derive(Clone, Debug, Default)]
pub struct Resolved {
    /// The values by name. Variables that are absent use their default.
    pub values: BTreeMap<Arc<str>, InputValue>,
    /// Required variables without a usable value. Prompt for them, or report them with
    /// [`Resolved::refuse_missing`].
    pub missing: Vec<Arc<str>>,
}

/// How many values for undeclared variables get their own warning.
const SHOWN_UNDECLARED: usize = 2;

impl RootValues {
    /// Adds a value as text, such as the response to a prompt.
    pub fn insert_text(&mut self, name: impl Into<Arc<str>>, text: String, source: ValueSource) {
        self.0.insert(name.into(), GivenValue { content: Content::Text(text), source });
    }

    /// Merges two sets of values. Those of `others` take precedence.
    #[must_use]
    pub fn overlaid(&self, others: &RootValues) -> RootValues {
        let mut merged = self.clone();
        merged.0.extend(others.0.iter().map(|(name, given)| (name.clone(), given.clone())));
        merged
    }

    /// Parses the values for a module's variables. Values for undeclared variables are returned
    /// separately, parsed without a type.
    pub fn divide(
        &self,
        variables: &Variables,
        sources: &Sources,
    ) -> (Resolved, BTreeMap<Arc<str>, Value>, Diagnostics) {
        let declared = |name: &Arc<str>| variables.contains_key(name);
        let entries = self.0.iter().filter(|(name, _)| declared(name));
        let declared_values =
            RootValues(entries.map(|(name, given)| (name.clone(), given.clone())).collect());
        let (resolved, mut diagnostics) = declared_values.resolve(variables, sources);
        let others = self.0.iter().filter(|(name, _)| !declared(name));
        let others = others.filter_map(|(name, given)| {
            let value = match &given.content {
                Content::Text(text) => untyped_value(text),
                Content::Expression(expression) => {
                    let (value, errors) = constant(expression);
                    let failed = errors.has_errors();
                    diagnostics.extend(errors);
                    if failed {
                        return None;
                    }
                    value
                }
            };
            Some((name.clone(), value))
        });
        let others = others.collect();
        (resolved, others, diagnostics)
    }

    /// Reads the value that was given for one variable, if there is one.
    ///
    /// # Errors
    /// If the value is not a valid constant expression.
    pub fn value_for(
        &self,
        variable: &Variable,
        sources: &Sources,
    ) -> Result<Option<InputValue>, Diagnostics> {
        let Some(given) = self.0.get(&variable.name) else { return Ok(None) };
        let mut errors = Diagnostics::new();
        let value = read(variable, given, sources, &mut errors).ok_or(errors)?;
        Ok(Some(InputValue { value, source: given.source.clone() }))
    }

    /// Parses the values for a module's variables, and reports those for undeclared ones.
    pub fn resolve(&self, variables: &Variables, sources: &Sources) -> (Resolved, Diagnostics) {
        let mut resolved = Resolved::default();
        let mut diagnostics = Diagnostics::new();
        let mut undeclared = 0;
        for (name, given) in &self.0 {
            match variables.get(name) {
                Some(variable) => {
                    let value = read(variable, given, sources, &mut diagnostics);
                    let source = given.source.clone();
                    resolved
                        .values
                        .extend(value.map(|value| (name.clone(), InputValue { value, source })));
                }
                None => refuse_undeclared(name, given, sources, &mut undeclared, &mut diagnostics),
            }
        }
        if undeclared > SHOWN_UNDECLARED {
            diagnostics.push(Diagnostic::warning(
                "Values for undeclared variables",
                format!(
                    "In addition to the other similar warnings shown, {} other variable(s) defined without being declared.",
                    undeclared - SHOWN_UNDECLARED
                ),
            ));
        }
        resolved.missing = variables
            .values()
            .filter(|variable| {
                variable.is_required() && !resolved.values.contains_key(&variable.name)
            })
            .map(|variable| variable.name.clone())
            .collect();
        (resolved, diagnostics)
    }
}

impl Resolved {
    /// Returns an error for each missing variable.
    pub fn refuse_missing(&self, variables: &Variables) -> Diagnostics {
        let missing = self.missing.iter().filter_map(|name| variables.get(name));
        missing
            .map(|variable| {
                Diagnostic::error(
                    "No value for required variable",
                    format!(
                        "The root module input variable \"{}\" is not set, and has no default value. {HOW_TO_SET}",
                        variable.name
                    ),
                )
                .at(variable.span)
                .because(Cause::MissingVariable)
            })
            .collect()
    }
}

fn read(
    variable: &Variable,
    given: &GivenValue,
    sources: &Sources,
    diagnostics: &mut Diagnostics,
) -> Option<Value> {
    let parsed;
    let expression = match (&given.content, variable.text_form) {
        (Content::Text(text), TextForm::Literal) => return Some(Value::string(text)),
        (Content::Text(text), TextForm::Expression) => {
            let name = format!("<value for var.{}>", variable.name);
            let file = sources.add(name, text.as_bytes());
            if variable.is_secret() {
                sources.withhold_file(file);
            }
            let (expression, errors) = parse_expression(sources, file, text.as_bytes(), 0);
            let failed = errors.has_errors();
            diagnostics.extend(errors);
            if failed {
                return None;
            }
            parsed = expression;
            &parsed
        }
        (Content::Expression(expression), _) => expression,
    };
    let (value, errors) = constant(expression);
    let failed = errors.has_errors();
    diagnostics.extend(errors);
    (!failed).then_some(value)
}

/// Reads text for a variable without a declaration: as a constant expression if it is one,
/// otherwise as a string.
fn untyped_value(text: &str) -> Value {
    let sources = Sources::new();
    let file = sources.add("<value>", text.as_bytes());
    let (expression, mut errors) = parse_expression(&sources, file, text.as_bytes(), 0);
    let (value, value_diagnostics) = constant(&expression);
    errors.extend(value_diagnostics);
    if errors.has_errors() { Value::string(text) } else { value }
}

fn refuse_undeclared(
    name: &str,
    given: &GivenValue,
    sources: &Sources,
    count: &mut usize,
    diagnostics: &mut Diagnostics,
) {
    const SUMMARY: &str = "Value for undeclared variable";
    match &given.source {
        // Not an error: the same environment is used for many configurations.
        ValueSource::Environment
        | ValueSource::Prompt
        | ValueSource::Caller
        | ValueSource::Test(_) => {}
        ValueSource::CommandLine => diagnostics.push(Diagnostic::error(
            SUMMARY,
            format!(
                "A variable named \"{name}\" was assigned on the command line, but the root module does not declare a variable of that name. To use this value, add a \"variable\" block to the configuration."
            ),
        )),
        ValueSource::File(span) | ValueSource::NamedFile(span) => {
            *count += 1;
            if *count <= SHOWN_UNDECLARED {
                diagnostics.push(Diagnostic::warning(
                    SUMMARY,
                    format!(
                        "The root module does not declare a variable named \"{name}\" but a value was found in file \"{}\". If you meant to use this value, add a \"variable\" block to the configuration.\n\nTo silence these warnings, use TF_VAR_... environment variables to provide certain \"global\" settings to all configurations in your organization. To reduce the verbosity of these warnings, use the -compact-warnings option.",
                        sources.name(span.file)
                    ),
                ));
            }
        }
    }
}

/// The value of a root variable, converted and with its sensitive or ephemeral mark. The default is
/// used if no value is given, or if the value is null and the variable is not nullable.
///
/// # Errors
/// If the value does not fit the variable.
pub fn final_value(
    variable: &Variable,
    given: Option<&InputValue>,
    sources: &Sources,
) -> Result<Value, Box<Diagnostic>> {
    let value = match given {
        Some(given) if variable.nullable || !given.value.is_null() => {
            given_value(variable, given, sources)?
        }
        _ => match (&variable.default, given) {
            (Some(default), _) => default.clone(),
            (None, Some(given)) => {
                let reason = "required variable may not be set to null";
                return Err(unsuitable(
                    variable,
                    given,
                    "Required variable not set",
                    reason,
                    sources,
                ));
            }
            (None, None) => Value::unknown(variable.constraint.ty.without_optional()),
        },
    };
    let mut marks = Marks::NONE;
    if variable.sensitive {
        marks = marks | Marks::SENSITIVE;
    }
    if variable.ephemeral {
        marks = marks | Marks::EPHEMERAL;
    }
    Ok(value.with_marks(marks))
}

fn given_value(
    variable: &Variable,
    given: &InputValue,
    sources: &Sources,
) -> Result<Value, Box<Diagnostic>> {
    variable.constraint.apply(&given.value).map_err(|error| {
        unsuitable(variable, given, "Invalid value for input variable", &error.message, sources)
    })
}

fn unsuitable(
    variable: &Variable,
    given: &InputValue,
    summary: &str,
    reason: &str,
    sources: &Sources,
) -> Box<Diagnostic> {
    let name = &variable.name;
    let how = match &given.source {
        ValueSource::File(span) | ValueSource::NamedFile(span) | ValueSource::Test(span) => {
            let location = sources.range(variable.span);
            if variable.is_secret() {
                let kind = if variable.sensitive { "sensitive" } else { "ephemeral" };
                let detail = format!(
                    "The given value is not suitable for var.{name}, which is {kind}: {reason}. Invalid value defined at {}.",
                    sources.range(*span)
                );
                return Box::new(Diagnostic::error(summary, detail).at(variable.span));
            }
            let verb = if given.value.is_null() { "defined" } else { "declared" };
            let detail = format!(
                "The given value is not suitable for var.{name} {verb} at {location}: {reason}."
            );
            return Box::new(Diagnostic::error(summary, detail).at(*span));
        }
        ValueSource::Environment => format!("using the TF_VAR_{name} environment variable"),
        ValueSource::CommandLine => format!("using -var=\"{name}=...\""),
        ValueSource::Prompt => "using an interactive prompt".to_owned(),
        ValueSource::Caller => "from outside of the configuration".to_owned(),
    };
    let detail = format!("Unsuitable value for var.{name} set {how}: {reason}.");
    Box::new(Diagnostic::error(summary, detail).at(variable.span))
}
