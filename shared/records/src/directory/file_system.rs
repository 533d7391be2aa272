//! Refuses file systems on which the store's guarantees do not hold.

use std::path::{Path, PathBuf};

use crate::StoreError;

/// Refuses a folder, which may not exist yet, that is on a network file system.
pub(super) fn require_local(root: &Path) -> Result<(), StoreError> {
    // If the type cannot be determined, accept the folder. The first lock or write will report any
    // problem.
    let Some(folder) = nearest(root) else { return Ok(()) };
    match operating_system::network_file_system(&folder) {
        None => Ok(()),
        Some(kind) => Err(StoreError::Unsuitable {
            location: root.display().to_string(),
            problem: format!(
                "it is on a network file system ({kind}), where locks and renames may not be visible to other \
                 machines, so concurrent applies could overwrite each other's records. Use a directory on a local \
                 disk or, to share records between machines, an S3 or Kubernetes store (see `store` in plumb.toml)"
            ),
        }),
    }
}

/// The folder itself, or its nearest ancestor that exists.
fn nearest(root: &Path) -> Option<PathBuf> {
    let root = std::path::absolute(root).ok()?;
    root.ancestors().find_map(|folder| folder.canonicalize().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_that_does_not_exist_is_judged_by_the_one_above_it() {
        let temporary = std::env::temp_dir();
        assert_eq!(nearest(&temporary.join("no/such/folder")), temporary.canonicalize().ok());
        assert!(require_local(&temporary.join("no/such/folder")).is_ok());
    }
}
