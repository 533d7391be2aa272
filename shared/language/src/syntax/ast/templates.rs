//! Templates and their directives.

use super::Expression;
use crate::source::Span;
use std::sync::Arc;

/// Literal text, interpolations and directives. For a `<<-` heredoc, the common indentation has
/// already been removed.
#[derive(Clone, Debug)]
pub struct Template {
    /// At least one part: the empty string is one empty literal. Adjacent literals are merged.
    pub parts: Arc<[TemplatePart]>,
}

impl Template {
    /// The text, if the template is one literal.
    pub fn as_literal(&self) -> Option<&Arc<str>> {
        match &*self.parts {
            [TemplatePart::Literal { text, .. }] => Some(text),
            _ => None,
        }
    }
}

/// One part of a template.
#[derive(Clone, Debug)]
pub enum TemplatePart {
    /// Text with escapes resolved, trim markers applied and Unicode in normal form C.
    Literal {
        text: Arc<str>,
        /// The source range of the text.
        span: Span,
    },
    /// `${expression}`
    Interpolation(Expression),
    /// `%{if}…%{else}…%{endif}`
    If(Arc<TemplateIf>),
    /// `%{for}…%{endfor}`
    For(Arc<TemplateFor>),
}

impl TemplatePart {
    /// The part's span. For an interpolation it covers only the expression.
    pub fn span(&self) -> Span {
        match self {
            TemplatePart::Literal { span, .. } => *span,
            TemplatePart::Interpolation(expression) => expression.span,
            TemplatePart::If(directive) => directive.span,
            TemplatePart::For(directive) => directive.span,
        }
    }
}

/// `%{if}…%{else}…%{endif}`
#[derive(Debug)]
pub struct TemplateIf {
    pub condition: Expression,
    /// A [`Template`]; a missing branch is the empty string.
    pub then: Expression,
    /// A [`Template`]; a missing branch is the empty string.
    pub otherwise: Expression,
    /// From `%{if` to the end of `%{endif}`.
    pub span: Span,
}

/// `%{for}…%{endfor}`
#[derive(Debug)]
pub struct TemplateFor {
    /// The name of the key variable.
    pub key_variable: Option<Arc<str>>,
    /// The name of the value variable.
    pub value_variable: Arc<str>,
    /// The expression to iterate over.
    pub collection: Expression,
    /// A [`Template`], evaluated for each element.
    pub body: Expression,
    /// The opening directive.
    pub open_span: Span,
    /// The closing directive.
    pub close_span: Span,
    /// From `%{for` to the end of `%{endfor}`.
    pub span: Span,
}
