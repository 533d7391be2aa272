//! The walk from an expression down to the known values and the references that its unknown parts
//! are computed from.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use values::Value;

use super::{Digester, Pending, Residual, key_name, step_name};
use crate::evaluate::locals::Lookup;
use crate::evaluate::{Evaluator, Locals};
use crate::reference::{Reference, Subject, Visit, visit_traversals};
use crate::scope::Scope;
use crate::syntax::ast::{
    Expression, ExpressionKind, ObjectItem, TemplatePart, Traversal, TraversalStep, with_stack,
};

/// A scope that also knows how the unknown parts of its values will be computed.
pub trait ResidualScope: Scope {
    /// How the unknown parts of [`Scope::value`] will be computed. Members that the reference's
    /// steps do not select may be left out.
    fn pending(&self, reference: &Reference) -> Pending;

    /// Called for a function that will read a file whose path is unknown, so that no digest can
    /// cover its content.
    fn reads_unknown_file(&self);
}

/// Caches the residuals of one module instance's expressions that do not differ between the
/// instances of their block.
#[derive(Default)]
pub struct ResidualCache(RefCell<HashMap<usize, (Expression, Residual)>>);

/// Reduces expressions in one scope. It reports no errors: an expression that fails counts as
/// unknown.
pub struct Reducer<'a> {
    pub(super) scope: &'a dyn ResidualScope,
    pub(super) digester: &'a Digester,
    cache: &'a ResidualCache,
    /// The names that enclosing loops and templates bind, innermost last.
    pub(super) bound: Vec<(Arc<str>, Pending)>,
    pub(super) template_depth: usize,
}

/// The name under which the current item of a splat is bound.
pub(super) const SPLAT_ITEM: &str = "*";

impl<'a> Reducer<'a> {
    /// The cache must belong to the scope's module instance, and to this digester.
    pub fn new(
        scope: &'a dyn ResidualScope,
        digester: &'a Digester,
        cache: &'a ResidualCache,
    ) -> Reducer<'a> {
        Reducer { scope, digester, cache, bound: Vec::new(), template_depth: 0 }
    }

    /// Reduces an expression to its known value and a digest of how its unknown parts will be
    /// computed.
    pub fn expression(&mut self, expression: &Expression) -> Residual {
        self.reduce(expression, Locals::Outermost)
    }

    pub(super) fn reduce(&mut self, expression: &Expression, locals: Locals<'_>) -> Residual {
        let node = match node_address(expression) {
            Some(node) if self.is_shared(expression, locals) => Some(node),
            _ => None,
        };
        if let Some(node) = node
            && let Some((_, residual)) = self.cache.0.borrow().get(&node)
        {
            return residual.clone();
        }
        let mut evaluator = Evaluator::new(Some(self.scope));
        evaluator.attempts = 1;
        let value = evaluator.evaluate(expression, locals);
        let residual = if value.is_wholly_known() || self.digester.hides(&value) {
            Residual::known(value)
        } else {
            let operands = with_stack(|| self.operands(expression, &value, locals));
            operands.converted(value, self.digester)
        };
        if let Some(node) = node {
            self.cache.0.borrow_mut().insert(node, (expression.clone(), residual.clone()));
        }
        residual
    }

    /// Whether an expression refers neither to a bound name nor to the instance of its block.
    fn is_shared(&self, expression: &Expression, locals: Locals<'_>) -> bool {
        let mut is_shared = self.template_depth == 0 && locals.item().is_none();
        visit_traversals(expression, None, &mut |visit| {
            let Visit::Traversal(traversal) = visit else { return };
            is_shared = is_shared
                && matches!(locals.find(&traversal.root), Lookup::Outside)
                && !self.scope.parse(traversal).is_ok_and(|reference| {
                    use Subject::{CountIndex, EachKey, EachValue, SelfObject};
                    matches!(reference.subject, CountIndex | EachKey | EachValue | SelfObject)
                });
        });
        is_shared
    }

    /// The residual of an expression whose `value` is not wholly known, before any conversion to
    /// that value's type.
    fn operands(&mut self, expression: &Expression, value: &Value, locals: Locals<'_>) -> Residual {
        match &expression.kind {
            ExpressionKind::Literal(_) | ExpressionKind::Invalid => self.operation("invalid", &[]),
            ExpressionKind::Parentheses(inner) | ExpressionKind::TemplateWrap(inner) => {
                self.reduce(inner, locals)
            }
            ExpressionKind::JsonString(string) => self.reduce(&string.template, locals),
            ExpressionKind::Template(template) => self.template(&template.parts, locals),
            ExpressionKind::ScopeTraversal(traversal) => self.traversal(traversal, locals),
            ExpressionKind::SplatItem => {
                let item = locals.item().map_or_else(Value::dynamic, |(item, _)| item.clone());
                self.bound_name(SPLAT_ITEM, item)
            }
            ExpressionKind::RelativeTraversal(relative) => {
                follow(self.reduce(&relative.source, locals), &relative.steps)
            }
            ExpressionKind::Index(index) => {
                let [collection, key] =
                    [&index.collection, &index.key].map(|operand| self.reduce(operand, locals));
                match key_name(&key.value) {
                    Some(name) => collection.member(&name),
                    None => self.operation("index", &[collection, key]),
                }
            }
            ExpressionKind::Conditional(node) => {
                self.conditional([&node.condition, &node.then, &node.otherwise], locals)
            }
            ExpressionKind::Binary(node) => {
                let operands =
                    [&node.left, &node.right].map(|operand| self.reduce(operand, locals));
                self.operation(node.operator.symbol(), &operands)
            }
            ExpressionKind::Unary(node) => {
                let operand = self.reduce(&node.operand, locals);
                self.operation(&format!("{:?}", node.operator), &[operand])
            }
            ExpressionKind::FunctionCall(call) => self.call(call, value, locals),
            ExpressionKind::Tuple(items) => {
                Residual::tuple(items.iter().map(|item| self.reduce(item, locals)).collect())
            }
            ExpressionKind::Object(items) => self.object(items, locals),
            ExpressionKind::Splat(node) => self.splat(node, locals),
            ExpressionKind::ForTuple(node) => self.for_tuple(node, locals),
            ExpressionKind::ForObject(node) => self.for_object(node, locals),
        }
    }

    /// An unknown value that depends on the whole of each operand.
    pub(super) fn operation(&self, name: &str, operands: &[Residual]) -> Residual {
        let digests = operands.iter().map(|operand| self.digester.digest(operand));
        Residual::unknown(Pending::new(name, digests))
    }

    fn traversal(&mut self, traversal: &Arc<Traversal>, locals: Locals<'_>) -> Residual {
        if let Lookup::Local(value, _) = locals.find(&traversal.root) {
            return follow(self.bound_name(&traversal.root, value.clone()), &traversal.steps);
        }
        let reference =
            if self.template_depth == 0 { self.scope.parse(traversal).ok() } else { None };
        let value = reference.as_ref().and_then(|reference| self.scope.value(reference).ok());
        match reference.zip(value) {
            Some((reference, value)) => {
                let pending = self.scope.pending(&reference);
                follow(Residual { value, pending }, reference.remaining())
            }
            None => self.operation(&traversal.to_string(), &[]),
        }
    }

    fn bound_name(&self, name: &str, value: Value) -> Residual {
        let binding = self.bound.iter().rfind(|(bound, _)| **bound == *name);
        let pending = binding.map_or(Pending::NOTHING, |(_, pending)| pending.clone());
        Residual { value, pending }
    }

    fn conditional(&mut self, operands: [&Expression; 3], locals: Locals<'_>) -> Residual {
        let [condition, then, otherwise] = operands;
        let condition = self.reduce(condition, locals);
        match condition.value.as_bool() {
            Some(holds) => self.reduce(if holds { then } else { otherwise }, locals),
            None => {
                let [then, otherwise] = [then, otherwise].map(|branch| self.reduce(branch, locals));
                self.operation("if", &[condition, then, otherwise])
            }
        }
    }

    fn template(&mut self, parts: &[TemplatePart], locals: Locals<'_>) -> Residual {
        let parts: Vec<_> = parts
            .iter()
            .map(|part| match part {
                TemplatePart::Literal { text, .. } => {
                    Residual::known(Value::shared_string(text.clone()))
                }
                TemplatePart::Interpolation(inner) => self.reduce(inner, locals),
                TemplatePart::If(node) => {
                    self.conditional([&node.condition, &node.then, &node.otherwise], locals)
                }
                TemplatePart::For(node) => self.template_for(node, locals),
            })
            .collect();
        self.operation("template", &parts)
    }

    fn object(&mut self, items: &[ObjectItem], locals: Locals<'_>) -> Residual {
        let pairs: Vec<_> = items
            .iter()
            .map(|item| {
                let key = match item.key.literal_name() {
                    Some(name) => Residual::known(Value::string(name)),
                    None => self.reduce(&item.key.expression, locals),
                };
                [key, self.reduce(&item.value, locals)]
            })
            .collect();
        let entries = pairs.iter().map(|[key, value]| Some((key_name(&key.value)?, value.clone())));
        match entries.collect::<Option<BTreeMap<_, _>>>() {
            Some(members) => Residual::object(members),
            None => self.operation("object", pairs.as_flattened()),
        }
    }
}

fn follow(start: Residual, steps: &[TraversalStep]) -> Residual {
    steps.iter().fold(start, |at, step| at.member(&step_name(step).unwrap_or_default()))
}

/// Identifies the expressions that may be costly. Clones of an expression have the same address.
fn node_address(expression: &Expression) -> Option<usize> {
    Some(match &expression.kind {
        ExpressionKind::ScopeTraversal(node) => Arc::as_ptr(node).addr(),
        ExpressionKind::Splat(node) => Arc::as_ptr(node).addr(),
        ExpressionKind::Conditional(node) => Arc::as_ptr(node).addr(),
        ExpressionKind::FunctionCall(node) => Arc::as_ptr(node).addr(),
        ExpressionKind::ForTuple(node) => Arc::as_ptr(node).addr(),
        ExpressionKind::ForObject(node) => Arc::as_ptr(node).addr(),
        ExpressionKind::Tuple(items) => Arc::as_ptr(items).addr(),
        ExpressionKind::Object(items) => Arc::as_ptr(items).addr(),
        _ => return None,
    })
}
