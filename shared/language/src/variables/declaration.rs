//! What a `variable` block declares. Other blocks have conditions and deprecations too.

use std::sync::Arc;

use indexmap::IndexMap;
use values::Value;

use crate::source::Span;
use crate::syntax::ast::Expression;
use crate::typeexpr::TypeConstraint;

/// The variables of a module, by name.
pub type Variables = IndexMap<Arc<str>, Variable>;

/// An input variable.
#[derive(Clone, Debug)]
pub struct Variable {
    /// The variable's name: the block's label.
    pub name: Arc<str>,
    /// The type that values are converted to. It is `any` if the block has no `type`.
    pub constraint: TypeConstraint,
    /// The default value, converted to the type. Without one, the variable is required.
    pub default: Option<Value>,
    /// Whether the value may be null. If not, null selects the default.
    pub nullable: bool,
    /// Whether the variable is declared `sensitive`.
    pub sensitive: bool,
    /// Whether the variable is declared `ephemeral`, so that its value is never stored.
    pub ephemeral: bool,
    /// Whether it is declared `const`, so that module sources and versions may depend on it.
    pub constant: bool,
    /// The warning for callers that set it.
    pub deprecated: Option<Deprecation>,
    /// The `description` argument.
    pub description: Option<Arc<str>>,
    /// The `validation` blocks.
    pub validations: Vec<CheckRule>,
    /// How to interpret a value from the environment or the command line.
    pub text_form: TextForm,
    /// The span of the `default` expression.
    pub default_span: Option<Span>,
    /// The block's header.
    pub span: Span,
}

/// How the text of a variable in the environment or on the command line is interpreted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TextForm {
    /// The text is taken as a string, and then converted to the variable's type.
    Literal,
    /// The text is parsed as an expression.
    Expression,
}

impl Variable {
    /// Whether its value is never shown, because it is sensitive or ephemeral.
    pub fn is_secret(&self) -> bool {
        self.sensitive || self.ephemeral
    }

    /// Whether a value must be given.
    pub fn is_required(&self) -> bool {
        self.default.is_none()
    }
}

/// The `deprecated` argument of a variable or an output.
#[derive(Clone, Debug)]
pub struct Deprecation {
    /// The module author's message.
    pub message: Arc<str>,
    /// The span of the whole argument.
    pub span: Span,
}

/// A condition that must be true, and the error message to show if it is not.
#[derive(Clone, Debug)]
pub struct CheckRule {
    /// Must evaluate to true.
    pub condition: Expression,
    /// Evaluates to the message that is shown if the condition is false.
    pub error_message: Expression,
    /// The block's header.
    pub span: Span,
}
