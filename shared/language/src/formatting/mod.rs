//! Formats configuration files for `plumb fmt`.
//!
//! First, [`rewriting`] updates legacy syntax: labels get quotes, `"${x}"` becomes `x`, and types
//! such as `"list"` or `map` get an element type. The layout after that changes only whitespace.

mod cells;
mod indentation;
mod lines;
mod pieces;
mod rewriting;
mod spacing;

use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::source::{FileId, Sources, Span};
use crate::syntax::{parse_body, tokens_with_comments};
use pieces::Piece;

/// The limit on spaces in the output. Indentation grows with lines times depth, and alignment with
/// lines times the longest name.
const MAX_SPACES: usize = 256 << 20;

/// Returns the file's text in canonical format.
///
/// # Errors
/// If the file has syntax errors, or the result would be too large.
pub fn format(sources: &Sources, file: FileId) -> Result<Vec<u8>, Diagnostics> {
    let text = sources.text(file);
    let (body, diagnostics) = parse_body(sources, file);
    if diagnostics.has_errors() {
        return Err(diagnostics);
    }
    let pieces = pieces::from_tokens(&text, &tokens_with_comments(&text, file));
    let rewrites = rewriting::find_rewrites(&body);
    let rewritten = rewriting::apply(&pieces, &rewrites);
    let lay_out = |pieces| {
        let pieces = spaced(pieces);
        if pieces.iter().map(|piece| piece.spaces).sum::<usize>() > MAX_SPACES {
            Err(Diagnostics::from(too_large(file)))
        } else {
            Ok(pieces::write(&pieces))
        }
    };
    let Some(rewritten) = rewritten else { return lay_out(pieces) };
    let result = lay_out(rewritten)?;
    if parses(&result) {
        Ok(result)
    } else {
        // A multi-line interpolation may no longer parse without its quotes.
        lay_out(pieces)
    }
}

/// Formats the whitespace of a text that is not in a file. Legacy syntax is not rewritten.
pub(crate) fn lay_out_text(text: &[u8]) -> Vec<u8> {
    let file = Sources::new().add("", text);
    pieces::write(&spaced(pieces::from_tokens(text, &tokens_with_comments(text, file))))
}

fn parses(text: &[u8]) -> bool {
    let sources = Sources::new();
    let file = sources.add("", text);
    !parse_body(&sources, file).1.has_errors()
}

fn too_large(file: FileId) -> Diagnostic {
    let detail = format!(
        "Formatting this file would exceed the limit of {MAX_SPACES} spaces of indentation and \
         alignment. The file was not changed."
    );
    Diagnostic::error("Result too large", detail).at(Span::new(file, 0, 0))
}

fn spaced(mut pieces: Vec<Piece<'_>>) -> Vec<Piece<'_>> {
    let lines = lines::split(&pieces);
    indentation::set(&mut pieces, &lines);
    spacing::set(&mut pieces, &lines);
    cells::align(&mut pieces, &lines);
    pieces
}
