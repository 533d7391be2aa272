//! Decodes the nested blocks of a body.

use std::collections::BTreeMap;
use std::sync::Arc;

use values::convert::{convert, unify};
use values::schema::{NestedBlock, Nesting};
use values::{Type, Value};

use super::{DynamicContext, dynamic};
use crate::diagnostics::Diagnostic;
use crate::evaluate::Evaluator;
use crate::source::Span;
use crate::syntax::ast::Body;
use crate::syntax::quote;

pub(super) fn value(
    evaluator: &mut Evaluator<'_>,
    body: &Body,
    name: &str,
    schema: &NestedBlock,
    context: DynamicContext<'_>,
) -> Value {
    match schema.nesting {
        Nesting::Single | Nesting::Group => single(evaluator, body, name, schema, context),
        Nesting::List | Nesting::Set => sequence(evaluator, body, name, schema, context),
        Nesting::Map => keyed(evaluator, body, name, schema, context),
    }
}

/// The value of blocks whose number is unknown. Decoding stops at the first such block, so this
/// logs the reads of all.
fn postponed(
    evaluator: &mut Evaluator<'_>,
    body: &Body,
    name: &str,
    schema: &NestedBlock,
    context: DynamicContext<'_>,
) -> Value {
    let labels = usize::from(schema.nesting == Nesting::Map);
    evaluator.log_postponed_with(|trial| {
        dynamic::for_each_instance(trial, body, name, labels, context, &mut |trial, instance| {
            super::block(trial, instance.body, &schema.block, instance.context);
            true
        });
    });
    Value::unknown(schema.implied_type())
}

fn single(
    evaluator: &mut Evaluator<'_>,
    body: &Body,
    name: &str,
    schema: &NestedBlock,
    context: DynamicContext<'_>,
) -> Value {
    let mut first_block: Option<(Value, Span)> = None;
    dynamic::for_each_instance(evaluator, body, name, 0, context, &mut |evaluator, instance| {
        let Some((_, first)) = &first_block else {
            let value = super::block(evaluator, instance.body, &schema.block, instance.context);
            first_block = Some((value, instance.header));
            return true;
        };
        let first = evaluator
            .scope
            .map_or_else(String::new, |scope| scope.sources().range(*first).to_string());
        evaluator.diagnostics.push(
            Diagnostic::error(
                format!("Duplicate {name} block"),
                format!(
                    "Only one block of type {name:?} is allowed. Previous definition was at {first}."
                ),
            )
            .at(instance.header),
        );
        false
    });
    if let Some((value, _)) = first_block {
        return value;
    }
    if schema.min_items == 1 {
        evaluator.diagnostics.push(
            Diagnostic::error(
                format!("Missing {name} block"),
                format!("A block of type {name:?} is required here."),
            )
            .at(body.missing_item_span()),
        );
    }
    schema.empty_value()
}

fn sequence(
    evaluator: &mut Evaluator<'_>,
    body: &Body,
    name: &str,
    schema: &NestedBlock,
    context: DynamicContext<'_>,
) -> Value {
    let mut items = Vec::new();
    let mut starts = Vec::new();
    let mut unknown = false;
    dynamic::for_each_instance(evaluator, body, name, 0, context, &mut |evaluator, instance| {
        let value = super::block(evaluator, instance.body, &schema.block, instance.context);
        unknown |= instance.context.unknown;
        items.push(value.with_marks(instance.context.block_marks()));
        starts.push(instance.body.missing_item_span());
        !unknown
    });
    if unknown {
        return postponed(evaluator, body, name, schema, context);
    }
    let count = u64::try_from(items.len()).unwrap_or(u64::MAX);
    let too_many = usize::try_from(schema.max_items)
        .ok()
        .filter(|max| *max > 0)
        .and_then(|max| starts.get(max));
    if count < schema.min_items {
        evaluator.diagnostics.push(
            Diagnostic::error(
                format!("Insufficient {name} blocks"),
                format!("At least {} {name:?} blocks are required.", schema.min_items),
            )
            .at(body.missing_item_span()),
        );
    } else if let Some(start) = too_many {
        evaluator.diagnostics.push(
            Diagnostic::error(
                format!("Too many {name} blocks"),
                format!("No more than {} {name:?} blocks are allowed", schema.max_items),
            )
            .at(*start),
        );
    }
    if items.is_empty() {
        return schema.empty_value();
    }
    let element = schema.block.implied_type();
    match (schema.nesting, element.has_dynamic()) {
        (Nesting::List, false) => Value::list(element, items),
        (Nesting::List, true) => Value::tuple(items),
        (_, false) => Value::set(element, items),
        (_, true) => set_of_one_type(evaluator, items, name, starts.first().copied()),
    }
}

/// Builds a set of blocks whose schema has a dynamic type. The elements must still convert to one
/// common type.
fn set_of_one_type(
    evaluator: &mut Evaluator<'_>,
    items: Vec<Value>,
    name: &str,
    start: Option<Span>,
) -> Value {
    let types: Vec<Type> = items.iter().map(Value::ty).collect();
    let together = unify(&types).and_then(|ty| {
        let items = items.iter().map(|item| convert(item, &ty)).collect::<Result<_, _>>().ok()?;
        Some(Value::set(ty, items))
    });
    together.unwrap_or_else(|| {
        let mut error = Diagnostic::error(
            format!("Unconsistent argument types in {name} blocks"),
            "Corresponding attributes in all blocks of this type must be the same.",
        );
        error.subject = start;
        evaluator.diagnostics.push(error);
        Value::dynamic()
    })
}

fn keyed(
    evaluator: &mut Evaluator<'_>,
    body: &Body,
    name: &str,
    schema: &NestedBlock,
    context: DynamicContext<'_>,
) -> Value {
    let mut items: BTreeMap<Arc<str>, Value> = BTreeMap::new();
    let mut unknown = false;
    dynamic::for_each_instance(evaluator, body, name, 1, context, &mut |evaluator, instance| {
        if instance.context.unknown {
            unknown = true;
            return false;
        }
        let Some(key) = instance.labels.first() else { return true };
        let value = super::block(evaluator, instance.body, &schema.block, instance.context)
            .with_marks(instance.context.block_marks());
        if items.contains_key(key) {
            let label = quote(key);
            evaluator.diagnostics.push(
                Diagnostic::error(
                    format!("Duplicate {name} block"),
                    format!(
                        "A block for {name} {label} was already defined. The {name} labels must be unique."
                    ),
                )
                .at(instance.header),
            );
        } else {
            items.insert(key.clone(), value);
        }
        true
    });
    if unknown {
        return postponed(evaluator, body, name, schema, context);
    }
    if items.is_empty() {
        return schema.empty_value();
    }
    let element = schema.block.implied_type();
    if element.has_dynamic() { Value::object(items) } else { Value::map(element, items) }
}
