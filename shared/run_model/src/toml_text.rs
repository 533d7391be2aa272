//! Writes the keys and values of generated or suggested settings, each on one line.

/// A string or a boolean. JSON has the same escapes, but does not escape DEL.
pub fn value(value: &serde_json::Value) -> String {
    value.to_string().replace('\u{7f}', "\\u007f")
}

pub fn quoted(text: &str) -> String {
    value(&text.into())
}

/// A key, which is quoted only if it has to be.
pub fn key(name: &str) -> String {
    let is_bare =
        name.chars().all(|character| character.is_ascii_alphanumeric() || "-_".contains(character));
    if is_bare && !name.is_empty() { name.to_owned() } else { quoted(name) }
}
