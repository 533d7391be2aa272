//! Shows addresses as Terraform does, with escapes for the invisible characters of their keys.
//!
//! An address's `Display` leaves those characters as they are, because that text names its record.
//! Both spellings parse to the same address.

use crate::quote::is_printable;
use std::fmt::Display;

/// An address, or a message that has addresses in it, as it is shown to people and in JSON. Only
/// the text between `["` and the closing quote on the same line changes.
pub fn shown(text: impl Display) -> String {
    let text = text.to_string();
    if !text.contains(needs_escape) {
        return text;
    }
    let mut out = String::with_capacity(text.len());
    let mut is_in_key = false;
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        let code = u32::from(character);
        if !is_in_key {
            is_in_key = character == '"' && out.ends_with('[');
            out.push(character);
        } else if character == '\\' {
            out.push(character);
            out.extend(characters.next());
        } else if !needs_escape(character) {
            is_in_key = !matches!(character, '"' | '\n');
            out.push(character);
        } else if code <= 0xffff {
            out.push_str(&format!("\\u{code:04x}"));
        } else {
            out.push_str(&format!("\\U{code:08x}"));
        }
    }
    out
}

/// A key already has escapes for line breaks and tabs, so these belong to the message.
fn needs_escape(character: char) -> bool {
    !matches!(character, ' '..='~' | '\n' | '\r' | '\t') && !is_printable(character)
}
