//! A file next to the directory store that holds the key for authenticating plans, if no key
//! service is configured.
//!
//! Anyone who can read the file can forge plans. It is therefore created with mode 0600, and
//! refused if other users can read it.

use engine_model::environment::random::Random;
use engine_model::saved_plan::HmacKey;
use std::fs::{File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// The length of a key, in bytes.
const LENGTH: usize = 32;

/// A key file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum KeyFileError {
    /// Other users can read or write the file.
    #[error(
        "other users can read or change the key file {path} (mode {mode:o}), which would let them forge plans; run `chmod 600 {path}`, or, if the key may have been exposed, delete the file and plan again"
    )]
    TooOpen {
        path: PathBuf,
        /// Its permissions.
        mode: u32,
    },
    /// The file has the wrong length.
    #[error(
        "the key file {path} is damaged: it has {found} bytes instead of {LENGTH}; delete it and plan again. Plans saved with the old key can no longer be applied"
    )]
    Damaged {
        path: PathBuf,
        /// The number of bytes read. Reading stops at one more than a key's length.
        found: usize,
    },
    /// The file cannot be read or created.
    #[error("cannot use the key file {path}: {source}")]
    Io { path: PathBuf, source: io::Error },
}

/// Reads the key, and creates the file on first use. Processes that create it concurrently all get
/// the same key.
///
/// # Errors
/// If the file cannot be read or created, is damaged, or is accessible to other users.
pub fn open(path: &Path, random: &dyn Random) -> Result<HmacKey, KeyFileError> {
    let failed = |source| KeyFileError::Io { path: path.to_owned(), source };
    match File::open(path) {
        Ok(file) => read(path, file),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            create(path, random).map_err(failed)?;
            read(path, File::open(path).map_err(failed)?)
        }
        Err(error) => Err(failed(error)),
    }
}

fn read(path: &Path, file: File) -> Result<HmacKey, KeyFileError> {
    let failed = |source| KeyFileError::Io { path: path.to_owned(), source };
    let mode = file.metadata().map_err(failed)?.mode() & 0o777;
    if mode & 0o077 != 0 {
        return Err(KeyFileError::TooOpen { path: path.to_owned(), mode });
    }
    let mut content = Vec::new();
    file.take(LENGTH as u64 + 1).read_to_end(&mut content).map_err(failed)?;
    match content.try_into() {
        Ok(key) => Ok(HmacKey::new(key)),
        Err(content) => Err(KeyFileError::Damaged { path: path.to_owned(), found: content.len() }),
    }
}

/// Writes the key under a temporary name and then hard-links it, so that no reader sees a partial
/// key and the first process wins.
fn create(path: &Path, random: &dyn Random) -> io::Result<()> {
    if let Some(folder) = path.parent() {
        std::fs::create_dir_all(folder)?;
    }
    let mut key = [0; LENGTH];
    random.fill(&mut key);
    let mut suffix = [0; 8];
    random.fill(&mut suffix);
    let staged = path.with_extension(format!("{:016x}", u64::from_be_bytes(suffix)));
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&staged)?;
    let linked = file
        .write_all(&key)
        .and_then(|()| operating_system::make_durable(&file))
        .and_then(|()| std::fs::hard_link(&staged, path));
    std::fs::remove_file(&staged)?;
    match linked {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        linked => linked,
    }
}
