//! Splits Rust source into words, `::` and other single characters, without comments and literals.

pub(crate) fn is_word(token: &str) -> bool {
    token.starts_with(is_in_word)
}

fn is_in_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

pub(crate) fn tokens(mut text: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    while let Some(first) = text.chars().next() {
        if let Some(rest) = after_comment_or_literal(text) {
            text = rest;
            continue;
        }
        let length = match first {
            ':' if text.starts_with("::") => 2,
            _ if is_in_word(first) => {
                text.find(|character| !is_in_word(character)).unwrap_or(text.len())
            }
            _ => first.len_utf8(),
        };
        tokens.extend((!first.is_whitespace()).then_some(&text[..length]));
        text = &text[length..];
    }
    tokens
}

fn after_comment_or_literal(text: &str) -> Option<&str> {
    if let Some(raw) = text.strip_prefix("r").or(text.strip_prefix("br")) {
        let hashes = &raw[..raw.find(|character| character != '#')?];
        return after(raw[hashes.len()..].strip_prefix('"')?, &format!("\"{hashes}"));
    }
    let mut characters = text.chars();
    match (characters.next()?, characters.clone().next()?) {
        ('/', '/') => after(text, "\n").or(Some("")),
        ('/', '*') => after(text, "*/"),
        ('\'', '\\') => after(&text[3..], "'"),
        // Without a closing quote, this is a lifetime.
        ('\'', character) => text[1 + character.len_utf8()..].strip_prefix('\''),
        ('"', _) => loop {
            match characters.next()? {
                '"' => break Some(characters.as_str()),
                '\\' => _ = characters.next(),
                _ => {}
            }
        },
        _ => None,
    }
}

fn after<'a>(text: &'a str, end: &str) -> Option<&'a str> {
    text.split_once(end).map(|(_, rest)| rest)
}
