//! Keeps huge values out of error messages.
//!
//! A value is left out whole. Redaction finds a secret by its full text, so it would miss the
//! beginning of one.

use crate::diagnostics::Diagnostic;

/// The longest string that a message shows, in bytes.
pub(super) const MAX_SHOWN_STRING_BYTES: usize = 4 << 10;
/// The longest message, in bytes.
const MAX_DETAIL_BYTES: usize = 4 * MAX_SHOWN_STRING_BYTES;

/// Replaces the long values in a diagnostic's detail by their sizes.
pub(super) fn shorten(mut diagnostic: Diagnostic) -> Diagnostic {
    if diagnostic.detail.len() <= MAX_SHOWN_STRING_BYTES {
        return diagnostic;
    }
    let mut detail = without_long_strings(&diagnostic.detail);
    if detail.len() > MAX_DETAIL_BYTES {
        // The value is not quoted. What precedes the first colon names the function or parameter.
        let kept =
            detail.find(": ").filter(|at| *at < MAX_SHOWN_STRING_BYTES).map_or(0, |at| at + 2);
        detail = format!("{}(a message of {} bytes)", &detail[..kept], detail.len() - kept);
    }
    diagnostic.detail = detail;
    diagnostic
}

fn without_long_strings(mut text: &str) -> String {
    let mut result = String::new();
    while let Some((before, string, after)) = next_quoted(text) {
        result.push_str(before);
        if string.len() > MAX_SHOWN_STRING_BYTES {
            result.push_str(&format!("(a string of about {} bytes)", string.len() - 2));
        } else {
            result.push_str(string);
        }
        text = after;
    }
    result + text
}

/// Splits a text around its first quoted string.
fn next_quoted(text: &str) -> Option<(&str, &str, &str)> {
    let (before, rest) = text.split_at(text.find('"')?);
    let mut is_escaped = false;
    let length = rest.bytes().skip(1).position(|byte| {
        let ends = byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        ends
    })?;
    let (string, after) = rest.split_at(length + 2);
    Some((before, string, after))
}
