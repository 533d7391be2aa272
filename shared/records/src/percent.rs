//! Strict percent-decoding, for names and logs in which a bad escape means corruption.

use percent_encoding::percent_decode_str;

/// Decodes `text`. Returns `None` if a `%` is not followed by two hexadecimal digits, or the result
/// is not UTF-8.
pub(crate) fn decode(text: &str) -> Option<String> {
    let decoded = percent_decode_str(text).decode_utf8().ok()?;
    // The library passes bad escapes through. Each good one shortens the text by two bytes.
    let all_decoded = decoded.len() + 2 * text.matches('%').count() == text.len();
    all_decoded.then(|| decoded.into_owned())
}
