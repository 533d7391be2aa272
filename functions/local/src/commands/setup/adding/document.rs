//! A settings file that is changed only by insertions, so that its comments and layout stay.

use crate::commands::setup::files::quoted;
use crate::failure::Failure;
use language::encoding;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::Path;
use toml::Spanned;

/// Some settings of an `[estates.NAME]` table of either file, with `{env}` still in them.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct WrittenEstate {
    environments: Vec<Spanned<String>>,
    pub(super) directory: String,
    pub(super) workspace: Option<String>,
    pub(super) var_files: Vec<String>,
    pub(super) backend_files: Vec<String>,
}

#[derive(Deserialize)]
struct Written {
    #[serde(default)]
    estates: BTreeMap<String, WrittenEstate>,
}

pub(super) struct Document {
    pub(super) original: String,
    pub(super) estates: BTreeMap<String, WrittenEstate>,
    /// New text, by its offset in the original.
    insertions: BTreeMap<usize, String>,
}

impl Document {
    pub(super) fn read(path: &Path) -> Result<Document, Failure> {
        let original = encoding::read_to_string(path).map_err(|error| unusable(path, &error))?;
        let Written { estates } =
            toml::from_str(&original).map_err(|error| unusable(path, &error))?;
        Ok(Document { original, estates, insertions: BTreeMap::new() })
    }

    /// The tables that list their environments.
    pub(super) fn lists(&self) -> impl Iterator<Item = (&String, &WrittenEstate)> {
        self.estates.iter().filter(|(_, table)| !table.environments.is_empty())
    }

    /// Adds to a table's `environments`. Returns false if the file has no such list.
    pub(super) fn add_environment(&mut self, table: &str, environment: &str) -> bool {
        let Some(last) = self
            .estates
            .get(table)
            .and_then(|estate| estate.environments.last())
            .map(Spanned::span)
        else {
            return false;
        };
        let indent = self.original[..last.start].rsplit('\n').next().unwrap_or_default();
        // In a list with a line for each item, the last one keeps its comma and its comment.
        let (offset, text) = if indent.trim().is_empty() {
            (last.start, format!("{},\n{indent}", quoted(environment)))
        } else {
            (last.end, format!(", {}", quoted(environment)))
        };
        self.insertions.entry(offset).or_default().push_str(&text);
        true
    }

    /// Appends tables, whose text starts with a line break.
    pub(super) fn append(&mut self, tables: &str) {
        self.insertions.entry(self.original.len()).or_default().push_str(tables);
    }

    /// The text with all insertions, which get the file's own line breaks.
    pub(super) fn text(&self) -> String {
        let line_break = if self.original.contains("\r\n") { "\r\n" } else { "\n" };
        let mut text = String::new();
        let mut copied = 0;
        for (&offset, inserted) in &self.insertions {
            text += &self.original[copied..offset];
            text += &inserted.replace('\n', line_break);
            copied = offset;
        }
        text + &self.original[copied..]
    }
}

pub(super) fn unusable(path: &Path, error: &dyn Display) -> Failure {
    let detail = format!(
        "{}: {}\n\nNothing was changed. Correct the file, or add the estates by hand.",
        path.display(),
        error.to_string().trim_end()
    );
    Failure::error("Failed to add estates", detail)
}
