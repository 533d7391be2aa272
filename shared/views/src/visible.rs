//! Spells out invisible and misleading characters in text that people base decisions on.

use values::address::shown;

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

/// Replaces such characters with their names. In a terminal, they could hide or overwrite a plan.
/// In the key of an address, they get the escapes with which the address can be typed.
pub fn named(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in shown(text).chars() {
        match name_of(c) {
            Some(name) => out.push_str(&name),
            None => out.push(c),
        }
    }
    out
}

/// [`named`] for a program's output, whose lines may end with a carriage return and a line feed.
pub fn named_output(text: &str) -> String {
    named(&text.replace("\r\n", "\n"))
}

/// One line with its line feed. Line feeds and tabs in the text are escaped, so that it cannot
/// pose as further lines or columns.
pub fn named_line(text: &str) -> String {
    named(text).replace('\n', "\\n").replace('\t', "\\t") + "\n"
}

#[cfg(test)]
mod tests {
    use super::{named, named_line, named_output};

    const TEXT: &str = "é\ta\r\nb\r\u{1b}[8m\u{202e}\n";

    #[test]
    fn text_keeps_its_line_feeds_and_tabs() {
        assert_eq!(named(TEXT), "é\ta⟨U+000D⟩\nb⟨U+000D⟩⟨U+001B⟩[8m⟨U+202E⟩\n");
    }

    #[test]
    fn output_may_have_the_line_endings_of_windows() {
        assert_eq!(named_output(TEXT), "é\ta\nb⟨U+000D⟩⟨U+001B⟩[8m⟨U+202E⟩\n");
    }

    #[test]
    fn a_line_stays_one_line() {
        assert_eq!(named_line(TEXT), "é\\ta⟨U+000D⟩\\nb⟨U+000D⟩⟨U+001B⟩[8m⟨U+202E⟩\\n\n");
    }
}
