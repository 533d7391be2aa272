//! Reads plain and quoted scalars.

use super::cursor::{Context, Cursor, is_break, is_separator, is_white};
use crate::functions::failure::Failure;

/// The letters that can follow a backslash, each with the character that it stands for.
pub(super) const ESCAPES: [(char, char); 15] = [
    ('"', '"'),
    ('\\', '\\'),
    ('0', '\0'),
    ('a', '\u{7}'),
    ('b', '\u{8}'),
    ('t', '\t'),
    ('n', '\n'),
    ('v', '\u{b}'),
    ('f', '\u{c}'),
    ('r', '\r'),
    ('e', '\u{1b}'),
    ('N', '\u{85}'),
    ('_', '\u{a0}'),
    ('L', '\u{2028}'),
    ('P', '\u{2029}'),
];

#[derive(Clone, Copy, Default, PartialEq)]
pub(super) enum Style {
    #[default]
    Plain,
    Quoted,
    Block,
}

/// The default is the scalar that an omitted node stands for.
#[derive(Default)]
pub(super) struct Scalar {
    pub(super) text: String,
    pub(super) style: Style,
}

/// Reads a plain or quoted scalar. `indent` is the first column inside the enclosing block entry.
pub(super) fn read(
    cursor: &mut Cursor,
    indent: usize,
    context: Context,
) -> Result<Scalar, Failure> {
    if let Some(quote @ ('"' | '\'')) = cursor.peek() {
        return Ok(Scalar { text: quoted(cursor, quote)?, style: Style::Quoted });
    }
    let at_indicator = cursor.peek().is_some_and(|c| ",[]{}#&*!|>%@`".contains(c))
        || cursor.at_word("-")
        || cursor.at_word("?");
    if at_indicator || ends_plain(cursor, context) {
        return Err(cursor.expected("a value; if this is meant as text, put it in quotes"));
    }
    Ok(Scalar { text: plain(cursor, indent, context)?, style: Style::Plain })
}

/// Folds consecutive line breaks: a single line feed is a space, and the first of several is lost.
pub(super) fn fold(breaks: &str) -> &str {
    if breaks == "\n" { " " } else { breaks.strip_prefix('\n').unwrap_or(breaks) }
}

fn ends_plain(cursor: &Cursor, context: Context) -> bool {
    match cursor.peek() {
        Some(':') => cursor.at_word(":"),
        Some(',' | '[' | ']' | '{' | '}' | '?') => context == Context::Flow,
        _ => cursor.at_document_boundary(),
    }
}

/// Also consumes the white space after the scalar, in which Terraform allows tabs past `indent`.
fn plain(cursor: &mut Cursor, indent: usize, context: Context) -> Result<String, Failure> {
    let mut text = String::new();
    let mut length = 0;
    while !ends_plain(cursor, context) {
        if let Some(c) = cursor.take_if(|c| !is_separator(c)) {
            text.push(c);
            length = text.len();
            continue;
        }
        gap(cursor, indent, &mut text)?;
        if cursor.peek() == Some('#') || (context == Context::Block && cursor.column < indent) {
            break;
        }
    }
    text.truncate(length);
    Ok(text)
}

fn quoted(cursor: &mut Cursor, quote: char) -> Result<String, Failure> {
    let start = *cursor;
    cursor.take();
    let mut text = String::new();
    while !cursor.at_document_boundary() {
        match cursor.take_if(|c| !is_separator(c)) {
            None => gap(cursor, 0, &mut text)?,
            Some('\'') if quote == '\'' && cursor.eat('\'') => text.push('\''),
            Some('\\') if quote == '"' && cursor.peek().is_some_and(is_break) => {
                text.extend(line_breaks(cursor, 0)?.chars().skip(1));
            }
            Some('\\') if quote == '"' => text.push(escape(cursor).ok_or_else(|| {
                cursor.error("invalid escape sequence; write a backslash as \\\\")
            })?),
            Some(c) if c == quote => return Ok(text),
            Some(c) => text.push(c),
        }
    }
    Err(start.error("this quote is never closed"))
}

/// Reads the white space between two words, and appends its meaning to `text`.
fn gap(cursor: &mut Cursor, indent: usize, text: &mut String) -> Result<(), Failure> {
    let white = cursor.take_while(is_white);
    let breaks = line_breaks(cursor, indent)?;
    text.push_str(if breaks.is_empty() { white } else { fold(&breaks) });
    Ok(())
}

/// Reads line breaks, and drops the white space after each.
fn line_breaks(cursor: &mut Cursor, indent: usize) -> Result<String, Failure> {
    let mut breaks = String::new();
    while let Some(c) = cursor.take_if(is_break) {
        breaks.push(c);
        if cursor.take_while(is_white).find('\t').is_some_and(|column| column < indent) {
            return Err(cursor.tab_error());
        }
    }
    Ok(breaks)
}

fn escape(cursor: &mut Cursor) -> Option<char> {
    match cursor.take()? {
        'x' => code_point(cursor, 2),
        'u' => code_point(cursor, 4),
        'U' => code_point(cursor, 8),
        // Terraform accepts `\'`, and rejects JSON's `\/`.
        c @ (' ' | '\t' | '\'') => Some(c),
        c => ESCAPES.iter().find(|(letter, _)| *letter == c).map(|(_, meaning)| *meaning),
    }
}

/// Reads a character that is written as a number of hexadecimal digits, at most eight.
fn code_point(cursor: &mut Cursor, digits: usize) -> Option<char> {
    let code = (0..digits).try_fold(0, |code, _| Some(code * 16 + cursor.take()?.to_digit(16)?))?;
    char::from_u32(code)
}
