//! Tokens, which hold a kind and offsets but no text.

/// One token. The offsets are relative to the lexer's text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Token {
    pub(crate) kind: TokenKind,
    pub(crate) start: u32,
    pub(crate) end: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TokenKind {
    OpenBrace,
    CloseBrace,
    OpenBracket,
    CloseBracket,
    OpenParen,
    CloseParen,
    OpenQuote,
    CloseQuote,
    OpenHeredoc,
    CloseHeredoc,
    /// `${` or `${~`
    Interpolation,
    /// `%{` or `%{~`
    Directive,
    /// `}` or `~}` that ends an interpolation or directive
    SequenceEnd,
    /// A piece of a quoted string, escapes unresolved.
    QuotedLiteral,
    /// A piece of a heredoc or bare template.
    StringLiteral,
    Number,
    Identifier,
    Star,
    Slash,
    Plus,
    Minus,
    Percent,
    Equal,
    EqualEqual,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    And,
    Or,
    Not,
    Dot,
    Comma,
    DoubleColon,
    Ellipsis,
    FatArrow,
    Question,
    Colon,
    /// A newline, or the comment that ends with one.
    Newline,
    /// A comment, if the lexer keeps them. A line comment includes its newline.
    Comment,
    EndOfFile,
    /// Invalid input that the lexer has already reported.
    Refused,
}

impl TokenKind {
    /// The other token of a bracket pair. `SequenceEnd` maps to `Interpolation`.
    pub(super) fn opposite(self) -> Option<TokenKind> {
        use TokenKind::*;
        Some(match self {
            OpenBrace => CloseBrace,
            CloseBrace => OpenBrace,
            OpenBracket => CloseBracket,
            CloseBracket => OpenBracket,
            OpenParen => CloseParen,
            CloseParen => OpenParen,
            OpenQuote => CloseQuote,
            CloseQuote => OpenQuote,
            OpenHeredoc => CloseHeredoc,
            CloseHeredoc => OpenHeredoc,
            Interpolation | Directive => SequenceEnd,
            SequenceEnd => Interpolation,
            _ => return None,
        })
    }
}
