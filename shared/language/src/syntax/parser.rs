//! A recursive-descent parser with error recovery.
//!
//! After an error it skips to a point where it can resume, and sets `recovering` to suppress likely
//! follow-on errors.

mod body;
mod expression;
mod postfix;
mod template;
mod traversal;

use std::collections::{HashSet, VecDeque};
use std::hash::{BuildHasherDefault, Hasher};
use std::sync::Arc;

use super::ast::{Body, Expression, ExpressionKind, MAX_NESTING, Traversal, with_stack};
use super::lexer::{Lexer, Start};
use super::token::{Token, TokenKind};
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::encoding;
use crate::source::{FileId, Sources, Span};

/// Parses a whole file.
pub fn parse_body(sources: &Sources, file: FileId) -> (Body, Diagnostics) {
    let text = sources.text(file);
    let wide = encoding::wide_source_error(sources, file);
    let text: &[u8] = if wide.is_some() { b"" } else { &text };
    let mut parser = Parser::new(sources, file, text, 0, Start::Normal);
    let body = parser.body(TokenKind::EndOfFile);
    let mut diagnostics = parser.finish();
    diagnostics.extend(wide);
    (body, diagnostics)
}

/// Parses an expression that starts at offset `base` of `file`. Newlines count as whitespace.
pub fn parse_expression(
    sources: &Sources,
    file: FileId,
    text: &[u8],
    base: u32,
) -> (Expression, Diagnostics) {
    let mut parser = Parser::new(sources, file, text, base, Start::Normal);
    let expression = parser.ignoring_newlines(|parser| {
        let expression = parser.expression();
        let next = parser.peek();
        if next.kind != TokenKind::EndOfFile && !parser.recovering {
            let detail =
                "An expression was successfully parsed, but extra characters were found after it.";
            parser.report("Extra characters after expression", detail, next);
        }
        expression
    });
    (expression, parser.finish())
}

/// Parses an unquoted template, such as a template file, that starts at offset `base` of `file`.
pub fn parse_template(
    sources: &Sources,
    file: FileId,
    text: &[u8],
    base: u32,
) -> (Expression, Diagnostics) {
    let ParsedTemplate { expression, errors, .. } = ParsedTemplate::new(sources, file, text, base);
    (expression, errors)
}

pub(crate) struct ParsedTemplate {
    pub(crate) expression: Expression,
    pub(crate) errors: Diagnostics,
    /// Whether one of the errors is about the template's size or nesting.
    pub(crate) exceeds_limit: bool,
}

impl ParsedTemplate {
    pub(crate) fn new(sources: &Sources, file: FileId, text: &[u8], base: u32) -> ParsedTemplate {
        let mut parser = Parser::new(sources, file, text, base, Start::Template);
        let expression = parser.bare_template();
        ParsedTemplate { expression, exceeds_limit: parser.exceeds_limit, errors: parser.finish() }
    }
}

/// Parses a static traversal that starts at offset `base` of `file`. Returns `None` if it does not
/// start with a name, and otherwise the steps up to the first error.
pub fn parse_traversal(
    sources: &Sources,
    file: FileId,
    text: &[u8],
    base: u32,
) -> (Option<Traversal>, Diagnostics) {
    let mut parser = Parser::new(sources, file, text, base, Start::Normal);
    let traversal = parser.ignoring_newlines(Parser::absolute_traversal);
    (traversal, parser.finish())
}

/// Whether a text ends inside brackets, a template sequence or a heredoc, so that more lines could
/// complete it.
pub fn is_unfinished(text: &str) -> bool {
    let mut lexer = Lexer::new(text.as_bytes(), FileId(0), 0, Start::Normal);
    let mut open = 0_isize;
    loop {
        let kind = lexer.next().kind;
        match kind {
            TokenKind::EndOfFile => return open > 0,
            TokenKind::OpenBrace
            | TokenKind::OpenBracket
            | TokenKind::OpenParen
            | TokenKind::OpenHeredoc
            | TokenKind::Interpolation
            | TokenKind::Directive => open += 1,
            TokenKind::CloseBrace
            | TokenKind::CloseBracket
            | TokenKind::CloseParen
            | TokenKind::CloseHeredoc
            | TokenKind::SequenceEnd => open -= 1,
            _ => {}
        }
    }
}

/// FNV-1a: names are short, and a file that makes them collide slows down only its own parsing.
struct NameHasher(u64);

impl Default for NameHasher {
    fn default() -> Self {
        Self(0xcbf2_9ce4_8422_2325)
    }
}

impl Hasher for NameHasher {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = (self.0 ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3);
        }
    }
}

struct Parser<'t> {
    sources: &'t Sources,
    file: FileId,
    text: &'t [u8],
    base: u32,
    lexer: Lexer<'t>,
    lookahead: VecDeque<Token>,
    previous: Option<Token>,
    /// For each open bracket, whether newlines are significant. The last entry applies.
    newlines: Vec<bool>,
    recovering: bool,
    depth: u32,
    exceeds_limit: bool,
    diagnostics: Diagnostics,
    /// Interned strings, for names that occur many times.
    names: HashSet<Arc<str>, BuildHasherDefault<NameHasher>>,
}

impl<'t> Parser<'t> {
    fn new(sources: &'t Sources, file: FileId, text: &'t [u8], base: u32, start: Start) -> Self {
        let limit = (u32::MAX - base) as usize;
        let mut parser = Self {
            sources,
            file,
            text: &text[..text.len().min(limit)],
            base,
            lexer: Lexer::new(&text[..text.len().min(limit)], file, base, start),
            lookahead: VecDeque::with_capacity(4),
            previous: None,
            newlines: vec![true],
            recovering: false,
            depth: 0,
            exceeds_limit: text.len() > limit,
            diagnostics: Diagnostics::new(),
            names: HashSet::default(),
        };
        if parser.exceeds_limit {
            let detail = "A configuration file must be smaller than 4 GiB. Split this file.";
            let span = Span::new(file, base, base);
            parser.diagnostics.push(Diagnostic::error("File too large", detail).at(span));
        }
        parser
    }

    /// Returns all diagnostics, the lexer's first. It scans the rest of the text, so that no
    /// lexical error is missed.
    fn finish(mut self) -> Diagnostics {
        while self.lexer.next().kind != TokenKind::EndOfFile {}
        let mut diagnostics: Diagnostics = self.lexer.diagnostics.into_iter().collect();
        diagnostics.extend(self.diagnostics);
        diagnostics
    }

    // Tokens

    fn peek(&mut self) -> Token {
        if *self.newlines.last().unwrap_or(&true) {
            return match self.lookahead.front() {
                Some(token) => *token,
                None => self.fill(),
            };
        }
        let mut at = 0;
        loop {
            let token = match self.lookahead.get(at) {
                Some(token) => *token,
                None => self.fill(),
            };
            if token.kind != TokenKind::Newline {
                return token;
            }
            at += 1;
        }
    }

    fn fill(&mut self) -> Token {
        let token = self.lexer.next();
        self.lookahead.push_back(token);
        token
    }

    fn read(&mut self) -> Token {
        let newlines = *self.newlines.last().unwrap_or(&true);
        loop {
            let token = match self.lookahead.pop_front() {
                Some(token) => token,
                None => self.lexer.next(),
            };
            if newlines || token.kind != TokenKind::Newline {
                self.previous = Some(token);
                return token;
            }
        }
    }

    fn peek_kind(&mut self) -> TokenKind {
        self.peek().kind
    }

    /// Reads the next token if it is of this kind.
    fn eat(&mut self, kind: TokenKind) -> Option<Token> {
        (self.peek().kind == kind).then(|| self.read())
    }

    /// The last token that was read, or the next one if none has been read yet.
    fn previous(&mut self) -> Token {
        match self.previous {
            Some(token) => token,
            None => self.peek(),
        }
    }

    fn with_newlines<R>(&mut self, count: bool, parse: impl FnOnce(&mut Self) -> R) -> R {
        self.newlines.push(count);
        let result = parse(self);
        self.newlines.pop();
        result
    }

    fn ignoring_newlines<R>(&mut self, parse: impl FnOnce(&mut Self) -> R) -> R {
        self.with_newlines(false, parse)
    }

    // Text and spans

    fn bytes(&self, token: Token) -> &'t [u8] {
        self.text.get(token.start as usize..token.end as usize).unwrap_or_default()
    }

    /// The text of a token that the lexer found to be UTF-8.
    fn str(&self, token: Token) -> &'t str {
        std::str::from_utf8(self.bytes(token)).unwrap_or_default()
    }

    /// The text of an identifier, shared between its occurrences.
    fn name(&mut self, token: Token) -> Arc<str> {
        let text = self.str(token);
        if let Some(name) = self.names.get(text) {
            return name.clone();
        }
        self.share(text.into())
    }

    fn share(&mut self, text: Arc<str>) -> Arc<str> {
        if let Some(name) = self.names.get(&*text) {
            return name.clone();
        }
        self.names.insert(text.clone());
        text
    }

    fn is_keyword(&mut self, keyword: &str) -> bool {
        let token = self.peek();
        token.kind == TokenKind::Identifier && self.bytes(token) == keyword.as_bytes()
    }

    fn span(&self, token: Token) -> Span {
        Span::new(
            self.file,
            self.base.saturating_add(token.start),
            self.base.saturating_add(token.end),
        )
    }

    fn span_between(&self, first: Token, last: Token) -> Span {
        self.span(first).to(self.span(last))
    }

    fn invalid(&self, span: Span) -> Expression {
        Expression { kind: ExpressionKind::Invalid, span }
    }

    // Errors

    fn report(&mut self, summary: &str, detail: impl Into<String>, subject: Token) {
        let subject = self.span(subject);
        self.diagnostics.push(Diagnostic::error(summary, detail).at(subject));
    }

    /// Reports with a context that runs from `from` to the subject.
    fn report_from(
        &mut self,
        from: Token,
        summary: &str,
        detail: impl Into<String>,
        subject: Token,
    ) {
        let context = self.span_between(from, subject);
        let subject = self.span(subject);
        self.diagnostics.push(Diagnostic::error(summary, detail).at(subject).within(context));
    }

    /// Runs `parse`, and also returns whether it reported an error that it could not recover from.
    fn attempt<R>(&mut self, parse: impl FnOnce(&mut Self) -> R) -> (R, bool) {
        let before = self.diagnostics.len();
        let result = parse(self);
        let failed = self.recovering && self.diagnostics.len() > before;
        (result, failed)
    }

    /// Runs `parse` one level deeper, or refuses to if that is too deep.
    fn nested<R>(
        &mut self,
        otherwise: impl FnOnce(&mut Self) -> R,
        parse: impl FnOnce(&mut Self) -> R,
    ) -> R {
        if self.depth >= MAX_NESTING {
            if !self.recovering {
                let token = self.peek();
                let detail = format!(
                    "Brackets, templates and operators can be nested at most {MAX_NESTING} \
                     levels deep. Move the inner parts into local values."
                );
                self.report("Configuration nested too deeply", detail, token);
                self.exceeds_limit = true;
            }
            self.recovering = true;
            self.lexer.abandon();
            self.lookahead.clear();
            return otherwise(self);
        }
        self.depth += 1;
        let result = with_stack(|| parse(self));
        self.depth -= 1;
        result
    }

    // Recovery

    /// Skips to the closing token `end`, past nested brackets, and consumes it.
    fn recover(&mut self, end: TokenKind) -> Token {
        let start = end.opposite();
        self.recovering = true;
        let mut nesting = 0u32;
        loop {
            let token = self.read();
            let mut kind = token.kind;
            if end == TokenKind::SequenceEnd && kind == TokenKind::Directive {
                kind = TokenKind::Interpolation;
            }
            if Some(kind) == start {
                nesting += 1;
            } else if kind == end {
                if nesting == 0 {
                    return token;
                }
                nesting -= 1;
            } else if kind == TokenKind::EndOfFile {
                return token;
            }
        }
    }

    /// Skips to the next opening bracket of this kind, and then past its closing bracket.
    fn recover_over(&mut self, start: TokenKind) {
        loop {
            let token = self.read();
            if token.kind == start || token.kind == TokenKind::EndOfFile {
                break;
            }
        }
        if let Some(end) = start.opposite() {
            self.recover(end);
        }
    }

    /// Skips past the end of the line, including any brackets that open on it.
    fn recover_after_item(&mut self) {
        use TokenKind::*;
        self.recovering = true;
        let mut open: Vec<TokenKind> = Vec::new();
        loop {
            let kind = self.read().kind;
            match kind {
                Newline if open.is_empty() => return,
                EndOfFile => return,
                OpenBrace | OpenBracket | OpenParen | OpenQuote | OpenHeredoc | Interpolation
                | Directive => open.push(kind),
                CloseBrace | CloseBracket | CloseParen | CloseQuote | CloseHeredoc => {
                    let opener = kind.opposite();
                    while open.pop().is_some_and(|last| Some(last) != opener) {}
                }
                SequenceEnd => {
                    while open.pop().is_some_and(|last| !matches!(last, Interpolation | Directive))
                    {
                    }
                }
                _ => {}
            }
        }
    }
}
