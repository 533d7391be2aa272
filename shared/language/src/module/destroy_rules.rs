//! `destroy` and `prevent_destroy` in a resource's `lifecycle` block.

use values::Type;
use values::convert::convert;

use super::decoder::Decoder;
use crate::Dialect;
use crate::dialect::HOW_TO_SELECT_OPENTOFU;
use crate::evaluate::constant;
use crate::source::Span;
use crate::syntax::ast::{Expression, ExpressionKind};

impl Decoder<'_> {
    /// Decodes `destroy`. Returns `None` after an error.
    pub(super) fn destroy(&mut self, expression: &Expression) -> Option<bool> {
        if self.dialect == Dialect::Terraform {
            return self.literal_bool(expression);
        }
        let (value, diagnostics) = constant(expression);
        let destroy = if diagnostics.has_errors() { None } else { value.as_bool() };
        if destroy.is_none() {
            self.error(
                "Invalid lifecycle destroy expression",
                "The \"destroy\" argument must be the constant true or false.",
                expression.span,
            );
        }
        destroy
    }

    /// Decodes `prevent_destroy`. Returns `None` if each plan must evaluate it.
    pub(super) fn prevent_destroy(&mut self, expression: &Expression) -> Option<bool> {
        let (value, diagnostics) = constant(expression);
        if self.dialect == Dialect::Terraform {
            let earlier = self.diagnostics.len();
            let is_protected = self.literal_bool(expression).unwrap_or(false);
            if diagnostics.has_errors()
                && let Some(error) = self.diagnostics.iter_mut().nth(earlier)
            {
                error.detail = format!("{} {HOW_TO_SELECT_OPENTOFU}", error.detail);
            }
            return Some(is_protected);
        }
        if diagnostics.has_errors() {
            return None;
        }
        match convert(&value, &Type::Bool) {
            Ok(value) => value.as_bool(),
            // Without a scope, a JSON string is not read as a template.
            Err(_) if matches!(expression.kind, ExpressionKind::JsonString(_)) => None,
            Err(error) => {
                let detail = format!("The value must be true or false: {}.", error.message);
                self.error("Invalid value for prevent_destroy", detail, expression.span);
                Some(false)
            }
        }
    }

    /// The `destroy` argument that results if the override block at `span` sets it to `overriding`.
    pub(super) fn merge_destroy(
        &mut self,
        own: Option<bool>,
        overriding: Option<bool>,
        span: Span,
    ) -> Option<bool> {
        let allows_deletion = own == Some(false) && overriding == Some(true);
        if allows_deletion && self.dialect == Dialect::Terraform {
            self.warning(
                "Ignored override",
                "Terraform ignores \"destroy\" in override files, so this resource's objects are still kept. Change it in the original block.",
                span,
            );
            return own;
        }
        overriding.or(own)
    }
}
