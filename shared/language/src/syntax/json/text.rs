//! JSON strings, whose meaning depends on their context.

use std::sync::Arc;

use super::super::ast::{Expression, ExpressionKind, Template, TemplatePart, Traversal};
use super::super::literal::normalized;
use super::super::parser::{parse_expression, parse_template, parse_traversal};
use crate::diagnostics::Diagnostics;
use crate::source::{Sources, Span};

/// A string of the JSON syntax. It is a template if a value is expected, and literal text if a
/// constant is expected. If a reference, keyword or type is expected, it contains one in the native
/// syntax.
#[derive(Clone, Debug)]
pub struct JsonString {
    /// The text, escapes resolved.
    pub text: Arc<str>,
    /// The text as a template.
    pub template: Expression,
    /// The errors from parsing the text as a template. They are reported only if it is used as one.
    pub errors: Diagnostics,
    span: Span,
}

impl JsonString {
    /// `span` covers the string including its quotes.
    pub(super) fn new(sources: &Sources, text: Arc<str>, span: Span) -> Self {
        // Spans within the text are computed as if it had no escapes.
        let base = span.start + 1;
        if text.contains("${") || text.contains("%{") {
            let (template, errors) = parse_template(sources, span.file, text.as_bytes(), base);
            return Self { text, template, errors, span };
        }
        let inner = Span { start: base, end: span.end.saturating_sub(1).max(base), ..span };
        let part = TemplatePart::Literal { text: normalized((&*text).into()), span: inner };
        let kind = ExpressionKind::Template(Template { parts: Arc::new([part]) });
        let template = Expression { kind, span: inner };
        Self { text, template, errors: Diagnostics::new(), span }
    }

    /// Parses the text as a traversal in the native syntax. Returns `None` if it is not one.
    pub fn traversal(&self) -> Option<Arc<Traversal>> {
        let Span { file, start, .. } = self.span;
        // Errors are dropped: to the caller, the string is then simply not a reference.
        let (traversal, errors) =
            parse_traversal(&Sources::new(), file, self.text.as_bytes(), start);
        if errors.has_errors() { None } else { traversal.map(Arc::new) }
    }

    /// Parses the text as an expression in the native syntax.
    pub(crate) fn expression(&self, sources: &Sources) -> (Expression, Diagnostics) {
        let Span { file, start, .. } = self.span;
        parse_expression(sources, file, self.text.as_bytes(), start)
    }
}
