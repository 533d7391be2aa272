//! Formats a value on one line, hiding sensitive ones.

use crate::json::{Escape, Json};
use crate::value_json::{holds_true, known};
use crate::visible::is_misleading;
use values::{Path, PathStep, Value};

/// The maximum number of characters shown of a value.
const MAX_VALUE_CHARS: usize = 100;

/// Whether the part at `path`, anything above it or anything within it is sensitive.
pub(super) fn is_sensitive_at(mask: &Json, path: &Path) -> bool {
    let mut mask = mask;
    for step in &path.0 {
        if mask.is_true() {
            return true;
        }
        let next = match step {
            PathStep::Attribute(name) | PathStep::Key(name) => {
                mask.as_object().and_then(|object| object.get(name))
            }
            PathStep::Index(index) => mask.as_array().and_then(|items| items.get(*index)),
            // The mask does not identify set elements, so any sensitive one counts.
            PathStep::Element(_) => return holds_true(mask),
        };
        let Some(next) = next else { return false };
        mask = next;
    }
    holds_true(mask)
}

/// A value in one line.
pub(super) fn one_line(value: Option<&Value>, is_sensitive: bool) -> String {
    let Some(value) = value else { return "null".to_owned() };
    if is_sensitive || value.deep_marks().is_secret() {
        return "(sensitive value)".to_owned();
    }
    if value.deep_marks().is_ephemeral() {
        return "(ephemeral value)".to_owned();
    }
    if !value.is_known() {
        return "(known after apply)".to_owned();
    }
    if !value.is_wholly_known() {
        return "(partly known after apply)".to_owned();
    }
    one_line_json(&known(value))
}

/// A JSON value on one line.
pub(super) fn one_line_json(json: &Json) -> String {
    shortened(&json.to_text(Escape::Minimal))
}

/// Truncates the text, and escapes control characters and invisible ones, which could affect a
/// terminal or hide other text.
fn shortened(text: &str) -> String {
    let mut out = String::new();
    for (position, c) in text.chars().enumerate() {
        if position == MAX_VALUE_CHARS {
            out.push('…');
            break;
        }
        if c.is_control() || is_misleading(c) {
            out.extend(c.escape_unicode());
        } else {
            out.push(c);
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::shortened;

    #[test]
    fn what_is_not_seen_is_escaped() {
        assert_eq!(shortened("a\u{1b}b\u{202e}c"), "a\\u{1b}b\\u{202e}c");
    }
}
