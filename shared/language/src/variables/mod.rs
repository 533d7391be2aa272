//! Collects, converts and validates the values of root module variables.
//!
//! [`given_values`] collects them from the environment, files and the command line; the last one
//! wins. [`RootValues::resolve`] parses them for the variables that a module declares, and
//! [`final_value`] applies a variable's default, type and marks.

mod declaration;
mod files;
mod resolve;
mod rule_validation;
mod rules;
mod text;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use values::Value;

use crate::source::Span;
use crate::syntax::ast::Expression;

pub use declaration::{CheckRule, Deprecation, TextForm, Variable, Variables};
pub use files::given_values;
pub use resolve::{HOW_TO_SET, Resolved, final_value};
pub use rule_validation::{validate_check_rule, validate_output_rule, validate_resource_rule};
pub use rules::{
    RuleOutcome, RuleWords, check_variable, condition_detail, evaluate_assertion, evaluate_rule,
};
pub use text::{ValuesTextError, text_of_values, values_from_text};

/// The sources of variable values for one command.
#[derive(Clone, Debug, Default)]
pub struct VariableInputs {
    /// The environment; only names that start with `TF_VAR_` count.
    pub environment: BTreeMap<String, String>,
    /// Extra files, which are read after the automatically loaded ones.
    pub files: Vec<PathBuf>,
    /// `-var` and `-var-file`, in the order of the command line.
    pub arguments: Vec<VariableArgument>,
}

/// One `-var` or `-var-file`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VariableArgument {
    /// `NAME=VALUE`
    Assignment(String),
    /// The name of a file.
    File(PathBuf),
}

/// The given values by variable name, not yet parsed or evaluated.
#[derive(Clone, Debug, Default)]
pub struct RootValues(pub(crate) BTreeMap<Arc<str>, GivenValue>);

/// One value that was given.
#[derive(Clone, Debug)]
pub(crate) struct GivenValue {
    pub(crate) content: Content,
    pub(crate) source: ValueSource,
}

#[derive(Clone, Debug)]
pub(crate) enum Content {
    /// Text, whose meaning depends on the variable's type.
    Text(String),
    /// An expression of a file.
    Expression(Expression),
}

/// Where a value comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ValueSource {
    /// `TF_VAR_name`
    Environment,
    /// A file that is loaded without `-var-file`, with the span of the value.
    File(Span),
    /// `-var-file`, with the span of the value.
    NamedFile(Span),
    /// A test file, with the span of the value.
    Test(Span),
    /// `-var`
    CommandLine,
    /// An interactive prompt.
    Prompt,
    /// The program itself, for example from a saved plan.
    Caller,
}

/// A value for a variable, before it is converted.
#[derive(Clone, Debug)]
pub struct InputValue {
    pub value: Value,
    /// The value's source, for error messages.
    pub source: ValueSource,
}
