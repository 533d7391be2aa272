//! Errors and warnings about configuration, as data.

use std::sync::Arc;

use serde::Serialize;
use values::address::{ModuleInstance, ResourceInstance};

use crate::source::{Sources, Span};

/// Whether a diagnostic is an error or a warning.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Severity {
    /// The operation cannot succeed.
    Error,
    /// The operation continues.
    Warning,
}

/// One error or warning.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    pub severity: Severity,
    /// One line, without a full stop.
    pub summary: String,
    /// Whole sentences; paragraphs are separated by a newline. May be empty.
    pub detail: String,
    /// The source range that the diagnostic is about. It is underlined in the output.
    pub subject: Option<Span>,
    /// A wider source range that is shown around the subject.
    pub context: Option<Span>,
    /// The values and the function call involved, if an expression failed.
    pub expression: Option<ExpressionSnapshot>,
    /// The address of the resource instance that the diagnostic is about.
    pub address: Option<String>,
    /// What led to it, if that changes how the diagnostic is reported.
    pub cause: Option<Cause>,
    /// The custom condition that failed, such as a precondition or a variable validation.
    pub condition: Option<FailedCondition>,
}

/// A custom condition that failed. A test can expect the failure with `expect_failures`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedCondition {
    /// The module instance that declares the object.
    pub module: ModuleInstance,
    /// The object that the condition belongs to.
    pub object: Checkable,
    /// The diagnostic's original severity, before any downgrade to a warning.
    pub found: Severity,
}

/// An object that can have custom conditions.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Checkable {
    /// `var.name`
    Variable(Arc<str>),
    /// `output.name`
    Output(Arc<str>),
    /// `check.name`
    Check(Arc<str>),
    /// An instance of a resource or data source.
    Resource(ResourceInstance),
}

/// What led to a diagnostic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Cause {
    /// The value is known only after apply.
    Unknown,
    /// The value is sensitive.
    Sensitive,
    /// The value is ephemeral.
    Ephemeral,
    /// The store of the records has failed, and nothing is lost. One report of that failure can
    /// replace the diagnostic.
    StoreOutage,
    /// A provisioner has failed. The detail may quote its output, in the pieces that it came in.
    Provisioner,
    /// A required variable of the root module has no value.
    MissingVariable,
    /// A provider has reported it, and Plumbline has added nothing.
    Provider,
    /// A provider's process has died or cannot be reached, which fails all its calls.
    ProviderCrash,
}

/// The values that a failed expression referred to, already formatted for display.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExpressionSnapshot {
    /// Pairs of a reference and a statement about its value, such as `var.x` and `is "abc"`.
    pub values: Vec<(String, String)>,
    /// The function that was being called.
    pub function_call: Option<FunctionCallNote>,
}

/// A function call that failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FunctionCallNote {
    /// The name as it was written.
    pub called_as: String,
    /// The function's signature, if the function exists.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub signature: Option<FunctionSignature>,
}

impl FunctionCallNote {
    /// The start of the error's detail if the call as a whole has failed.
    pub(crate) fn failure_prefix(&self) -> String {
        format!("Call to function {:?} failed: ", self.called_as)
    }
}

/// The parameters and return type of a function. Types are in the JSON form of type constraints.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FunctionSignature {
    /// The name without namespaces.
    pub name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// Positional parameters.
    pub params: Vec<FunctionParameter>,
    /// The parameter that takes all further arguments.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub variadic_param: Option<FunctionParameter>,
    pub return_type: serde_json::Value,
}

/// One parameter of a function.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FunctionParameter {
    /// The parameter's name, as shown in error messages.
    pub name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// The type that the parameter accepts.
    #[serde(rename = "type")]
    pub type_constraint: serde_json::Value,
}

/// Formats the address as it is written in `expect_failures`.
impl std::fmt::Display for Checkable {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Checkable::Variable(name) => write!(f, "var.{name}"),
            Checkable::Output(name) => write!(f, "output.{name}"),
            Checkable::Check(name) => write!(f, "check.{name}"),
            Checkable::Resource(address) => write!(f, "{address}"),
        }
    }
}

impl Diagnostic {
    /// Creates a diagnostic without a source location.
    pub fn new(severity: Severity, summary: impl Into<String>, detail: impl Into<String>) -> Self {
        Self {
            severity,
            summary: summary.into(),
            detail: detail.into(),
            subject: None,
            context: None,
            expression: None,
            address: None,
            cause: None,
            condition: None,
        }
    }

    /// Creates an error without a source location.
    pub fn error(summary: impl Into<String>, detail: impl Into<String>) -> Self {
        Self::new(Severity::Error, summary, detail)
    }

    /// Creates a warning without a source location.
    pub fn warning(summary: impl Into<String>, detail: impl Into<String>) -> Self {
        Self::new(Severity::Warning, summary, detail)
    }

    /// Sets the source range that the diagnostic is about.
    #[must_use]
    pub fn at(mut self, subject: Span) -> Self {
        self.subject = Some(subject);
        self
    }

    /// Sets the wider source range that is shown around the subject.
    #[must_use]
    pub fn within(mut self, context: Span) -> Self {
        self.context = Some(context);
        self
    }

    /// Sets the address of the resource instance that the diagnostic is about.
    #[must_use]
    pub fn for_address(mut self, address: impl Into<String>) -> Self {
        self.address = Some(address.into());
        self
    }

    /// Adds the values that the failed expression referred to, as pairs such as `var.x` and
    /// `is "abc"`.
    #[must_use]
    pub fn with_values(mut self, values: Vec<(String, String)>) -> Self {
        self.expression.get_or_insert_default().values.extend(values);
        self
    }

    /// Records the function that was being called.
    #[must_use]
    pub fn in_function_call(mut self, note: FunctionCallNote) -> Self {
        self.expression.get_or_insert_default().function_call = Some(note);
        self
    }

    /// Records what led to the diagnostic.
    #[must_use]
    pub fn because(mut self, cause: Cause) -> Self {
        self.cause = Some(cause);
        self
    }

    /// Marks the diagnostic as a failed custom condition of `object`, and records its current
    /// severity.
    #[must_use]
    pub fn of_condition(mut self, module: &ModuleInstance, object: Checkable) -> Self {
        let original_severity = self.severity;
        self.condition =
            Some(FailedCondition { module: module.clone(), object, found: original_severity });
        self
    }

    /// Changes the severity to error.
    #[must_use]
    pub fn as_error(mut self) -> Self {
        self.severity = Severity::Error;
        self
    }

    /// Changes the severity to warning.
    #[must_use]
    pub fn as_warning(mut self) -> Self {
        self.severity = Severity::Warning;
        self
    }

    /// Whether this is an error.
    pub fn is_error(&self) -> bool {
        self.severity == Severity::Error
    }
}

/// Diagnostics in the order in which they were found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Diagnostics(Vec<Diagnostic>);

impl Diagnostics {
    /// Creates an empty list.
    pub fn new() -> Self {
        Self::default()
    }

    /// Appends a diagnostic.
    pub fn push(&mut self, diagnostic: Diagnostic) {
        self.0.push(diagnostic);
    }

    /// Whether any diagnostic is an error.
    pub fn has_errors(&self) -> bool {
        self.0.iter().any(Diagnostic::is_error)
    }

    /// Whether there are neither errors nor warnings.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The number of errors and warnings.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Moves the diagnostics from index `from` onwards to index `to`. The parser finds an outer
    /// error last but reports it first.
    pub(crate) fn move_to(&mut self, from: usize, to: usize) {
        if to < from && from < self.0.len() {
            let length = self.0.len() - from;
            self.0[to..].rotate_right(length);
        }
    }

    /// Iterates in the order in which the diagnostics were found.
    pub fn iter(&self) -> std::slice::Iter<'_, Diagnostic> {
        self.0.iter()
    }

    /// Iterates mutably in the same order, for example to add an address or values.
    pub fn iter_mut(&mut self) -> std::slice::IterMut<'_, Diagnostic> {
        self.0.iter_mut()
    }

    /// Sorts for display: warnings before errors, then those without a location first, then by the
    /// file's directory depth, its name and the position in it. Ties keep their order.
    #[must_use]
    pub fn sorted(mut self, sources: &Sources) -> Self {
        self.0.sort_by_cached_key(|diagnostic| {
            let position = diagnostic.subject.map(|span| {
                let name = sources.name(span.file);
                (name.matches(['/', '\\']).count(), name, span.start, span.end)
            });
            (std::cmp::Reverse(diagnostic.severity), position)
        });
        self
    }
}

impl From<Diagnostic> for Diagnostics {
    fn from(diagnostic: Diagnostic) -> Self {
        Self(vec![diagnostic])
    }
}

impl Extend<Diagnostic> for Diagnostics {
    fn extend<I: IntoIterator<Item = Diagnostic>>(&mut self, iter: I) {
        self.0.extend(iter);
    }
}

impl FromIterator<Diagnostic> for Diagnostics {
    fn from_iter<I: IntoIterator<Item = Diagnostic>>(iter: I) -> Self {
        Self(iter.into_iter().collect())
    }
}

impl IntoIterator for Diagnostics {
    type Item = Diagnostic;
    type IntoIter = std::vec::IntoIter<Diagnostic>;
    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

impl<'a> IntoIterator for &'a Diagnostics {
    type Item = &'a Diagnostic;
    type IntoIter = std::slice::Iter<'a, Diagnostic>;
    fn into_iter(self) -> Self::IntoIter {
        self.0.iter()
    }
}
