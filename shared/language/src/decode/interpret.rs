//! Uses a schema to decide which properties of a JSON body are arguments and which are blocks.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;

use values::schema::{AttributeType, Block, Nesting};

use super::attributes::element_schema;
use crate::diagnostics::Diagnostics;
use crate::source::Sources;
use crate::syntax::ast::{self, Attribute, Body, Composition, Syntax, with_stack};
use crate::syntax::json::{duplicate_argument, extraneous_property, unpack};

/// Splits the properties of a JSON body into arguments and blocks at every level, as in the native
/// syntax. Properties that do not fit the schema are left out.
pub fn interpreted<'b>(body: &'b Body, schema: &Block) -> Cow<'b, Body> {
    interpret(body, schema, &Sources::new(), &mut SchemaErrors::default())
}

/// Errors for JSON properties that do not fit the schema.
#[derive(Default)]
pub(super) struct SchemaErrors {
    /// Properties that are duplicated or have the wrong shape for their name.
    pub(super) malformed: Diagnostics,
    /// Properties whose names are not in the schema.
    pub(super) extraneous: Diagnostics,
}

/// Like [`interpreted`], but adds an error to `schema_errors` for each property that does not fit.
pub(super) fn interpret<'b>(
    body: &'b Body,
    schema: &Block,
    sources: &Sources,
    schema_errors: &mut SchemaErrors,
) -> Cow<'b, Body> {
    let json = |attribute: &Attribute| attribute.syntax == Syntax::Json;
    if body.attributes.iter().any(json) {
        Cow::Owned(Interpreter { sources, schema_errors }.body(body, schema))
    } else {
        Cow::Borrowed(body)
    }
}

struct Interpreter<'i> {
    sources: &'i Sources,
    schema_errors: &'i mut SchemaErrors,
}

impl Interpreter<'_> {
    fn body(&mut self, body: &Body, schema: &Block) -> Body {
        let mut attributes: Vec<Attribute> = Vec::new();
        let mut blocks: Vec<ast::Block> = Vec::new();
        for attribute in &body.attributes {
            let name = &attribute.name;
            if attribute.syntax == Syntax::Native {
                attributes.push(attribute.clone());
            } else if schema.attributes.contains_key(name) {
                self.argument(attribute, &mut attributes);
            } else if let Some(nested) = schema.blocks.get(name) {
                let labels: &[&str] = if nested.nesting == Nesting::Map { &["key"] } else { &[] };
                let unpacked = unpack(attribute, labels, &mut self.schema_errors.malformed);
                blocks.extend(unpacked.into_iter().map(|block| self.block(block, &nested.block)));
            } else if &**name == "dynamic" {
                let unpacked = unpack(attribute, &["type"], &mut self.schema_errors.malformed);
                blocks.extend(unpacked.into_iter().map(|block| self.generator(block, schema)));
            } else {
                let candidates = schema
                    .attributes
                    .keys()
                    .filter(|name| body.attribute(name).is_none())
                    .chain(schema.blocks.keys())
                    .map(|name| &**name);
                let error = extraneous_property(attribute, candidates.chain(["dynamic"]));
                self.schema_errors.extraneous.push(body.extraneous(error));
            }
        }
        let is_argument = |name: &Arc<str>| {
            attributes
                .iter()
                .any(|attribute| attribute.syntax == Syntax::Json && attribute.name == *name)
        };
        blocks.extend(
            body.blocks.iter().filter(|block| !is_argument(block.produced_type())).cloned(),
        );
        if body.composition == Composition::Merged {
            keep_overriding(&mut blocks);
        }
        body.with_content(attributes, blocks)
    }

    fn argument(&mut self, attribute: &Attribute, attributes: &mut Vec<Attribute>) {
        match attributes.iter().find(|first| first.name == attribute.name) {
            Some(first) => {
                self.schema_errors.malformed.push(duplicate_argument(
                    attribute,
                    first,
                    self.sources,
                ));
            }
            None => attributes.push(attribute.clone()),
        }
    }

    fn block(&mut self, block: ast::Block, schema: &Block) -> ast::Block {
        let body = with_stack(|| self.body(&block.body, schema));
        ast::Block { body, ..block }
    }

    /// Interprets a `dynamic` block. Its `content` follows the schema of the block type that it
    /// generates.
    fn generator(&mut self, block: ast::Block, schema: &Block) -> ast::Block {
        const ARGUMENTS: [&str; 3] = ["for_each", "iterator", "labels"];
        let label = block.labels.first().map(|label| label.text.clone());
        let as_attribute;
        let nested = match label.as_ref().map(|name| {
            (schema.blocks.get(name), schema.attributes.get(name).map(|attribute| &attribute.ty))
        }) {
            Some((Some(nested), _)) => &nested.block,
            Some((None, Some(AttributeType::Plain(ty)))) if ty.element().is_some() => {
                as_attribute = ty.element().map(element_schema).unwrap_or_default();
                &as_attribute
            }
            // `content::check` reports the unknown block type.
            _ => return block,
        };
        let mut attributes: Vec<Attribute> = Vec::new();
        let mut blocks = Vec::new();
        for attribute in &block.body.attributes {
            if ARGUMENTS.contains(&&*attribute.name) {
                self.argument(attribute, &mut attributes);
            } else if &*attribute.name == "content" {
                let unpacked = unpack(attribute, &[], &mut self.schema_errors.malformed);
                blocks.extend(unpacked.into_iter().map(|content| self.block(content, nested)));
            } else {
                let unused =
                    ARGUMENTS.into_iter().filter(|name| block.body.attribute(name).is_none());
                let extraneous = extraneous_property(attribute, unused.chain(["content"]));
                // If `for_each` is present, this is probably a misspelling of `content`.
                match block.body.attribute("for_each") {
                    Some(_) => self.schema_errors.malformed.push(extraneous),
                    None => self.schema_errors.extraneous.push(extraneous),
                }
            }
        }
        let body = block.body.with_content(attributes, blocks);
        ast::Block { body, ..block }
    }
}

/// For each block type, keeps only the blocks of the last file that has any. This relies on
/// override files being read last, in order.
fn keep_overriding(blocks: &mut Vec<ast::Block>) {
    let mut last = HashMap::new();
    for block in blocks.iter() {
        let file = last.entry(block.produced_type().clone()).or_insert(block.type_span.file);
        *file = block.type_span.file.max(*file);
    }
    blocks.retain(|block| last.get(block.produced_type()) == Some(&block.type_span.file));
}
