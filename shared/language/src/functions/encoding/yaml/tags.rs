//! Reads tags, and the directives that precede a document and define tag handles.

use super::cursor::{Context, Cursor, is_name, is_separator, is_white};
use crate::functions::failure::Failure;
use std::collections::HashMap;
use values::quote::percent_decoded;

/// The prefix of YAML's standard tags.
pub(super) const STANDARD: &str = "tag:yaml.org,2002:";

#[derive(Default)]
pub(super) struct Directives<'t> {
    has_version: bool,
    prefixes: HashMap<&'t str, String>,
}

impl<'t> Directives<'t> {
    /// Reads all directives, and the comments around them.
    pub(super) fn read(cursor: &mut Cursor<'t>) -> Result<Self, Failure> {
        let mut directives = Directives::default();
        loop {
            cursor.skip_separation(Context::Block)?;
            let start = *cursor;
            if cursor.eat_first_word("%YAML", 0) {
                directives.version(cursor).ok_or_else(|| start.expected("a single %YAML 1.1"))?;
            } else if cursor.eat_first_word("%TAG", 0) {
                let problem = || start.expected("a new handle and its prefix after %TAG");
                directives.define(cursor).ok_or_else(problem)?;
            } else {
                return Ok(directives);
            }
            cursor.finish_line()?;
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        !self.has_version && self.prefixes.is_empty()
    }

    fn version(&mut self, cursor: &mut Cursor) -> Option<()> {
        cursor.take_while(is_white);
        let version = cursor.take_while(|c| c == '.' || c.is_ascii_digit()).split_once('.')?;
        let is_repeated = std::mem::replace(&mut self.has_version, true);
        (!is_repeated && matches!(version, ("1" | "01", "1" | "01"))).then_some(())
    }

    fn define(&mut self, cursor: &mut Cursor<'t>) -> Option<()> {
        cursor.take_while(is_white);
        let handle = handle(cursor)?;
        cursor.take_if(is_white)?;
        cursor.take_while(is_white);
        let prefix = uri(cursor)?;
        if !cursor.peek().is_none_or(is_separator) {
            return None;
        }
        self.prefixes.insert(handle, prefix).is_none().then_some(())
    }

    /// Reads a tag and returns its full name. Terraform does not support the lone `!`.
    pub(super) fn tag(&self, cursor: &mut Cursor) -> Result<String, Failure> {
        let start = *cursor;
        match self.full_name(cursor) {
            Some(name) if cursor.peek().is_none_or(is_separator) => Ok(name),
            _ => Err(start.error("invalid tag; if this is meant as text, put it in quotes")),
        }
    }

    fn full_name(&self, cursor: &mut Cursor) -> Option<String> {
        let handle = handle(cursor)?;
        if handle == "!" && cursor.eat('<') {
            let name = uri(cursor)?;
            return cursor.eat('>').then_some(name);
        }
        let prefix = match (self.prefixes.get(handle), handle) {
            (Some(prefix), _) => prefix.as_str(),
            (None, "!") => "!",
            (None, "!!") => STANDARD,
            (None, _) => return None,
        };
        Some(format!("{prefix}{}", uri(cursor)?))
    }
}

/// Reads `!name!`, `!!` or `!`.
fn handle<'t>(cursor: &mut Cursor<'t>) -> Option<&'t str> {
    let start = *cursor;
    cursor.take_if(|c| c == '!')?;
    let mut ahead = *cursor;
    ahead.take_while(is_name);
    if ahead.eat('!') {
        *cursor = ahead;
    }
    Some(cursor.since(start))
}

/// Reads at least one character of a URI, and decodes percent escapes.
fn uri(cursor: &mut Cursor) -> Option<String> {
    let encoded = cursor.take_while(|c| c.is_ascii_graphic() && !"\"#<>\\^`{|}".contains(c));
    percent_decoded(encoded).filter(|uri| !uri.is_empty())
}
