//! Recognizes the checksums that earlier versions of Plumbline wrote to lock files.

use super::entry_path::enclosed_path;
use super::hash::PackageHash;

/// The `h1:` checksums of the names that the zip format declares, with and without directories.
/// They differ from Terraform's if a name is not ASCII, and is not declared to be UTF-8.
///
/// `entries` has the declared name of each entry, whether it is a file, and its content's SHA-256.
pub(super) fn declared_name_hashes<'e>(
    entries: impl Iterator<Item = (&'e str, bool, &'e [u8])>,
) -> [PackageHash; 2] {
    let mut all = Vec::new();
    let mut files = Vec::new();
    for (name, is_file, digest) in entries {
        all.push((name.to_owned(), digest.to_vec()));
        if is_file && let Some(path) = enclosed_path(name) {
            files.push((path, digest.to_vec()));
        }
    }
    [PackageHash::from_digests(all), PackageHash::from_digests(files)]
}
