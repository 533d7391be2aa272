//! Refuses file systems on which the store's guarantees do not hold.

use std::path::Path;

use operating_system::FileSystem;

use crate::StoreError;

/// Refuses a folder, which may not exist yet, that is on a network file system.
pub(super) fn require_local(root: &Path) -> Result<(), StoreError> {
    // If the type cannot be determined, accept the folder. The first lock or write will report any
    // problem.
    match operating_system::file_system(root) {
        None | Some(FileSystem::Local | FileSystem::Unknown(_)) => Ok(()),
        Some(FileSystem::Network(kind)) => Err(StoreError::Unsuitable {
            location: root.display().to_string(),
            problem: format!(
                "it is on a network file system ({kind}), where locks and renames may not be \
                 visible to other machines, so concurrent applies could overwrite each other's \
                 records. Use a directory on a local disk or, to share records between machines, \
                 an S3 or Kubernetes store (see `store` in plumb.toml)"
            ),
        }),
    }
}
