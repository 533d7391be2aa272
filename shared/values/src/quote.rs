//! Quoting and escaping for messages, plans, shell commands and URLs.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// Quotes a string as Terraform's messages do, with the escapes of Go's `%q`.
pub fn quoted(s: &str) -> String {
    let mut out = String::with_capacity(s.len() + 2);
    out.push('"');
    for c in s.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\u{7}' => out.push_str("\\a"),
            '\u{8}' => out.push_str("\\b"),
            '\u{c}' => out.push_str("\\f"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            '\u{b}' => out.push_str("\\v"),
            c if is_printable(c) => out.push(c),
            c if u32::from(c) < 0x80 => out.push_str(&format!("\\x{:02x}", u32::from(c))),
            c if u32::from(c) < 0x1_0000 => out.push_str(&format!("\\u{:04x}", u32::from(c))),
            c => out.push_str(&format!("\\U{:08x}", u32::from(c))),
        }
    }
    out.push('"');
    out
}

/// Single-quotes a word so that a POSIX shell reads it back unchanged. Use it for addresses in
/// commands that messages recommend.
pub fn shell_quoted(word: &impl std::fmt::Display) -> String {
    format!("'{}'", word.to_string().replace('\'', r"'\''"))
}

/// Quotes a word for a shell, if necessary.
pub fn shell_word(word: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_./:@=+,".contains(&byte);
    if !word.is_empty() && word.bytes().all(plain) { word.to_owned() } else { shell_quoted(&word) }
}

/// Encodes text as one segment of a URL's path or one value of its query. Everything except RFC
/// 3986's unreserved characters is escaped.
pub fn percent_encoded(text: &str) -> String {
    const ESCAPED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, ESCAPED).to_string()
}

/// Like [`percent_encoded`], but a space becomes `+`, as in Go's `url.QueryEscape`.
pub fn query_encoded(text: &str) -> String {
    percent_encoded(text).replace("%20", "+")
}

/// Whether every `%` is followed by two hexadecimal digits.
pub fn has_valid_escapes(text: &str) -> bool {
    // The decoder passes bad escapes through. Each good one shortens the text by two bytes.
    percent_decode_str(text).count() + 2 * text.matches('%').count() == text.len()
}

/// Decodes percent escapes, and keeps `+`. Returns `None` if an escape is invalid or the result is
/// not UTF-8.
pub fn percent_decoded(text: &str) -> Option<String> {
    if !has_valid_escapes(text) {
        return None;
    }
    percent_decode_str(text).decode_utf8().ok().map(String::from)
}

/// Decodes a name or value of a URL's query, in which `+` is a space. Invalid escapes stay as they
/// are.
pub fn query_decoded(text: &str) -> String {
    percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned()
}

pub(crate) fn is_printable(c: char) -> bool {
    c == '\'' || unicode_normalization::char::is_combining_mark(c) || c.escape_debug().len() == 1
}

/// Single-quotes a character as Terraform's messages do.
pub fn quoted_char(c: char) -> String {
    match c {
        '\'' => "'\\''".into(),
        '"' => "'\"'".into(),
        c => {
            let text = quoted(&c.to_string());
            format!("'{}'", &text[1..text.len() - 1])
        }
    }
}
