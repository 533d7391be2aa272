//! Reuses the results of costly subexpressions across evaluations.
//!
//! Every instance of a block evaluates the same expressions. Without this,
//! `element(a[*].id, count.index)` would build the list of all ids once for each instance, which is
//! quadratic.

use std::sync::Arc;

use values::{Kind, Value};

use super::locals::Lookup;
use super::{Evaluator, Locals, Tracked};
use crate::functions;
use crate::memo::{Kept, State};
use crate::reference::{Reference, Subject, Visit, visit_traversals};
use crate::scope::Scope;
use crate::syntax::ast::{Expression, ExpressionKind, with_stack};

/// A subexpression that handles fewer elements than this is simply evaluated again.
const COSTLY: usize = 64;
/// How many bytes of a string count as one element.
const BYTES_PER_ELEMENT: usize = 64;

impl Evaluator<'_> {
    /// Evaluates an expression that has subexpressions, or takes its result from the scope's memo.
    pub(super) fn evaluate_or_reuse(
        &mut self,
        expression: &Expression,
        locals: Locals<'_>,
    ) -> Tracked {
        // Templates are parsed again for every call, so their nodes never recur. A splat's current
        // item is not a reference, so the cache could not detect that it has changed.
        let is_eligible = self.template_depth == 0 && locals.item().is_none();
        let scope = if is_eligible { self.scope } else { None };
        let (Some(node), Some(scope), Some(memo)) =
            (node_address(expression), scope, scope.and_then(Scope::memo))
        else {
            return with_stack(|| self.evaluate_deep(expression, locals));
        };
        match memo.get(node) {
            None => {
                let start = self.elements_handled;
                let result = with_stack(|| self.evaluate_deep(expression, locals));
                if self.elements_handled - start + elements_in(&result.value) >= COSTLY {
                    memo.set(node, expression, State::Seen);
                }
                result
            }
            Some(State::Varies) => with_stack(|| self.evaluate_deep(expression, locals)),
            Some(State::Kept(kept)) if is_current(&kept, scope) => {
                self.reads.append(kept.reads.clone());
                self.bound_names.add(kept.bound_names);
                kept.value.clone().into()
            }
            Some(State::Seen | State::Kept(_)) => {
                let Some(inputs) = inputs(scope, expression, locals) else {
                    memo.set(node, expression, State::Varies);
                    return with_stack(|| self.evaluate_deep(expression, locals));
                };
                let errors = self.diagnostics.len();
                let kept = self.evaluate_to_keep(expression, locals, inputs);
                let value = kept.value.clone();
                if !self.has_failed_since(errors) && self.refused.is_empty() {
                    memo.set(node, expression, State::Kept(Arc::new(kept)));
                }
                value.into()
            }
        }
    }

    fn evaluate_to_keep(
        &mut self,
        expression: &Expression,
        locals: Locals<'_>,
        inputs: Vec<(Reference, Value)>,
    ) -> Kept {
        let outer_reads = std::mem::take(&mut self.reads);
        let outer_names = std::mem::take(&mut self.bound_names);
        let spent = self.allowance.spent;
        let value = with_stack(|| self.evaluate_deep(expression, locals)).value;
        let reads = std::mem::replace(&mut self.reads, outer_reads);
        let bound_names = std::mem::replace(&mut self.bound_names, outer_names);
        self.reads.append(reads.clone());
        self.bound_names.add(bound_names);
        Kept { inputs, value, reads, bound_names, bytes: self.allowance.spent - spent }
    }
}

/// A measure of the work that it takes to go through a value once.
pub(super) fn elements_in(value: &Value) -> usize {
    match value.kind() {
        Kind::List(_, items) | Kind::Set(_, items) | Kind::Tuple(items) => items.len(),
        Kind::Map(_, items) | Kind::Object(items) => items.len(),
        Kind::String(text) => text.len() / BYTES_PER_ELEMENT,
        _ => 0,
    }
}

/// The memory address of an expression's node, which is its cache key. `None` unless the
/// expression's cost grows with its operands. Caching these kinds is safe for the read log, because
/// a following attribute or index does not narrow the reads of a cached result.
fn node_address(expression: &Expression) -> Option<usize> {
    Some(match &expression.kind {
        ExpressionKind::Splat(node) => Arc::as_ptr(node).addr(),
        ExpressionKind::Conditional(node) => Arc::as_ptr(node).addr(),
        ExpressionKind::Binary(node) => Arc::as_ptr(node).addr(),
        ExpressionKind::FunctionCall(node) => Arc::as_ptr(node).addr(),
        ExpressionKind::ForTuple(node) => Arc::as_ptr(node).addr(),
        ExpressionKind::ForObject(node) => Arc::as_ptr(node).addr(),
        _ => return None,
    })
}

/// The referenced values that determine the expression's result. `None` if it also depends on
/// something else, or differs between instances.
fn inputs(
    scope: &dyn Scope,
    expression: &Expression,
    locals: Locals<'_>,
) -> Option<Vec<(Reference, Value)>> {
    let input = |traversal: &Arc<crate::syntax::ast::Traversal>| {
        let Lookup::Outside = locals.find(&traversal.root) else { return None };
        let reference = scope.parse(traversal).ok()?;
        match reference.subject {
            Subject::CountIndex | Subject::EachKey | Subject::EachValue | Subject::SelfObject => {
                None
            }
            _ => scope.value(&reference).ok().map(|value| (reference, value)),
        }
    };
    let mut inputs = Vec::new();
    let mut is_decided = true;
    visit_traversals(expression, None, &mut |visit| match visit {
        Visit::Traversal(traversal) => match input(traversal) {
            Some(input) => inputs.push(input),
            None => is_decided = false,
        },
        Visit::Call(call) => {
            let function = functions::lookup_in(scope.dialect(), &call.name);
            is_decided &= function.is_some_and(|function| function.is_repeatable());
        }
    });
    is_decided.then_some(inputs)
}

/// Whether every input of a cached result still has the same value.
fn is_current(kept: &Kept, scope: &dyn Scope) -> bool {
    kept.inputs
        .iter()
        .all(|(reference, then)| scope.value(reference).is_ok_and(|now| is_identical(&now, then)))
}

/// A cheap equality test: collections are compared by pointer, not by content.
fn is_identical(a: &Value, b: &Value) -> bool {
    a.marks() == b.marks()
        && match (a.kind(), b.kind()) {
            (Kind::List(_, a), Kind::List(_, b))
            | (Kind::Set(_, a), Kind::Set(_, b))
            | (Kind::Tuple(a), Kind::Tuple(b)) => Arc::ptr_eq(a, b),
            (Kind::Map(_, a), Kind::Map(_, b)) | (Kind::Object(a), Kind::Object(b)) => {
                Arc::ptr_eq(a, b)
            }
            (a, b) => a == b,
        }
}
