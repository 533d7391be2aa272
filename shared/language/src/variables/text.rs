//! Converts between variable values and text in the `.tfvars` format.

use std::collections::BTreeMap;
use std::sync::Arc;

use values::Value;

use crate::diagnostics::Diagnostics;
use crate::evaluate::constant;
use crate::rendering::arguments_text;
use crate::source::Sources;
use crate::syntax::{is_identifier, parse_body};

/// Why `.tfvars` text could not be parsed or written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ValuesTextError {
    /// The text cannot be parsed.
    #[error("invalid tfvars syntax: {0}")]
    Syntax(String),
    /// The text contains a block.
    #[error("invalid tfvars content: {0}")]
    Content(String),
    /// An argument is not a valid constant.
    #[error("invalid expression for variable {name:?}: {problem}")]
    Expression {
        name: Arc<str>,
        /// The first error, on one line.
        problem: String,
    },
    /// No variable can have this name.
    #[error(
        "invalid variable name {0:?}: must be a valid identifier, per Terraform's rules for input variable declarations"
    )]
    Name(Arc<str>),
}

/// Parses text in the `.tfvars` format. `name` is the file name for messages.
///
/// # Errors
/// If the text has a syntax error, a block or an argument that is not constant.
pub fn values_from_text(
    name: &str,
    text: &str,
) -> Result<BTreeMap<Arc<str>, Value>, ValuesTextError> {
    let sources = Sources::new();
    let file = sources.add(name, text.as_bytes());
    let (body, diagnostics) = parse_body(&sources, file);
    if diagnostics.has_errors() {
        return Err(ValuesTextError::Syntax(in_one_line(&diagnostics, &sources)));
    }
    if let Some(block) = body.blocks.first() {
        let location = sources.range(block.type_span);
        let others = others_suffix(body.blocks.len());
        return Err(ValuesTextError::Content(format!(
            "{location}: Unexpected {:?} block; Blocks are not allowed here.{others}",
            &*block.type_name
        )));
    }
    let mut values = BTreeMap::new();
    for attribute in &body.attributes {
        let (value, diagnostics) = constant(&attribute.expression);
        if diagnostics.has_errors() {
            let problem = in_one_line(&diagnostics, &sources);
            return Err(ValuesTextError::Expression { name: attribute.name.clone(), problem });
        }
        values.insert(attribute.name.clone(), value);
    }
    Ok(values)
}

/// Formats values as a `.tfvars` file.
///
/// # Errors
/// If a name is not a valid identifier.
pub fn text_of_values(values: &BTreeMap<Arc<str>, Value>) -> Result<String, ValuesTextError> {
    if let Some(name) = values.keys().find(|name| !is_identifier(name)) {
        return Err(ValuesTextError::Name(name.clone()));
    }
    Ok(arguments_text(values.iter().map(|(name, value)| (&**name, value))))
}

fn in_one_line(diagnostics: &Diagnostics, sources: &Sources) -> String {
    let Some(first) = diagnostics.iter().next() else { return String::new() };
    let location = match first.subject {
        Some(span) => format!("{}: ", sources.range(span)),
        None => String::new(),
    };
    let others = others_suffix(diagnostics.len());
    format!("{location}{}; {}{others}", first.summary, first.detail)
}

fn others_suffix(total: usize) -> String {
    match total {
        0 | 1 => String::new(),
        count => format!(", and {} other diagnostic(s)", count - 1),
    }
}
