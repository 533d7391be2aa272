//! Wraps paragraphs at whitespace.

/// Decides at which whitespace a line may break.
#[derive(Clone, Copy, PartialEq)]
enum TextKind {
    /// At any whitespace outside a quoted `plumb` command, even before the first word.
    Diagnostic,
    /// Between any two words, unless the line begins with a space.
    Prose,
}

/// Wraps lines to at most `width` bytes. A longer word is not split. A line break replaces the
/// whitespace at that point.
pub fn wrap(text: &str, width: usize) -> String {
    wrap_lines(text, width, TextKind::Diagnostic)
}

/// Like [`wrap`], but lines that begin with a space are preformatted and stay as they are, and a
/// quoted command may be split.
pub fn wrap_prose(text: &str, width: usize) -> String {
    wrap_lines(text, width, TextKind::Prose)
}

fn wrap_lines(text: &str, width: usize, kind: TextKind) -> String {
    let mut wrapped = String::with_capacity(text.len() + text.len() / width.max(1));
    for (at, line) in text.split('\n').enumerate() {
        if at > 0 {
            wrapped.push('\n');
        }
        if kind == TextKind::Prose && line.starts_with(' ') {
            wrapped.push_str(line);
        } else {
            wrap_line(line, width, kind, &mut wrapped);
        }
    }
    wrapped
}

/// The length of the quoted `plumb` command that a text starts with, or 0. It is kept on one line,
/// so that it can be copied.
fn command_length(text: &str) -> usize {
    let length = |quote: char| {
        let command = text.strip_prefix(quote).filter(|rest| rest.starts_with("plumb "))?;
        Some(command.find(quote)? + 1)
    };
    length('`').or_else(|| length('"')).unwrap_or(0)
}

fn wrap_line(line: &str, width: usize, kind: TextKind, wrapped: &mut String) {
    let mut column = 0;
    let mut rest = line;
    while !rest.is_empty() {
        let word_at = rest.find(|character: char| !character.is_whitespace()).unwrap_or(rest.len());
        let (blanks, from_word) = rest.split_at(word_at);
        let (kept, may_break) = match kind {
            TextKind::Diagnostic => (command_length(from_word), !blanks.is_empty()),
            TextKind::Prose => (0, column > 0),
        };
        let word_end =
            from_word[kept..].find(char::is_whitespace).map_or(from_word.len(), |at| kept + at);
        let (word, after) = from_word.split_at(word_end);
        if word.is_empty() {
            if column + blanks.len() <= width {
                wrapped.push_str(blanks);
            }
        } else if may_break && column + blanks.len() + word.len() > width {
            wrapped.push('\n');
            wrapped.push_str(word);
            column = word.len();
        } else {
            wrapped.push_str(blanks);
            wrapped.push_str(word);
            column += blanks.len() + word.len();
        }
        rest = after;
    }
}
