//! Source archives that hold only a part of their commit. A [marker](language::files::left_out)
//! stands for each file or directory that is left out, so that nothing takes it for one that does
//! not exist.

use super::links::folders;
use super::{Bounds, BundleError, BundleFile, BundleFiles, GapKind};
use language::files::FileKind;
use std::collections::BTreeSet;

/// An upper bound of the bytes that a tar archive adds to a file, apart from its path.
const TAR_OVERHEAD: u64 = 1024;

impl BundleFiles {
    /// The file at `path`, or all files below that directory. The empty path is the root.
    pub fn below<'a>(
        &'a self,
        path: &str,
    ) -> impl Iterator<Item = (&'a str, &'a BundleFile)> + use<'a> {
        let prefix = if path.is_empty() { String::new() } else { format!("{path}/") };
        let inside = self
            .files
            .range(prefix.clone()..)
            .take_while(move |(path, _)| path.starts_with(&prefix));
        self.files
            .get_key_value(path)
            .into_iter()
            .chain(inside)
            .map(|(path, file)| (path.as_str(), file))
    }

    /// Keeps the files with these paths, and replaces the rest with markers that make reading them
    /// fail. A directory in which nothing is kept gets a single marker.
    pub fn only(&self, paths: &BTreeSet<&str>) -> BundleFiles {
        let kept: BTreeSet<&str> = paths.iter().copied().flat_map(folders).collect();
        let mut part =
            BundleFiles { link_texts: self.link_texts.clone(), ..BundleFiles::default() };
        for (path, file) in &self.files {
            let (path, kind) = match folders(path).find(|folder| !kept.contains(folder)) {
                Some(directory) => (directory, FileKind::Directory),
                // Keep placeholders: one may represent a directory, such as a submodule, so a file
                // marker would be wrong.
                None if paths.contains(path.as_str()) || GapKind::from_file(file).is_some() => {
                    part.files.insert(path.clone(), file.clone());
                    continue;
                }
                None => (path.as_str(), FileKind::File),
            };
            part.markers.insert(path.to_owned(), kind);
        }
        part
    }

    /// The paths that are marked as left out.
    pub fn markers(&self) -> impl Iterator<Item = (&str, FileKind)> {
        self.markers.iter().map(|(path, kind)| (path.as_str(), *kind))
    }

    /// Checks that these files will stay within the limits once the content of all of them is
    /// loaded.
    ///
    /// # Errors
    /// If they exceed the limits.
    pub fn check_size(&self, bounds: Bounds) -> Result<(), BundleError> {
        let paths = || self.files.keys().chain(self.markers.keys());
        let above: BTreeSet<&str> = paths().flat_map(|path| folders(path)).collect();
        let count = paths().count() as u64;
        if count + above.len() as u64 > bounds.entries {
            return Err(BundleError::EstateTooLarge { limit: bounds.entries, unit: "entries" });
        }
        let sizes = self.files.values().map(BundleFile::size);
        if sizes.fold(count * TAR_OVERHEAD, u64::saturating_add) > bounds.bytes {
            Err(BundleError::EstateTooLarge { limit: bounds.bytes, unit: "bytes" })
        } else {
            Ok(())
        }
    }
}
