//! Splits a file into lines, and each line into cells: the columns that are aligned.

use super::pieces::Piece;
use crate::syntax::token::TokenKind;
use std::ops::Range;

/// A line, as ranges of pieces. A heredoc belongs to the line that it begins on.
#[derive(Debug)]
pub(super) struct Line {
    /// Everything before the other two cells.
    pub(super) lead: Range<usize>,
    /// The equals sign and the value. Empty if the value opens a bracket that is not closed on this
    /// line.
    pub(super) assign: Range<usize>,
    /// A trailing comment. A comment on a line of its own belongs to `lead`.
    pub(super) comment: Range<usize>,
}

/// Splits the pieces into lines, leaving out the end-of-file token.
pub(super) fn split(pieces: &[Piece<'_>]) -> Vec<Line> {
    let end = match pieces.last() {
        Some(last) if last.kind == TokenKind::EndOfFile => pieces.len() - 1,
        _ => pieces.len(),
    };
    let mut lines = Vec::new();
    let mut start = 0;
    for (at, piece) in pieces[..end].iter().enumerate() {
        if piece.ends_line() {
            lines.push(line(pieces, start..at + 1));
            start = at + 1;
        }
    }
    lines.push(line(pieces, start..end));
    lines
}

fn line(pieces: &[Piece<'_>], range: Range<usize>) -> Line {
    let ends_in_comment = range.len() > 1 && pieces[range.end - 1].kind == TokenKind::Comment;
    let comment = range.end - usize::from(ends_in_comment)..range.end;
    let equals = (range.start + 1..comment.start).find(|at| pieces[*at].kind == TokenKind::Equal);
    let assign = match equals {
        Some(at) if change(&pieces[at..comment.start]) == 0 => at..comment.start,
        _ => comment.start..comment.start,
    };
    Line { lead: range.start..assign.start, assign, comment }
}

/// The number of brackets that the pieces open, minus the number that they close.
pub(super) fn change(pieces: &[Piece<'_>]) -> isize {
    pieces.iter().map(Piece::bracket_change).sum()
}
