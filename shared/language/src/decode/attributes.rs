//! Decodes the attributes of a body.

use std::sync::Arc;

use values::convert::convert;
use values::schema::{Attribute, AttributeType, Block, NestedAttributes, Nesting};
use values::{ObjectType, Type, Value};

use super::{DynamicContext, dynamic};
use crate::diagnostics::Diagnostic;
use crate::evaluate::Evaluator;
use crate::syntax::ast::Body;

pub(super) fn value(
    evaluator: &mut Evaluator<'_>,
    body: &Body,
    name: &str,
    schema: &Attribute,
    context: DynamicContext<'_>,
) -> Value {
    let Some(attribute) = body.attribute(name) else {
        return Value::null(schema.implied_type());
    };
    let expression = &attribute.expression;
    if context.is_generated()
        && (!context.unknown || evaluator.scope.is_some_and(|scope| scope.checks_unknown_blocks()))
    {
        evaluator.check_generated(expression, context.locals);
    }
    let start = evaluator.checkpoint();
    if context.unknown {
        evaluator.log_postponed([expression], context.locals);
    }
    let value = if context.unknown || !evaluator.refused.is_empty() {
        Value::dynamic()
    } else {
        evaluator.evaluate(expression, context.locals)
    };
    if holds_secrets(schema) {
        evaluator.sensitive_since(start);
    }
    if evaluator.refuse_withheld_part(&value, expression, context.locals) {
        return Value::unknown(schema.implied_type());
    }
    let value = value.with_marks(context.marks);
    let converted = match &schema.ty {
        AttributeType::Plain(ty) => convert(&value, ty),
        AttributeType::Nested(nested) => convert(&value, &constraint(nested)),
    };
    converted.unwrap_or_else(|error| {
        evaluator.fail(
            Diagnostic::error(
                "Incorrect attribute value type",
                format!("Inappropriate value for attribute {name:?}: {error}."),
            )
            .at(expression.span)
            .within(attribute.name_span.to(expression.span)),
            expression,
            context.locals,
        );
        Value::unknown(schema.implied_type())
    })
}

/// Whether plans hide the attribute, or a part of it.
fn holds_secrets(attribute: &Attribute) -> bool {
    attribute.sensitive
        || attribute.write_only
        || match &attribute.ty {
            AttributeType::Nested(nested) => nested.attributes.values().any(holds_secrets),
            AttributeType::Plain(_) => false,
        }
}

/// The type that a nested attribute is converted to. Its optional and computed attributes may be
/// absent.
fn constraint(nested: &NestedAttributes) -> Type {
    let attributes = nested.attributes.iter().map(|(name, attribute)| {
        let ty = match &attribute.ty {
            AttributeType::Plain(ty) => ty.clone(),
            AttributeType::Nested(inner) => constraint(inner),
        };
        (name.clone(), ty)
    });
    let optional = nested
        .attributes
        .iter()
        .filter(|(_, attribute)| attribute.optional || attribute.computed)
        .map(|(name, _)| name.clone());
    let object = Type::Object(Arc::new(ObjectType {
        attributes: attributes.collect(),
        optional: optional.collect(),
    }));
    match nested.nesting {
        Nesting::Single | Nesting::Group => object,
        Nesting::List => Type::list(object),
        Nesting::Set => Type::set(object),
        Nesting::Map => Type::map(object),
    }
}

/// Decodes a list or set of objects that the schema declares as an attribute but the body writes as
/// blocks.
pub(super) fn from_blocks(
    evaluator: &mut Evaluator<'_>,
    body: &Body,
    name: &str,
    schema: &Attribute,
    context: DynamicContext<'_>,
) -> Value {
    let AttributeType::Plain(ty) = &schema.ty else {
        return Value::null(schema.implied_type());
    };
    let element = ty.element().cloned().unwrap_or(Type::Dynamic);
    let mut items = Vec::new();
    let mut nested = None;
    dynamic::for_each_instance(evaluator, body, name, 0, context, &mut |evaluator, instance| {
        let nested = nested.get_or_insert_with(|| element_schema(&element));
        items.push(super::block(evaluator, instance.body, nested, instance.context));
        true
    });
    if items.is_empty() {
        return Value::null(ty.without_optional());
    }
    let list = Value::list(element.without_optional(), items).with_marks(context.marks);
    convert(&list, ty).unwrap_or_else(|_| Value::unknown(ty.without_optional()))
}

/// A schema for blocks that represent objects of the type `element`. All attributes are optional,
/// because a type does not say which are required.
pub(super) fn element_schema(element: &Type) -> Block {
    let attributes = element.attributes().into_iter().flatten();
    Block {
        attributes: attributes
            .map(|(name, ty)| (name.clone(), Attribute::plain(ty.clone()).optional()))
            .collect(),
        ..Block::default()
    }
}
