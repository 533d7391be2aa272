//! Source archives: the files of a repository at one commit, addressed by their SHA-256.
//!
//! [`BundleFiles::from_archive`] treats its input as untrusted, because anyone who can open a pull
//! request controls it. Sizes and counts are limited while reading, no path can escape the folder,
//! and links are resolved only among the archive's own files.

mod archive;
mod bounds;
mod checkout;
mod commit;
mod folder;
mod gaps;
mod github;
mod links;
mod mounts;
mod outline;
mod partial;
mod pruning;

pub use archive::ArchiveLayout;
pub use bounds::Bounds;
pub use bounds::OUTLINE_BOUNDS;
pub(crate) use commit::uses_export_ignore;
pub use commit::{CommitFiles, Gap, TreeEntry, TreeMode, is_configuration};
pub use folder::folder_files;
pub use gaps::GapKind;
pub use github::{GitHubBlob, GitHubTree};
pub use mounts::Mount;

use bytes::Bytes;
use language::files::FileKind;
use std::collections::BTreeMap;
use std::io;

/// A repository's files, keyed by their `/`-separated paths.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BundleFiles {
    files: BTreeMap<String, BundleFile>,
    left_out: Vec<String>,
    /// The texts of the commit's symbolic links, whether they are copies or links by now.
    link_texts: BTreeMap<String, String>,
    /// The texts of a checkout's symbolic links. Each is [confined](links::is_confined).
    links: BTreeMap<String, String>,
    /// The paths of the commit that a partial checkout does not have.
    markers: BTreeMap<String, FileKind>,
}

/// A file of a source archive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BundleFile {
    pub content: Bytes,
    /// Whether it is executable, as the scripts of `external` data sources and provisioners are.
    pub executable: bool,
}

/// An archive could not be unpacked or written.
#[derive(Debug, thiserror::Error)]
pub enum BundleError {
    /// The tar archive is invalid or damaged.
    #[error(
        "the archive cannot be read: {0}; it must be a tar archive, compressed with gzip or as its file extension indicates"
    )]
    Damaged(#[source] io::Error),
    /// The zip archive is invalid or damaged.
    #[error("the archive cannot be read: {0}; it must be a zip archive")]
    DamagedZip(#[source] io::Error),
    /// The content exceeds a limit.
    #[error(
        "the unpacked content exceeds the limit of {limit} {unit}; remove files that the configuration does not need from the repository, archive or directory"
    )]
    TooLarge {
        limit: u64,
        /// Its unit: "bytes" or "entries".
        unit: &'static str,
    },
    /// The part of a commit that an estate needs exceeds a limit.
    #[error(
        "the estate's `paths` and the repository's configuration files together exceed the limit of {limit} {unit}; narrow `paths` in deployment.toml to what the estate reads"
    )]
    EstateTooLarge {
        limit: u64,
        /// Its unit: "bytes" or "entries".
        unit: &'static str,
    },
    /// An entry is unsafe to unpack.
    #[error("the archive is unsafe to unpack: its entry {path:?} {problem}")]
    Path {
        /// The entry's path.
        path: String,
        problem: &'static str,
    },
    /// Files cannot be written or read.
    #[error("{path}: {source}")]
    Files { path: String, source: io::Error },
}

impl BundleFiles {
    /// The files, in the order of their paths.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &BundleFile)> {
        self.files.iter().map(|(path, file)| (path.as_str(), file))
    }

    /// The file at `path`, if there is one.
    pub fn get(&self, path: &str) -> Option<&BundleFile> {
        self.files.get(path)
    }

    /// Adds files, replacing those with the same path.
    pub fn extend(&mut self, others: impl IntoIterator<Item = (String, BundleFile)>) {
        for (path, file) in others {
            self.insert(path, file);
        }
    }

    /// The links that were dropped because they lead to no file in the archive.
    pub fn left_out(&self) -> &[String] {
        &self.left_out
    }
}

impl<P: Into<String>, C: Into<Bytes>> FromIterator<(P, C)> for BundleFiles {
    fn from_iter<I: IntoIterator<Item = (P, C)>>(files: I) -> BundleFiles {
        let file = |content: C| BundleFile { content: content.into(), executable: false };
        let files = files.into_iter().map(|(path, content)| (path.into(), file(content)));
        BundleFiles { files: files.collect(), ..BundleFiles::default() }
    }
}
