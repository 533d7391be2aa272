//! A place in a YAML text, and the white space and comments between nodes.

use crate::functions::failure::Failure;

pub(super) fn is_break(c: char) -> bool {
    matches!(c, '\n' | '\r' | '\u{85}' | '\u{2028}' | '\u{2029}')
}

pub(super) fn is_white(c: char) -> bool {
    matches!(c, ' ' | '\t')
}

pub(super) fn is_separator(c: char) -> bool {
    is_white(c) || is_break(c)
}

/// Whether a character can be part of the name of an anchor or a tag handle.
pub(super) fn is_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '-' | '_')
}

/// Whether a node is inside brackets or braces (`Flow`), or structured by indentation.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Context {
    Block,
    Flow,
}

/// The parser looks ahead by reading from a copy. Lines and columns count from zero.
#[derive(Clone, Copy)]
pub(super) struct Cursor<'t> {
    rest: &'t str,
    pub(super) line: usize,
    pub(super) column: usize,
    /// Whether the line has only had indentation so far.
    pub(super) in_margin: bool,
}

impl<'t> Cursor<'t> {
    pub(super) fn new(text: &'t str) -> Self {
        Cursor { rest: text, line: 0, column: 0, in_margin: true }
    }

    pub(super) fn peek(&self) -> Option<char> {
        self.rest.chars().next()
    }

    /// Reads a character. CR, CR LF and NEL are each read as one line feed.
    pub(super) fn take(&mut self) -> Option<char> {
        let mut chars = self.rest.chars();
        let c = chars.next()?;
        self.rest = chars.as_str();
        if !is_break(c) {
            self.column += 1;
            self.in_margin &= is_white(c);
            return Some(c);
        }
        if c == '\r' {
            self.rest = self.rest.strip_prefix('\n').unwrap_or(self.rest);
        }
        *self = Cursor { line: self.line + 1, ..Cursor::new(self.rest) };
        Some(if matches!(c, '\r' | '\u{85}') { '\n' } else { c })
    }

    pub(super) fn take_if(&mut self, accepts: impl Fn(char) -> bool) -> Option<char> {
        if accepts(self.peek()?) { self.take() } else { None }
    }

    pub(super) fn take_while(&mut self, accepts: impl Fn(char) -> bool) -> &'t str {
        let start = *self;
        while self.take_if(&accepts).is_some() {}
        self.since(start)
    }

    /// The source text between an earlier place and this one.
    pub(super) fn since(&self, start: Cursor<'t>) -> &'t str {
        start.rest.get(..start.rest.len() - self.rest.len()).unwrap_or_default()
    }

    pub(super) fn eat(&mut self, expected: char) -> bool {
        self.take_if(|c| c == expected).is_some()
    }

    /// Whether `word` is next, followed by white space or the end of the line.
    pub(super) fn at_word(&self, word: &str) -> bool {
        self.rest
            .strip_prefix(word)
            .is_some_and(|rest| rest.chars().next().is_none_or(is_separator))
    }

    /// Reads `word` if it is next, and at `column` after nothing but indentation.
    pub(super) fn eat_first_word(&mut self, word: &str, column: usize) -> bool {
        let found = self.in_margin && self.column == column && self.at_word(word);
        if found {
            self.take_while(|c| !is_separator(c));
        }
        found
    }

    /// Reads the `-`, `?` or `:` that starts a block entry. YAML counts it as indentation.
    pub(super) fn eat_entry_indicator(&mut self, indicator: &str, column: usize) -> bool {
        let found = self.eat_first_word(indicator, column);
        self.in_margin |= found;
        found
    }

    pub(super) fn at_document_boundary(&self) -> bool {
        self.rest.is_empty() || (self.column == 0 && (self.at_word("---") || self.at_word("...")))
    }

    /// Skips white space, comments and line breaks.
    pub(super) fn skip_separation(&mut self, context: Context) -> Result<(), Failure> {
        loop {
            let white = self.take_while(is_white);
            if context == Context::Block && self.in_margin && white.contains('\t') {
                return Err(self.tab_error());
            }
            self.skip_comment();
            if self.take_if(is_break).is_none() {
                return Ok(());
            }
        }
    }

    /// Moves to the next line. The rest of this one may only hold a comment.
    pub(super) fn finish_line(&mut self) -> Result<(), Failure> {
        self.take_while(is_white);
        self.skip_comment();
        if self.take_if(is_break).is_none() && !self.rest.is_empty() {
            return Err(self.expected("the end of the line"));
        }
        Ok(())
    }

    fn skip_comment(&mut self) {
        if self.eat('#') {
            self.take_while(|c| !is_break(c));
        }
    }

    pub(super) fn locate(&self, failure: Failure) -> Failure {
        let line = self.line + 1;
        let column = self.column + 1;
        failure.reworded(|problem| format!("on line {line}, column {column}: {problem}"))
    }

    pub(super) fn error(&self, problem: &str) -> Failure {
        self.locate(Failure::other(problem))
    }

    pub(super) fn expected(&self, description: &str) -> Failure {
        self.error(&format!("expected {description}"))
    }

    pub(super) fn tab_error(&self) -> Failure {
        self.error("the indentation contains a tab; use spaces")
    }
}
