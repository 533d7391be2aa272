//! Converts values back to expressions, so that evaluated values can be put into a configuration.

use std::sync::Arc;

use values::{Kind, Value};

use crate::source::Span;
use crate::syntax::ast::{
    Expression, ExpressionKind, Literal, ObjectItem, ObjectKey, Template, TemplatePart, with_stack,
};

/// A literal expression for a value, located at `span`. Lists and sets become tuples, and maps
/// become objects. Returns `None` if the value is not wholly known.
pub(in crate::module) fn written(value: &Value, span: Span) -> Option<Expression> {
    let kind = with_stack(|| kind(value, span))?;
    Some(Expression { kind, span })
}

fn kind(value: &Value, span: Span) -> Option<ExpressionKind> {
    Some(match value.kind() {
        Kind::Null(_) => ExpressionKind::Literal(Literal::Null),
        Kind::Bool(value) => ExpressionKind::Literal(Literal::Bool(*value)),
        Kind::Number(number) => ExpressionKind::Literal(Literal::Number(number.to_string().into())),
        Kind::String(text) => text_kind(text.clone(), span),
        Kind::Unknown(..) => return None,
        _ => match (value.as_map(), value.as_slice()) {
            (Some(map), _) => {
                let mut items = Vec::new();
                for (name, value) in map {
                    let key = Expression { kind: text_kind(name.clone(), span), span };
                    let key = ObjectKey { expression: key, force_expression: false };
                    items.push(ObjectItem { key, value: written(value, span)? });
                }
                ExpressionKind::Object(items.into())
            }
            (None, Some(elements)) => {
                let items = elements.iter().map(|element| written(element, span));
                ExpressionKind::Tuple(items.collect::<Option<_>>()?)
            }
            (None, None) => return None,
        },
    })
}

fn text_kind(text: Arc<str>, span: Span) -> ExpressionKind {
    let parts = [TemplatePart::Literal { text, span }];
    ExpressionKind::Template(Template { parts: Arc::new(parts) })
}
