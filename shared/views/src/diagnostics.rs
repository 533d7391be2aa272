//! Renders errors and warnings as text and JSON.

use crate::colour::Colour;
use crate::json::{Escape, Fields, write_array};
use language::diagnostics::{Checkable, Diagnostic, Diagnostics};
use language::rendering::{Layout, render, view};
use language::source::Sources;
use std::io::{self, Write};

/// Version of the JSON of `validate -json`, `state show -json` and `workspace list -json`.
pub const FORMAT_VERSION: &str = "1.0";

/// How diagnostics are laid out.
#[derive(Clone, Copy, Debug)]
pub struct DiagnosticOptions {
    /// Whether there are colours and a rule on the left.
    pub colour: Colour,
    /// The width in columns. Zero turns wrapping off.
    pub width: usize,
}

/// Writes diagnostics in Terraform's order: warnings first, then by source position.
///
/// # Errors
/// If the writer fails.
pub fn write_text(
    diagnostics: &Diagnostics,
    sources: &Sources,
    options: DiagnosticOptions,
    out: &mut dyn Write,
) -> io::Result<()> {
    let layout = match options.colour {
        Colour::Plain => Layout::Plain,
        Colour::Ansi => Layout::Coloured,
    };
    diagnostics.clone().sorted(sources).iter().try_for_each(|diagnostic| {
        out.write_all(render(diagnostic, sources, options.width, layout).as_bytes())
    })
}

/// Warnings of one kind: the first of them, and how many more there are.
pub struct WarningGroup {
    /// The first, in the order in which they are reported.
    pub first: Diagnostic,
    /// How many other places have a warning with the same summary.
    pub more: usize,
}

/// Groups warnings by their summary. Warnings from check blocks, and those without a location, are
/// not grouped.
pub fn grouped(warnings: Diagnostics, sources: &Sources) -> Vec<WarningGroup> {
    let mut groups: Vec<WarningGroup> = Vec::new();
    for warning in warnings.sorted(sources).iter() {
        let matching_group = groups.iter_mut().find(|group| {
            is_grouped(warning)
                && is_grouped(&group.first)
                && group.first.summary == warning.summary
        });
        match matching_group {
            Some(group) => group.more += 1,
            None => groups.push(WarningGroup { first: warning.clone(), more: 0 }),
        }
    }
    groups
}

fn is_grouped(warning: &Diagnostic) -> bool {
    let is_about_check = warning
        .condition
        .as_ref()
        .is_some_and(|condition| matches!(condition.object, Checkable::Check(_)));
    warning.subject.is_some() && !is_about_check
}

impl WarningGroup {
    /// The first warning, with a note that counts the others.
    #[must_use]
    pub fn into_one(self) -> Diagnostic {
        let WarningGroup { mut first, more } = self;
        let elsewhere = match more {
            0 => return first,
            1 => "(and one more similar warning elsewhere)".to_owned(),
            more => format!("(and {more} more similar warnings elsewhere)"),
        };
        if !first.detail.is_empty() {
            first.detail.push_str("\n\n");
        }
        first.detail.push_str(&elsewhere);
        first
    }
}

/// Writes the result of `validate -json`: whether the configuration is valid, and all diagnostics.
/// As in Terraform, they keep the order in which they were found, so that a cause precedes its
/// consequences.
///
/// # Errors
/// If the writer fails.
pub fn write_validation(
    diagnostics: &Diagnostics,
    sources: &Sources,
    out: &mut dyn Write,
) -> io::Result<()> {
    let errors = diagnostics.iter().filter(|diagnostic| diagnostic.is_error()).count();
    write_document(diagnostics, sources, out, |fields| {
        fields.bool("valid", errors == 0);
        fields.raw("error_count", errors);
        fields.raw("warning_count", diagnostics.len() - errors);
    })
}

/// Writes a command's result as one JSON document: the format's version, the fields that
/// `add_result` adds, and the diagnostics.
pub(crate) fn write_document(
    diagnostics: &Diagnostics,
    sources: &Sources,
    out: &mut dyn Write,
    add_result: impl FnOnce(&mut Fields<'_>),
) -> io::Result<()> {
    let mut text = String::new();
    let mut fields = Fields::begin(&mut text, Escape::Html);
    fields.string("format_version", FORMAT_VERSION);
    add_result(&mut fields);
    write_array(diagnostics.iter(), fields.key("diagnostics"), |diagnostic, out| {
        push(diagnostic, sources, out)
    });
    fields.end();
    // Terraform indents these documents.
    writeln!(out, "{}", indent(&text))
}

fn push(diagnostic: &Diagnostic, sources: &Sources, out: &mut String) {
    // Serializing plain data cannot fail.
    let text = serde_json::to_string(&view(diagnostic, sources)).unwrap_or_default();
    // Terraform escapes these characters. In JSON they occur only within strings, so replacing them
    // everywhere is safe.
    for c in text.chars() {
        match c {
            '<' => out.push_str("\\u003c"),
            '>' => out.push_str("\\u003e"),
            '&' => out.push_str("\\u0026"),
            c => out.push(c),
        }
    }
}

/// Indents JSON by two spaces, keeping the order of its fields.
fn indent(json: &str) -> String {
    let mut out = String::with_capacity(json.len() * 2);
    let mut depth = 0;
    let mut in_string = false;
    let mut escaped = false;
    let mut chars = json.chars().peekable();
    let line = |out: &mut String, depth: usize| {
        out.push('\n');
        out.extend(std::iter::repeat_n("  ", depth));
    };
    while let Some(c) = chars.next() {
        if in_string {
            out.push(c);
            in_string = escaped || c != '"';
            escaped = !escaped && c == '\\';
            continue;
        }
        match c {
            '"' => {
                in_string = true;
                out.push(c);
            }
            '{' | '[' => {
                out.push(c);
                match chars.next_if(|n| matches!(n, '}' | ']')) {
                    Some(end) => out.push(end),
                    None => {
                        depth += 1;
                        line(&mut out, depth);
                    }
                }
            }
            '}' | ']' => {
                depth -= 1;
                line(&mut out, depth);
                out.push(c);
            }
            ',' => {
                out.push(c);
                line(&mut out, depth);
            }
            ':' => out.push_str(": "),
            c => out.push(c),
        }
    }
    out
}
