//! `destroy` and `prevent_destroy` in a resource's `lifecycle` block.

use std::sync::Arc;

use values::Type;
use values::convert::convert;

use super::decoder::Decoder;
use crate::Dialect;
use crate::dialect::HOW_TO_SELECT_OPENTOFU;
use crate::evaluate::constant;
use crate::source::{Sources, Span};
use crate::syntax::ast::{Expression, ExpressionKind};

/// The arguments of a `lifecycle` block that [`Lifecycle`](super::Lifecycle) has no field for. That
/// struct is released and cannot grow, so the configuration's sources keep these by the block's
/// span.
#[derive(Clone, Debug, Default)]
pub struct DestroyRules {
    /// `destroy`. If it is false, objects are forgotten instead of deleted.
    pub destroy: Option<bool>,
    /// `prevent_destroy`, if it is not a constant. Only OpenTofu allows that.
    pub prevent_destroy: Option<Arc<Expression>>,
}

impl DestroyRules {
    pub(super) fn load(sources: &Sources, block: Span) -> DestroyRules {
        sources.annotation(block).unwrap_or_default()
    }

    pub(super) fn store(self, sources: &Sources, block: Span) {
        let is_set = self.destroy.is_some() || self.prevent_destroy.is_some();
        // An earlier load of the same file may have left rules from an override file.
        if is_set || sources.annotation::<DestroyRules>(block).is_some() {
            sources.annotate(block, self);
        }
    }
}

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

    /// Applies the `destroy` and `prevent_destroy` of the block at `overriding` to the one at
    /// `block`. `own_value` and `new_value` are their values of a constant `prevent_destroy`.
    pub(super) fn merge_destroy_rules(
        &mut self,
        block: Span,
        own_value: &mut Option<bool>,
        overriding: Span,
        new_value: Option<bool>,
    ) {
        let mut rules = DestroyRules::load(self.sources, block);
        let new = DestroyRules::load(self.sources, overriding);
        if new_value.is_some() || new.prevent_destroy.is_some() {
            *own_value = new_value;
            rules.prevent_destroy = new.prevent_destroy;
        }
        let allows_deletion = rules.destroy == Some(false) && new.destroy == Some(true);
        if allows_deletion && self.dialect == Dialect::Terraform {
            self.warning(
                "Ignored override",
                "Terraform ignores \"destroy\" in override files, so this resource's objects are still kept. Change it in the original block.",
                overriding,
            );
        } else {
            rules.destroy = new.destroy.or(rules.destroy);
        }
        rules.store(self.sources, block);
    }
}
