//! Reduces `for` expressions and splats to residuals (see the parent module). The body of a loop
//! over an unknown collection is reduced once, with a placeholder for the element.

use std::collections::BTreeMap;
use std::sync::Arc;

use values::{Kind, Value};

use super::reducer::SPLAT_ITEM;
use super::{Reducer, Residual, key_name, position};
use crate::evaluate::{Binding, Frame, Locals, elements};
use crate::syntax::ast::{Expression, ForObject, ForTuple, Splat, TemplateFor};

/// The variables, the collection and the `if` clause of a loop.
struct Head<'e> {
    key: Option<&'e Arc<str>>,
    value: &'e Arc<str>,
    collection: &'e Expression,
    condition: Option<&'e Expression>,
}

/// The results of a loop's body, and the unknown values that decide which of them the loop will
/// produce.
struct Iterations<const N: usize> {
    results: Vec<[Residual; N]>,
    undecided: Vec<Residual>,
}

impl Reducer<'_> {
    /// The keys and elements of a collection. An unknown collection gives one placeholder pair that
    /// represents all its elements.
    pub(super) fn elements(&self, collection: &Residual) -> Vec<[Residual; 2]> {
        let Some(entries) = elements(&collection.value) else {
            let operand = std::slice::from_ref(collection);
            return vec![[self.operation("key", operand), self.operation("element", operand)]];
        };
        let is_set = matches!(collection.value.kind(), Kind::Set(..));
        let pair = |(at, (key, _)): (usize, (Value, Value))| {
            if is_set {
                let element = collection.member(&position(at));
                return [element.clone(), element];
            }
            let name = key_name(&key).unwrap_or_else(|| position(at));
            [Residual::known(key), collection.member(&name)]
        };
        entries.into_iter().enumerate().map(pair).collect()
    }

    fn iterate<const N: usize>(
        &mut self,
        head: &Head<'_>,
        body: [&Expression; N],
        locals: Locals<'_>,
    ) -> Iterations<N> {
        let collection = self.reduce(head.collection, locals);
        let mut results = Vec::new();
        let mut undecided = Vec::new();
        let outer = self.bound.len();
        for [key, element] in self.elements(&collection) {
            self.bound.extend(head.key.map(|name| (name.clone(), key.pending)));
            self.bound.push((head.value.clone(), element.pending));
            let key = head.key.map(|name| (&**name, key.value));
            let binding =
                Binding::For { key, name: head.value, value: element.value, origin: None };
            let frame = Frame::new(binding, locals);
            let inner = Locals::Within(&frame);
            let condition = head.condition.map(|condition| self.reduce(condition, inner));
            let holds =
                condition.as_ref().map_or(Some(true), |condition| condition.value.as_bool());
            if holds.is_none()
                && let Some(condition) = condition
            {
                undecided.extend([Residual::known(Value::number(results.len())), condition]);
            }
            if holds != Some(false) {
                results.push(body.map(|part| self.reduce(part, inner)));
            }
            self.bound.truncate(outer);
        }
        if elements(&collection.value).is_none() {
            undecided.push(collection);
        }
        Iterations { results, undecided }
    }

    fn undecided_loop<const N: usize>(&self, name: &str, iterations: Iterations<N>) -> Residual {
        let results = Residual::tuple(iterations.results.into_flattened());
        self.operation(name, &[results, Residual::tuple(iterations.undecided)])
    }

    pub(super) fn for_tuple(&mut self, node: &ForTuple, locals: Locals<'_>) -> Residual {
        let head = Head {
            key: node.key_variable.as_ref(),
            value: &node.value_variable,
            collection: &node.collection,
            condition: node.condition.as_ref(),
        };
        let iterations = self.iterate(&head, [&node.value], locals);
        if iterations.undecided.is_empty() {
            Residual::tuple(iterations.results.into_flattened())
        } else {
            self.undecided_loop("for tuple", iterations)
        }
    }

    pub(super) fn for_object(&mut self, node: &ForObject, locals: Locals<'_>) -> Residual {
        let head = Head {
            key: node.key_variable.as_ref(),
            value: &node.value_variable,
            collection: &node.collection,
            condition: node.condition.as_ref(),
        };
        let iterations = self.iterate(&head, [&node.key, &node.value], locals);
        let names = iterations.results.iter().map(|[key, _]| key_name(&key.value));
        let names: Option<Vec<_>> =
            if iterations.undecided.is_empty() { names.collect() } else { None };
        let Some(names) = names else {
            let operation = if node.grouping { "for groups" } else { "for object" };
            return self.undecided_loop(operation, iterations);
        };
        let members = names.into_iter().zip(iterations.results.into_iter().map(|[_, value]| value));
        if !node.grouping {
            return Residual::object(members.collect());
        }
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for (name, value) in members {
            groups.entry(name).or_default().push(value);
        }
        let tuples = groups.into_iter().map(|(name, group)| (name, Residual::tuple(group)));
        Residual::object(tuples.collect())
    }

    pub(super) fn template_for(&mut self, node: &TemplateFor, locals: Locals<'_>) -> Residual {
        let head = Head {
            key: node.key_variable.as_ref(),
            value: &node.value_variable,
            collection: &node.collection,
            condition: None,
        };
        let iterations = self.iterate(&head, [&node.body], locals);
        self.undecided_loop("for text", iterations)
    }

    pub(super) fn splat(&mut self, node: &Splat, locals: Locals<'_>) -> Residual {
        let source = self.reduce(&node.source, locals);
        let is_known = source.value.is_known();
        let items = if is_known && source.value.as_slice().is_none() {
            vec![source]
        } else {
            self.elements(&source).into_iter().map(|[_, item]| item).collect()
        };
        let results: Vec<_> = items
            .into_iter()
            .map(|item| {
                self.bound.push((SPLAT_ITEM.into(), item.pending));
                let frame = Frame::new(Binding::Item(item.value, None), locals);
                let result = self.reduce(&node.each, Locals::Within(&frame));
                self.bound.pop();
                result
            })
            .collect();
        if is_known { Residual::tuple(results) } else { self.operation("splat", &results) }
    }
}
