//! Writes the CLI's files. A regular file is replaced atomically, so that a crash never leaves it
//! partly written.

use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;
use std::fs::{File, Permissions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tempfile::Builder;

/// The wait for a named pipe's reader is limited, because Ctrl-C cannot interrupt it.
const READER_WAIT: Duration = Duration::from_secs(10);
const READER_POLL: Duration = Duration::from_millis(20);
/// The longest chain of symbolic links, as on Linux.
const MAX_LINKS: usize = 40;

/// Who may read a file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Readers {
    /// Only the current user, because it may hold secrets.
    Owner,
    /// The same users as before. For a new file, everyone that the umask allows.
    Everybody,
    /// The same users as before. For a new file, only the current user.
    Unchanged,
}

/// Writes to the file, pipe or device that a path leads to, and keeps any symbolic links.
pub(crate) fn write(path: &Path, content: &[u8], readers: Readers) -> io::Result<()> {
    // Opening lets the system check the permissions of the file and of the links. The file stays
    // open until it is replaced, because closing it would release the caller's POSIX lock.
    let mut file = match open_waiting_for_reader(path) {
        Ok(file) => file,
        Err(error) if error.kind() == ErrorKind::NotFound => {
            return replace(&final_name(path).ok_or(error)?, content, readers);
        }
        Err(error) => return Err(error),
    };
    if !file.metadata()?.is_file() {
        return file.write_all(content);
    }
    if let Some(name) = final_name(path) {
        match replace(&name, content, readers) {
            Err(error) if forbids_replacing(&error) => {}
            replaced => return replaced,
        }
    }
    file.set_len(0)?;
    file.write_all(content)?;
    operating_system::make_durable(&file)
}

/// Puts a regular file at a path, atomically and durably. Unlike [`write`], it replaces a link.
pub(crate) fn replace(path: &Path, content: &[u8], readers: Readers) -> io::Result<()> {
    let folder = folder_of(path);
    let mode = if readers == Readers::Everybody { 0o666 } else { 0o600 };
    let mut staged =
        Builder::new().permissions(Permissions::from_mode(mode)).tempfile_in(folder)?;
    if readers != Readers::Owner
        && let Ok(old) = path.metadata()
    {
        // Only root can keep another user as the owner, and only a member can keep the group.
        let _ = fchown(&staged, None, Some(old.gid()));
        staged.as_file().set_permissions(old.permissions())?;
        let _ = fchown(&staged, Some(old.uid()), None);
    }
    staged.write_all(content)?;
    operating_system::make_durable(staged.as_file())?;
    staged.persist(path)?;
    operating_system::make_durable(&File::open(folder)?)
}

/// If the path is a named pipe, gives its waiting reader an empty input.
pub(crate) fn release_reader(path: &Path) {
    if is_pipe(path) {
        drop(open(path));
    }
}

/// The folder that holds a path's last component.
pub(crate) fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn is_pipe(path: &Path) -> bool {
    path.metadata().is_ok_and(|metadata| metadata.file_type().is_fifo())
}

/// Opens an existing file for writing. A pipe without a reader fails with `ENXIO`.
fn open(path: &Path) -> rustix::io::Result<File> {
    let flags = OFlags::WRONLY | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
    let file = rustix::fs::open(path, flags, Mode::empty())?;
    rustix::fs::fcntl_setfl(&file, rustix::fs::fcntl_getfl(&file)? - OFlags::NONBLOCK)?;
    Ok(file.into())
}

fn open_waiting_for_reader(path: &Path) -> io::Result<File> {
    let started = Instant::now();
    while started.elapsed() < READER_WAIT {
        match open(path) {
            Err(Errno::NXIO) if is_pipe(path) => std::thread::sleep(READER_POLL),
            opened => return Ok(opened?),
        }
    }
    Err(io::Error::other("no program reads this pipe; start the reader first"))
}

/// Follows symbolic links to a name that need not exist. `None` if they lead to a descriptor, as
/// `/dev/stdout` does, because the process that opened it would not see a replacement.
fn final_name(path: &Path) -> Option<PathBuf> {
    let descriptors = Path::new("/dev/fd").canonicalize().ok();
    let mut name = path.to_owned();
    for _ in 0..=MAX_LINKS {
        let folder = folder_of(&name);
        if descriptors.is_some() && folder.canonicalize().ok() == descriptors {
            return None;
        }
        match name.read_link() {
            Ok(target) => name = folder.join(target),
            Err(_) => return Some(name),
        }
    }
    None
}

/// Whether the file's folder is read-only, or the file itself is mounted, as in a container.
fn forbids_replacing(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem | ErrorKind::ResourceBusy
    )
}
