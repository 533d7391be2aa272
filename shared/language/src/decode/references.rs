//! Finds the references in a body. Arguments and blocks that the schema lacks are skipped.

use std::sync::Arc;

use values::schema::{AttributeType, Block};

use super::attributes::element_schema;
use super::content::Forms;
use super::{dynamic, interpreted};
use crate::diagnostics::Diagnostic;
use crate::reference::{Bound, Reference, Visit, visit_traversals};
use crate::syntax::ast::{self, Body, Expression, Traversal, with_stack};

/// Every reference in a body, including those in `dynamic` blocks. Uses of their iterators are left
/// out.
pub fn references_in_body(body: &Body, schema: &Block) -> Vec<Result<Reference, Box<Diagnostic>>> {
    traversals_in_body(body, schema).iter().map(Reference::parse).collect()
}

/// Every traversal in a body, including those in `dynamic` blocks. Uses of their iterators are left
/// out.
pub fn traversals_in_body(body: &Body, schema: &Block) -> Vec<Arc<Traversal>> {
    traversals(body, schema, Generated::Included)
}

/// Whether to include the arguments in the `content` of `dynamic` blocks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Generated {
    Included,
    Skipped,
}

pub(super) fn traversals(body: &Body, schema: &Block, generated: Generated) -> Vec<Arc<Traversal>> {
    let mut collected = Vec::new();
    walk(&interpreted(body, schema), schema, generated, None, &mut collected);
    collected
}

fn walk(
    body: &Body,
    schema: &Block,
    generated: Generated,
    bound: Option<&Bound<'_>>,
    collected: &mut Vec<Arc<Traversal>>,
) {
    let counts = bound.is_none() || generated == Generated::Included;
    for attribute in &body.attributes {
        if counts && schema.attributes.contains_key(&attribute.name) {
            expression(&attribute.expression, bound, collected);
        }
    }
    if body.blocks.is_empty() {
        return;
    }
    let forms = Forms::from_body(body, schema);
    for block in &body.blocks {
        let name = match (&*block.type_name, block.labels.as_slice()) {
            ("dynamic", [label]) => &label.text,
            _ => &block.type_name,
        };
        let as_attribute;
        let nested = match (schema.blocks.get(name), schema.attributes.get(name)) {
            (Some(nested), _) => &nested.block,
            (None, Some(attribute)) if forms.as_blocks(name) => {
                let AttributeType::Plain(ty) = &attribute.ty else { continue };
                let Some(element) = ty.element() else { continue };
                as_attribute = element_schema(element);
                &as_attribute
            }
            _ => continue,
        };
        with_stack(|| {
            if dynamic::generates(block, name) {
                generator(block, name, nested, generated, bound, collected)
            } else {
                walk(&block.body, nested, generated, bound, collected)
            }
        });
    }
}

fn generator(
    block: &ast::Block,
    name: &str,
    schema: &Block,
    generated: Generated,
    bound: Option<&Bound<'_>>,
    collected: &mut Vec<Arc<Traversal>>,
) {
    if let Some(for_each) = block.body.attribute("for_each") {
        expression(&for_each.expression, bound, collected);
    }
    let iterator = dynamic::iterator(block, name).unwrap_or(name);
    let inner = Bound::new(None, iterator, bound);
    if let Some(labels) = block.body.attribute("labels") {
        expression(&labels.expression, Some(&inner), collected);
    }
    for content in &block.body.blocks {
        if &*content.type_name == "content" {
            walk(&content.body, schema, generated, Some(&inner), collected);
        }
    }
}

fn expression(
    expression: &Expression,
    bound: Option<&Bound<'_>>,
    collected: &mut Vec<Arc<Traversal>>,
) {
    visit_traversals(expression, bound, &mut |visit| {
        if let Visit::Traversal(traversal) = visit {
            collected.push(traversal.clone());
        }
    });
}
