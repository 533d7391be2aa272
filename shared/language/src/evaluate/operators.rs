//! Unary and binary operators.

use values::convert::convert;
use values::{Number, OperationError, Type, Value};

use super::{Evaluator, Locals};
use crate::Dialect;
use crate::diagnostics::Diagnostic;
use crate::functions::failure::Failure;
use crate::functions::limits::conversion_failure;
use crate::syntax::ast::{Binary, BinaryOperator, Expression, Unary, UnaryOperator};

impl Evaluator<'_> {
    pub(super) fn binary(
        &mut self,
        node: &Binary,
        expression: &Expression,
        locals: Locals<'_>,
    ) -> Value {
        let start = self.diagnostics.len();
        let refused_start = self.refused.len();
        let left = self.evaluate(&node.left, locals);
        let left_refused = refused_start..self.refused.len();
        let middle = self.diagnostics.len();
        let right = self.evaluate(&node.right, locals);
        let right_refused = left_refused.end..self.refused.len();
        let end = self.diagnostics.len();
        let operand = operand_type(node.operator);
        let left = self.operand(left, &operand, "left", &node.left, expression, locals);
        let right = self.operand(right, &operand, "right", &node.right, expression, locals);
        let result = result_type(node.operator);
        if !self.has_failed_since(end)
            && let Some((value, side)) = short_circuit(node.operator, &left, &right, middle > start)
        {
            self.diagnostics.drain(if side == Side::Left { middle..end } else { start..middle });
            self.refused.take_limits(if side == Side::Left { right_refused } else { left_refused });
            return value.with_marks(left.marks() | right.marks());
        }
        if self.has_failed_since(start) {
            return Value::unknown(result);
        }
        let is_oversized = |value: &Value| value.as_number().is_some_and(Number::is_oversized);
        if result == Type::Number && (is_oversized(&left) || is_oversized(&right)) {
            return self.refuse_number(expression, locals);
        }
        match operate(node.operator, &left, &right) {
            Ok(value) if leaves_range(node.operator, [&left, &right], &value) => {
                self.refuse_number(expression, locals)
            }
            // A comparison with null does not use a collection's elements. In Terraform it has
            // their marks nonetheless.
            Ok(value) if left.is_null() || right.is_null() => {
                let marks = match self.dialect() {
                    Dialect::Terraform => value.marks(),
                    Dialect::OpenTofu => left.marks() | right.marks(),
                };
                value.unmark().with_marks(marks.without(values::Marks::WITHHELD))
            }
            Ok(value) => value,
            Err(reason) => self.failed_operation(&reason, result, expression, locals),
        }
    }

    pub(super) fn unary(
        &mut self,
        node: &Unary,
        expression: &Expression,
        locals: Locals<'_>,
    ) -> Value {
        let ty = match node.operator {
            UnaryOperator::Negate => Type::Number,
            UnaryOperator::Not => Type::Bool,
        };
        let start = self.diagnostics.len();
        let operand = self.evaluate(&node.operand, locals);
        let operand = self.operand(operand, &ty, "unary", &node.operand, expression, locals);
        if self.has_failed_since(start) {
            return Value::unknown(ty);
        }
        let result = match node.operator {
            UnaryOperator::Negate => operand.neg(),
            UnaryOperator::Not => operand.not(),
        };
        result.unwrap_or_else(|reason| self.failed_operation(&reason, ty, expression, locals))
    }

    fn operand(
        &mut self,
        value: Value,
        ty: &Type,
        side: &str,
        operand: &Expression,
        operation: &Expression,
        locals: Locals<'_>,
    ) -> Value {
        if *ty == Type::Dynamic {
            return value;
        }
        convert(&value, ty).unwrap_or_else(|error| {
            let failure = conversion_failure(&value, ty, Failure::other(error.message));
            self.fail_as(
                failure.kind,
                Diagnostic::error(
                    "Invalid operand",
                    format!("Unsuitable value for {side} operand: {}.", failure.message),
                )
                .at(operand.span)
                .within(operation.span),
                operand,
                locals,
            );
            Value::unknown(ty.clone())
        })
    }

    fn failed_operation(
        &mut self,
        reason: &OperationError,
        result: Type,
        expression: &Expression,
        locals: Locals<'_>,
    ) -> Value {
        self.fail(
            Diagnostic::error("Operation failed", format!("Error during operation: {reason}."))
                .at(expression.span),
            expression,
            locals,
        );
        Value::unknown(result)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Side {
    Left,
    Right,
}

/// The result of `&&` or `||` if one operand decides it, and that operand. Errors of the other
/// operand are dropped.
///
/// As in Terraform, both operands are always evaluated, either may decide, and null counts as false
/// unless neither decides.
fn short_circuit(
    operator: BinaryOperator,
    left: &Value,
    right: &Value,
    left_failed: bool,
) -> Option<(Value, Side)> {
    let deciding = match operator {
        BinaryOperator::Or => true,
        BinaryOperator::And => false,
        _ => return None,
    };
    let truth = |value: &Value| value.is_known().then(|| value.as_bool().unwrap_or(false));
    let unknown = || Value::unknown_not_null(Type::Bool);
    match (truth(left), truth(right)) {
        (Some(left), _) if left == deciding => Some((Value::bool(deciding), Side::Left)),
        (_, Some(right)) if right == deciding => Some((Value::bool(deciding), Side::Right)),
        (None, None) if left_failed => None,
        (None, _) => Some((unknown(), Side::Left)),
        (Some(_), None) => Some((unknown(), Side::Right)),
        (Some(_), Some(_)) => None,
    }
}

/// Whether a result is infinite or zero only because it has too many digits.
fn leaves_range(operator: BinaryOperator, operands: [&Value; 2], result: &Value) -> bool {
    let scales = matches!(operator, BinaryOperator::Multiply | BinaryOperator::Divide);
    let is_extreme = |value: &Value| {
        value.as_number().is_some_and(|number| number.is_infinite() || scales && number.is_zero())
    };
    is_extreme(result) && !operands.into_iter().any(is_extreme)
}

fn operand_type(operator: BinaryOperator) -> Type {
    match operator {
        BinaryOperator::Or | BinaryOperator::And => Type::Bool,
        BinaryOperator::Equal | BinaryOperator::NotEqual => Type::Dynamic,
        _ => Type::Number,
    }
}

fn result_type(operator: BinaryOperator) -> Type {
    match operator {
        BinaryOperator::Add
        | BinaryOperator::Subtract
        | BinaryOperator::Multiply
        | BinaryOperator::Divide
        | BinaryOperator::Modulo => Type::Number,
        _ => Type::Bool,
    }
}

fn operate(operator: BinaryOperator, left: &Value, right: &Value) -> Result<Value, OperationError> {
    match operator {
        BinaryOperator::Or => left.or(right),
        BinaryOperator::And => left.and(right),
        BinaryOperator::Equal => Ok(left.equals(right)),
        BinaryOperator::NotEqual => Ok(left.not_equals(right)),
        BinaryOperator::Greater => left.gt(right),
        BinaryOperator::GreaterOrEqual => left.ge(right),
        BinaryOperator::Less => left.lt(right),
        BinaryOperator::LessOrEqual => left.le(right),
        BinaryOperator::Add => left.add(right),
        BinaryOperator::Subtract => left.sub(right),
        BinaryOperator::Multiply => left.mul(right),
        BinaryOperator::Divide => left.div(right),
        BinaryOperator::Modulo => left.rem(right),
    }
}
