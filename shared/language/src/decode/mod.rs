//! Decodes a body into a value according to a schema, expanding `dynamic` blocks.

mod attributes;
mod blocks;
mod content;
mod dynamic;
mod interpret;
mod references;

use values::schema::Block;
use values::{Marks, Value};

use crate::evaluate::{Evaluation, Evaluator, Locals, ReferenceCheck};
use crate::source::Sources;
use crate::syntax::ast::{Body, with_stack};

pub use content::accepts_blocks;
pub use interpret::interpreted;
pub use references::{references_in_body, traversals_in_body};

/// The context that enclosing `dynamic` blocks give to a body.
#[derive(Clone, Copy)]
struct DynamicContext<'l> {
    /// The iterators of the enclosing `dynamic` blocks.
    locals: Locals<'l>,
    /// Whether an enclosing `for_each` is unknown, which makes every argument of the body unknown.
    unknown: bool,
    /// The marks of the `for_each` collection that generated the body.
    marks: Marks,
    /// The schema of the outermost body.
    root: &'l Block,
}

impl DynamicContext<'_> {
    /// The marks for a generated block as a whole. With a legacy SDK schema, Terraform marks only
    /// the block's arguments.
    fn block_marks(self) -> Marks {
        if self.marks.is_empty() || content::is_modern(self.root) {
            self.marks
        } else {
            Marks::NONE
        }
    }

    /// The marks that nested blocks inherit: none if this block already carries them as a whole.
    fn inner_marks(self) -> Marks {
        if self.unknown || self.block_marks().is_empty() { self.marks } else { Marks::NONE }
    }

    fn is_generated(self) -> bool {
        matches!(self.locals, Locals::Within(_))
    }
}

impl Evaluation<'_> {
    /// Decodes a body into an object according to a schema, expanding `dynamic` blocks. The result
    /// is an unknown value of the schema's type if a reference in the body is invalid.
    pub fn body(&mut self, body: &Body, schema: &Block) -> Value {
        let mut evaluator = Evaluator::new(Some(self.scope()));
        let value = self::body(&mut evaluator, body, schema);
        self.take(evaluator);
        value
    }
}

/// Decodes a body into an object. The result is unknown if a reference in the body is invalid.
pub(crate) fn body(evaluator: &mut Evaluator<'_>, body: &Body, schema: &Block) -> Value {
    let mut check = ReferenceCheck::new(evaluator.scope);
    for traversal in references::traversals(body, schema, references::Generated::Skipped) {
        check.add(&traversal);
    }
    evaluator.refused.extend(check.errors());
    if !evaluator.refused.is_empty() {
        return Value::unknown(schema.implied_type());
    }
    let nowhere = Sources::new();
    let sources = evaluator.scope.map_or(&nowhere, |scope| scope.sources());
    let mut schema_errors = interpret::SchemaErrors::default();
    let body = interpret::interpret(body, schema, sources, &mut schema_errors);
    evaluator.diagnostics.extend(schema_errors.malformed);
    let context = DynamicContext {
        locals: Locals::Outermost,
        unknown: false,
        marks: Marks::NONE,
        root: schema,
    };
    let value = block(evaluator, &body, schema, context);
    // As in the native syntax, missing arguments are reported before unexpected ones.
    evaluator.diagnostics.extend(schema_errors.extraneous);
    if evaluator.refused.is_empty() { value } else { Value::unknown(schema.implied_type()) }
}

fn block(
    evaluator: &mut Evaluator<'_>,
    body: &Body,
    schema: &Block,
    context: DynamicContext<'_>,
) -> Value {
    with_stack(|| {
        let forms = content::Forms::from_body(body, schema);
        content::check(evaluator, body, schema, &forms);
        let attributes: Vec<_> = schema
            .attributes
            .iter()
            .map(|(name, attribute)| {
                let value = if forms.as_blocks(name) {
                    attributes::from_blocks(evaluator, body, name, attribute, context)
                } else {
                    attributes::value(evaluator, body, name, attribute, context)
                };
                (name.clone(), value)
            })
            .collect();
        let blocks = schema.blocks.iter().map(|(name, nested)| {
            (name.clone(), blocks::value(evaluator, body, name, nested, context))
        });
        Value::object(attributes.into_iter().chain(blocks.collect::<Vec<_>>()))
    })
}
