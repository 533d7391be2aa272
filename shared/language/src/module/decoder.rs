//! Shared helpers for decoding blocks: collecting errors, applying block schemas and reading
//! literals.

use std::collections::HashMap;
use std::sync::Arc;

use values::{Type, Value};

use crate::Dialect;
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::evaluate::constant;
use crate::source::{FileId, Sources, Span};
use crate::syntax::ast::{
    Attribute, Block, Body, Composition, Expression, ExpressionKind, Syntax, Traversal,
    TraversalStep,
};
use crate::syntax::json::{duplicate_argument, extraneous_property, unpack};
use crate::syntax::{is_identifier, parse_traversal, suggest};

pub(super) const BAD_IDENTIFIER: &str = "A name must start with a letter or underscore and may contain only letters, digits, underscores, and dashes.";

const STATIC_REFERENCE: &str = "A single static variable reference is required: only attribute access and indexing with constant keys. No calculations, function calls, template expressions, etc are allowed here.";

/// Decodes the blocks of one file.
pub(super) struct Decoder<'s> {
    pub(super) sources: &'s Sources,
    /// Whether this is an override file, which may omit required arguments.
    pub(super) overriding: bool,
    pub(super) dialect: Dialect,
    pub(super) diagnostics: Diagnostics,
}

/// The arguments and blocks that a block may have.
pub(super) struct BlockSchema {
    pub(super) attributes: &'static [Argument],
    pub(super) blocks: &'static [BlockType],
}

pub(super) struct Argument {
    pub(super) name: &'static str,
    pub(super) required: bool,
}

pub(super) struct BlockType {
    pub(super) name: &'static str,
    pub(super) labels: &'static [&'static str],
}

pub(super) const fn optional(name: &'static str) -> Argument {
    Argument { name, required: false }
}

pub(super) const fn required(name: &'static str) -> Argument {
    Argument { name, required: true }
}

pub(super) const fn block(name: &'static str) -> BlockType {
    BlockType { name, labels: &[] }
}

pub(super) const fn labelled(name: &'static str, labels: &'static [&'static str]) -> BlockType {
    BlockType { name, labels }
}

/// The arguments and blocks of a body that match a schema.
pub(super) struct Content {
    attributes: Vec<Attribute>,
    /// The blocks whose type is in the schema and that have the right number of labels.
    pub(super) blocks: Vec<Block>,
}

impl Content {
    pub(super) fn take(&mut self, name: &str) -> Option<Attribute> {
        let at = self.attributes.iter().position(|attribute| &*attribute.name == name)?;
        Some(self.attributes.swap_remove(at))
    }

    pub(super) fn attributes(&self) -> &[Attribute] {
        &self.attributes
    }
}

impl<'s> Decoder<'s> {
    pub(super) fn new(sources: &'s Sources, overriding: bool) -> Self {
        Self { sources, overriding, dialect: Dialect::default(), diagnostics: Diagnostics::new() }
    }

    pub(super) fn in_dialect(self, dialect: Dialect) -> Self {
        Self { dialect, ..self }
    }

    pub(super) fn error(
        &mut self,
        summary: impl Into<String>,
        detail: impl Into<String>,
        at: Span,
    ) {
        self.diagnostics.push(Diagnostic::error(summary, detail).at(at));
    }

    pub(super) fn warning(
        &mut self,
        summary: impl Into<String>,
        detail: impl Into<String>,
        at: Span,
    ) {
        self.diagnostics.push(Diagnostic::warning(summary, detail).at(at));
    }

    /// Formats a span for a message, as in `main.tf:3,1-8`.
    pub(super) fn place(&self, span: Span) -> String {
        self.sources.range(span).to_string()
    }

    /// Applies a schema to a body, and reports everything that the schema lacks.
    pub(super) fn content(&mut self, body: Body, schema: &BlockSchema) -> Content {
        self.whole_content(body, schema, false)
    }

    /// Like [`Decoder::content`], but required arguments may be missing.
    pub(super) fn relaxed_content(&mut self, body: Body, schema: &BlockSchema) -> Content {
        self.whole_content(body, schema, true)
    }

    fn whole_content(&mut self, body: Body, schema: &BlockSchema, relaxed: bool) -> Content {
        let (content, rest) = self.partial_content(body, schema, relaxed);
        for attribute in &rest.attributes {
            let name = &*attribute.name;
            if attribute.syntax == Syntax::Json {
                let candidates = schema
                    .attributes
                    .iter()
                    .map(|argument| argument.name)
                    .filter(|name| {
                        !content.attributes.iter().any(|attribute| &*attribute.name == *name)
                    })
                    .chain(schema.blocks.iter().map(|block| block.name));
                self.diagnostics.push(extraneous_property(attribute, candidates));
                continue;
            }
            let free = schema.attributes.iter().map(|argument| argument.name).filter(|candidate| {
                !content.attributes.iter().any(|attribute| &*attribute.name == *candidate)
            });
            let hint = match suggest(name, free) {
                Some(near) => format!(" Did you mean \"{near}\"?"),
                None if schema.blocks.iter().any(|block| block.name == name) => {
                    format!(" Did you mean to define a block of type \"{name}\"?")
                }
                None => String::new(),
            };
            self.error(
                "Unsupported argument",
                format!("An argument named \"{name}\" is not expected here.{hint}"),
                attribute.name_span,
            );
        }
        for block in &rest.blocks {
            let name = &*block.type_name;
            let hint = match suggest(name, schema.blocks.iter().map(|block| block.name)) {
                Some(near) => format!(" Did you mean \"{near}\"?"),
                None if schema.attributes.iter().any(|argument| argument.name == name) => format!(
                    " Did you mean to define argument \"{name}\"? If so, use the equals sign to assign it a value."
                ),
                None => String::new(),
            };
            self.error(
                "Unsupported block type",
                format!("Blocks of type \"{name}\" are not expected here.{hint}"),
                block.type_span,
            );
        }
        content
    }

    /// Splits a body into the content that matches the schema and the rest. With `relaxed`,
    /// required arguments may be missing.
    pub(super) fn partial_content(
        &mut self,
        mut body: Body,
        schema: &BlockSchema,
        relaxed: bool,
    ) -> (Content, Body) {
        let is_wanted = |name: &str| schema.attributes.iter().any(|argument| argument.name == name);
        let block_type = |name: &str| schema.blocks.iter().find(|candidate| candidate.name == name);
        let mut accepted: Vec<Attribute> = Vec::new();
        let mut blocks = Vec::new();
        let mut unpacking = Diagnostics::new();
        for attribute in std::mem::take(&mut body.attributes) {
            let json = attribute.syntax == Syntax::Json;
            if is_wanted(&attribute.name) {
                match accepted.iter().find(|first| json && first.name == attribute.name) {
                    Some(first) => {
                        unpacking.push(duplicate_argument(&attribute, first, self.sources));
                    }
                    None => accepted.push(attribute),
                }
            } else if json && let Some(expected) = block_type(&attribute.name) {
                blocks.extend(unpack(&attribute, expected.labels, &mut unpacking));
            } else {
                body.attributes.push(attribute);
            }
        }
        self.diagnostics.extend(unpacking);
        for argument in schema.attributes.iter().filter(|attribute| attribute.required && !relaxed)
        {
            if !accepted.iter().any(|attribute| &*attribute.name == argument.name) {
                let detail = format!(
                    "The argument \"{}\" is required, but no definition was found.",
                    argument.name
                );
                self.error("Missing required argument", detail, body.missing_item_span());
            }
        }
        for block in std::mem::take(&mut body.blocks) {
            match block_type(&block.type_name) {
                None => body.blocks.push(block),
                Some(expected) if self.has_labels(&block, expected) => blocks.push(block),
                Some(_) => {}
            }
        }
        (Content { attributes: accepted, blocks }, body)
    }

    fn has_labels(&mut self, block: &Block, expected: &BlockType) -> bool {
        let name = expected.name;
        let label_count = block.labels.len();
        let expected_count = expected.labels.len();
        let diagnostic = if let Some(extra) = block.labels.get(expected_count) {
            let detail = match expected_count {
                0 => format!("No labels are expected for {name} blocks."),
                _ => format!(
                    "Only {expected_count} labels ({}) are expected for {name} blocks.",
                    expected.labels.join(", ")
                ),
            };
            Diagnostic::error(format!("Extraneous label for {name}"), detail).at(extra.span)
        } else if let Some(missing) = expected.labels.get(label_count) {
            let detail = format!(
                "All {name} blocks must have {expected_count} labels ({}).",
                expected.labels.join(", ")
            );
            Diagnostic::error(format!("Missing {missing} for {name}"), detail)
                .at(block.open_brace_span)
        } else {
            return true;
        };
        self.diagnostics.push(diagnostic.within(block.type_span.to(block.open_brace_span)));
        false
    }

    /// Returns the attributes of a body that must not have blocks, and whether it was free of
    /// blocks.
    pub(super) fn only_attributes(&mut self, mut body: Body) -> (Vec<Attribute>, bool) {
        if let Some(block) = body.blocks.first() {
            self.error(
                format!("Unexpected \"{}\" block", block.type_name),
                "Blocks are not allowed here.",
                block.type_span,
            );
        }
        let clean = body.blocks.is_empty();
        let mut attributes: Vec<Attribute> = Vec::with_capacity(body.attributes.len());
        let mut seen: HashMap<Arc<str>, Span> = HashMap::new();
        for attribute in std::mem::take(&mut body.attributes) {
            if attribute.syntax == Syntax::Json {
                if let Some(first) = seen.get(&attribute.name) {
                    let location = self.place(*first);
                    self.error(
                        "Duplicate attribute definition",
                        format!("The argument {:?} was already set at {location}.", attribute.name),
                        attribute.name_span,
                    );
                    continue;
                }
                seen.insert(attribute.name.clone(), attribute.span);
            }
            attributes.push(attribute);
        }
        (attributes, clean)
    }

    /// Merges the content of an escaping block (`_`) into the rest of the enclosing body.
    pub(super) fn merge_escaped(&mut self, rest: &mut Body, mut escaped: Body) {
        for attribute in std::mem::take(&mut escaped.attributes) {
            if let Some(first) = rest.attribute(&attribute.name) {
                let location = self.place(first.name_span);
                self.error(
                    "Duplicate argument",
                    format!("Argument \"{}\" was already set at {location}", attribute.name),
                    attribute.name_span,
                );
                continue;
            }
            rest.attributes.push(attribute);
        }
        rest.blocks.append(&mut std::mem::take(&mut escaped.blocks));
    }

    pub(super) fn check_identifier(&mut self, name: &str, summary: &str, at: Span) {
        if !is_identifier(name) {
            self.error(summary, BAD_IDENTIFIER, at);
        }
    }

    /// The value of an expression that may use neither variables nor functions; `None` after an
    /// error.
    pub(super) fn constant(&mut self, expression: &Expression) -> Option<Value> {
        let (value, diagnostics) = constant(expression);
        let failed = diagnostics.has_errors();
        self.diagnostics.extend(diagnostics);
        (!failed).then_some(value)
    }

    fn literal(&mut self, expression: &Expression, ty: &Type) -> Option<Value> {
        let (value, diagnostics) = constant(expression);
        self.diagnostics.extend(diagnostics);
        let reason = match values::convert::convert(&value, ty) {
            Err(error) => error.message,
            Ok(value) if !value.is_known() => "value must be known".to_owned(),
            Ok(value) if value.is_null() => "null value is not allowed".to_owned(),
            Ok(value) => return Some(value),
        };
        let diagnostic =
            Diagnostic::error("Unsuitable value type", format!("Unsuitable value: {reason}"));
        self.diagnostics.push(diagnostic.at(expression.start_span()).within(expression.span));
        None
    }

    /// Evaluates a constant boolean. Returns `None` after an error.
    pub(super) fn literal_bool(&mut self, expression: &Expression) -> Option<bool> {
        self.literal(expression, &Type::Bool)?.as_bool()
    }

    /// Evaluates a constant string. Returns `None` after an error.
    pub(super) fn literal_string(&mut self, expression: &Expression) -> Option<Arc<str>> {
        self.literal(expression, &Type::String)?.as_str().map(Arc::from)
    }

    /// The expression of an argument that is read as syntax instead of being evaluated, such as an
    /// address. In the JSON syntax it is parsed from the string. Returns `None` after an error.
    pub(super) fn unquoted(
        &mut self,
        expression: &Expression,
        syntax: Syntax,
    ) -> Option<Expression> {
        match (&expression.kind, syntax) {
            (_, Syntax::Native) => Some(expression.clone()),
            (ExpressionKind::JsonString(text), _) => {
                let (inner, diagnostics) = text.expression(self.sources);
                let failed = diagnostics.has_errors();
                self.diagnostics.extend(diagnostics);
                (!failed).then_some(inner)
            }
            _ => {
                self.error(
                    "Invalid reference expression",
                    "A single reference string is required.",
                    expression.span,
                );
                None
            }
        }
    }

    /// The elements of a list literal. Any other expression is an error.
    pub(super) fn list<'e>(&mut self, expression: &'e Expression) -> &'e [Expression] {
        match &expression.kind {
            ExpressionKind::Tuple(elements) => elements,
            _ => {
                self.error(
                    "Invalid expression",
                    "A static list expression is required.",
                    expression.start_span(),
                );
                &[]
            }
        }
    }

    /// The traversal of a static reference. Any other expression is an error.
    pub(super) fn traversal(&mut self, expression: &Expression) -> Option<Arc<Traversal>> {
        // In JSON, `true` and `null` are values, not names.
        let is_value = matches!(expression.kind, ExpressionKind::Literal(_))
            && self.sources.name(expression.span.file).ends_with(".json");
        let traversal = if is_value { None } else { static_traversal(expression) };
        if traversal.is_none() {
            self.error("Invalid expression", STATIC_REFERENCE, expression.span);
        }
        traversal
    }

    /// Like [`Decoder::traversal`], but also accepts a quoted reference, with a warning.
    pub(super) fn traversal_or_quoted(
        &mut self,
        expression: &Expression,
    ) -> Option<Arc<Traversal>> {
        match self.quoted_traversal(expression, Quoted::Reference) {
            Some(traversal) => traversal,
            None => self.traversal(expression),
        }
    }

    /// Parses a traversal in quotes, with a deprecation warning. Returns `None` if the expression
    /// is not a string literal, and `Some(None)` if the string does not parse.
    pub(super) fn quoted_traversal(
        &mut self,
        expression: &Expression,
        what: Quoted,
    ) -> Option<Option<Arc<Traversal>>> {
        let text = expression.as_string_literal()?;
        let base = expression.span.start + 1;
        let file: FileId = expression.span.file;
        let (traversal, diagnostics) = parse_traversal(self.sources, file, text.as_bytes(), base);
        self.diagnostics.extend(diagnostics);
        let (noun, plural) = match what {
            Quoted::Reference => ("reference", "references"),
            Quoted::Keyword => ("keyword", "keywords"),
        };
        self.warning(
            format!("Quoted {plural} are deprecated"),
            format!(
                "In this context, {plural} are expected literally rather than in quotes. Terraform 0.11 and earlier required quotes, but quoted {plural} are now deprecated and will be removed in a future version of Terraform. Remove the quotes surrounding this {noun} to silence this warning."
            ),
            expression.span,
        );
        Some(traversal.map(Arc::new))
    }

    /// Reads a bare keyword. A quoted one is accepted with a warning.
    pub(super) fn keyword(&mut self, expression: &Expression) -> Option<Arc<str>> {
        if let Some(quoted) = self.quoted_traversal(expression, Quoted::Keyword) {
            return quoted
                .filter(|traversal| traversal.steps.is_empty())
                .map(|traversal| traversal.root.clone());
        }
        expression.as_keyword().map(Arc::from)
    }

    pub(super) fn depends_on(&mut self, expression: &Expression) -> super::DependsOn {
        let elements = self.list(expression);
        elements.iter().filter_map(|element| self.traversal_or_quoted(element)).collect()
    }
}

impl Decoder<'_> {
    /// Reports an error if an override file sets `depends_on`.
    pub(super) fn refuse_depends_on_override(&mut self, depends_on: &super::DependsOn) {
        if let Some(first) = depends_on.first() {
            self.error(
                "Unsupported override",
                "The depends_on argument may not be overridden.",
                first.span(),
            );
        }
    }
}

/// The kind of thing that was written in quotes, for the warning.
#[derive(Clone, Copy)]
pub(super) enum Quoted {
    Reference,
    Keyword,
}

/// The expression as a static traversal, if it is one. Relative traversals are joined to their
/// source.
pub(super) fn static_traversal(expression: &Expression) -> Option<Arc<Traversal>> {
    match &expression.kind {
        ExpressionKind::ScopeTraversal(traversal) => Some(traversal.clone()),
        ExpressionKind::JsonString(string) => string.traversal(),
        ExpressionKind::RelativeTraversal(relative) => {
            let source = static_traversal(&relative.source)?;
            let mut joined = Traversal::clone(&source);
            joined.steps.extend(relative.steps.iter().cloned());
            Some(Arc::new(joined))
        }
        _ => expression.as_keyword().map(|word| {
            // In a traversal, `true`, `false` and `null` count as names.
            Arc::new(Traversal {
                root: word.into(),
                root_span: expression.span,
                steps: Vec::<TraversalStep>::new(),
            })
        }),
    }
}

/// Takes the body out of an `Arc`, leaving an empty one. If the `Arc` is shared, it returns an
/// empty body instead.
pub(super) fn take_body(body: &mut Arc<Body>) -> Body {
    let empty = body.with_content(Vec::new(), Vec::new());
    match Arc::get_mut(body) {
        Some(body) => std::mem::replace(body, empty),
        None => empty,
    }
}

/// Merges an overriding body into `base`. Arguments are replaced by name, and blocks by type.
pub(super) fn merge_override(base: &mut Arc<Body>, mut overriding: Body) {
    let mut merged = base.with_content(base.attributes.clone(), Vec::new());
    merged.composition = Composition::Merged;
    let overrides = std::mem::take(&mut overriding.attributes);
    // A JSON property may repeat, as blocks do, so an override replaces every occurrence. JSON
    // `dynamic` properties are kept, because only a schema can show which blocks they generate.
    merged.attributes.retain(|existing| {
        existing.syntax == Syntax::Json && &*existing.name == "dynamic"
            || !overrides.iter().any(|replacement| replacement.name == existing.name)
    });
    merged.attributes.extend(overrides);
    let replaced: Vec<Arc<str>> =
        overriding.blocks.iter().map(|block| block.produced_type().clone()).collect();
    // A JSON property of the base may be a block of a replaced type.
    merged
        .attributes
        .retain(|existing| existing.syntax == Syntax::Native || !replaced.contains(&existing.name));
    // The base body is not shared while a module is being assembled.
    if let Some(base) = Arc::get_mut(base) {
        merged.blocks = std::mem::take(&mut base.blocks);
    }
    merged.blocks.retain(|block| !replaced.contains(block.produced_type()));
    merged.blocks.append(&mut std::mem::take(&mut overriding.blocks));
    *base = Arc::new(merged);
}
