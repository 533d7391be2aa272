//! `output` blocks and `locals`.

use std::sync::Arc;

use super::DependsOn;
use super::decoder::{BlockSchema, Decoder, block, optional, required};
use crate::source::Span;
use crate::syntax::ast::{Attribute, Block, Expression, ExpressionKind};
use crate::typeexpr::{TypeConstraint, type_constraint};
use crate::variables::{CheckRule, Deprecation};

/// An output value.
#[derive(Clone, Debug)]
pub struct Output {
    /// The output's name: the block's label.
    pub name: Arc<str>,
    /// The `value` argument.
    pub expression: Expression,
    /// The type that the value is converted to, if the block declares one.
    pub constraint: Option<TypeConstraint>,
    /// The warning for modules that use the output.
    pub deprecated: Option<Deprecation>,
    /// Whether the output is declared `sensitive`.
    pub sensitive: bool,
    /// Whether the output is declared `ephemeral`, so that its value is never stored.
    pub ephemeral: bool,
    /// The `depends_on` argument.
    pub depends_on: DependsOn,
    /// Conditions that are checked before the value is evaluated.
    pub preconditions: Vec<CheckRule>,
    /// The `description` argument.
    pub description: Option<Arc<str>>,
    /// The block's header.
    pub span: Span,
}

/// A local value.
#[derive(Clone, Debug)]
pub struct Local {
    /// The name, without `local.`.
    pub name: Arc<str>,
    /// The expression that defines the value.
    pub expression: Expression,
    /// The span from the name to the end of the expression.
    pub span: Span,
}

const SCHEMA: BlockSchema = BlockSchema {
    attributes: &[
        optional("description"),
        required("value"),
        optional("depends_on"),
        optional("sensitive"),
        optional("ephemeral"),
        optional("type"),
        optional("deprecated"),
    ],
    blocks: &[block("precondition"), block("postcondition")],
};

/// One `output` block as written. In an override file, every argument is optional.
pub(super) struct OutputBlock {
    pub(super) name: Arc<str>,
    expression: Option<Expression>,
    constraint: Option<TypeConstraint>,
    deprecated: Option<Deprecation>,
    sensitive: Option<bool>,
    ephemeral: Option<bool>,
    depends_on: DependsOn,
    preconditions: Vec<CheckRule>,
    description: Option<Arc<str>>,
    pub(super) span: Span,
}

impl Decoder<'_> {
    pub(super) fn output_block(&mut self, block: Block) -> Option<OutputBlock> {
        let span = block.header_span();
        let label = block.labels.first()?.clone();
        let relaxed = self.overriding;
        let mut content = if relaxed {
            self.relaxed_content(block.body, &SCHEMA)
        } else {
            self.content(block.body, &SCHEMA)
        };
        self.check_identifier(&label.text, "Invalid output name", label.span);
        let description = content
            .take("description")
            .and_then(|attribute| self.literal_string(&attribute.expression));
        let expression = content.take("value").map(|attribute| attribute.expression);
        let constraint = content.take("type").map(|attribute| {
            let (constraint, errors) =
                type_constraint(&self.type_expression(&attribute.expression));
            self.diagnostics.extend(errors);
            constraint
        });
        let deprecated =
            content.take("deprecated").and_then(|attribute| self.deprecation(&attribute));
        let mut flag = |decoder: &mut Self, name| {
            let attribute = content.take(name)?;
            Some(decoder.literal_bool(&attribute.expression).unwrap_or(false))
        };
        let sensitive = flag(self, "sensitive");
        let ephemeral = flag(self, "ephemeral");
        let depends_on = content
            .take("depends_on")
            .map(|attribute| self.depends_on(&attribute.expression))
            .unwrap_or_default();
        let mut preconditions = Vec::new();
        for inner in content.blocks {
            match &*inner.type_name {
                "precondition" => preconditions.extend(self.check_rule(inner)),
                _ => self.error(
                    "Postconditions are not allowed",
                    "Output values can only have preconditions, not postconditions.",
                    inner.type_span,
                ),
            }
        }
        Some(OutputBlock {
            name: label.text,
            expression,
            constraint,
            deprecated,
            sensitive,
            ephemeral,
            depends_on,
            preconditions,
            description,
            span,
        })
    }

    pub(super) fn deprecation(&mut self, attribute: &Attribute) -> Option<Deprecation> {
        let message = self.literal_string(&attribute.expression)?;
        Some(Deprecation { message, span: attribute.span })
    }

    pub(super) fn locals_block(&mut self, block: Block) -> Vec<Local> {
        let (attributes, _) = self.only_attributes(block.body);
        attributes
            .into_iter()
            .map(|attribute| {
                self.check_identifier(
                    &attribute.name,
                    "Invalid local value name",
                    attribute.name_span,
                );
                Local {
                    name: attribute.name,
                    expression: attribute.expression,
                    span: attribute.span,
                }
            })
            .collect()
    }
}

impl From<OutputBlock> for Output {
    fn from(block: OutputBlock) -> Self {
        let invalid = || Expression { kind: ExpressionKind::Invalid, span: block.span };
        Output {
            expression: block.expression.unwrap_or_else(invalid),
            name: block.name,
            constraint: block.constraint,
            deprecated: block.deprecated,
            sensitive: block.sensitive.unwrap_or(false),
            ephemeral: block.ephemeral.unwrap_or(false),
            depends_on: block.depends_on,
            preconditions: block.preconditions,
            description: block.description,
            span: block.span,
        }
    }
}

impl Output {
    /// Applies the matching block of an override file.
    pub(super) fn merge(&mut self, overriding: OutputBlock, decoder: &mut Decoder<'_>) {
        if let Some(description) = overriding.description.filter(|text| !text.is_empty()) {
            self.description = Some(description);
        }
        if let Some(expression) = overriding.expression {
            self.expression = expression;
        }
        self.constraint = overriding.constraint.or(self.constraint.take());
        self.deprecated = overriding.deprecated.or(self.deprecated.take());
        self.sensitive = overriding.sensitive.unwrap_or(self.sensitive);
        self.ephemeral = overriding.ephemeral.unwrap_or(self.ephemeral);
        decoder.refuse_depends_on_override(&overriding.depends_on);
    }
}
