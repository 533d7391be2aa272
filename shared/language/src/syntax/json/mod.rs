//! Parses the JSON syntax into the same trees as the native syntax.
//!
//! JSON does not distinguish arguments from nested blocks. All members of a body are therefore
//! attributes whose [`Syntax`] is JSON, until a schema decides and [`unpack`] converts some to
//! blocks. The meaning of a string also depends on its context: see [`JsonString`].

mod blocks;
mod parser;
mod scanner;
mod text;

use super::ast::{Attribute, Body, Composition, Expression, ExpressionKind, Syntax};
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::encoding;
use crate::source::{FileId, OutlineEntry, Sources, Span};

pub(crate) use blocks::{duplicate_argument, extraneous_property, members, unpack};
pub use text::JsonString;

/// Parses a whole file: an object, or an array of objects.
pub fn parse_json_body(sources: &Sources, file: FileId) -> (Body, Diagnostics) {
    let (value, mut diagnostics) = parse_file(sources, file);
    if matches!(value.kind, ExpressionKind::Object(_) | ExpressionKind::Tuple(_)) {
        let body = blocks::body_of(&value, &mut diagnostics);
        return (body, diagnostics);
    }
    diagnostics.push(not_a_body(&value));
    let span = Span::new(file, 0, 0);
    let body = Body {
        attributes: Vec::new(),
        blocks: Vec::new(),
        syntax: Syntax::Json,
        span,
        end_span: span,
        composition: Composition::Written,
    };
    (body, diagnostics)
}

/// Parses a file that consists of one object with only arguments, such as a variable file.
pub(crate) fn parse_json_arguments(
    sources: &Sources,
    file: FileId,
) -> (Vec<Attribute>, Diagnostics) {
    let (value, mut diagnostics) = parse_file(sources, file);
    match value.kind {
        ExpressionKind::Object(_) => {
            let arguments = blocks::arguments_of(&value, sources, &mut diagnostics);
            return (arguments, diagnostics);
        }
        ExpressionKind::Tuple(_) => diagnostics.push(
            Diagnostic::error(
                "Incorrect JSON value type",
                "A JSON object is required here, setting the arguments for this block.",
            )
            .at(value.start_span()),
        ),
        _ => diagnostics.push(not_a_body(&value)),
    }
    (Vec::new(), diagnostics)
}

/// Unlike Terraform, this rejects invalid UTF-8 in strings instead of replacing it.
fn parse_file(sources: &Sources, file: FileId) -> (Expression, Diagnostics) {
    if let Some(error) = encoding::wide_source_error(sources, file) {
        return (parser::parse(sources, file, b"{}").0, error.into());
    }
    let (value, mut diagnostics) = parser::parse(sources, file, &sources.text(file));
    diagnostics.extend(encoding::invalid_byte_error(sources, file));
    (value, diagnostics)
}

fn not_a_body(value: &Expression) -> Diagnostic {
    Diagnostic::error(
        "Root value must be object",
        "The root value in a JSON-based configuration must be either a JSON object or a JSON array of objects.",
    )
    .at(value.start_span())
}

/// The depth limit of a file's outline. Anything deeper is shown under the path of its enclosing
/// value.
const OUTLINE_DEPTH: usize = 16;

/// The objects and arrays of a file, outer ones first, by the path that leads to them.
pub(crate) fn outline(sources: &Sources, file: FileId) -> Vec<OutlineEntry> {
    let text = sources.text(file);
    let (value, _) = parser::parse(sources, file, &text);
    let mut entries = Vec::new();
    add_to_outline(&value, "", 0, &mut entries);
    entries
}

fn add_to_outline(value: &Expression, path: &str, depth: usize, entries: &mut Vec<OutlineEntry>) {
    if depth == OUTLINE_DEPTH {
        return;
    }
    let mut add = |value: &Expression, path: String| {
        if matches!(value.kind, ExpressionKind::Object(_) | ExpressionKind::Tuple(_)) {
            let start = value.span.start;
            let end = value.span.end;
            let header = path.strip_prefix('.').unwrap_or(&path).to_owned();
            entries.push(OutlineEntry { start, end, header });
            add_to_outline(value, &path, depth + 1, entries);
        }
    };
    match &value.kind {
        ExpressionKind::Tuple(items) => {
            for (index, item) in items.iter().enumerate() {
                add(item, format!("{path}[{index}]"));
            }
        }
        _ => {
            for member in members(value) {
                add(member.value, format!("{path}.{}", member.name));
            }
        }
    }
}
