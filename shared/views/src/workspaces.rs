//! The document of `workspace list -json`.

use crate::diagnostics::write_document;
use crate::json::{Escape, Fields, write_array};
use language::diagnostics::Diagnostics;
use language::source::Sources;
use std::io::{self, Write};

/// Writes the names of the workspaces, and marks the `current` one.
///
/// # Errors
/// If the writer fails.
pub fn write_json(
    names: &[String],
    current: &str,
    diagnostics: &Diagnostics,
    sources: &Sources,
    out: &mut dyn Write,
) -> io::Result<()> {
    write_document(diagnostics, sources, out, |fields| {
        write_array(names, fields.key("workspaces"), |name, out| {
            let mut workspace = Fields::begin(out, Escape::Html);
            workspace.string("name", name);
            if name == current {
                workspace.bool("is_current", true);
            }
            workspace.end();
        });
    })
}
