//! Reads a commit that is too large to unpack as an outline: a list of its files without most of
//! their content.
//!
//! An outline has every path of its commit, but most files are stubs that say where their content
//! is. Links and submodules copy stubs like any other file. After a part of the outline has been
//! chosen, [`BundleFiles::fill`] reads the content of that part.

use super::archive::read_entries_with;
use super::bounds::OUTLINE_BOUNDS;
use super::{ArchiveLayout, Bounds, BundleError, BundleFile, BundleFiles, CommitFiles};
use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};

/// The limit on the file content that an outline keeps in memory, in bytes.
const MAX_CONTENT_SIZE: u64 = 64 << 20;
const STUB: &str = "\0plumbline stub\n";

/// A placeholder for a file's content in an outline (a commit's files, most of them without
/// content). It records where the content is, and its size.
struct Stub<'a> {
    commit: &'a str,
    size: u64,
    path: &'a str,
}

impl Stub<'_> {
    fn from_file(file: &BundleFile) -> Option<Stub<'_>> {
        let text = std::str::from_utf8(file.content.strip_prefix(STUB.as_bytes())?).ok()?;
        let mut lines = text.splitn(3, '\n');
        Some(Stub { commit: lines.next()?, size: lines.next()?.parse().ok()?, path: lines.next()? })
    }

    fn to_bytes(&self) -> Bytes {
        format!("{STUB}{}\n{}\n{}", self.commit, self.size, self.path).into()
    }
}

/// Reads a file's content, and subtracts its size from the remaining budget `room`.
fn read_within(room: &mut u64, content: &mut dyn Read, size: u64) -> io::Result<Bytes> {
    *room = room.checked_sub(size).ok_or(io::ErrorKind::FileTooLarge)?;
    let mut bytes = Vec::new();
    content.read_to_end(&mut bytes)?;
    Ok(bytes.into())
}

impl BundleFile {
    /// The size in bytes. If the content was not loaded and the file is only a placeholder, this is
    /// the size of the real content.
    pub fn size(&self) -> u64 {
        Stub::from_file(self).map_or(self.content.len() as u64, |stub| stub.size)
    }
}

impl CommitFiles {
    /// Like [`CommitFiles::from_archive`], but replaces each file's content with a stub that says
    /// where to find it. The files that `is_needed` selects keep their content, up to a total size
    /// limit.
    ///
    /// # Errors
    /// If the archive is damaged, unsafe, or exceeds [`OUTLINE_BOUNDS`].
    pub fn outline(
        archive: &[u8],
        commit: &str,
        is_needed: fn(&str) -> bool,
    ) -> Result<CommitFiles, BundleError> {
        let tar = &mut MultiGzDecoder::new(archive);
        let mut room = MAX_CONTENT_SIZE;
        let mut content = |path: &str, content: &mut dyn Read, size: u64| {
            if size <= room && is_needed(path) {
                read_within(&mut room, content, size).map(Some)
            } else {
                Ok(Some(Stub { commit, size, path }.to_bytes()))
            }
        };
        let entries =
            read_entries_with(tar, ArchiveLayout::OneFolder, OUTLINE_BOUNDS, &mut content)?;
        Ok(CommitFiles { entries, bounds: OUTLINE_BOUNDS })
    }
}

impl BundleFiles {
    /// The commits whose archives hold the content that these files have only placeholders (stubs)
    /// for.
    pub fn outlined_commits(&self) -> BTreeSet<String> {
        let commits: BTreeSet<&str> =
            self.files.values().filter_map(Stub::from_file).map(|stub| stub.commit).collect();
        commits.into_iter().map(str::to_owned).collect()
    }

    /// Loads the real content of the files that are only placeholders (stubs) for files in this
    /// commit's archive.
    ///
    /// # Errors
    /// If the archive is damaged, or lacks one of the files.
    pub fn fill(&mut self, commit: &str, archive: &[u8]) -> Result<(), BundleError> {
        let origin = |(path, file): (&String, &BundleFile)| {
            let stub = Stub::from_file(file).filter(|stub| stub.commit == commit)?;
            Some((path.clone(), stub.path.to_owned()))
        };
        let origins: BTreeMap<String, String> = self.files.iter().filter_map(origin).collect();
        let origin_paths: BTreeSet<&str> = origins.values().map(String::as_str).collect();
        let tar = &mut MultiGzDecoder::new(archive);
        let mut room = Bounds::default().bytes;
        let mut content = |path: &str, content: &mut dyn Read, size: u64| {
            origin_paths.contains(path).then(|| read_within(&mut room, content, size)).transpose()
        };
        let entries =
            read_entries_with(tar, ArchiveLayout::OneFolder, OUTLINE_BOUNDS, &mut content)?;
        for (path, origin) in origins {
            let Some(file) = entries.files.get(&origin) else {
                return Err(BundleError::Path { path: origin, problem: "is missing" });
            };
            self.files.insert(path, file.clone());
        }
        Ok(())
    }
}
