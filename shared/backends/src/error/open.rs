//! The reasons why an estate's store cannot be opened.

use crate::stores::StoresError;
use crate::terraform::BackendError;
use project_settings::ProjectError;
use project_settings::workspace::WorkspaceError;

/// A location cannot be named or opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The store's settings are invalid.
    #[error(transparent)]
    Stores(#[from] StoresError),
    /// The bucket of an `s3` backend cannot be reached.
    #[error(
        "the records are in the backend's bucket, which cannot be used: {0}.\n\nTo keep them elsewhere, set [store.s3] or [store.dir] in plumb.toml"
    )]
    Bucket(#[source] BackendError),
    /// The workspace does not map to a valid estate name.
    #[error(transparent)]
    Workspace(#[from] WorkspaceError),
    /// The estate's name is invalid.
    #[error(transparent)]
    Name(#[from] ProjectError),
}
