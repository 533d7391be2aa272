//! Iterates over the blocks of one type in a body, both literal ones and those that `dynamic`
//! generates.

use std::sync::Arc;

use values::convert::convert;
use values::{Kind, Type, Value};

use super::{DynamicContext, content};
use crate::diagnostics::Diagnostic;
use crate::evaluate::{Binding, Evaluator, Frame, Locals, elements};
use crate::source::Span;
use crate::syntax::ast::{Block, Body, Expression, ExpressionKind};

/// A literal or generated block.
pub(super) struct Instance<'i> {
    pub(super) body: &'i Body,
    pub(super) context: DynamicContext<'i>,
    pub(super) labels: Vec<Arc<str>>,
    /// The span of the block's header, or of the `dynamic` block that generated it.
    pub(super) header: Span,
}

/// Calls `visit` with every block of a type, in order, until it returns false.
pub(super) fn for_each_instance<'a>(
    evaluator: &mut Evaluator<'a>,
    body: &Body,
    name: &str,
    labels: usize,
    context: DynamicContext<'_>,
    visit: &mut dyn FnMut(&mut Evaluator<'a>, Instance<'_>) -> bool,
) {
    for block in &body.blocks {
        if &*block.type_name == name {
            if !content::has_labels(block, labels) {
                continue;
            }
            let instance = Instance {
                body: &block.body,
                context: DynamicContext { marks: context.inner_marks(), ..context },
                labels: block.labels.iter().map(|label| label.text.clone()).collect(),
                header: block.header_span(),
            };
            if !visit(evaluator, instance) {
                return;
            }
        } else if generates(block, name)
            && !for_each_generated(evaluator, block, name, labels, context, visit)
        {
            return;
        }
    }
}

/// Whether `block` is a `dynamic` block that generates blocks of the type `name`.
pub(super) fn generates(block: &Block, name: &str) -> bool {
    &*block.type_name == "dynamic"
        && block.labels.len() == 1
        && block.labels.first().is_some_and(|label| &*label.text == name)
}

fn for_each_generated<'a>(
    evaluator: &mut Evaluator<'a>,
    block: &Block,
    name: &str,
    labels: usize,
    context: DynamicContext<'_>,
    visit: &mut dyn FnMut(&mut Evaluator<'a>, Instance<'_>) -> bool,
) -> bool {
    let start = evaluator.checkpoint();
    let Some(generator) = Generator::read(evaluator, block, name, labels, context) else {
        return true;
    };
    let bound = evaluator.checkpoint();
    let marks = generator.collection.marks();
    let (elements, unknown) = match elements(&generator.collection) {
        Some(elements) => (elements, context.unknown),
        None => (vec![(Value::dynamic(), Value::dynamic())], true),
    };
    for (key, value) in elements {
        let value = Value::object([("key", key), ("value", value)])
            .with_marks(marks.intersection(values::Marks::CONCEALED));
        let binding = Binding::Iterator { name: generator.iterator, value };
        let frame = Frame::new(binding, context.locals);
        let locals = Locals::Within(&frame);
        let Some(labels) = generator.labels(evaluator, locals) else { continue };
        let context = DynamicContext {
            locals,
            unknown,
            marks: marks | context.inner_marks(),
            root: context.root,
        };
        let instance =
            Instance { body: generator.content, context, labels, header: block.header_span() };
        if !visit(evaluator, instance) {
            return false;
        }
    }
    evaluator.end_binding(start, bound);
    true
}

/// A validated `dynamic` block, with its `for_each` evaluated.
struct Generator<'b> {
    collection: Value,
    iterator: &'b str,
    labels: &'b [Expression],
    content: &'b Body,
}

/// The name of a `dynamic` block's iterator, or `None` if its `iterator` argument is not a single
/// name.
pub(super) fn iterator<'b>(block: &'b Block, name: &'b str) -> Option<&'b str> {
    match block.body.attribute("iterator") {
        None => Some(name),
        Some(attribute) => attribute.expression.as_keyword(),
    }
}

impl<'b> Generator<'b> {
    fn read(
        evaluator: &mut Evaluator<'_>,
        block: &'b Block,
        name: &'b str,
        labels: usize,
        context: DynamicContext<'_>,
    ) -> Option<Generator<'b>> {
        let for_each = Self::check(evaluator, block, labels)?;
        let Some(iterator) = iterator(block, name) else {
            let span = block.body.attribute("iterator").map(|argument| argument.expression.span);
            let is_traversal = block
                .body
                .attribute("iterator")
                .is_some_and(|argument| argument.expression.as_traversal().is_some());
            let mut error = if is_traversal {
                Diagnostic::error(
                    "Invalid dynamic iterator name",
                    "Dynamic iterator must be a single variable name.",
                )
            } else {
                Diagnostic::error(
                    "Invalid expression",
                    "A single static variable reference is required: only attribute access and indexing with constant keys. No calculations, function calls, template expressions, etc are allowed here.",
                )
            };
            error.subject = span;
            evaluator.diagnostics.push(error);
            return None;
        };
        let collection = Self::collection(evaluator, for_each, context.locals)?;
        let labels = Self::label_expressions(evaluator, block, name, labels)?;
        let mut contents = block.body.blocks.iter().filter(|block| &*block.type_name == "content");
        let Some(content) = contents.next() else {
            evaluator.diagnostics.push(
                Diagnostic::error(
                    "Missing dynamic content block",
                    "A dynamic block must have a nested block of type \"content\" to describe the body of each generated block.",
                )
                .at(block.body.missing_item_span()),
            );
            return None;
        };
        if let Some(extra) = contents.next() {
            evaluator.diagnostics.push(
                Diagnostic::error(
                    "Extraneous dynamic content block",
                    "Only one nested content block is allowed for each dynamic block.",
                )
                .at(extra.header_span()),
            );
            return None;
        }
        Some(Generator { collection, iterator, labels, content: &content.body })
    }

    /// Checks the arguments and nested blocks of a `dynamic` block. Returns its `for_each`
    /// expression if they are valid.
    fn check(
        evaluator: &mut Evaluator<'_>,
        block: &'b Block,
        labels: usize,
    ) -> Option<&'b Expression> {
        let start = evaluator.diagnostics.len();
        let for_each = block.body.attribute("for_each");
        let required: &[&str] = if labels > 0 { &["for_each", "labels"] } else { &["for_each"] };
        for name in required {
            if block.body.attribute(name).is_none() {
                let detail =
                    format!("The argument {name:?} is required, but no definition was found.");
                evaluator.diagnostics.push(
                    Diagnostic::error("Missing required argument", detail)
                        .at(block.body.missing_item_span()),
                );
            }
        }
        for attribute in &block.body.attributes {
            let allowed = match &*attribute.name {
                "for_each" | "iterator" => true,
                "labels" => labels > 0,
                _ => false,
            };
            if !allowed {
                let detail =
                    format!("An argument named {:?} is not expected here.", attribute.name);
                evaluator.diagnostics.push(
                    Diagnostic::error("Unsupported argument", detail).at(attribute.name_span),
                );
            }
        }
        for nested in &block.body.blocks {
            if &*nested.type_name != "content" {
                let detail =
                    format!("Blocks of type {:?} are not expected here.", nested.type_name);
                evaluator
                    .diagnostics
                    .push(Diagnostic::error("Unsupported block type", detail).at(nested.type_span));
            }
        }
        if evaluator.has_failed_since(start) {
            return None;
        }
        for_each.map(|argument| &argument.expression)
    }

    fn collection(
        evaluator: &mut Evaluator<'_>,
        for_each: &Expression,
        locals: Locals<'_>,
    ) -> Option<Value> {
        let start = evaluator.diagnostics.len();
        let collection = evaluator.evaluate(for_each, locals);
        if evaluator.has_failed_since(start) {
            return None;
        }
        let ty = collection.ty();
        let detail = if ty.is_primitive() {
            format!(
                "Cannot use a {} value in for_each. An iterable collection is required.",
                ty.friendly_name()
            )
        } else if collection.is_null() {
            "Cannot use a null value in for_each.".into()
        } else {
            return Some(collection);
        };
        let error = Diagnostic::error("Invalid dynamic for_each value", detail).at(for_each.span);
        evaluator.fail(error, for_each, locals);
        None
    }

    fn label_expressions(
        evaluator: &mut Evaluator<'_>,
        block: &'b Block,
        name: &str,
        count: usize,
    ) -> Option<&'b [Expression]> {
        let Some(attribute) = block.body.attribute("labels") else { return Some(&[]) };
        let ExpressionKind::Tuple(labels) = &attribute.expression.kind else {
            evaluator.diagnostics.push(
                Diagnostic::error("Invalid expression", "A static list expression is required.")
                    .at(attribute.expression.span),
            );
            return None;
        };
        let summary = match labels.len().cmp(&count) {
            std::cmp::Ordering::Equal => return Some(labels),
            std::cmp::Ordering::Greater => "Extraneous dynamic block label",
            std::cmp::Ordering::Less => "Insufficient dynamic block labels",
        };
        let subject = labels.get(count).map_or(attribute.expression.span, |extra| extra.span);
        evaluator.diagnostics.push(
            Diagnostic::error(
                summary,
                format!("Blocks of type {name:?} require {count} label(s)."),
            )
            .at(subject),
        );
        None
    }

    fn labels(&self, evaluator: &mut Evaluator<'_>, locals: Locals<'_>) -> Option<Vec<Arc<str>>> {
        self.labels.iter().map(|label| Self::label(evaluator, label, locals)).collect()
    }

    fn label(
        evaluator: &mut Evaluator<'_>,
        label: &Expression,
        locals: Locals<'_>,
    ) -> Option<Arc<str>> {
        let start = evaluator.diagnostics.len();
        let value = evaluator.evaluate(label, locals);
        if evaluator.has_failed_since(start) {
            return None;
        }
        let detail = match convert(&value, &Type::String) {
            Err(error) => format!("Cannot use this value as a dynamic block label: {error}."),
            Ok(value) if value.is_null() => {
                "Cannot use a null value as a dynamic block label.".into()
            }
            Ok(value) if !value.is_known() => {
                "This value is not yet known. Dynamic block labels must be immediately-known values."
                    .into()
            }
            Ok(value) if value.marks().is_sensitive() || value.marks().is_ephemeral() => {
                "This value has dynamic marks that make it unsuitable for use as a block label."
                    .into()
            }
            Ok(value) => match value.kind() {
                Kind::String(text) => return Some(text.clone()),
                _ => return None,
            },
        };
        let error = Diagnostic::error("Invalid dynamic block label", detail).at(label.span);
        evaluator.fail(error, label, locals);
        None
    }
}
