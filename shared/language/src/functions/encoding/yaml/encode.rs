//! `yamlencode`. It writes block style, with strings in quotes or, if they have several lines, as
//! literal blocks. The output must equal Terraform's byte for byte, or resources that store it
//! would show a change.

use super::cursor::is_break;
use super::scalars::ESCAPES;
use crate::functions::failure::Failure;
use std::borrow::Cow;
use values::{Kind, Value};

/// The column after which long strings are broken.
const WIDTH: usize = 80;
/// The longest key that is written on one line with its colon, in bytes.
const MAX_SIMPLE_KEY_BYTES: usize = 128;

pub(in super::super) fn encode(value: &Value) -> Result<String, Failure> {
    let mut writer = Writer { out: String::new() };
    writer.node(value, 0, NodePosition::Root)?;
    writer.line(0);
    // A bare scalar needs the end-of-document marker.
    if matches!(value.kind(), Kind::Null(_) | Kind::Bool(_) | Kind::Number(_)) {
        writer.out.push_str("...\n");
    }
    Ok(writer.out)
}

struct Writer {
    out: String,
}

/// The position of a node in its parent.
#[derive(Clone, Copy, PartialEq)]
enum NodePosition {
    Root,
    /// After `key:`
    Value,
    /// After `- ` or `? `
    Item,
}

impl Writer {
    /// Writes the indentation, after a newline unless the output is already at the start of a line.
    fn line(&mut self, indent: usize) {
        if !self.out.is_empty() && !self.out.ends_with(is_break) {
            self.out.push('\n');
        }
        self.out.push_str(&" ".repeat(indent));
    }

    /// Writes a node. `indent` is the indentation of its parent. After `- `, the node's first line
    /// has already been started.
    fn node(
        &mut self,
        value: &Value,
        indent: usize,
        position: NodePosition,
    ) -> Result<(), Failure> {
        let space = if position == NodePosition::Value { " " } else { "" };
        match value.kind() {
            Kind::Null(_) => self.out.extend([space, "null"]),
            Kind::Bool(b) => self.out.extend([space, if *b { "true" } else { "false" }]),
            Kind::Number(n) => {
                self.out.push_str(space);
                self.out.push_str(&n.to_string());
            }
            Kind::String(s) => {
                self.out.push_str(space);
                let indent = if position == NodePosition::Root { 2 } else { indent + 2 };
                self.string(s, indent);
            }
            Kind::Unknown(..) => return Err(Failure::other("cannot encode an unknown value")),
            Kind::List(_, e) | Kind::Set(_, e) | Kind::Tuple(e) => {
                if e.is_empty() {
                    self.out.extend([space, "[]"]);
                    return Ok(());
                }
                stacker::maybe_grow(64 << 10, 1 << 20, || self.items(e, indent, position))?;
            }
            Kind::Map(_, e) | Kind::Object(e) => {
                if e.is_empty() {
                    self.out.extend([space, "{}"]);
                    return Ok(());
                }
                let pairs = e.iter().map(|(key, value)| (&**key, value));
                stacker::maybe_grow(64 << 10, 1 << 20, || self.pairs(pairs, indent, position))?;
            }
        }
        Ok(())
    }

    fn items(
        &mut self,
        items: &[Value],
        indent: usize,
        position: NodePosition,
    ) -> Result<(), Failure> {
        // A sequence in a mapping is not indented further.
        let indent = if position == NodePosition::Item { indent + 2 } else { indent };
        for (i, item) in items.iter().enumerate() {
            if i > 0 || position != NodePosition::Item {
                self.line(indent);
            }
            self.out.push_str("- ");
            self.node(item, indent, NodePosition::Item)?;
        }
        Ok(())
    }

    fn pairs<'v>(
        &mut self,
        pairs: impl Iterator<Item = (&'v str, &'v Value)>,
        indent: usize,
        position: NodePosition,
    ) -> Result<(), Failure> {
        let indent = if position == NodePosition::Root { 0 } else { indent + 2 };
        for (i, (key, value)) in pairs.enumerate() {
            if i > 0 || position != NodePosition::Item {
                self.line(indent);
            }
            if !key.contains(is_break) && key.len() <= MAX_SIMPLE_KEY_BYTES {
                self.quoted(key, indent + 2, false);
                self.out.push(':');
                self.node(value, indent, NodePosition::Value)?;
                continue;
            }
            self.out.push_str("? ");
            self.string(key, indent + 2);
            self.line(indent);
            self.out.push_str(": ");
            self.node(value, indent, NodePosition::Item)?;
        }
        Ok(())
    }

    fn string(&mut self, text: &str, indent: usize) {
        let literal = text.contains('\n')
            && !text.split(is_break).any(|line| line.ends_with(' '))
            && text.chars().all(|c| c == '\n' || is_printable(c));
        if literal {
            self.literal(text, indent);
        } else {
            self.quoted(text, indent, true);
        }
    }

    fn literal(&mut self, text: &str, indent: usize) {
        self.out.push('|');
        if text.starts_with(|c| c == ' ' || is_break(c)) {
            self.out.push('2');
        }
        match text.strip_suffix(is_break) {
            None => self.out.push('-'),
            Some(rest) if rest.is_empty() || rest.ends_with(is_break) => self.out.push('+'),
            Some(_) => {}
        }
        self.out.push('\n');
        for line in text.split_inclusive(is_break) {
            if !line.starts_with(is_break) {
                self.line(indent);
            }
            self.out.push_str(line);
        }
    }

    /// Writes a string in double quotes. If `may_break`, it continues on further lines at `indent`.
    fn quoted(&mut self, text: &str, indent: usize, may_break: bool) {
        self.out.push('"');
        let escaped = escaped(text);
        let mut rest = &*escaped;
        while may_break && let Some((line, next)) = self.split_line(rest) {
            self.out.push_str(line);
            self.line(indent);
            // An unescaped space would count as indentation.
            if next.starts_with(' ') {
                self.out.push('\\');
            }
            rest = next;
        }
        self.out.push_str(rest);
        self.out.push('"');
    }

    /// Splits a text at the first space that follows a word and would be written beyond [`WIDTH`].
    /// Neither part is empty.
    fn split_line<'t>(&self, text: &'t str) -> Option<(&'t str, &'t str)> {
        if !text.contains(' ') {
            return None;
        }
        let used = self.out.chars().rev().take(WIDTH).take_while(|c| !is_break(*c)).count();
        let mut beyond = text.chars();
        if used < WIDTH {
            beyond.nth(WIDTH - used - 1)?;
        }
        let (_, next) = beyond.as_str().trim_start_matches(' ').split_once(' ')?;
        (!next.is_empty()).then(|| (&text[..text.len() - next.len() - 1], next))
    }
}

/// The text as it appears between double quotes, on one line.
fn escaped(text: &str) -> Cow<'_, str> {
    // Terraform escapes every character of a string that starts with a byte order mark.
    let has_mark = text.starts_with('\u{feff}');
    let is_special =
        |c: char| has_mark || matches!(c, '"' | '\\') || is_break(c) || !is_printable(c);
    if text.bytes().all(|byte| matches!(byte, b' '..=b'~') && !matches!(byte, b'"' | b'\\')) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len() + 16);
    for c in text.chars() {
        if !is_special(c) {
            out.push(c);
        } else if let Some((letter, _)) = ESCAPES.iter().find(|(_, meaning)| *meaning == c) {
            out.extend(['\\', *letter]);
        } else {
            out.push_str(&match u32::from(c) {
                code @ ..=0xff => format!("\\x{code:02X}"),
                code @ 0x100..=0xffff => format!("\\u{code:04X}"),
                code => format!("\\U{code:08X}"),
            });
        }
    }
    Cow::Owned(out)
}

/// Whether a character can be written without an escape.
fn is_printable(c: char) -> bool {
    matches!(c, ' '..='~' | '\u{a0}'..='\u{d7ff}' | '\u{e000}'..='\u{fefe}' | '\u{ff00}'..='\u{fffd}')
}
