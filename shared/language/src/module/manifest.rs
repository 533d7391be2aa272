//! `.terraform/modules/modules.json`: which module calls are installed, and where.

use std::path::{Path, PathBuf};
use values::remedy::PLUMB;

use serde::{Deserialize, Serialize};
use values::address::ModulePath;

use super::source_address::ModuleSource;
use crate::files::normal;
use crate::version::Version;

/// The installed modules.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModuleManifest {
    #[serde(rename = "Modules")]
    records: Vec<ModuleRecord>,
}

/// One installed module call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModuleRecord {
    /// The names of the calls that lead to the module, joined by dots. Empty for the root module.
    #[serde(rename = "Key")]
    pub key: String,
    /// The source address that was installed.
    #[serde(rename = "Source")]
    pub source: String,
    /// The installed version of a registry module.
    #[serde(rename = "Version", default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The module's directory, relative to the root module.
    #[serde(rename = "Dir")]
    pub directory: PathBuf,
}

/// The manifest is not in Terraform's format.
#[derive(Debug, thiserror::Error)]
#[error(
    "the manifest of installed modules cannot be read ({0}); run `{PLUMB} init` to re-create it"
)]
pub struct ManifestError(#[from] serde_json::Error);

impl ModuleManifest {
    /// The manifest's default path, relative to the root module. A separate data directory changes
    /// it.
    pub const PATH: &str = ".terraform/modules/modules.json";

    /// Parses a manifest.
    ///
    /// # Errors
    /// If the text is not a valid manifest.
    pub fn parse(text: &[u8]) -> Result<Self, ManifestError> {
        let mut manifest: Self = serde_json::from_slice(text)?;
        for record in &mut manifest.records {
            // Another version may have written a source that is not normalized.
            if let Ok(source) = ModuleSource::parse(&record.source) {
                record.source = source.to_string();
            }
        }
        manifest.records.sort_by(|a, b| a.key.cmp(&b.key));
        Ok(manifest)
    }

    /// Serializes the manifest as Terraform does, including Go's escapes for HTML characters.
    pub fn to_json(&self) -> String {
        let text = serde_json::to_string(self).unwrap_or_default();
        let mut escaped = String::with_capacity(text.len());
        for c in text.chars() {
            match c {
                '<' | '>' | '&' | '\u{2028}' | '\u{2029}' => {
                    escaped.push_str(&format!("\\u{:04x}", u32::from(c)));
                }
                c => escaped.push(c),
            }
        }
        escaped
    }

    /// Adds a record, replacing any earlier one with the same key.
    pub fn insert(&mut self, record: ModuleRecord) {
        match self.position(&record.key) {
            Ok(at) => self.records[at] = record,
            Err(at) => self.records.insert(at, record),
        }
    }

    /// Removes the record of a call and those of all modules below it.
    pub fn remove_with_descendants(&mut self, path: &ModulePath) {
        let key = module_key(path);
        let below = format!("{key}.");
        self.records.retain(|record| record.key != key && !record.key.starts_with(&below));
    }

    /// The records below `path`, with their keys made relative to it, as if it were the root
    /// module.
    #[must_use]
    pub fn below(&self, path: &ModulePath) -> ModuleManifest {
        let prefix = format!("{}.", module_key(path));
        let (Ok(first) | Err(first)) = self.position(&prefix);
        let records = self.records[first..].iter().map_while(|record| {
            let key = record.key.strip_prefix(&prefix)?.to_owned();
            Some(ModuleRecord { key, ..record.clone() })
        });
        ModuleManifest { records: records.collect() }
    }

    fn position(&self, key: &str) -> Result<usize, usize> {
        self.records.binary_search_by(|record| record.key.as_str().cmp(key))
    }

    /// The record of a module.
    pub fn get(&self, path: &ModulePath) -> Option<&ModuleRecord> {
        let at = self.position(&module_key(path)).ok()?;
        self.records.get(at)
    }
}

impl ModuleRecord {
    /// The installed version, or `None` if it is missing or invalid.
    pub fn installed_version(&self) -> Option<Version> {
        self.version.as_deref().and_then(|text| text.parse().ok())
    }
}

/// A module's key in the manifest: the names of the calls that lead to it, joined by dots.
pub fn module_key(path: &ModulePath) -> String {
    path.0.iter().map(|name| &**name).collect::<Vec<_>>().join(".")
}

/// Joins a relative path to a directory, and resolves `.` and `..` lexically.
pub(super) fn join(directory: &Path, relative: &str) -> PathBuf {
    normal(&directory.join(relative.replace('\\', "/")))
}
