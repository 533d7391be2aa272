//! Evaluates expressions.
//!
//! [`Evaluation`] is the entry point. An error does not stop it: the failed part becomes an unknown
//! value of unknown type, so that one pass finds all errors.

mod allowance;
mod call;
mod conditional;
mod fallbacks;
mod for_expression;
mod index;
mod locals;
mod long_messages;
mod object;
mod operators;
mod postponed;
mod reference_check;
mod refusals;
pub mod residual;
mod reuse;
mod sensitivity;
mod snapshot;
mod splat;
mod template;
mod template_functions;
mod traversal;
mod type_function;
mod withheld;

use values::convert::convert;
use values::{Number, Type, Value};

use crate::diagnostics::{Cause, Diagnostic, Diagnostics};
use crate::functions::failure::FailureKind;
use crate::reads::{OpenRead, PartReads, ReadLog};
use crate::reference::{Visit, visit_traversals};
use crate::scope::Scope;
use crate::source::Span;
use crate::syntax::JsonString;
use crate::syntax::ast::{Expression, ExpressionKind, Literal, with_stack};

pub(crate) use for_expression::elements;
pub(crate) use locals::{Binding, Frame, Locals, Origin};
pub(crate) use reference_check::ReferenceCheck;
pub use traversal::follow;
pub use type_function::{ConsoleResult, type_text};
pub use withheld::withheld_error;

/// Evaluates expressions and bodies in one scope, and collects their reads and diagnostics.
pub struct Evaluation<'a> {
    scope: &'a dyn Scope,
    /// The objects and attributes that the evaluations read.
    pub reads: ReadLog,
    /// The errors that the evaluations found.
    pub diagnostics: Diagnostics,
}

impl<'a> Evaluation<'a> {
    /// Starts with no reads and no diagnostics.
    pub fn new(scope: &'a dyn Scope) -> Self {
        Self { scope, reads: ReadLog::new(), diagnostics: Diagnostics::new() }
    }

    /// Evaluates an expression. The parts that fail become unknown.
    pub fn expression(&mut self, expression: &Expression) -> Value {
        self.expression_as(expression, &Type::Dynamic)
    }

    /// Evaluates an expression and converts it to a type constraint. The result is an unknown value
    /// of that type if a reference is invalid or the conversion fails.
    pub fn expression_as(&mut self, expression: &Expression, ty: &Type) -> Value {
        let mut evaluator = Evaluator::new(Some(self.scope));
        evaluator.check_references(expression);
        if evaluator.refused.is_empty() {
            let value = evaluator.evaluate(expression, Locals::Outermost);
            let value = evaluator.converted(value, expression, ty);
            let failed = !evaluator.refused.is_empty();
            self.take(evaluator);
            return if failed { Value::unknown(ty.without_optional()) } else { value };
        }
        self.take(evaluator);
        Value::unknown(ty.without_optional())
    }

    /// Evaluates an expression, and returns its reads grouped by the part of the value that they
    /// belong to. They are not added to [`Evaluation::reads`].
    pub fn expression_in_parts(&mut self, expression: &Expression) -> (Value, PartReads) {
        let mut evaluator = Evaluator::new(Some(self.scope));
        evaluator.check_references(expression);
        if !evaluator.refused.is_empty() {
            self.take(evaluator);
            return (Value::dynamic(), PartReads::default());
        }
        let (value, parts, alias) = match &expression.without_parentheses().kind {
            ExpressionKind::Object(items) => {
                let (value, parts) = evaluator.object_in_parts(items, Locals::Outermost);
                (value, parts, None)
            }
            _ => {
                let tracked = evaluator.evaluate_tracked(expression, Locals::Outermost);
                (tracked.value, None, tracked.open)
            }
        };
        let failed = !evaluator.refused.is_empty();
        self.scope.observe(&evaluator.reads);
        let reads = std::mem::take(&mut evaluator.reads).into_parts(parts, alias);
        self.take(evaluator);
        (if failed { Value::dynamic() } else { value }, reads)
    }

    /// Evaluates a line of `plumb console`, where the function `type` is also available. Returns
    /// `None` after an error.
    pub fn console(&mut self, expression: &Expression) -> Option<ConsoleResult> {
        let mut evaluator = Evaluator::new(Some(self.scope));
        let result = type_function::console(&mut evaluator, expression);
        self.take(evaluator);
        result
    }

    /// Describes the values that an expression refers to, for a diagnostic about it. `cause` names
    /// the property of a value that is at fault, such as being sensitive, which is otherwise not
    /// mentioned.
    pub fn describe(&self, expression: &Expression, cause: Option<Cause>) -> Vec<(String, String)> {
        snapshot::describe(Some(self.scope), expression, Locals::Outermost, cause)
    }

    /// The scope that resolves references and functions.
    pub fn scope(&self) -> &'a dyn Scope {
        self.scope
    }

    pub(crate) fn take(&mut self, mut evaluator: Evaluator<'a>) {
        self.scope.observe(&evaluator.reads);
        self.reads.append(std::mem::take(&mut evaluator.reads));
        self.diagnostics.extend(evaluator.into_errors());
    }
}

/// The value of an expression that may use neither references nor functions.
pub fn constant(expression: &Expression) -> (Value, Diagnostics) {
    let mut evaluator = Evaluator::new(None);
    let value = evaluator.evaluate(expression, Locals::Outermost);
    (value, evaluator.into_errors())
}

/// The state of one evaluation.
pub(crate) struct Evaluator<'a> {
    pub(crate) scope: Option<&'a dyn Scope>,
    pub(crate) reads: ReadLog,
    /// Holds only errors, so comparing lengths shows whether something has failed in between.
    pub(crate) diagnostics: Vec<Diagnostic>,
    /// Invalid references and exceeded limits. `try` does not catch these errors, and they hide all
    /// others.
    pub(crate) refused: refusals::Refusals,
    /// The number of enclosing `try`, `can` and template function calls. Errors inside them are not
    /// given a description of the values, because it would never be shown.
    attempts: u32,
    /// The calls inside the enclosing `try` or `can` that another tool might not have failed.
    unsupported_calls: Vec<fallbacks::UnsupportedCall>,
    template_depth: u32,
    /// The call of the outermost template function, while a template is rendered.
    template_site: Option<Span>,
    allowance: allowance::Allowance,
    console: bool,
    bound_names: crate::reads::BoundNames,
    /// The total number of elements in all results so far. The memo uses it to decide which
    /// subexpressions are worth caching.
    elements_handled: usize,
}

/// A value and the logged read that produced it. The read is present if a following attribute or
/// index can still narrow it, as `.id` narrows a read of `aws_vpc.main`.
pub(crate) struct Tracked {
    value: Value,
    open: Option<OpenRead>,
}

impl From<Value> for Tracked {
    fn from(value: Value) -> Self {
        Tracked { value, open: None }
    }
}

impl<'a> Evaluator<'a> {
    pub(crate) fn new(scope: Option<&'a dyn Scope>) -> Self {
        Evaluator {
            scope,
            reads: ReadLog::new(),
            diagnostics: Vec::new(),
            refused: refusals::Refusals::default(),
            attempts: 0,
            unsupported_calls: Vec::new(),
            template_depth: 0,
            template_site: None,
            allowance: allowance::Allowance::default(),
            console: false,
            bound_names: crate::reads::BoundNames::default(),
            elements_handled: 0,
        }
    }

    /// Reports every reference that cannot be resolved, even in branches that will not be taken.
    fn check_references(&mut self, expression: &Expression) {
        let mut check = ReferenceCheck::new(self.scope);
        visit_traversals(expression, None, &mut |visit| {
            if let Visit::Traversal(traversal) = visit {
                check.add(traversal);
            }
        });
        self.refused.extend(check.errors());
    }

    /// Like `check_references`, for an argument of a block that `dynamic` generates. `locals` holds
    /// the iterators.
    pub(crate) fn check_generated(&mut self, expression: &Expression, locals: Locals<'_>) {
        let Some(scope) = self.scope else { return };
        let mut malformed = ReferenceCheck::new(self.scope);
        visit_traversals(expression, None, &mut |visit| {
            if let Visit::Traversal(traversal) = visit
                && matches!(locals.find(&traversal.root), locals::Lookup::Outside)
            {
                match scope.parse(traversal) {
                    Ok(reference) => self.refused.extend(scope.check_generated(&reference)),
                    Err(_) => malformed.add(traversal),
                }
            }
        });
        self.refused.extend(malformed.errors());
    }

    fn converted(&mut self, value: Value, expression: &Expression, ty: &Type) -> Value {
        if *ty == Type::Dynamic {
            return value;
        }
        convert(&value, ty).unwrap_or_else(|error| {
            self.fail(
                Diagnostic::error(
                    "Incorrect value type",
                    format!("Invalid expression value: {error}."),
                )
                .at(expression.span),
                expression,
                Locals::Outermost,
            );
            Value::unknown(ty.without_optional())
        })
    }

    pub(crate) fn evaluate(&mut self, expression: &Expression, locals: Locals<'_>) -> Value {
        self.evaluate_tracked(expression, locals).value
    }

    fn evaluate_tracked(&mut self, expression: &Expression, locals: Locals<'_>) -> Tracked {
        let result: Tracked = match &expression.kind {
            ExpressionKind::Literal(literal) => literal_value(literal)
                .unwrap_or_else(|| self.refuse_number(expression, locals))
                .into(),
            ExpressionKind::ScopeTraversal(traversal) => {
                self.scope_traversal(traversal, expression, locals)
            }
            ExpressionKind::SplatItem => match locals.item() {
                Some((value, origin)) => self.local(value, origin),
                None => Value::dynamic().into(),
            },
            ExpressionKind::Invalid => Value::dynamic().into(),
            ExpressionKind::Template(template) => match template.as_literal() {
                Some(text) => Value::shared_string(text.clone()).into(),
                None => with_stack(|| self.template(template, expression, locals)).into(),
            },
            ExpressionKind::JsonString(string) => self.json_string(string, locals),
            _ => self.evaluate_or_reuse(expression, locals),
        };
        if self.refuse_withheld(&result.value, expression, locals) {
            // The type of a branch that is not taken still affects the type of its conditional.
            let ty = Some(result.value.ty()).filter(Type::is_primitive);
            return Value::unknown(ty.unwrap_or(Type::Dynamic)).into();
        }
        self.elements_handled += reuse::elements_in(&result.value);
        result
    }

    /// Evaluates a name that a loop, `dynamic` block or template binds. If its value is an element
    /// of a referenced collection, this logs a read of that element.
    fn local(&mut self, value: &Value, origin: Option<&Origin>) -> Tracked {
        self.bound_names.used += u64::from(origin.is_none());
        let open = origin.map(|origin| self.reads.open(origin.0.clone()));
        Tracked { value: value.clone(), open }
    }

    fn evaluate_deep(&mut self, expression: &Expression, locals: Locals<'_>) -> Tracked {
        let value = match &expression.kind {
            ExpressionKind::Literal(_)
            | ExpressionKind::ScopeTraversal(_)
            | ExpressionKind::SplatItem
            | ExpressionKind::Invalid
            | ExpressionKind::JsonString(_)
            | ExpressionKind::Template(_) => return self.evaluate_tracked(expression, locals),
            ExpressionKind::Parentheses(inner) | ExpressionKind::TemplateWrap(inner) => {
                return self.evaluate_tracked(inner, locals);
            }
            ExpressionKind::RelativeTraversal(relative) => {
                return self.relative_traversal(relative, expression, locals);
            }
            ExpressionKind::Index(index) => return self.index(index, expression, locals),
            ExpressionKind::Splat(splat) => self.splat(splat, expression, locals),
            ExpressionKind::Conditional(conditional) => {
                self.conditional(conditional, expression, locals)
            }
            ExpressionKind::Binary(binary) => self.binary(binary, expression, locals),
            ExpressionKind::Unary(unary) => self.unary(unary, expression, locals),
            ExpressionKind::FunctionCall(call) => {
                let result = self.call(call, expression, locals);
                let fits = self.may_hold(std::slice::from_ref(&result.value), expression.span);
                return if fits { result } else { Value::dynamic().into() };
            }
            ExpressionKind::Tuple(items) => {
                let items: Vec<Value> =
                    items.iter().map(|item| self.evaluate(item, locals)).collect();
                Value::tuple(items)
            }
            ExpressionKind::Object(items) => self.object(items, locals),
            ExpressionKind::ForTuple(for_tuple) => self.for_tuple(for_tuple, expression, locals),
            ExpressionKind::ForObject(for_object) => {
                self.for_object(for_object, expression, locals)
            }
        };
        if self.may_hold(std::slice::from_ref(&value), expression.span) {
            value.into()
        } else {
            Value::dynamic().into()
        }
    }

    /// Evaluates a string of the JSON syntax as a template. If only constants are allowed, it is
    /// taken literally.
    fn json_string(&mut self, string: &JsonString, locals: Locals<'_>) -> Tracked {
        if self.scope.is_none() {
            return Value::string(&string.text).into();
        }
        if string.errors.has_errors() {
            self.diagnostics.extend(string.errors.iter().cloned());
            return Value::dynamic().into();
        }
        self.evaluate_tracked(&string.template, locals)
    }

    /// Reports an error about an expression, with the values that the expression refers to.
    pub(crate) fn fail(&mut self, diagnostic: Diagnostic, about: &Expression, locals: Locals<'_>) {
        self.fail_as(FailureKind::Invalid, diagnostic, about, locals);
    }

    fn with_details(
        &self,
        diagnostic: Diagnostic,
        about: &Expression,
        locals: Locals<'_>,
    ) -> Diagnostic {
        let diagnostic = long_messages::shorten(diagnostic);
        match self.attempts {
            0 => diagnostic.with_values(snapshot::describe(self.scope, about, locals, None)),
            _ => diagnostic,
        }
    }

    pub(crate) fn has_failed_since(&self, mark: usize) -> bool {
        self.diagnostics.len() > mark
    }
}

/// Returns `None` for a number with too many digits.
fn literal_value(literal: &Literal) -> Option<Value> {
    match literal {
        Literal::Bool(value) => Some(Value::bool(*value)),
        Literal::Null => Some(Value::dynamic_null()),
        Literal::Number(digits) => Number::parse(digits).map(Value::number),
    }
}
