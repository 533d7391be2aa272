//! Errors for bytes that form no valid token.

use super::Lexer;
use crate::diagnostics::Diagnostic;
use crate::source::Span;
use crate::syntax::token::{Token, TokenKind};

/// How often each kind of lexical error was seen, to limit repeated reports.
#[derive(Default)]
pub(super) struct ErrorCounts {
    bitwise: u8,
    backtick: u8,
    apostrophe: u8,
    semicolon: u8,
    encoding: u8,
}

impl Lexer<'_> {
    pub(super) fn refuse(
        &mut self,
        summary: &str,
        detail: impl Into<String>,
        start: usize,
        end: usize,
    ) {
        let span = Span::new(
            self.file,
            self.base.saturating_add(start as u32),
            self.base.saturating_add(end as u32),
        );
        self.diagnostics.push(Diagnostic::error(summary, detail).at(span));
    }

    /// Handles a byte outside strings and comments that starts no ASCII token: a non-ASCII
    /// identifier, or an error.
    pub(super) fn foreign(&mut self, first: u8, start: usize) -> Token {
        let end = start + 1;
        let bitwise = "Bitwise operators are not supported.";
        match first {
            b'&' => {
                self.refuse_bitwise(format!("{bitwise} Did you mean boolean AND (\"&&\")?"), start)
            }
            b'|' => {
                self.refuse_bitwise(format!("{bitwise} Did you mean boolean OR (\"||\")?"), start)
            }
            b'~' => {
                self.refuse_bitwise(format!("{bitwise} Did you mean boolean NOT (\"!\")?"), start)
            }
            b'^' => self.refuse_bitwise(bitwise.to_owned(), start),
            b'`' => {
                // Report only the opening backtick of a pair.
                if self.error_counts.backtick.is_multiple_of(2) {
                    self.refuse(
                        "Invalid character",
                        "The \"`\" character is not valid. To create a multi-line string, use the \"heredoc\" syntax, like \"<<EOT\".",
                        start,
                        end,
                    );
                }
                self.error_counts.backtick = (self.error_counts.backtick + 1).min(3);
            }
            b'\'' => {
                if self.error_counts.apostrophe.is_multiple_of(2) {
                    self.refuse(
                        "Invalid character",
                        "Single quotes are not valid. Use double quotes (\") to enclose strings.",
                        start,
                        end,
                    );
                }
                self.error_counts.apostrophe = (self.error_counts.apostrophe + 1).min(3);
            }
            b';' => {
                if self.error_counts.semicolon == 0 {
                    self.refuse(
                        "Invalid character",
                        "The \";\" character is not valid. Use newlines to separate arguments and blocks, and commas to separate items in collection values.",
                        start,
                        end,
                    );
                    self.error_counts.semicolon = 1;
                }
            }
            _ => {
                if let Some(end) = self.identifier(start) {
                    return self.token(TokenKind::Identifier, start, end);
                }
                return self.invalid(start);
            }
        }
        self.token(TokenKind::Refused, start, end)
    }

    fn refuse_bitwise(&mut self, detail: String, start: usize) {
        if self.error_counts.bitwise < 4 {
            self.refuse("Unsupported operator", detail, start, start + 1);
            self.error_counts.bitwise += 1;
        }
    }

    /// Reports one unexpected character, or one byte that is not UTF-8.
    pub(super) fn invalid(&mut self, start: usize) -> Token {
        let Some(character) = self.char_at(start) else {
            return self.bad_encoding(start);
        };
        let end = start + character.len_utf8();
        let detail = if matches!(character, '\u{201c}' | '\u{201d}') {
            "\"Curly quotes\" are not valid here. These can sometimes be inadvertently introduced when sharing code via documents or discussion forums. It might help to replace the character with a \"straight quote\"."
        } else {
            "This character is not used within the language."
        };
        self.refuse("Invalid character", detail, start, end);
        self.token(TokenKind::Refused, start, end)
    }

    pub(super) fn bad_encoding(&mut self, start: usize) -> Token {
        if self.error_counts.encoding == 0 {
            self.refuse(
                "Invalid character encoding",
                "All input files must be UTF-8 encoded. Ensure that UTF-8 encoding is selected in your editor.",
                start,
                start + 1,
            );
            self.error_counts.encoding = 1;
        }
        self.token(TokenKind::Refused, start, start + 1)
    }

    /// Reports the rest of the text as invalid.
    pub(super) fn invalid_rest(&mut self, start: usize) -> Token {
        let end = self.text.len();
        self.refuse(
            "Invalid character",
            "This character is not used within the language.",
            start,
            end,
        );
        self.token(TokenKind::Refused, start, end)
    }
}
