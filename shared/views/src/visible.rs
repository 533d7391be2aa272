//! Spells out invisible and misleading characters in text that people base decisions on.

/// Whether a character is invisible, or changes how other text appears. Line feeds and tabs are
/// allowed.
pub(crate) fn is_misleading(c: char) -> bool {
    // Direction controls, joiners, zero-width spaces and tags.
    let hides = matches!(
        c,
        '\u{ad}' | '\u{61c}' | '\u{180e}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}' | '\u{feff}' | '\u{fff9}'..='\u{fffb}'
            | '\u{e0000}'..='\u{e007f}'
    );
    hides || (c.is_control() && !matches!(c, '\n' | '\t'))
}

/// The visible name of such a character, or `None` for any other.
pub(crate) fn name_of(c: char) -> Option<String> {
    is_misleading(c).then(|| format!("⟨U+{:04X}⟩", u32::from(c)))
}

/// Replaces such characters with their names.
pub(crate) fn named(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match name_of(c) {
            Some(name) => out.push_str(&name),
            None => out.push(c),
        }
    }
    out
}
