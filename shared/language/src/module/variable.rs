//! `variable` blocks.

use std::sync::Arc;

use values::{Type, Value};

use super::decoder::{BlockSchema, Decoder, block, optional};
use crate::Dialect;
use crate::source::Span;
use crate::syntax::ast::{Block, Expression, ExpressionKind};
use crate::typeexpr::{TypeConstraint, type_constraint};
use crate::variables::{CheckRule, Deprecation, TextForm, Variable};

const SCHEMA: BlockSchema = BlockSchema {
    attributes: &[
        optional("description"),
        optional("default"),
        optional("type"),
        optional("sensitive"),
        optional("ephemeral"),
        optional("nullable"),
        optional("const"),
        optional("deprecated"),
    ],
    blocks: &[block("validation")],
};

/// Names that have a special meaning in a `module` block, and so cannot be used for variables.
const RESERVED: [&str; 10] = [
    "source",
    "version",
    "count",
    "for_each",
    "depends_on",
    "providers",
    "_",
    "lifecycle",
    "locals",
    "provider",
];

/// One `variable` block as written. In an override file, every argument is optional.
pub(super) struct VariableBlock {
    pub(super) name: Arc<str>,
    constraint: Option<(TypeConstraint, TextForm)>,
    default: Option<(Value, Span)>,
    nullable: Option<bool>,
    sensitive: Option<bool>,
    ephemeral: Option<bool>,
    constant: Option<bool>,
    deprecated: Option<Deprecation>,
    description: Option<Arc<str>>,
    validations: Vec<CheckRule>,
    pub(super) span: Span,
}

impl Decoder<'_> {
    pub(super) fn variable_block(&mut self, block: Block) -> Option<VariableBlock> {
        let span = block.header_span();
        let label = block.labels.first()?.clone();
        let name = label.text;
        let mut content = self.content(block.body, &SCHEMA);
        self.check_identifier(&name, "Invalid variable name", label.span);
        if RESERVED.contains(&&*name) {
            self.error(
                "Invalid variable name",
                format!(
                    "The variable name \"{name}\" is reserved due to its special meaning inside module blocks."
                ),
                label.span,
            );
        }
        let description = content
            .take("description")
            .and_then(|attribute| self.literal_string(&attribute.expression));
        let constraint =
            content.take("type").map(|attribute| self.variable_type(&attribute.expression));
        let mut flag = |decoder: &mut Self, name| {
            let attribute = content.take(name)?;
            Some(decoder.literal_bool(&attribute.expression).unwrap_or(false))
        };
        let sensitive = flag(self, "sensitive");
        let ephemeral = flag(self, "ephemeral");
        let nullable = flag(self, "nullable");
        let constant = flag(self, "const");
        for (kind, is_set) in [("sensitive", sensitive), ("ephemeral", ephemeral)] {
            // OpenTofu refuses such a value only in an argument that is shown.
            if constant == Some(true) && is_set == Some(true) && self.dialect == Dialect::Terraform
            {
                let detail = format!(
                    "A const variable can choose a module source, which appears in logs and plans. Remove either const or {kind}."
                );
                self.error(format!("Const variable cannot be {kind}"), detail, span);
            }
        }
        let deprecated =
            content.take("deprecated").and_then(|attribute| self.deprecation(&attribute));
        let default = content.take("default").map(|attribute| {
            let expression = &attribute.expression;
            let value = self.constant(expression).unwrap_or_else(Value::dynamic);
            let value = match (&constraint, self.overriding) {
                (Some((constraint, _)), _) => {
                    self.default_value(constraint, value, expression.span)
                }
                (None, _) => value,
            };
            if nullable == Some(false) && value.is_null() {
                self.error(DEFAULT_SUMMARY, NULL_DEFAULT, expression.span);
            }
            (value, expression.span)
        });
        let validations = content
            .blocks
            .into_iter()
            .filter_map(|block| self.validation_rule(block, &name))
            .collect();
        Some(VariableBlock {
            name,
            constraint,
            default,
            nullable,
            sensitive,
            ephemeral,
            constant,
            deprecated,
            description,
            validations,
            span,
        })
    }

    fn default_value(&mut self, constraint: &TypeConstraint, value: Value, at: Span) -> Value {
        match constraint.apply(&value) {
            Ok(value) => value,
            Err(error) => {
                self.error(
                    DEFAULT_SUMMARY,
                    format!(
                        "This default value is not compatible with the variable's type constraint: {}.",
                        error.with_path()
                    ),
                    at,
                );
                Value::dynamic()
            }
        }
    }

    /// The expression of a `type` argument. In a JSON file it is written inside a string.
    pub(super) fn type_expression(&self, expression: &Expression) -> Expression {
        let ExpressionKind::JsonString(text) = &expression.kind else { return expression.clone() };
        let (inner, diagnostics) = text.expression(self.sources);
        let kind =
            if diagnostics.has_errors() { ExpressionKind::Invalid } else { inner.kind.clone() };
        // Errors about the whole type point at the string.
        Expression { kind, span: expression.span }
    }

    fn variable_type(&mut self, expression: &Expression) -> (TypeConstraint, TextForm) {
        let any_type = TypeConstraint::any;
        if let Some(quoted) = expression.as_string_literal() {
            let hint = match &**quoted {
                "string" => Some(""),
                "list" => Some(
                    " and write list(string) instead to explicitly indicate that the list elements are strings",
                ),
                "map" => Some(
                    " and write map(string) instead to explicitly indicate that the map elements are strings",
                ),
                _ => None,
            };
            match hint {
                Some(hint) => self.error(
                    "Invalid quoted type constraints",
                    format!(
                        "Terraform 0.11 and earlier required type constraints to be given in quotes, but that form is now deprecated and will be removed in a future version of Terraform. Remove the quotes around \"{quoted}\"{hint}."
                    ),
                    expression.span,
                ),
                None => self.error(
                    "Invalid legacy variable type hint",
                    "To provide a full type expression, remove the surrounding quotes and give the type expression directly.",
                    expression.span,
                ),
            }
            return (any_type(), TextForm::Literal);
        }
        let expression = &self.type_expression(expression);
        // Bare `list` and `map` are legacy forms of `list(any)` and `map(any)`.
        match expression.as_keyword() {
            Some("list") => return (plain(Type::list(Type::Dynamic)), TextForm::Expression),
            Some("map") => return (plain(Type::map(Type::Dynamic)), TextForm::Expression),
            _ => {}
        }
        let (constraint, diagnostics) = type_constraint(expression);
        let failed = diagnostics.has_errors();
        self.diagnostics.extend(diagnostics);
        if failed {
            return (any_type(), TextForm::Expression);
        }
        let form =
            if constraint.ty.is_primitive() { TextForm::Literal } else { TextForm::Expression };
        (constraint, form)
    }
}

const DEFAULT_SUMMARY: &str = "Invalid default value for variable";
const NULL_DEFAULT: &str = "A null default value is not valid when nullable=false.";

fn plain(ty: Type) -> TypeConstraint {
    TypeConstraint { ty, defaults: None }
}

impl From<VariableBlock> for Variable {
    fn from(block: VariableBlock) -> Self {
        let (constraint, text_form) =
            block.constraint.unwrap_or_else(|| (TypeConstraint::any(), TextForm::Literal));
        Variable {
            name: block.name,
            constraint,
            default_span: block.default.as_ref().map(|(_, span)| *span),
            default: block.default.map(|(value, _)| value),
            nullable: block.nullable.unwrap_or(true),
            sensitive: block.sensitive.unwrap_or(false),
            ephemeral: block.ephemeral.unwrap_or(false),
            constant: block.constant.unwrap_or(false),
            deprecated: block.deprecated,
            description: block.description,
            validations: block.validations,
            text_form,
            span: block.span,
        }
    }
}

impl Variable {
    /// Applies the matching block of an override file.
    pub(super) fn merge(&mut self, overriding: VariableBlock, decoder: &mut Decoder<'_>) {
        if let Some(description) = overriding.description {
            self.description = Some(description);
        }
        self.sensitive = overriding.sensitive.unwrap_or(self.sensitive);
        self.ephemeral = overriding.ephemeral.unwrap_or(self.ephemeral);
        self.constant = overriding.constant.unwrap_or(self.constant);
        self.deprecated = overriding.deprecated.or(self.deprecated.take());
        self.nullable = overriding.nullable.unwrap_or(self.nullable);
        let new_type = overriding.constraint.is_some();
        let new_default = overriding.default.is_some();
        if let Some((constraint, text_form)) = overriding.constraint {
            self.constraint = constraint;
            self.text_form = text_form;
        }
        if let Some((value, span)) = overriding.default {
            self.default = Some(value);
            self.default_span = Some(span);
        }
        let Some(default) = &self.default else { return };
        match self.constraint.apply(default) {
            Ok(value) => self.default = Some(value),
            Err(error) => {
                let reason = error.with_path();
                let detail = match (new_type, new_default) {
                    (true, false) => format!(
                        "Overriding this variable's type constraint has made its default value invalid: {reason}."
                    ),
                    (false, true) => format!(
                        "The overridden default value for this variable is not compatible with the variable's type constraint: {reason}."
                    ),
                    _ => format!(
                        "This variable's default value is not compatible with its type constraint: {reason}."
                    ),
                };
                decoder.error(DEFAULT_SUMMARY, detail, overriding.span);
            }
        }
        if !self.nullable && self.default.as_ref().is_some_and(Value::is_null) {
            decoder.error(DEFAULT_SUMMARY, NULL_DEFAULT, overriding.span);
        }
    }
}
