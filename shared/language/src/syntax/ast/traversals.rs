//! Traversals: a name followed by attributes and constant indexes.

use super::Expression;
use crate::source::Span;
use std::sync::Arc;

/// A root name and static steps from it.
#[derive(Clone, Debug)]
pub struct Traversal {
    /// The root name.
    pub root: Arc<str>,
    /// The span of the root name.
    pub root_span: Span,
    pub steps: Vec<TraversalStep>,
}

impl Traversal {
    /// From the root name to the last step.
    pub fn span(&self) -> Span {
        self.steps.last().map_or(self.root_span, |step| self.root_span.to(step.span()))
    }
}

/// One static step.
#[derive(Clone, Debug)]
pub enum TraversalStep {
    /// `.name`
    Attribute {
        name: Arc<str>,
        /// The span, including the dot.
        span: Span,
    },
    /// `[0]`, `["key"]`, `.0`
    Index {
        key: IndexKey,
        /// The span, including the brackets or the dot.
        span: Span,
    },
}

impl TraversalStep {
    /// The source range of the step.
    pub fn span(&self) -> Span {
        match self {
            TraversalStep::Attribute { span, .. } | TraversalStep::Index { span, .. } => *span,
        }
    }
}

/// A key that is a literal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IndexKey {
    /// The digits as written.
    Number(Arc<str>),
    /// The text, escapes resolved.
    String(Arc<str>),
    /// `true` or `false`. It parses, and is checked only during evaluation, as in Terraform.
    Bool(bool),
    /// `null`, which is an error during evaluation.
    Null,
    /// A placeholder after a syntax error. It evaluates to an unknown value.
    Invalid,
}

/// Static steps from another expression.
#[derive(Debug)]
pub struct RelativeTraversal {
    /// The expression that the steps are applied to.
    pub source: Expression,
    pub steps: Vec<TraversalStep>,
}
