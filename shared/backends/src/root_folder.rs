//! Finds the state files in a root module's directory.

use crate::state_content::is_empty;
use engine_model::state::existing_state::ExistingFiles;
use language::files::{FileKind, FileSystem};
use std::io;
use std::path::Path;

/// A root module's directory, for checking whether state files exist in it. Empty states do not
/// count.
pub struct RootFolder<'a>(pub &'a dyn FileSystem);

impl ExistingFiles for RootFolder<'_> {
    fn exists(&self, path: &str) -> io::Result<bool> {
        match self.0.kind(Path::new(path)) {
            Ok(FileKind::File) => Ok(!is_empty(&self.0.read(Path::new(path))?)),
            Ok(FileKind::Directory) => {
                for entry in self.0.read_directory(Path::new(path))? {
                    if self.exists(&format!("{path}/{}", entry.name.to_string_lossy()))? {
                        return Ok(true);
                    }
                }
                Ok(false)
            }
            Ok(_) => Ok(true),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(error),
        }
    }
}
