//! Packs and unpacks archives.

use super::bounds::Bounds;
use super::links::{Link, folders, follow, is_confined};
use super::{BundleError, BundleFile, BundleFiles};
use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;
use flate2::{Compression, GzBuilder};
use language::files::FileKind;
use std::collections::BTreeMap;
use std::io::{self, BufReader, Cursor, Read};
use tar::{Archive, Entry, EntryType, Header};
use zip::ZipArchive;
use zip::result::ZipError;

/// Folders with local working data, which are left out of source archives.
const NOT_BUNDLED: [&str; 3] = [".git", ".terraform", ".plumb"];
/// The tar entry type that marks a path that a partial checkout omits. A reader that knows no
/// markers rejects this type, so it cannot mistake a partial checkout for a complete one.
const MARKER: EntryType = EntryType::Fifo;

/// Where the repository's root is inside an archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ArchiveLayout {
    /// At the top of the archive.
    Plain,
    /// Inside one top-level folder, as in GitHub's and GitLab's archives.
    OneFolder,
    /// As Plumbline stored it, including the installed modules.
    Stored,
}

/// A reader that fails past a size limit, so that a small archive cannot unpack to a huge one.
struct Bounded<R> {
    inner: R,
    left: u64,
}

/// The error of [`Bounded`]. Its own type keeps it from being reported as a damaged archive.
#[derive(Debug, thiserror::Error)]
#[error("size limit exceeded")]
struct Exceeded;

impl<R: Read> Read for Bounded<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.inner.read(buffer)?;
        self.left = self
            .left
            .checked_sub(read as u64)
            .ok_or_else(|| io::Error::new(io::ErrorKind::FileTooLarge, Exceeded))?;
        Ok(read)
    }
}

/// Buffered, because tar reads every header and padding separately, and each read from the decoder
/// has a fixed cost.
pub(super) fn gunzip(archive: impl Read) -> impl Read {
    BufReader::new(MultiGzDecoder::new(archive))
}

fn is_exceeded(error: &io::Error) -> bool {
    let exceeded = error.get_ref().is_some_and(|inner| inner.is::<Exceeded>());
    exceeded || error.kind() == io::ErrorKind::FileTooLarge
}

/// The files and links of an archive.
pub(super) struct Entries {
    pub(super) files: BTreeMap<String, BundleFile>,
    pub(super) links: BTreeMap<String, Link>,
    markers: BTreeMap<String, FileKind>,
}

impl Entries {
    /// Replaces the links with copies of their targets.
    pub(super) fn resolve(self, bounds: Bounds) -> Result<BundleFiles, BundleError> {
        let link_texts = self.link_texts();
        let Entries { mut files, links, markers } = self;
        let left_out = follow(&mut files, &links, bounds)?;
        no_file_is_a_folder(&files)?;
        Ok(BundleFiles { files, left_out, link_texts, links: BTreeMap::new(), markers })
    }

    /// Like [`Entries::resolve`], but the confined symbolic links stay links.
    fn keep_links(mut self, bounds: Bounds) -> Result<BundleFiles, BundleError> {
        let mut links = self.link_texts();
        links.retain(|path, text| is_confined(path, text));
        self.links.retain(|path, _| !links.contains_key(path));
        Ok(BundleFiles { links, ..self.resolve(bounds)? })
    }

    /// The texts of the symbolic links that stay within the archive.
    pub(super) fn link_texts(&self) -> BTreeMap<String, String> {
        self.links
            .iter()
            .filter_map(|(path, link)| match link {
                Link::Relative(text) => link.target(path).map(|_| (path.clone(), text.clone())),
                Link::Entry(_) | Link::Nowhere => None,
            })
            .collect()
    }
}

pub(super) fn read_entries(
    tar: &mut dyn Read,
    layout: ArchiveLayout,
    bounds: Bounds,
) -> Result<Entries, BundleError> {
    read_entries_with(tar, layout, bounds, &mut |_, content, _| {
        let mut bytes = Vec::new();
        content.read_to_end(&mut bytes)?;
        Ok(Some(bytes.into()))
    })
}

/// Takes a file's path, content and size, and returns the content to keep for it. `None` skips the
/// file.
type ReadContent<'a> = dyn FnMut(&str, &mut dyn Read, u64) -> io::Result<Option<Bytes>> + 'a;

pub(super) fn read_entries_with(
    tar: &mut dyn Read,
    layout: ArchiveLayout,
    bounds: Bounds,
    read_content: &mut ReadContent<'_>,
) -> Result<Entries, BundleError> {
    let failed = |error: io::Error| {
        if is_exceeded(&error) {
            BundleError::TooLarge { limit: bounds.bytes, unit: "bytes" }
        } else {
            BundleError::Damaged(error)
        }
    };
    let unpacked = Bounded { inner: tar, left: bounds.bytes };
    let mut archive = Archive::new(unpacked);
    let mut files = BTreeMap::new();
    let mut links = BTreeMap::new();
    let mut markers = BTreeMap::new();
    let mut entries = 0;
    for entry in archive.entries().map_err(failed)? {
        let mut entry = entry.map_err(failed)?;
        entries += 1;
        if entries > bounds.entries {
            return Err(BundleError::TooLarge { limit: bounds.entries, unit: "entries" });
        }
        let kind = entry.header().entry_type();
        if kind == EntryType::XGlobalHeader {
            continue;
        }
        let Some(path) = bundled_path(&entry.path_bytes(), layout, bounds)? else { continue };
        let refused = |problem| BundleError::Path { path: path.clone(), problem };
        if files.contains_key(&path) || links.contains_key(&path) {
            return Err(refused("appears twice"));
        }
        match kind {
            EntryType::Directory => {}
            // Expanding the holes of a sparse file would bypass the size limit.
            EntryType::GNUSparse => {
                return Err(refused("is a sparse file (create the archive without --sparse)"));
            }
            EntryType::Regular | EntryType::Continuous => {
                let executable = entry.header().mode().is_ok_and(|mode| mode & 0o100 != 0);
                let size = entry.size();
                if let Some(content) = read_content(&path, &mut entry, size).map_err(failed)? {
                    files.insert(path, BundleFile { content, executable });
                }
            }
            MARKER if layout == ArchiveLayout::Stored => {
                let is_directory = entry.header().mode().is_ok_and(|mode| mode & 0o100 != 0);
                let kind = if is_directory { FileKind::Directory } else { FileKind::File };
                markers.insert(path, kind);
            }
            EntryType::Symlink | EntryType::Link => {
                let target = target(&entry, layout, kind, bounds)?;
                links.insert(path, target);
            }
            _ => return Err(refused("is not a file, directory or link")),
        }
    }
    Ok(Entries { files, links, markers })
}

impl BundleFiles {
    /// Unpacks a `.tar.gz` in memory.
    ///
    /// # Errors
    /// If the archive is damaged, too large or unsafe.
    pub fn from_archive(
        archive: impl Read,
        layout: ArchiveLayout,
        bounds: Bounds,
    ) -> Result<BundleFiles, BundleError> {
        BundleFiles::from_tar(&mut gunzip(archive), layout, bounds)
    }

    /// Unpacks a decompressed tar stream in memory.
    pub(crate) fn from_tar(
        tar: &mut dyn Read,
        layout: ArchiveLayout,
        bounds: Bounds,
    ) -> Result<BundleFiles, BundleError> {
        let entries = read_entries(tar, layout, bounds)?;
        if layout == ArchiveLayout::Stored {
            entries.keep_links(bounds)
        } else {
            entries.resolve(bounds)
        }
    }

    /// Unpacks a `.zip` in memory.
    ///
    /// # Errors
    /// If the archive is damaged, too large or unsafe.
    pub fn from_zip(archive: &[u8], bounds: Bounds) -> Result<BundleFiles, BundleError> {
        let damaged = |error: ZipError| BundleError::DamagedZip(io::Error::other(error));
        let mut archive = ZipArchive::new(Cursor::new(archive)).map_err(damaged)?;
        if archive.len() as u64 > bounds.entries {
            return Err(BundleError::TooLarge { limit: bounds.entries, unit: "entries" });
        }
        let mut files = BTreeMap::new();
        let mut links = BTreeMap::new();
        let mut bytes_left = bounds.bytes;
        for at in 0..archive.len() {
            let entry = archive.by_index(at).map_err(damaged)?;
            let Some(path) = bundled_path(entry.name_raw(), ArchiveLayout::Plain, bounds)? else {
                continue;
            };
            if entry.is_dir() {
                continue;
            }
            if files.contains_key(&path) || links.contains_key(&path) {
                return Err(BundleError::Path { path, problem: "appears twice" });
            }
            let executable = entry.unix_mode().is_some_and(|mode| mode & 0o100 != 0);
            let is_link = entry.is_symlink();
            let mut content = Vec::new();
            Bounded { inner: entry, left: bytes_left }.read_to_end(&mut content).map_err(
                |error| {
                    if is_exceeded(&error) {
                        BundleError::TooLarge { limit: bounds.bytes, unit: "bytes" }
                    } else {
                        BundleError::DamagedZip(error)
                    }
                },
            )?;
            bytes_left = bytes_left.saturating_sub(content.len() as u64);
            if is_link {
                let target = String::from_utf8(content);
                links.insert(path, target.map_or(Link::Nowhere, Link::Relative));
            } else {
                files.insert(path, BundleFile { content: content.into(), executable });
            }
        }
        Entries { files, links, markers: BTreeMap::new() }.resolve(bounds)
    }

    /// Collects files, validating their paths like those of an archive.
    ///
    /// # Errors
    /// If there are too many, or a path is unsafe.
    pub fn from_entries(
        entries: impl IntoIterator<Item = (String, Bytes)>,
        bounds: Bounds,
    ) -> Result<BundleFiles, BundleError> {
        let mut files = BTreeMap::new();
        for (name, content) in entries {
            let Some(path) = bundled_path(name.as_bytes(), ArchiveLayout::Plain, bounds)? else {
                continue;
            };
            files.insert(path, BundleFile { content, executable: false });
            if files.len() as u64 > bounds.entries {
                return Err(BundleError::TooLarge { limit: bounds.entries, unit: "entries" });
            }
        }
        no_file_is_a_folder(&files)?;
        Ok(BundleFiles { files, ..BundleFiles::default() })
    }

    /// Packs the files for storage. The same files always give the same bytes.
    ///
    /// # Errors
    /// If a file cannot be packed.
    pub fn to_archive(&self) -> Result<Bytes, BundleError> {
        let gzip: GzEncoder<Vec<u8>> =
            GzBuilder::new().mtime(0).write(Vec::new(), Compression::default());
        let mut archive = tar::Builder::new(gzip);
        let files = self
            .files
            .iter()
            .map(|(path, file)| (path, EntryType::Regular, file.executable, &*file.content));
        let markers = self
            .markers
            .iter()
            .map(|(path, kind)| (path, MARKER, *kind == FileKind::Directory, &[][..]));
        for (path, kind, executable, content) in files.chain(markers) {
            let mut header = Header::new_ustar();
            header.set_entry_type(kind);
            header.set_size(content.len() as u64);
            header.set_mode(if executable { 0o755 } else { 0o644 });
            header.set_mtime(0);
            archive
                .append_data(&mut header, path, content)
                .map_err(|source| BundleError::Files { path: path.clone(), source })?;
        }
        for (path, text) in &self.links {
            let mut header = Header::new_gnu();
            header.set_entry_type(EntryType::Symlink);
            header.set_size(0);
            header.set_mode(0o777);
            archive
                .append_link(&mut header, path, text)
                .map_err(|source| BundleError::Files { path: path.clone(), source })?;
        }
        let gzip = archive.into_inner().map_err(BundleError::Damaged)?;
        Ok(gzip.finish().map_err(BundleError::Damaged)?.into())
    }
}

/// Validates an entry's path and makes it relative to the repository's root. Returns `None` for the
/// root itself and for excluded folders.
pub(super) fn bundled_path(
    bytes: &[u8],
    layout: ArchiveLayout,
    bounds: Bounds,
) -> Result<Option<String>, BundleError> {
    let text = String::from_utf8_lossy(bytes);
    let refused = |problem| BundleError::Path { path: text.clone().into_owned(), problem };
    if std::str::from_utf8(bytes).is_err() {
        return Err(refused("is not valid UTF-8"));
    }
    if text.len() > bounds.path {
        return Err(refused("exceeds the maximum path length"));
    }
    if text.starts_with('/') {
        return Err(refused("is an absolute path"));
    }
    if text.contains(['\\', '\0']) {
        return Err(refused("contains a backslash or a null byte"));
    }
    let mut parts: Vec<&str> = text.split('/').filter(|part| !matches!(*part, "" | ".")).collect();
    if parts.contains(&"..") {
        return Err(refused("contains \"..\""));
    }
    if layout == ArchiveLayout::OneFolder && !parts.is_empty() {
        parts.remove(0);
    }
    let bundled =
        layout == ArchiveLayout::Stored || !parts.iter().any(|part| NOT_BUNDLED.contains(part));
    Ok((bundled && !parts.is_empty()).then(|| parts.join("/")))
}

fn target<R: Read>(
    entry: &Entry<'_, R>,
    layout: ArchiveLayout,
    kind: EntryType,
    bounds: Bounds,
) -> Result<Link, BundleError> {
    let name = entry.link_name_bytes().unwrap_or_default();
    // A hard link names an entry. A symbolic link is relative to its own folder.
    Ok(match kind {
        EntryType::Link => match bundled_path(&name, layout, bounds)? {
            Some(path) => Link::Entry(path),
            None => Link::Nowhere,
        },
        _ => match String::from_utf8(name.into_owned()) {
            Ok(text) => Link::Relative(text),
            Err(_) => Link::Nowhere,
        },
    })
}

/// Rejects a path that is both a file and the folder of other files.
fn no_file_is_a_folder(files: &BTreeMap<String, BundleFile>) -> Result<(), BundleError> {
    for path in files.keys() {
        if let Some(folder) = folders(path).find(|folder| files.contains_key(*folder)) {
            let problem = "is a file, but other entries use it as a directory";
            return Err(BundleError::Path { path: folder.to_owned(), problem });
        }
    }
    Ok(())
}
