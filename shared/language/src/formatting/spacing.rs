//! Decides whether two neighbouring tokens in a cell have a space between them.

use super::lines::Line;
use super::pieces::Piece;
use crate::syntax::token::TokenKind;
use std::ops::Range;

pub(super) fn set(pieces: &mut [Piece<'_>], lines: &[Line]) {
    for line in lines {
        set_in_cell(pieces, line.lead.clone());
        set_in_cell(pieces, line.assign.clone());
    }
}

fn set_in_cell(pieces: &mut [Piece<'_>], cell: Range<usize>) {
    let mut before = None;
    for at in cell.start + 1..cell.end {
        let subject = &pieces[at - 1];
        let space = is_wanted(before, subject, &pieces[at]);
        before = Some(subject.kind);
        pieces[at].spaces = usize::from(space);
    }
}

/// Whether a space belongs between `subject` and `after`. `before` is the token before `subject`.
fn is_wanted(before: Option<TokenKind>, subject: &Piece<'_>, after: &Piece<'_>) -> bool {
    use TokenKind::*;
    let is_text = |kind| matches!(kind, QuotedLiteral | StringLiteral);
    match (subject.kind, after.kind) {
        (_, Newline) => false,
        // Calls, namespaces and attributes.
        (Identifier, OpenParen | DoubleColon) | (DoubleColon, Identifier) => false,
        (Dot, _) if before == Some(Number) && continues_number(&after.text) => true,
        (Dot, _) | (_, Dot) => false,
        (_, Comma | Ellipsis) => false,
        (Comma, _) => true,
        // The text of templates is left unchanged.
        (OpenQuote | OpenHeredoc, _) | (_, CloseQuote | CloseHeredoc) => false,
        (subject, after) if is_text(subject) || is_text(after) => false,
        // In `for x in [a]`, `in [a]` is not an index expression.
        (Identifier, _) if &*subject.text == b"in" && before == Some(Identifier) => true,
        (
            Identifier | Number | CloseBrace | CloseBracket | CloseParen | SequenceEnd,
            OpenBracket,
        ) => false,
        (Not, _) => false,
        (Minus, _) => !before.is_none_or(expects_operand),
        (OpenBrace, CloseBrace) => false,
        (OpenBrace, _) | (_, CloseBrace) => true,
        // An object alone in an interpolation: `${ {a = 1} }`.
        (Interpolation | Directive, OpenBrace) | (CloseBrace, SequenceEnd) => true,
        (SequenceEnd, Interpolation | Directive) => false,
        _ => subject.bracket_change() <= 0 && after.bracket_change() >= 0,
    }
}

/// Whether `text` would merge with a preceding number and dot into one number, as in `a.0. 1` or
/// `a.0. e5`.
fn continues_number(text: &[u8]) -> bool {
    matches!(
        text,
        [b'0'..=b'9', ..] | [b'e' | b'E', b'0'..=b'9', ..] | [b'e' | b'E', b'-', b'0'..=b'9', ..]
    )
}

/// Whether a minus after this token is a sign rather than a subtraction.
fn expects_operand(before: TokenKind) -> bool {
    use TokenKind::*;
    matches!(
        before,
        OpenParen
            | OpenBrace
            | OpenBracket
            | Equal
            | Colon
            | Comma
            | Question
            | Plus
            | Star
            | Slash
            | Percent
            | Minus
            | EqualEqual
            | NotEqual
            | Greater
            | GreaterOrEqual
            | Less
            | LessOrEqual
            | And
            | Or
            | Not
    )
}
