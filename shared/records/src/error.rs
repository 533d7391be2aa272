//! Store errors.

use std::error::Error as StdError;
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};

use retries::causes;
use thiserror::Error;

use crate::{Key, KeyFault, RefusalCause, ServiceRefusal, Version};

/// Why a store operation failed.
///
/// A missing key is not an error: reading one returns `None`.
#[derive(Debug, Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "some names need no comment")]
pub enum StoreError {
    /// A conditional write found a different version than it expected, and changed nothing.
    #[error(
        "{key} has changed: expected version {expected}, found {actual}; nothing was written. Read it again and retry"
    )]
    Conflict {
        /// The key that was to be written.
        key: Key,
        /// The version the writer had seen.
        expected: Version,
        /// The version the store holds.
        actual: Version,
    },

    /// An immutable artifact already exists with different content, and was not replaced.
    #[error(
        "artifact {key} already exists with different content; artifacts cannot be overwritten"
    )]
    AlreadyExists { key: Key },

    /// The key is invalid, or this store cannot hold it.
    #[error("invalid key {key:?}: {fault}")]
    InvalidKey {
        /// The text that was refused.
        key: String,
        /// The rule that it breaks.
        fault: KeyFault,
    },

    /// The store's directory, bucket or namespace does not exist.
    #[error("there is no store at {root}; check the name, or create the store first")]
    RootMissing {
        /// The missing directory, bucket or namespace.
        root: String,
    },

    /// The store has a layout that this version of Plumbline does not support.
    #[error(
        "the store at {root} has layout {found:?}, and this version supports {supported:?}; use \
         the version of Plumbline that wrote it, or a newer one"
    )]
    UnsupportedLayout {
        /// The store's location.
        root: String,
        /// The layout that the store declares.
        found: String,
        /// The layout that this version reads and writes.
        supported: &'static str,
    },

    /// The configured location cannot provide a store's guarantees, so it is not used.
    #[error("cannot use {location}: {problem}")]
    Unsuitable {
        /// The configured location.
        location: String,
        /// What it lacks, the risk, and what to use instead.
        problem: String,
    },

    /// A body is larger than the store can hold, and was not written.
    #[error(
        "{key} would be {size} bytes, but the store's limit is {limit}; split up the large value, \
         or use a store with a higher limit"
    )]
    TooLarge {
        /// The key that was to be written.
        key: Key,
        /// The body's size in bytes.
        size: u64,
        /// The store's limit in bytes.
        limit: u64,
    },

    /// The stored data cannot be what Plumbline wrote.
    #[error("{location} is corrupt: {problem}")]
    Corrupt {
        location: String,
        /// What is wrong with it, and how to fix it.
        problem: String,
    },

    /// The operating system refused an operation on a file.
    ///
    /// A write that fails this way may have succeeded. Read the key back and compare.
    #[error("cannot {operation} {}: {}", path.display(), explain(cause))]
    Io {
        path: PathBuf,
        operation: FileOperation,
        /// The operating system's error. It is part of the message, so `source()` does not return
        /// it.
        cause: io::Error,
    },

    /// A write got no response, so it may or may not have succeeded. Read the key back and compare.
    #[error("the write of {key} got no response; it may or may not have succeeded{}", cause_of_doubt(.source.as_deref()))]
    Unanswered {
        /// The key that was written.
        key: Key,
        /// The cause, if it is known.
        #[source]
        source: Option<Box<dyn StdError + Send + Sync>>,
    },

    /// A remote service refused the request, for a known reason that has a remedy. Nothing was
    /// changed.
    #[error(transparent)]
    Refused(Box<ServiceRefusal>),

    /// A remote service refused or failed for a reason that no other variant covers.
    #[error("{operation} on {service} failed: {}", causes(&**.source))]
    Service {
        /// The store's location, such as `s3://bucket/prefix`.
        service: String,
        /// The service's name for the operation.
        operation: String,
        source: Box<dyn StdError + Send + Sync>,
    },

    /// The cluster's contents or permissions would make records ambiguous or lose them. Nothing was
    /// written.
    #[cfg(feature = "kubernetes")]
    #[error(transparent)]
    Kubernetes(Box<crate::kubernetes::Refusal>),
}

#[cfg(feature = "kubernetes")]
impl From<crate::kubernetes::Refusal> for StoreError {
    fn from(refusal: crate::kubernetes::Refusal) -> Self {
        Self::Kubernetes(Box::new(refusal))
    }
}

impl StoreError {
    /// Whether a conditional write lost to another writer, so that nothing was changed.
    #[must_use]
    pub fn is_conflict(&self) -> bool {
        matches!(self, Self::Conflict { .. })
    }

    /// Whether a write that failed with this error may still have succeeded. If so, the writer must
    /// read the key back and compare.
    #[must_use]
    pub fn leaves_doubt(&self) -> bool {
        matches!(self, Self::Io { .. } | Self::Unanswered { .. } | Self::Service { .. })
    }

    /// Whether the identity lacks permission. A caller that is meant to be read-only may continue
    /// without the denied write.
    #[must_use]
    pub fn is_denial(&self) -> bool {
        match self {
            Self::Refused(refusal) => refusal.is_denial(),
            #[cfg(feature = "kubernetes")]
            Self::Kubernetes(refusal) => refusal.is_authorizers_denial(),
            _ => false,
        }
    }

    /// Whether a KMS key is disabled or deleted. After a change of key, that is so for an object
    /// that was not written again.
    #[must_use]
    pub fn is_key_unusable(&self) -> bool {
        let Self::Refused(refusal) = self else { return false };
        matches!(refusal.cause, RefusalCause::KeyUnusable { .. })
    }

    pub(crate) fn io(operation: FileOperation, path: &Path, cause: io::Error) -> Self {
        Self::Io { path: path.to_owned(), operation, cause }
    }
}

/// The file system operation that failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "some names need no comment")]
pub enum FileOperation {
    CreateFolder,
    /// Read the names in a folder.
    ListFolder,
    /// Read a file.
    Read,
    /// Write a new file.
    Write,
    /// Rename a written file to its final name.
    Replace,
    /// Make a change durable.
    Sync,
    /// Remove a file or folder.
    Remove,
    /// Take an advisory lock.
    Lock,
}

impl fmt::Display for FileOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::CreateFolder => "create the directory",
            Self::ListFolder => "list the directory",
            Self::Read => "read",
            Self::Write => "write",
            Self::Replace => "replace",
            Self::Sync => "sync to disk",
            Self::Remove => "remove",
            Self::Lock => "lock",
        })
    }
}

fn cause_of_doubt(source: Option<&(dyn StdError + Send + Sync + 'static)>) -> String {
    source.map(|source| format!(". Cause: {}", causes(source))).unwrap_or_default()
}

/// The operating system's message, followed by a remedy if there is one.
fn explain(cause: &io::Error) -> String {
    let remedy = match cause.kind() {
        io::ErrorKind::PermissionDenied => "; the current user must own the store",
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
            "; free some disk space and try again (the stored data is intact)"
        }
        io::ErrorKind::ReadOnlyFilesystem => "; the store is on a read-only file system",
        io::ErrorKind::Unsupported => {
            "; move the store to a file system that supports advisory locks"
        }
        _ => return cause.to_string(),
    };
    format!("{cause}{remedy}")
}
