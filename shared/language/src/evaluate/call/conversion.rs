//! The function `convert`, whose second argument is a type constraint.

use values::Value;

use super::Argument;
use super::site::convert_argument;
use crate::Dialect;
use crate::evaluate::fallbacks::other_dialect;
use crate::evaluate::{Evaluator, Locals};
use crate::functions::failure::{Failure, FailureKind};
use crate::typeexpr::{TypeConstraint, classified_constraint};

impl Evaluator<'_> {
    /// Returns `None` if an argument has errors.
    pub(super) fn convert_to(
        &mut self,
        arguments: &[Argument<'_>],
        locals: Locals<'_>,
    ) -> Option<Result<Value, Failure>> {
        let [value, ty] = arguments else { return None };
        let start = self.diagnostics.len();
        let expression = value.expression();
        let value = self.argument_value(value, locals);
        if self.refuse_withheld_part(&value, expression, locals) {
            return None;
        }
        let (constraint, errors, kind) = classified_constraint(ty.expression());
        if kind == FailureKind::Limit {
            self.refused.extend(errors);
            return None;
        }
        self.diagnostics.extend(errors);
        if self.has_failed_since(start) {
            return None;
        }
        let dialect = self.dialect();
        Some(convert_in(dialect, &value, &constraint).map_err(|mut failure| {
            if !value.deep_marks().is_empty() {
                failure.message = "the value cannot be converted to this type".to_owned();
            }
            let is_accepted =
                value.is_known() && convert_in(other_dialect(dialect), &value, &constraint).is_ok();
            if is_accepted { failure.accepted_by_other_dialect() } else { failure }
        }))
    }
}

fn convert_in(
    dialect: Dialect,
    value: &Value,
    constraint: &TypeConstraint,
) -> Result<Value, Failure> {
    let with_defaults = |value: &Value| match &constraint.defaults {
        Some(defaults) => defaults.apply(value),
        None => value.clone(),
    };
    match dialect {
        // As for a variable: defaults come first, and each element keeps its own marks.
        Dialect::OpenTofu => convert_argument(0, &with_defaults(value), &constraint.ty),
        Dialect::Terraform if value.is_known() => {
            let converted = convert_argument(0, &value.unmark_deep(), &constraint.ty)?;
            Ok(with_defaults(&converted).with_marks(value.deep_marks()))
        }
        Dialect::Terraform => {
            Ok(Value::unknown(constraint.ty.without_optional()).with_marks(value.deep_marks()))
        }
    }
}
