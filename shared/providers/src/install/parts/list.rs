//! The description of a package's parts.

use crate::install::archive::{Entry, PackageArchive};
use crate::install::hash::PackageHash;
use crate::install::lock::ProviderLock;
use aws_lc_rs::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// States that these parts hold the package that has these checksums.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PartList {
    /// The `h1:` checksum of the unpacked directory.
    pub(super) files_hash: String,
    /// Every checksum that a lock file may have for the package.
    pub(super) checksums: BTreeSet<String>,
    /// In the order of their contents.
    pub(super) entries: Vec<ListedEntry>,
    pub(super) parts: Vec<Part>,
}

/// A file, or a directory if its name ends with a slash.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct ListedEntry {
    pub(super) name: String,
    pub(super) mode: Option<u32>,
    pub(super) size: u64,
}

impl ListedEntry {
    pub(super) fn from_entry(entry: &Entry) -> ListedEntry {
        ListedEntry { name: entry.name.clone(), mode: entry.mode, size: entry.size }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Part {
    pub(super) size: usize,
    pub(super) frame_size: u64,
    /// Covers the compressed bytes, which are fewer, and are checked before the decoder sees them.
    frame_sha256: String,
    /// Covers the same bytes. A stored list may lack it.
    frame_blake3: Option<String>,
}

impl Part {
    pub(super) fn from_frame(size: usize, frame: &[u8]) -> Part {
        Part {
            size,
            frame_size: frame.len() as u64,
            frame_sha256: sha256(frame),
            frame_blake3: Some(blake3::hash(frame).to_string()),
        }
    }

    /// Checks a frame with one digest. Servers with arm64 have SHA instructions, but many with
    /// x86-64 lack them, and compute BLAKE3 several times faster.
    pub(super) fn matches(&self, frame: &[u8]) -> bool {
        if cfg!(target_arch = "x86_64")
            && let Some(expected) = self.frame_blake3.as_deref()
        {
            blake3::hash(frame).to_hex().as_str() == expected
        } else {
            sha256(frame) == self.frame_sha256
        }
    }
}

impl PartList {
    /// Whether this is the locked package.
    pub fn matches(&self, lock: &ProviderLock) -> bool {
        lock.hashes.iter().any(|hash| self.checksums.contains(hash.as_str()))
    }

    /// Whether the archive has the same entries. An `h1:` checksum stays the same if an archive is
    /// replaced to correct a file's mode.
    pub fn describes(&self, archive: &PackageArchive<'_>) -> bool {
        archive.entries.iter().map(ListedEntry::from_entry).eq(self.entries.iter().cloned())
    }

    pub(in crate::install) fn files_hash(&self) -> Option<PackageHash> {
        self.files_hash.parse().ok()
    }
}

fn sha256(frame: &[u8]) -> String {
    hex::encode(digest(&SHA256, frame))
}
