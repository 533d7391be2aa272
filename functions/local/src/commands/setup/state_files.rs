//! Classifies Terraform's state files, and finds those of a `local` backend.

use crate::working_directory::STATE_FILE;
use backends::pointer::Pointer;
use backends::state_content::is_empty;
use backends::terraform::BackendSettings;
use engine_model::state::existing_state::{DEFAULT_WORKSPACE, WORKSPACES_BESIDE};
use std::collections::BTreeMap;
use std::path::Path;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Content {
    /// No state, or an empty one without a pointer.
    Absent,
    /// Only a pointer, as for an estate that began in Plumbline.
    OnlyPointer,
    /// A pointer, and objects or outputs.
    Migrated,
    /// Anything else, including a file that cannot be read.
    Unmigrated,
}

impl Content {
    pub(super) fn parse(file: &[u8]) -> Content {
        match Pointer::find(file) {
            None if is_empty(file) => Content::Absent,
            None => Content::Unmigrated,
            Some(_) if is_empty(file) => Content::OnlyPointer,
            Some(_) => Content::Migrated,
        }
    }

    pub(super) fn read(path: &Path) -> Content {
        if !path.is_file() {
            return Content::Absent;
        }
        std::fs::read(path).map_or(Content::Unmigrated, |file| Content::parse(&file))
    }

    /// Whether the state may have objects or outputs.
    pub(super) fn is_filled(self) -> bool {
        matches!(self, Content::Migrated | Content::Unmigrated)
    }
}

/// The workspaces that have a state in the `local` backend of the module in `directory`.
pub(super) fn workspaces(directory: &Path, backend: &BackendSettings) -> BTreeMap<String, Content> {
    let folder = directory.join(backend.string("workspace_dir").unwrap_or(WORKSPACES_BESIDE));
    let mut workspace_files = Vec::new();
    if let Ok(entries) = std::fs::read_dir(folder) {
        for entry in entries.flatten() {
            if let Ok(name) = entry.file_name().into_string() {
                workspace_files.push((name, entry.path().join(STATE_FILE)));
            }
        }
    }
    let default = directory.join(backend.string("path").unwrap_or(STATE_FILE));
    workspace_files.push((DEFAULT_WORKSPACE.to_owned(), default));
    workspace_files
        .into_iter()
        .map(|(name, path)| (name, Content::read(&path)))
        .filter(|(_, content)| *content != Content::Absent)
        .collect()
}
