//! Evaluates the `id` or `identity` of an `import` block.

use engine_model::plan::ImportKey;
use language::diagnostics::{Cause, Diagnostic};
use language::evaluate::Evaluation;
use language::module::ImportBy;
use providers::TypedSchema;
use values::convert::convert;
use values::{Type, Value};

/// The reason why a value is not a valid ID or identity.
type Unsuitable = (&'static str, Option<Cause>);

/// `None` after an error, which is among the evaluation's diagnostics.
pub(super) fn evaluate(evaluation: &mut Evaluation<'_>, by: &ImportBy) -> Option<ImportKey> {
    let expression = by.expression();
    let before = evaluation.diagnostics.len();
    let value = value_of(evaluation, by);
    if evaluation.diagnostics.iter().skip(before).any(Diagnostic::is_error) {
        return None;
    }
    let (summary, key) = match by {
        ImportBy::Id(_) => (INVALID_ID, identifier(&value)),
        ImportBy::Identity(_) => (INVALID_IDENTITY, identity(value)),
    };
    let (problem, cause) = match key {
        Ok(key) => return Some(key),
        Err(unsuitable) => unsuitable,
    };
    let mut error = Diagnostic::error(summary, problem).at(expression.span);
    if let Some(cause) = cause {
        error = error.because(cause).with_values(evaluation.describe(expression, Some(cause)));
    }
    evaluation.diagnostics.push(error);
    None
}

/// Like `evaluate`, but accepts values that are not known yet.
pub(super) fn validate(evaluation: &mut Evaluation<'_>, by: &ImportBy) {
    if value_of(evaluation, by).is_wholly_known() && evaluation.diagnostics.is_empty() {
        evaluate(evaluation, by);
    }
}

fn value_of(evaluation: &mut Evaluation<'_>, by: &ImportBy) -> Value {
    match by {
        // Numbers and bools are converted to strings, as providers expect.
        ImportBy::Id(id) => evaluation.expression_as(id, &Type::String),
        ImportBy::Identity(identity) => evaluation.expression(identity),
    }
}

fn identifier(value: &Value) -> Result<ImportKey, Unsuitable> {
    Err(match value.as_str() {
        _ if value.marks().is_ephemeral() => (
            "The import ID value is unsuitable: it is derived from an ephemeral value.",
            Some(Cause::Ephemeral),
        ),
        _ if value.is_null() => ("The import ID cannot be null.", None),
        _ if !value.is_known() => (
            "The import block \"id\" argument depends on resource attributes that cannot be determined until apply, so Terraform cannot plan to import this resource.",
            Some(Cause::Unknown),
        ),
        None => ("The import ID value is unsuitable: not a string.", None),
        Some("") => (
            "The import ID value evaluates to an empty string, please provide a non-empty value.",
            None,
        ),
        Some(id) if value.marks().is_secret() => return Ok(ImportKey::SensitiveId(id.into())),
        Some(id) => return Ok(ImportKey::Id(id.into())),
    })
}

pub(super) const INVALID_ID: &str = "Invalid import id argument";
pub(super) const INVALID_IDENTITY: &str = "Invalid import identity argument";

fn identity(value: Value) -> Result<ImportKey, Unsuitable> {
    Err(match value.deep_marks() {
        marks if marks.is_ephemeral() => (
            "The identity is derived from an ephemeral value, which cannot be saved in a plan.",
            Some(Cause::Ephemeral),
        ),
        _ if !value.is_wholly_known() => (
            "The identity depends on values that are known only after apply, but the object is \
             read during planning. Apply its dependencies first, with -target.",
            Some(Cause::Unknown),
        ),
        _ if value.as_map().is_none() => {
            ("The identity must be an object, such as { name = \"example\" }.", None)
        }
        _ => return Ok(ImportKey::Identity(value)),
    })
}

/// Converts an identity to the type of the provider's identity schema, or explains why it cannot.
pub(super) fn conforming(identity: &Value, schema: &TypedSchema) -> Result<Value, String> {
    let Some(schema) = schema.identity() else {
        return Err(
            "This resource type does not support import by identity. Use \"id\" instead.".into()
        );
    };
    // Ignoring a misspelt attribute could import the wrong object.
    let mut names = identity.as_map().into_iter().flat_map(|members| members.keys());
    if let Some(name) = names.find(|name| !schema.attributes.contains_key(*name)) {
        let schema_names: Vec<&str> = schema.attributes.keys().map(|name| &**name).collect();
        return Err(format!(
            "The identity has no attribute {name:?}; it has: {}.",
            schema_names.join(", ")
        ));
    }
    let attributes = schema.attributes.iter().map(|(name, attribute)| {
        let value = identity.attribute(name).unwrap_or_else(Value::dynamic_null);
        if value.is_null() && attribute.required_for_import {
            return Err(format!("The identity requires the attribute {name:?}."));
        }
        let unsuitable =
            |reason| format!("The attribute {name:?} of the identity is unsuitable: {reason}.");
        Ok((name.clone(), convert(&value, &attribute.ty).map_err(|e| unsuitable(e.message))?))
    });
    Ok(Value::object(attributes.collect::<Result<Vec<_>, _>>()?))
}
