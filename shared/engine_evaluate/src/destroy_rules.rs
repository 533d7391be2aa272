//! Applies a resource's `destroy` and `prevent_destroy` arguments to its objects.

use crate::evaluation::{EvalContext, Reader, RepetitionData, evaluating};
use engine_model::object::Object;
use language::Dialect;
use language::diagnostics::Diagnostic;
use language::module::Configuration;
use language::reference::{Subject, references_in};
use language::syntax::ast::Expression;
use std::sync::Arc;
use values::Type;
use values::address::ResourceInstance;
use values::convert::convert;

/// The summary of the errors for an unusable `prevent_destroy`.
pub const INVALID_PROTECTION: &str = "Invalid value for prevent_destroy";

/// Whether the instance's block has `destroy = false`.
pub fn is_kept_by_block(configuration: &Configuration, address: &ResourceInstance) -> bool {
    let block = configuration.resource(&address.config());
    block.is_some_and(|block| block.lifecycle.destroy == Some(false))
}

/// Whether an instance's object is [marked as kept](engine_model::object::kept) once its block is
/// applied. OpenTofu's dialect stores what the block says. Terraform's stores nothing, but it may
/// have been selected by mistake, so an existing mark stays until the block has `destroy = true`.
pub fn is_marked_after_apply(
    configuration: &Configuration,
    address: &ResourceInstance,
    is_marked: bool,
) -> bool {
    let Some(block) = configuration.resource(&address.config()) else { return is_marked };
    let destroy = block.lifecycle.destroy;
    match configuration.dialect() {
        Dialect::OpenTofu => destroy == Some(false),
        Dialect::Terraform => is_marked && destroy != Some(true),
    }
}

/// Whether an instance's object is recorded with `prevent_destroy` once its block is applied.
/// `refreshed` comes from the plan, which has already set the value of an expression.
pub fn is_protected_after_apply(
    configuration: &Configuration,
    address: &ResourceInstance,
    refreshed: &Object,
) -> bool {
    match configuration.resource(&address.config()) {
        Some(block) if protection_expression(configuration, address).is_none() => {
            block.lifecycle.prevent_destroy == Some(true)
        }
        _ => refreshed.prevent_destroy,
    }
}

/// The `prevent_destroy` of the instance's block, if it is not a constant.
pub fn protection_expression(
    configuration: &Configuration,
    address: &ResourceInstance,
) -> Option<Arc<Expression>> {
    configuration.resource(&address.config())?.lifecycle.prevent_destroy_expression.clone()
}

/// The value of a `prevent_destroy` expression.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protection {
    Known(bool),
    Unknown,
    Null,
}

/// Evaluates an instance's `prevent_destroy`, and logs its reads for `reader`. Returns `None` after
/// an error.
pub async fn evaluate_protection(
    context: &Arc<EvalContext>,
    address: &ResourceInstance,
    expression: &Arc<Expression>,
    reader: Option<Reader>,
) -> Option<Protection> {
    let context = context.clone();
    let address = address.clone();
    let expression = expression.clone();
    evaluating(move || protection(&context, &address, &expression, reader.as_ref())).await
}

fn protection(
    context: &EvalContext,
    address: &ResourceInstance,
    expression: &Expression,
    reader: Option<&Reader>,
) -> Option<Protection> {
    let per_instance = references_in(expression).into_iter().flatten().find(|reference| {
        matches!(reference.subject, Subject::CountIndex | Subject::EachKey | Subject::EachValue)
    });
    if let Some(reference) = per_instance {
        let detail = "prevent_destroy cannot use \"count\" or \"each\", because it also applies to \
            instances that are no longer declared. Use a value that is the same for all instances.";
        let error = Diagnostic::error("Invalid reference in prevent_destroy", detail);
        context.report([error.at(reference.span)]);
        return None;
    }
    let module = &address.module;
    let data = &RepetitionData::default();
    let value = match reader {
        Some(reader) => context.evaluate_for(reader, module, data, None, |evaluation| {
            evaluation.expression(expression)
        }),
        None => {
            context.evaluate(module, data, None, |evaluation| evaluation.expression(expression))
        }
    }?;
    let marks = value.deep_marks();
    let problem = match convert(&value, &Type::Bool) {
        _ if marks.is_sensitive() => {
            "is sensitive, and the plan would reveal it. If it is no secret, use nonsensitive()"
        }
        _ if marks.is_ephemeral() => {
            "is ephemeral, so it could change between plan and apply. Use a value that is stored"
        }
        Err(_) => "is neither true nor false",
        Ok(value) if !value.is_known() => return Some(Protection::Unknown),
        Ok(value) => return Some(value.as_bool().map_or(Protection::Null, Protection::Known)),
    };
    let detail = format!("The prevent_destroy argument of {} {problem}.", address.containing());
    context.report([Diagnostic::error(INVALID_PROTECTION, detail).at(expression.span)]);
    None
}
