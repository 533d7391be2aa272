//! The kinds of content that a commit's archive lacks.

use super::BundleFile;
use bytes::Bytes;

/// The first line of a Git LFS pointer.
const LFS_POINTER: &[u8] = b"version https://git-lfs.github.com/spec/v1\n";

/// A placeholder is smaller than this many bytes, as the Git LFS specification requires of a
/// pointer.
pub(super) const PLACEHOLDER_LIMIT: usize = 1024;

/// Why the content of a path is not available.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GapKind {
    /// The path is a submodule.
    Submodule,
    /// The archive holds a Git LFS pointer.
    LfsPointer,
    /// The archive omits the file, and it was not restored.
    ExportIgnored,
    /// The path is a symbolic link whose target is not in the commit.
    BrokenLink,
}

impl GapKind {
    const ALL: [GapKind; 4] =
        [GapKind::Submodule, GapKind::LfsPointer, GapKind::ExportIgnored, GapKind::BrokenLink];

    /// The first bytes of a placeholder file of this kind.
    pub(super) fn marker(self) -> &'static [u8] {
        match self {
            GapKind::Submodule => b"\0plumbline placeholder: submodule",
            GapKind::LfsPointer => LFS_POINTER,
            GapKind::ExportIgnored => b"\0plumbline placeholder: export-ignore",
            GapKind::BrokenLink => b"\0plumbline placeholder: link",
        }
    }

    pub(super) fn placeholder(self) -> BundleFile {
        BundleFile { content: Bytes::from_static(self.marker()), executable: false }
    }

    pub(super) fn from_file(file: &BundleFile) -> Option<GapKind> {
        let small = file.content.len() < PLACEHOLDER_LIMIT;
        GapKind::ALL.into_iter().find(|kind| small && file.content.starts_with(kind.marker()))
    }
}
