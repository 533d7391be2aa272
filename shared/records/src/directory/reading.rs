//! Reads the file of a key, and interprets the errors of the file system.

use std::fs;
use std::io;
use std::path::Path;

use crate::error::FileOperation;
use crate::{Key, KeyFault, StoreError};

/// Reads a file, or returns `None` if it does not exist. Files are replaced atomically, so this
/// needs no lock.
pub(super) fn read_file(path: &Path) -> Result<Option<Vec<u8>>, StoreError> {
    if_present(path, fs::read(path))
}

pub(super) fn if_present(
    path: &Path,
    read: io::Result<Vec<u8>>,
) -> Result<Option<Vec<u8>>, StoreError> {
    match read {
        Ok(body) => Ok(Some(body)),
        Err(error) if is_absence(&error) => Ok(None),
        Err(error) => Err(StoreError::io(FileOperation::Read, path, error)),
    }
}

pub(super) fn is_absence(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::NotFound
}

/// Reports an invalid key if the file system finds its path too long.
pub(super) fn blame_key(key: &Key, error: StoreError) -> StoreError {
    match &error {
        StoreError::Io { cause, .. } if cause.kind() == io::ErrorKind::InvalidFilename => {
            StoreError::InvalidKey { key: key.to_string(), fault: KeyFault::PathTooLong }
        }
        _ => error,
    }
}
