//! Wraps prose to a width, and draws horizontal rules.

use crate::colour::Colour;
use language::rendering::wrap_prose;

/// The width if the output is not a terminal.
pub const DEFAULT_WIDTH: usize = 78;

/// Wraps lines at white space to stay below `width` bytes. Lines that begin with a space are
/// preformatted, and are not wrapped.
pub(crate) fn wrap(text: &str, width: usize) -> String {
    if width <= 1 { text.to_owned() } else { wrap_prose(text, width - 1) }
}

/// A newline and a horizontal rule that spans the width.
pub(crate) fn rule(colour: Colour, width: usize) -> String {
    match width {
        0 | 1 => "\n".to_owned(),
        _ => colour.paint("[dark_gray]\n{}", &["─".repeat(width - 1).as_str()]),
    }
}
