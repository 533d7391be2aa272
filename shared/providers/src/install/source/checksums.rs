//! `SHA256SUMS`: the checksums of all archives of a version, as its author has signed them.

use super::SourceError;
use crate::install::hash::PackageHash;
use std::collections::BTreeSet;

/// The checksum of the archive of this name.
///
/// # Errors
/// If the list has no valid checksum for it.
pub(super) fn find_archive_hash(document: &[u8], name: &str) -> Result<PackageHash, SourceError> {
    let lines = lines(document);
    let (digest, _) =
        lines.into_iter().flatten().find(|(_, file)| *file == name).ok_or_else(|| {
            SourceError::Checksums(format!("checksum list has no SHA-256 hash for {name:?}"))
        })?;
    PackageHash::of_archive_digest(digest).ok_or_else(|| {
        SourceError::Checksums(format!("checksum list has invalid SHA256 hash {digest:?}"))
    })
}

/// The checksums of all archives, or an empty set if the document is malformed.
pub(super) fn all(document: &[u8]) -> BTreeSet<PackageHash> {
    let hashes = lines(document).map(|lines| {
        lines.into_iter().map(|(digest, _)| PackageHash::of_archive_digest(digest)).collect()
    });
    hashes.flatten().unwrap_or_default()
}

/// Splits the document into pairs of digest and file name.
fn lines(document: &[u8]) -> Option<Vec<(&str, &str)>> {
    let text = std::str::from_utf8(document).ok()?;
    text.lines()
        .filter(|line| !line.trim().is_empty())
        .map(|line| {
            let mut words = line.split_whitespace();
            Some((words.next()?, words.next()?))
        })
        .collect()
}
