//! Parses a module's file in the native or the JSON syntax.

use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::source::{FileId, Sources};
use crate::syntax::ast::{Block, Body};
use crate::syntax::{parse_body, parse_json_body};

/// The nesting limit for blocks. No schema comes near it, and it lets code that reads blocks
/// recurse safely.
const MAX_DEPTH: usize = 100;

/// Parses the file called `name`. If its blocks are nested too deeply, it returns an error and an
/// empty body.
pub(super) fn parse_file(name: &str, sources: &Sources, file: FileId) -> (Body, Diagnostics) {
    let parse = if name.ends_with(".json") { parse_json_body } else { parse_body };
    let (body, mut diagnostics) = parse(sources, file);
    let Some(block) = first_block_at_depth(&body, MAX_DEPTH) else { return (body, diagnostics) };
    let detail = format!("Blocks can be nested at most {MAX_DEPTH} levels deep.");
    diagnostics
        .push(Diagnostic::error("Configuration nested too deeply", detail).at(block.type_span));
    (body.with_content(Vec::new(), Vec::new()), diagnostics)
}

/// The first block that is nested inside `levels` other blocks.
fn first_block_at_depth(body: &Body, levels: usize) -> Option<&Block> {
    match levels {
        0 => body.blocks.first(),
        _ => body.blocks.iter().find_map(|block| first_block_at_depth(&block.body, levels - 1)),
    }
}
