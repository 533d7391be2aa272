//! Recognizes the checksums that earlier versions of Plumbline wrote to lock files.

use super::entry_path::enclosed_path;
use super::hash::PackageHash;
use super::unpack::{Destination, hash_entries};

/// The `h1:` checksums of the names that the zip format declares, with and without directories.
/// They differ from Terraform's if a name is not ASCII, and is not declared to be UTF-8.
pub(super) fn declared_name_hashes(entries: &[(Destination, Vec<u8>)]) -> [PackageHash; 2] {
    [
        hash_entries(entries, |to| Some(to.declared_name.clone())),
        hash_entries(entries, |to| to.file_mode.and_then(|_| enclosed_path(&to.declared_name))),
    ]
}
