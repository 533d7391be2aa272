//! Writes files atomically, so that a crash never leaves one partly written.

use std::fs::{File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use tempfile::Builder;

/// Who may read a file.
#[derive(Clone, Copy)]
pub(crate) enum Readers {
    /// Only its owner, because it may hold secrets.
    Owner,
    /// Everyone that the umask allows.
    Everybody,
    /// The same users as for the file that is replaced, which must exist.
    Unchanged,
}

/// Writes a file atomically and durably, replacing any existing one.
pub(crate) fn write(path: &Path, content: &[u8], readers: Readers) -> io::Result<()> {
    let folder = match path.parent() {
        Some(folder) if !folder.as_os_str().is_empty() => folder,
        _ => Path::new("."),
    };
    let mode = match readers {
        Readers::Owner => 0o600,
        Readers::Everybody | Readers::Unchanged => 0o666,
    };
    let mut staged =
        Builder::new().permissions(Permissions::from_mode(mode)).tempfile_in(folder)?;
    if let Readers::Unchanged = readers {
        staged.as_file().set_permissions(std::fs::metadata(path)?.permissions())?;
    }
    staged.write_all(content)?;
    operating_system::make_durable(staged.as_file())?;
    staged.persist(path)?;
    operating_system::make_durable(&File::open(folder)?)
}
