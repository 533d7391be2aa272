//! Rewrites legacy syntax.

use super::pieces::Piece;
use crate::source::Span;
use crate::syntax::ast::{Block, Body, with_stack};
use crate::syntax::escape_literal;
use crate::syntax::token::TokenKind;
use std::sync::Arc;

/// A part of a file that may need rewriting.
#[derive(Debug)]
pub(super) struct Rewrite {
    /// The rewrite applies to the tokens that start in this span.
    span: Span,
    to: Spelling,
}

#[derive(Debug)]
enum Spelling {
    /// A block's labels. They are rewritten in quotes, and comments between them are dropped.
    Labels(Vec<Arc<str>>),
    /// The type of a variable.
    Type,
    /// An argument's value.
    Value,
}

/// Finds the candidates for rewriting, in source order.
pub(super) fn find_rewrites(body: &Body) -> Vec<Rewrite> {
    let mut rewrites = Vec::new();
    collect(body, &[], &mut rewrites);
    rewrites.sort_by_key(|rewrite| rewrite.span.start);
    rewrites
}

/// `within` holds the type of the enclosing block if that is at the top level. Deeper blocks get
/// two empty names.
fn collect(body: &Body, within: &[&str], rewrites: &mut Vec<Rewrite>) {
    for attribute in &body.attributes {
        let to = if within == ["variable"] && &*attribute.name == "type" {
            Spelling::Type
        } else {
            Spelling::Value
        };
        rewrites.push(Rewrite { span: attribute.expression.span, to });
    }
    for block in &body.blocks {
        rewrites.extend(labels(block));
        let inside: &[&str] = match within {
            [] => &[&block.type_name],
            _ => &["", ""],
        };
        with_stack(|| collect(&block.body, inside, rewrites));
    }
}

fn labels(block: &Block) -> Option<Rewrite> {
    let last = block.labels.last()?;
    let span = Span { end: last.span.end, ..block.type_span.end_point() };
    let texts = block.labels.iter().map(|label| label.text.clone()).collect();
    Some(Rewrite { span, to: Spelling::Labels(texts) })
}

/// Applies the rewrites. Returns `None` if none of them changes anything.
pub(super) fn apply<'t>(pieces: &[Piece<'t>], rewrites: &[Rewrite]) -> Option<Vec<Piece<'t>>> {
    // Only spaces separate the pieces, so their source offsets can be computed from their lengths.
    let mut starts = Vec::with_capacity(pieces.len());
    let mut at = 0;
    for piece in pieces {
        starts.push(at + piece.spaces);
        at += piece.spaces + piece.text.len();
    }
    let mut result: Option<Vec<Piece<'t>>> = None;
    let mut done = 0;
    for rewrite in rewrites {
        let first = starts.partition_point(|start| *start < rewrite.span.start as usize);
        let end = starts.partition_point(|start| *start < rewrite.span.end as usize);
        let old = &pieces[first.min(end)..end];
        let new = match &rewrite.to {
            Spelling::Labels(texts) => quoted_labels(old, texts),
            Spelling::Type => modernized_type(old),
            Spelling::Value => unwrapped(old),
        };
        if let Some(new) = new
            && first >= done
        {
            let result = result.get_or_insert_with(|| Vec::with_capacity(pieces.len()));
            result.extend_from_slice(&pieces[done..first]);
            result.extend(new);
            done = end;
        }
    }
    result.map(|mut result| {
        result.extend_from_slice(&pieces[done..]);
        result
    })
}

fn quoted_labels<'t>(old: &[Piece<'t>], texts: &[Arc<str>]) -> Option<Vec<Piece<'t>>> {
    let mut new = Vec::with_capacity(texts.len() * 3);
    for text in texts {
        new.push(Piece::new(TokenKind::OpenQuote, b"\"".as_slice()));
        if !text.is_empty() {
            new.push(Piece::new(TokenKind::QuotedLiteral, escape_literal(text).into_bytes()));
        }
        new.push(Piece::new(TokenKind::CloseQuote, b"\"".as_slice()));
    }
    let is_unchanged =
        old.len() == new.len() && old.iter().zip(&new).all(|(old, new)| old.text == new.text);
    (!is_unchanged).then_some(new)
}

/// Updates a legacy type that is quoted or lacks its element type: `"list"` becomes `list(string)`,
/// and `map` becomes `map(any)`.
fn modernized_type<'t>(old: &[Piece<'t>]) -> Option<Vec<Piece<'t>>> {
    use TokenKind::*;
    let (word, element) = match old {
        [word] if word.kind == Identifier => (word, "any"),
        [open, word, close]
            if (open.kind, word.kind, close.kind) == (OpenQuote, QuotedLiteral, CloseQuote) =>
        {
            (word, "string")
        }
        _ => return None,
    };
    let name = Piece::new(Identifier, word.text.clone());
    match (&*word.text, element) {
        (b"string", "string") => Some(vec![name]),
        (b"list" | b"map", _) | (b"set", "any") => Some(vec![
            name,
            Piece::new(OpenParen, b"(".as_slice()),
            Piece::new(Identifier, element.as_bytes()),
            Piece::new(CloseParen, b")".as_slice()),
        ]),
        _ => None,
    }
}

/// Unwraps `"${x}"` to `x`, if the string consists of exactly one interpolation.
fn unwrapped<'t>(old: &[Piece<'t>]) -> Option<Vec<Piece<'t>>> {
    use TokenKind::*;
    let [open, start, inside @ .., end, close] = old else { return None };
    let kinds = (open.kind, start.kind, end.kind, close.kind);
    if kinds != (OpenQuote, Interpolation, SequenceEnd, CloseQuote)
        || inside.is_empty()
        || !is_one_sequence(inside)
    {
        return None;
    }
    let is_newline = |piece: &Piece<'_>| piece.kind == Newline;
    let first = inside.iter().position(|piece| !is_newline(piece)).unwrap_or(0);
    let last = inside.iter().rposition(|piece| !is_newline(piece)).map_or(0, |last| last + 1);
    let inside = inside.get(first..last).unwrap_or_default();
    let in_parentheses =
        matches!(inside, [open, .., close] if open.kind == OpenParen && close.kind == CloseParen);
    if in_parentheses || !inside.iter().any(is_newline) {
        return Some(inside.to_vec());
    }
    let mut wrapped = vec![Piece::new(OpenParen, b"(".as_slice())];
    wrapped.extend_from_slice(inside);
    wrapped.push(Piece::new(CloseParen, b")".as_slice()));
    Some(wrapped)
}

/// Whether the pieces between the first `${` and the last `}` are one interpolation, unlike in
/// `"${a}-${b}"`. Nested strings may contain anything.
fn is_one_sequence(inside: &[Piece<'_>]) -> bool {
    let mut quotes = 0_isize;
    inside.iter().all(|piece| {
        match piece.kind {
            TokenKind::OpenQuote => quotes += 1,
            TokenKind::CloseQuote => quotes -= 1,
            TokenKind::Interpolation | TokenKind::SequenceEnd | TokenKind::QuotedLiteral => {
                return quotes > 0;
            }
            _ => {}
        }
        true
    })
}
