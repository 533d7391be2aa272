//! Unpacks untrusted package archives.

use super::archive::{ArchiveReader, Entry, PackageArchive, UnpackError};
use super::entry_path::enclosed_path;
use super::hash::{PackageHash, Sha256Writer};
use super::upgrade;
use super::write_behind::write_behind;
use std::fs::{self, File, OpenOptions, Permissions};
use std::io;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

/// The minimum permissions of a file, so that its owner can always read and replace it.
const OWNER: u32 = 0o600;
const PERMISSIONS: u32 = 0o777;
/// The permissions to use if the archive has none.
const UNKNOWN: u32 = 0o644;
const EXECUTABLE: u32 = 0o111;
/// The size in bytes from which a file is worth a second thread.
const LARGE: u64 = 1 << 20;

/// Every checksum under which a lock file or a mirror may know one package.
pub(super) struct Checksums {
    /// The `h1:` checksum of the unpacked directory.
    pub(super) files: PackageHash,
    /// The `zh:` checksum of the archive.
    pub(super) archive: PackageHash,
    /// Other `h1:` checksums: that of the archive's entries, which counts directories as Terraform
    /// does, and those from [`upgrade`].
    others: Vec<PackageHash>,
}

impl Checksums {
    /// `entries` has each entry with the SHA-256 of its content.
    pub(super) fn from_entries(
        entries: &[(Destination, Vec<u8>)],
        archive: PackageHash,
    ) -> Checksums {
        let mut others = vec![hash_entries(entries, |to| Some(to.name.clone()))];
        let declared = entries
            .iter()
            .map(|(to, digest)| (&*to.declared_name, to.file_mode.is_some(), &digest[..]));
        others.extend(upgrade::declared_name_hashes(declared));
        let files = hash_entries(entries, |to| to.file_mode.map(|_| to.relative.clone()));
        Checksums { files, archive, others }
    }

    pub(super) fn all(&self) -> Vec<PackageHash> {
        [&self.files, &self.archive].into_iter().chain(&self.others).cloned().collect()
    }
}

/// The `h1:` checksum of the entries that `name` returns a name for.
fn hash_entries(
    entries: &[(Destination, Vec<u8>)],
    name: fn(&Destination) -> Option<String>,
) -> PackageHash {
    let named_digests = entries.iter().filter_map(|(to, digest)| Some((name(to)?, digest.clone())));
    PackageHash::from_digests(named_digests.collect())
}

/// The files of a package, which are not verified yet and therefore not executable.
pub(super) struct Unverified {
    pub(super) directory: PathBuf,
    programs: Vec<(PathBuf, Permissions)>,
}

impl Unverified {
    /// Creates the empty directory.
    pub(super) fn create(directory: PathBuf) -> io::Result<Unverified> {
        fs::create_dir(&directory)?;
        Ok(Unverified { directory, programs: Vec::new() })
    }

    /// Creates a directory, or an empty file, which it returns.
    pub(super) fn add(&mut self, destination: &Destination) -> Result<Option<File>, UnpackError> {
        let path = self.directory.join(&destination.relative);
        let Some(mode) = destination.file_mode else {
            fs::create_dir_all(&path)?;
            return Ok(None);
        };
        let file = create(&path, mode).map_err(|error| match error.kind() {
            io::ErrorKind::AlreadyExists => UnpackError::Duplicate(destination.name.clone()),
            _ => error.into(),
        })?;
        if mode & EXECUTABLE != 0 {
            // The new file's permissions show which bits the umask allows.
            let permissions = file.metadata()?.permissions();
            file.set_permissions(Permissions::from_mode(OWNER))?;
            self.programs.push((path, permissions));
        }
        Ok(Some(file))
    }

    /// Gives programs the permissions that the archive has for them.
    pub(super) fn make_executable(self) -> io::Result<()> {
        self.programs.into_iter().try_for_each(|(path, mode)| fs::set_permissions(path, mode))
    }
}

/// Unpacks and hashes an archive in one pass, into a directory that it creates.
///
/// # Errors
/// If the archive is not a valid package, or files cannot be written. Files already written are not
/// removed.
pub(super) async fn unpack(
    archive: PackageArchive<'_>,
    directory: PathBuf,
) -> Result<(Unverified, Checksums), UnpackError> {
    let read = archive.read(move |entries, reader| {
        let destinations =
            entries.iter().map(Destination::for_entry).collect::<Result<Vec<_>, _>>()?;
        let mut files = Unverified::create(directory)?;
        let mut digests = Vec::new();
        for (entry, destination) in entries.iter().zip(destinations) {
            let digest = match files.add(&destination)? {
                Some(file) => extract(entry, reader, file)?,
                None => extract(entry, reader, io::sink())?,
            };
            digests.push((destination, digest));
        }
        Ok((files, digests))
    });
    let ((files, digests), archive_hash) = read.await?;
    Ok((files, Checksums::from_entries(&digests, archive_hash)))
}

fn create(path: &Path, mode: u32) -> io::Result<File> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    OpenOptions::new().write(true).create_new(true).mode((mode & PERMISSIONS) | OWNER).open(path)
}

/// Returns the SHA-256 of the content.
pub(super) fn extract(
    entry: &Entry,
    reader: &mut ArchiveReader,
    to: impl io::Write + Send,
) -> Result<Vec<u8>, UnpackError> {
    let mut to = Sha256Writer::new(to);
    if entry.size < LARGE {
        entry.extract(reader, &mut to)?;
    } else {
        write_behind(&mut to, |queue| entry.extract(reader, queue))??;
    }
    Ok(to.finish())
}

/// Where an entry is written.
pub(super) struct Destination {
    name: String,
    declared_name: String,
    /// The path below the package's directory, without `.` and `..`.
    pub(super) relative: String,
    /// `None` for a directory.
    pub(super) file_mode: Option<u32>,
}

impl Destination {
    pub(super) fn for_entry(entry: &Entry) -> Result<Destination, UnpackError> {
        let declared_name = entry.declared_name.clone();
        Ok(Destination { declared_name, ..Destination::from_name(entry.name.clone(), entry.mode)? })
    }

    pub(super) fn from_name(name: String, mode: Option<u32>) -> Result<Destination, UnpackError> {
        let Some(relative) = enclosed_path(&name) else { return Err(UnpackError::Outside(name)) };
        let file_mode = (!name.ends_with('/')).then(|| mode.unwrap_or(UNKNOWN));
        if !file_mode.is_none_or(is_regular) {
            return Err(UnpackError::Special(name));
        }
        // `h1:` lists one file on each line, so such a name could pose as several files.
        if name.contains('\n') {
            return Err(io::Error::other("a file name contains a newline").into());
        }
        Ok(Destination { declared_name: name.clone(), name, relative, file_mode })
    }
}

/// Whether a mode's file type is a regular file, or is unset.
fn is_regular(mode: u32) -> bool {
    matches!(mode & 0o170_000, 0 | 0o100_000)
}
