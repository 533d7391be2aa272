//! `yamlencode`. It writes block style, with strings in quotes or, if they have several lines, as literal blocks. The
//! output must equal Terraform's byte for byte, or resources that store it would show a change.

use super::cursor::is_break;
use super::scalars::ESCAPES;
use crate::functions::failure::Failure;
use values::{Kind, Value};

/// The column after which long strings are broken.
const WIDTH: usize = 80;
/// The longest key that is written on one line with its colon, in bytes.
const LONGEST_SIMPLE_KEY: usize = 128;

pub(in super::super) fn encode(value: &Value) -> Result<String, Failure> {
    let mut writer = Writer { out: String::new() };
    writer.node(value, 0, Place::Root)?;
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
enum Place {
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

    /// Writes a node. `indent` is the indentation of its parent. After `- `, the node's first line has already been
    /// started.
    fn node(&mut self, value: &Value, indent: usize, place: Place) -> Result<(), Failure> {
        let space = if place == Place::Value { " " } else { "" };
        match value.kind() {
            Kind::Null(_) => self.out.extend([space, "null"]),
            Kind::Bool(b) => self.out.extend([space, if *b { "true" } else { "false" }]),
            Kind::Number(n) => {
                self.out.push_str(space);
                self.out.push_str(&n.to_string());
            }
            Kind::String(s) => {
                self.out.push_str(space);
                let indent = if place == Place::Root { 2 } else { indent + 2 };
                self.string(s, indent);
            }
            Kind::Unknown(..) => return Err(Failure::other("cannot encode an unknown value")),
            Kind::List(_, e) | Kind::Set(_, e) | Kind::Tuple(e) => {
                if e.is_empty() {
                    self.out.extend([space, "[]"]);
                    return Ok(());
                }
                stacker::maybe_grow(64 << 10, 1 << 20, || self.items(e, indent, place))?;
            }
            Kind::Map(_, e) | Kind::Object(e) => {
                if e.is_empty() {
                    self.out.extend([space, "{}"]);
                    return Ok(());
                }
                let pairs = e.iter().map(|(k, v)| (&**k, v));
                stacker::maybe_grow(64 << 10, 1 << 20, || self.pairs(pairs, indent, place))?;
            }
        }
        Ok(())
    }

    fn items(&mut self, items: &[Value], indent: usize, place: Place) -> Result<(), Failure> {
        // A sequence in a mapping is not indented further.
        let indent = if place == Place::Item { indent + 2 } else { indent };
        for (i, item) in items.iter().enumerate() {
            if i > 0 || place != Place::Item {
                self.line(indent);
            }
            self.out.push_str("- ");
            self.node(item, indent, Place::Item)?;
        }
        Ok(())
    }

    fn pairs<'v>(
        &mut self,
        pairs: impl Iterator<Item = (&'v str, &'v Value)>,
        indent: usize,
        place: Place,
    ) -> Result<(), Failure> {
        let indent = if place == Place::Root { 0 } else { indent + 2 };
        for (i, (key, value)) in pairs.enumerate() {
            if i > 0 || place != Place::Item {
                self.line(indent);
            }
            if !key.contains(is_break) && key.len() <= LONGEST_SIMPLE_KEY {
                self.quoted(key, indent + 2, false);
                self.out.push(':');
                self.node(value, indent, Place::Value)?;
                continue;
            }
            self.out.push_str("? ");
            self.string(key, indent + 2);
            self.line(indent);
            self.out.push_str(": ");
            self.node(value, indent, Place::Item)?;
        }
        Ok(())
    }

    fn string(&mut self, text: &str, indent: usize) {
        let literal = text.contains('\n')
            && !text.split(is_break).any(|line| line.ends_with(' '))
            && text.chars().all(|c| c == '\n' || is_printable(c));
        match literal {
            true => self.literal(text, indent),
            false => self.quoted(text, indent, true),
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

    fn quoted(&mut self, text: &str, indent: usize, may_break: bool) {
        let mut column = self.out.chars().rev().take_while(|c| !is_break(*c)).count();
        // Terraform escapes every character of a string that starts with a byte order mark.
        let escapes_all = text.starts_with('\u{feff}');
        self.out.push('"');
        column += 1;
        let mut after_space = false;
        let mut chars = text.char_indices().peekable();
        while let Some((at, c)) = chars.next() {
            if c == ' ' && !escapes_all {
                let last = chars.peek().is_none();
                if may_break && !after_space && column > WIDTH && at > 0 && !last {
                    self.out.push('\n');
                    self.out.push_str(&" ".repeat(indent));
                    column = indent;
                    if chars.peek().is_some_and(|(_, next)| *next == ' ') {
                        self.out.push('\\');
                        column += 1;
                    }
                } else {
                    self.out.push(' ');
                    column += 1;
                }
                after_space = true;
                continue;
            }
            after_space = false;
            if !escapes_all && is_printable(c) && !is_break(c) && !matches!(c, '"' | '\\') {
                self.out.push(c);
                column += 1;
                continue;
            }
            let escape = match (ESCAPES.iter().find(|(_, known)| *known == c), u32::from(c)) {
                (Some((letter, _)), _) => format!("\\{letter}"),
                (None, code @ ..=0xff) => format!("\\x{code:02X}"),
                (None, code @ ..=0xffff) => format!("\\u{code:04X}"),
                (None, code) => format!("\\U{code:08X}"),
            };
            self.out.push_str(&escape);
            column += escape.len();
        }
        self.out.push('"');
    }
}

/// Whether a character can be written without an escape.
fn is_printable(c: char) -> bool {
    matches!(c, ' '..='~' | '\u{a0}'..='\u{d7ff}' | '\u{e000}'..='\u{fefe}' | '\u{ff00}'..='\u{fffd}')
}
