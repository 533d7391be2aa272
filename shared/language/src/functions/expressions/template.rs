//! Splits the replacement of a regular expression into text and references to groups.

use super::classes::{NAME, contains};

pub(super) enum Piece<'t> {
    /// Literal text. `$$` is a dollar sign, and so is a `$` that starts no reference.
    Text(&'t str),
    /// `$1` or `${1}`, without leading zeros.
    Numbered(usize),
    /// `$name` or `${name}`.
    Named(&'t str),
}

pub(super) fn pieces(mut template: &str) -> Vec<Piece<'_>> {
    let mut pieces = Vec::new();
    loop {
        let (piece, length) = match template.as_bytes() {
            [] => return pieces,
            [b'$', b'$', ..] => Some((Piece::Text("$"), 2)),
            [b'$', b'{', ..] => reference(template, "${", "}"),
            [b'$', ..] => reference(template, "$", ""),
            _ => {
                let length = template.find('$').unwrap_or(template.len());
                Some((Piece::Text(&template[..length]), length))
            }
        }
        .unwrap_or((Piece::Text("$"), 1));
        template = &template[length..];
        pieces.push(piece);
    }
}

/// The reference between `open` and `close` at the start of a text, and its length with both.
fn reference<'t>(text: &'t str, open: &str, close: &str) -> Option<(Piece<'t>, usize)> {
    let inside = text.strip_prefix(open)?;
    let after =
        inside.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || contains(&NAME, c));
    let name = &inside[..inside.len() - after.len()];
    let length = text.len() - after.strip_prefix(close)?.len();
    let piece = match (name.as_bytes(), name.parse()) {
        ([], _) => return None,
        ([_] | [b'1'..=b'9', ..], Ok(number)) => Piece::Numbered(number),
        _ => Piece::Named(name),
    };
    Some((piece, length))
}
