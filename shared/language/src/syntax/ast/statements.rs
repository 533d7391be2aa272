//! Files and blocks: bodies, arguments, blocks and their labels.

use super::{Expression, Syntax, with_stack};
use crate::diagnostics::Diagnostic;
use crate::source::Span;
use std::sync::Arc;

/// The content of a file or block.
///
/// In the JSON syntax, blocks look like arguments. They stay among the attributes until the body is
/// [`interpreted`](crate::decode::interpreted) with a schema.
#[derive(Debug)]
pub struct Body {
    /// The attributes in source order. The native parser keeps only the first of two with the same
    /// name.
    pub attributes: Vec<Attribute>,
    /// The nested blocks in source order.
    pub blocks: Vec<Block>,
    /// The syntax that the body is written in.
    pub syntax: Syntax,
    /// From the opening to the closing brace, or the whole file.
    pub span: Span,
    /// The empty range at the end; in JSON the closing brace.
    pub end_span: Span,
    /// Whether the body was merged from several blocks.
    pub composition: Composition,
}

/// Whether a body was written as one block or merged from several.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Composition {
    /// The body of a single block or file.
    Written,
    /// The result of one block overriding another.
    Merged,
}

impl Body {
    /// A body with the same spans, syntax and composition, but other content.
    pub fn with_content(&self, attributes: Vec<Attribute>, blocks: Vec<Block>) -> Body {
        let Body { syntax, span, end_span, composition, .. } = *self;
        Body { attributes, blocks, syntax, span, end_span, composition }
    }

    /// Downgrades the error for an unexpected argument or block to a warning if the body is merged.
    /// Terraform ignores them there, so working configurations contain them.
    pub(crate) fn extraneous(&self, mut error: Diagnostic) -> Diagnostic {
        match self.composition {
            Composition::Written => error,
            Composition::Merged => {
                error.detail.push_str(" It is ignored, since this block is merged with another.");
                error.as_warning()
            }
        }
    }

    /// The attribute with that name.
    pub fn attribute(&self, name: &str) -> Option<&Attribute> {
        self.attributes.iter().find(|attribute| &*attribute.name == name)
    }

    /// The span for an error about a missing argument or block.
    pub fn missing_item_span(&self) -> Span {
        match self.syntax {
            Syntax::Native => self.span.start_point(),
            Syntax::Json => self.end_span,
        }
    }
}

impl Clone for Body {
    fn clone(&self) -> Self {
        with_stack(|| self.with_content(self.attributes.clone(), self.blocks.clone()))
    }
}

impl Drop for Body {
    fn drop(&mut self) {
        if !self.blocks.is_empty() {
            let blocks = std::mem::take(&mut self.blocks);
            with_stack(|| drop(blocks));
        }
    }
}

/// `name = expression`
#[derive(Clone, Debug)]
pub struct Attribute {
    pub name: Arc<str>,
    pub name_span: Span,
    /// The span of the equals sign.
    pub equals_span: Span,
    /// The value.
    pub expression: Expression,
    /// The syntax that the attribute is written in. In JSON, it may really be one or more blocks.
    pub syntax: Syntax,
    /// From the name to the end of the value.
    pub span: Span,
}

/// `type "label" { … }`
#[derive(Clone, Debug)]
pub struct Block {
    /// The block type.
    pub type_name: Arc<str>,
    /// The span of the block type.
    pub type_span: Span,
    /// Labels in source order.
    pub labels: Vec<Label>,
    /// The span of the opening brace, or of the type if the brace is missing.
    pub open_brace_span: Span,
    /// The span of the closing brace, or of the type if the brace is missing.
    pub close_brace_span: Span,
    pub body: Body,
}

impl Block {
    /// The block's type, or for a `dynamic` block the type that it generates.
    pub(crate) fn produced_type(&self) -> &Arc<str> {
        match (&*self.type_name, self.labels.first()) {
            ("dynamic", Some(label)) => &label.text,
            _ => &self.type_name,
        }
    }

    /// The span of the type and labels. In JSON they may be far apart, so it is the opening brace
    /// or bracket instead.
    pub fn header_span(&self) -> Span {
        if self.body.syntax == Syntax::Json {
            return self.open_brace_span;
        }
        self.labels.last().map_or(self.type_span, |label| self.type_span.to(label.span))
    }

    /// From the type to the closing brace.
    pub fn span(&self) -> Span {
        self.type_span.to(self.close_brace_span)
    }
}

/// One label of a block.
#[derive(Clone, Debug)]
pub struct Label {
    /// The label's text, with escapes resolved.
    pub text: Arc<str>,
    /// The span, including any quotes.
    pub span: Span,
    /// Whether the label is written in quotes.
    pub quoted: bool,
}
