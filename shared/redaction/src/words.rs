//! The texts by which a secret is recognized.

use serde_json::Value as Json;
use values::Value;

/// Shorter secrets are not redacted, because they would match inside unrelated words.
pub(super) const MIN_SECRET_LENGTH: usize = 6;

/// The texts of a value's marked parts, or of all of it if `sensitive` is set.
pub(super) fn secret_words(value: Value, sensitive: bool) -> Vec<String> {
    let mut words = Vec::new();
    let mut open = vec![(value, sensitive)];
    while let Some((value, above)) = open.pop() {
        if !above && value.deep_marks().is_empty() {
            continue;
        }
        let sensitive = above || !value.marks().is_empty();
        let number = value.as_number().map(ToString::to_string);
        if let Some(text) = value.as_str().or(number.as_deref()) {
            // Match each line too, because diagnostics may split a multi-line value such as a key
            // or certificate.
            let lines = text.lines().map(str::trim).chain([text]);
            for word in lines.filter(|word| word.chars().count() >= MIN_SECRET_LENGTH) {
                // Error messages may quote a value as JSON, so match its escaped forms too. Go also
                // escapes `&`, `<` and `>`, and Python escapes all non-ASCII characters.
                let by_go = values::json::encode(&Value::string(word)).unwrap_or_default();
                let json = Json::from(word).to_string();
                for quoted in [in_ascii(&json), json, by_go] {
                    let escaped = quoted.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
                    words.extend(escaped.map(str::to_owned));
                }
                words.push(word.to_owned());
            }
        }
        value.for_each_child(|_, child| open.push((child.clone(), sensitive)));
    }
    words
}

fn in_ascii(json: &str) -> String {
    let escape = |unit: u16| match u8::try_from(unit) {
        Ok(byte) if byte.is_ascii() => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    };
    if json.is_ascii() { json.to_owned() } else { json.encode_utf16().map(escape).collect() }
}
