//! Why an archive is refused.

use super::limits::PackageLimits;
use std::io;

/// An archive was not unpacked.
#[derive(Debug, thiserror::Error)]
pub enum UnpackError {
    /// It is not a zip archive, is truncated, or does not match its own checksums.
    #[error("the archive cannot be read: {0}")]
    Unreadable(#[from] zip::result::ZipError),
    /// A file in it would be written outside of the package.
    #[error("the archive entry {0:?} points outside the package; the package was discarded")]
    Outside(String),
    /// An entry is a link, a device or another special file.
    #[error(
        "the archive entry {0:?} is not a file or directory and could point outside the package; \
         the package was discarded"
    )]
    Special(String),
    /// Two entries with different names are the same file.
    #[error("the archive contains {0:?} twice; the package was discarded")]
    Duplicate(String),
    /// It exceeds the size limits.
    #[error("the archive exceeds the limit of {} files or {} bytes when unpacked; the package was discarded", .0.entries, .0.unpacked)]
    TooLarge(PackageLimits),
    /// A stored part of the package is not the one that its list names.
    #[error("a part of the package does not match its checksum; the package was discarded")]
    ChangedPart,
    /// Files cannot be written.
    #[error("{0}")]
    Files(#[from] io::Error),
}
