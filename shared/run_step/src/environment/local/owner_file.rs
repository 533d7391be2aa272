//! Small files that only their owner may access.

use engine_model::environment::random::Random;
use std::fs::{File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// The size limit of a secret or a token, in bytes.
const MAX_FILE_BYTES: u64 = 64 << 10;

/// A file of secrets cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum OwnerFileError {
    /// Others can read or change it.
    #[error(
        "{path} is accessible to other users (mode {mode:o}); run `chmod 600 {path}`, and \
         replace the secret if it may have been read"
    )]
    TooOpen {
        path: PathBuf,
        /// Its permissions.
        mode: u32,
    },
    /// It is empty, too long, or not text.
    #[error("{path} must contain the secret as text of at most {MAX_FILE_BYTES} bytes")]
    Empty { path: PathBuf },
    /// The operating system refused.
    #[error("cannot use {path}: {source}")]
    Io { path: PathBuf, source: io::Error },
}

/// The trimmed text of a file. `None` if the file does not exist.
pub(super) fn read(path: &Path) -> Result<Option<String>, OwnerFileError> {
    let failed = |source| OwnerFileError::Io { path: path.to_owned(), source };
    let file = match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        opened => opened.map_err(failed)?,
    };
    let mode = file.metadata().map_err(failed)?.mode() & 0o777;
    if mode & 0o077 != 0 {
        return Err(OwnerFileError::TooOpen { path: path.to_owned(), mode });
    }
    let mut content = Vec::new();
    file.take(MAX_FILE_BYTES + 1).read_to_end(&mut content).map_err(failed)?;
    let short = content.len() as u64 <= MAX_FILE_BYTES;
    let text = String::from_utf8(content)
        .ok()
        .filter(|text| short && !text.trim().is_empty())
        .ok_or_else(|| OwnerFileError::Empty { path: path.to_owned() })?;
    Ok(Some(text.trim().to_owned()))
}

/// Creates a file atomically, unless it already exists.
pub(super) fn create(path: &Path, text: &str, random: &dyn Random) -> Result<(), OwnerFileError> {
    let create = || {
        if let Some(folder) = path.parent() {
            std::fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
        }
        let mut suffix = [0; 8];
        random.fill(&mut suffix);
        let staged = path.with_extension(format!("{:016x}", u64::from_be_bytes(suffix)));
        let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&staged)?;
        let linked = file
            .write_all(text.as_bytes())
            .and_then(|()| operating_system::make_durable(&file))
            .and_then(|()| std::fs::hard_link(&staged, path));
        std::fs::remove_file(&staged)?;
        match linked {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
            linked => linked,
        }
    };
    create().map_err(|source| OwnerFileError::Io { path: path.to_owned(), source })
}
