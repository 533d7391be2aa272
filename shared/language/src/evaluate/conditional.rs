//! `condition ? a : b`

use values::convert::{convert, unify};
use values::withheld::assume_type;
use values::{Bound, Kind, Refinement, Type, Value};

use super::withheld::mismatch_error;
use super::{Evaluator, Locals};
use crate::diagnostics::Diagnostic;
use crate::functions::failure::FailureKind;
use crate::source::Span;
use crate::syntax::ast::{Conditional, Expression, TemplateIf};

impl Evaluator<'_> {
    pub(super) fn conditional(
        &mut self,
        node: &Conditional,
        expression: &Expression,
        locals: Locals<'_>,
    ) -> Value {
        let branches = Branches {
            condition: &node.condition,
            then: &node.then,
            otherwise: &node.otherwise,
            span: expression.span,
        };
        self.branches(&branches, Some(expression), locals)
    }

    pub(super) fn template_if(&mut self, node: &TemplateIf, locals: Locals<'_>) -> Value {
        let branches = Branches {
            condition: &node.condition,
            then: &node.then,
            otherwise: &node.otherwise,
            span: node.span,
        };
        self.branches(&branches, None, locals)
    }

    fn branches(
        &mut self,
        node: &Branches<'_>,
        whole_expression: Option<&Expression>,
        locals: Locals<'_>,
    ) -> Value {
        let start = self.diagnostics.len();
        let reads_start = self.reads.mark();
        let refused_start = self.refused.len();
        let mut then = self.evaluate(node.then, locals);
        let then_refused = refused_start..self.refused.len();
        let then_errors = self.diagnostics.split_off(start);
        let then_end = self.reads.mark();
        let mut otherwise = self.evaluate(node.otherwise, locals);
        let otherwise_refused = then_refused.end..self.refused.len();
        let otherwise_errors = self.diagnostics.split_off(start);
        let otherwise_end = self.reads.mark();

        let mut common = result_type(&then, &otherwise);
        // Inside `try`, the real type of a withheld output would decide the result.
        if common.is_none() && self.attempts == 0 {
            then = assume_type(&then, &otherwise.ty());
            otherwise = assume_type(&otherwise, &then.ty());
            common = result_type(&then, &otherwise);
        }
        let Some(result_type) = common else {
            if let Some(error) = mismatch_error(&[then.clone(), otherwise.clone()]) {
                self.refuse_use(error, whole_expression.unwrap_or(node.then), locals);
                return Value::dynamic();
            }
            let detail = format!(
                "The true and false result expressions must have consistent types. {}.",
                describe_mismatch(&then.ty(), &otherwise.ty())
            );
            let error = Diagnostic::error("Inconsistent conditional result types", detail)
                .at(node.then.span.to(node.otherwise.span))
                .within(node.span);
            match whole_expression {
                Some(whole_expression) => self.fail(error, whole_expression, locals),
                None => self.diagnostics.push(error),
            }
            return Value::dynamic();
        };

        let condition = self.evaluate(node.condition, locals);
        if condition.is_null() {
            self.fail(
                Diagnostic::error(
                    "Null condition",
                    "The condition value is null. Conditions must either be true or false.",
                )
                .at(node.condition.span)
                .within(node.span),
                node.condition,
                locals,
            );
            return Value::unknown(result_type);
        }
        let marks = condition.marks() | then.marks() | otherwise.marks();
        if !condition.is_known() {
            self.refused.take_limits(refused_start..otherwise_refused.end);
            return either(&then, &otherwise, result_type).with_marks(marks);
        }
        let holds = match convert(&condition, &Type::Bool).map(|value| value.as_bool()) {
            Ok(Some(holds)) => holds,
            _ => {
                self.fail(
                    Diagnostic::error(
                        "Incorrect condition type",
                        "The condition expression must be of type bool.",
                    )
                    .at(node.condition.span)
                    .within(node.span),
                    node.condition,
                    locals,
                );
                return Value::unknown(result_type);
            }
        };
        let (value, branch, errors, which) = if holds {
            self.reads.remove(then_end, otherwise_end);
            (then, node.then, then_errors, "true")
        } else {
            self.reads.remove(reads_start, then_end);
            (otherwise, node.otherwise, otherwise_errors, "false")
        };
        self.refused.take_limits(if holds { otherwise_refused } else { then_refused });
        self.diagnostics.extend(errors);
        let value = match result_type {
            Type::Dynamic => value,
            ty => convert(&value, &ty).unwrap_or_else(|error| {
                if let Some(refusal) = mismatch_error(&[value.clone(), Value::null(ty.clone())]) {
                    self.refuse_use(refusal, branch, locals);
                }
                self.fail_as(
                    FailureKind::from_conversion(&error),
                    Diagnostic::error(
                        "Inconsistent conditional result types",
                        format!("The {which} result value has the wrong type: {error}."),
                    )
                    .at(branch.span)
                    .within(node.span),
                    branch,
                    locals,
                );
                Value::unknown(ty)
            }),
        };
        value.with_marks(marks)
    }
}

struct Branches<'e> {
    condition: &'e Expression,
    then: &'e Expression,
    otherwise: &'e Expression,
    span: Span,
}

fn result_type(then: &Value, otherwise: &Value) -> Option<Type> {
    let untyped_null = |value: &Value| {
        matches!(value.kind(), Kind::Null(Type::Dynamic))
            && value.marks().without(values::Marks::CONCEALED).is_empty()
    };
    let then_type = then.ty();
    let otherwise_type = otherwise.ty();
    if untyped_null(then) || then_type == otherwise_type {
        Some(otherwise_type)
    } else if untyped_null(otherwise) {
        Some(then_type)
    } else if then_type == Type::Dynamic || otherwise_type == Type::Dynamic {
        Some(Type::Dynamic)
    } else {
        unify(&[then_type, otherwise_type])
    }
}

/// The result of a conditional whose condition is unknown, refined with whatever holds for both
/// branches.
fn either(then: &Value, otherwise: &Value, ty: Type) -> Value {
    if then.is_null() && otherwise.is_null() {
        return Value::null(ty);
    }
    let not_null = then.is_definitely_not_null() && otherwise.is_definitely_not_null();
    let a = Range::from_value(then);
    let b = Range::from_value(otherwise);
    let mut refinement = Refinement { not_null, ..Refinement::default() };
    if then.ty() == Type::Number && otherwise.ty() == Type::Number {
        refinement.number_min = both(a.min, b.min, |a, b| match a.value.cmp(&b.value) {
            std::cmp::Ordering::Less => a,
            std::cmp::Ordering::Greater => b,
            std::cmp::Ordering::Equal => Bound { inclusive: a.inclusive || b.inclusive, ..a },
        });
        refinement.number_max = both(a.max, b.max, |a, b| match a.value.cmp(&b.value) {
            std::cmp::Ordering::Greater => a,
            std::cmp::Ordering::Less => b,
            std::cmp::Ordering::Equal => Bound { inclusive: a.inclusive || b.inclusive, ..a },
        });
    } else if then.ty().is_collection() && then.ty() == otherwise.ty() {
        refinement.length_min = both(a.length_min, b.length_min, std::cmp::min);
        refinement.length_max = both(a.length_max, b.length_max, std::cmp::max);
    }
    refined(ty, refinement)
}

fn both<T>(a: Option<T>, b: Option<T>, merge: impl FnOnce(T, T) -> T) -> Option<T> {
    a.zip(b).map(|(a, b)| merge(a, b))
}

/// An unknown value with the given refinement, or a known value if the refinement leaves only one
/// possibility.
pub(super) fn refined(ty: Type, refinement: Refinement) -> Value {
    let mut refiner = Value::unknown(ty).refine();
    if refinement.not_null {
        refiner = refiner.not_null();
    }
    if let Some(min) = refinement.number_min {
        refiner = refiner.number_min(&min.value, min.inclusive);
    }
    if let Some(max) = refinement.number_max {
        refiner = refiner.number_max(&max.value, max.inclusive);
    }
    if let Some(min) = refinement.length_min {
        refiner = refiner.length_min(min);
    }
    if let Some(max) = refinement.length_max {
        refiner = refiner.length_max(max);
    }
    refiner.finish()
}

/// The numeric or length bounds of a known or unknown value.
#[derive(Default)]
pub(super) struct Range {
    min: Option<Bound>,
    max: Option<Bound>,
    pub(super) length_min: Option<u64>,
    pub(super) length_max: Option<u64>,
}

impl Range {
    pub(super) fn from_value(value: &Value) -> Range {
        let lengths = |min: usize, max: usize| Range {
            length_min: Some(min as u64),
            length_max: Some(max as u64),
            ..Range::default()
        };
        match value.kind() {
            Kind::Unknown(_, refinement) => {
                let constraints = refinement.as_deref().cloned().unwrap_or_default();
                Range {
                    min: constraints.number_min,
                    max: constraints.number_max,
                    length_min: Some(constraints.length_min.unwrap_or(0)),
                    length_max: constraints.length_max,
                }
            }
            Kind::Number(number) => {
                let bound = || Some(Bound { value: number.clone(), inclusive: true });
                Range { min: bound(), max: bound(), ..Range::default() }
            }
            Kind::List(_, items) => lengths(items.len(), items.len()),
            Kind::Map(_, items) => lengths(items.len(), items.len()),
            // Unknown elements of a set may turn out to be equal.
            Kind::Set(_, items) if !value.is_wholly_known() => {
                lengths(usize::from(!items.is_empty()), items.len())
            }
            Kind::Set(_, items) => lengths(items.len(), items.len()),
            Kind::Null(_) => Range { length_min: Some(0), ..Range::default() },
            _ => Range::default(),
        }
    }
}

/// Describes where the types of the two branches differ, for the error message.
fn describe_mismatch(then: &Type, otherwise: &Type) -> String {
    match (then, otherwise) {
        (Type::Object(a), Type::Object(b)) => {
            for (name, ty) in &a.attributes {
                match b.attributes.get(name) {
                    None => {
                        return format!(
                            "The 'true' value includes object attribute {name:?}, which is absent in the 'false' value"
                        );
                    }
                    Some(other) if other != ty => {
                        return format!(
                            "Type mismatch for object attribute {name:?}: {}",
                            describe_mismatch(ty, other)
                        );
                    }
                    Some(_) => {}
                }
            }
            if let Some(name) = b.attributes.keys().find(|name| !a.attributes.contains_key(*name)) {
                return format!(
                    "The 'false' value includes object attribute {name:?}, which is absent in the 'true' value"
                );
            }
        }
        (Type::Tuple(a), Type::Tuple(b)) => {
            if a.len() != b.len() {
                return format!(
                    "The 'true' tuple has length {}, but the 'false' tuple has length {}",
                    a.len(),
                    b.len()
                );
            }
            for (at, (a, b)) in a.iter().zip(b.iter()).enumerate() {
                if a != b {
                    return format!(
                        "Type mismatch for tuple element {at}: {}",
                        describe_mismatch(a, b)
                    );
                }
            }
        }
        (Type::List(a), Type::List(b)) if both_structural(a, b) => {
            return format!("Mismatched list element types: {}", describe_mismatch(a, b));
        }
        (Type::Set(a), Type::Set(b)) if both_structural(a, b) => {
            return format!("Mismatched set element types: {}", describe_mismatch(a, b));
        }
        (Type::Map(a), Type::Map(b)) if both_structural(a, b) => {
            return format!("Mismatched map element types: {}", describe_mismatch(a, b));
        }
        _ => {}
    }
    let then = then.friendly_name();
    let otherwise = otherwise.friendly_name();
    if then == otherwise {
        return "At least one deeply-nested attribute or element is not compatible across both the 'true' and the 'false' value".into();
    }
    format!("The 'true' value is {then}, but the 'false' value is {otherwise}")
}

fn both_structural(a: &Type, b: &Type) -> bool {
    matches!((a, b), (Type::Object(_), Type::Object(_)) | (Type::Tuple(_), Type::Tuple(_)))
}
