//! The copy of `deployment.toml` that an administrator edits, and the version that it is based on.

use super::live::{LiveSettings, read};
use crate::commands::setup::backup;
use crate::deployment_file;
use crate::failure::Failure;
use crate::whole_file::Readers;
use crate::working_directory::{self, STORE};
use run_model::deployment::OBJECT;
use std::fmt;
use std::path::PathBuf;

const PULLED_FROM: &str = "# Pulled from ";

pub(super) struct WorkingCopy {
    root: PathBuf,
    path: PathBuf,
    /// The first line of the file that holds the pulled version. It names the deployment.
    header: String,
}

/// How the version that was last pulled or pushed compares with the deployment's.
#[derive(PartialEq, Eq)]
pub(super) enum Basis {
    Current,
    Outdated,
    NotPulled,
    /// It is that of another deployment, whose settings are at this location.
    PulledFrom(String),
}

impl WorkingCopy {
    pub(super) fn new(root: PathBuf, live: &LiveSettings) -> WorkingCopy {
        let path = match live {
            LiveSettings::Stack { .. } => root.join(STORE).join(OBJECT),
            // The other path would mark this clone as that of a stack.
            LiveSettings::Server(local) => local.settings().with_extension("draft.toml"),
        };
        WorkingCopy { root, path, header: format!("{PULLED_FROM}{live}\n") }
    }

    /// The content, if this release accepts it.
    pub(super) fn read_valid(&self, live: &LiveSettings) -> Result<Vec<u8>, Failure> {
        let Some(content) = read(&self.path)? else {
            let detail =
                format!("{self} does not exist. Run {} first.", live.command("settings pull"));
            return Err(Failure::error("No copy of the settings", detail));
        };
        if let Err(error) = deployment_file::parse(&content) {
            return Err(Failure::error("Invalid deployment.toml", format!("In {self}: {error}")));
        }
        if content.trim_ascii().is_empty() {
            let pull = live.command("settings pull");
            let detail = format!("{self} is empty, which would remove every estate. Run {pull}.");
            return Err(Failure::error("Invalid deployment.toml", detail));
        }
        Ok(content)
    }

    /// Compares a version with the one that was last pulled or pushed.
    pub(super) fn basis(&self, content: Option<&[u8]>) -> Result<Basis, Failure> {
        let stored = read(&self.basis_path())?.unwrap_or_default();
        Ok(match stored.strip_prefix(self.header.as_bytes()) {
            None => {
                let stored = String::from_utf8_lossy(&stored);
                match stored.lines().next().and_then(|header| header.strip_prefix(PULLED_FROM)) {
                    Some(origin) => Basis::PulledFrom(origin.to_owned()),
                    None => Basis::NotPulled,
                }
            }
            pulled if pulled == content => Basis::Current,
            Some(_) => Basis::Outdated,
        })
    }

    pub(super) fn set_basis(&self, content: &[u8]) -> Result<(), Failure> {
        let stored = [self.header.as_bytes(), content].concat();
        working_directory::write(&self.basis_path(), &stored, Readers::Owner)?;
        working_directory::ignore(&self.root.join(STORE));
        Ok(())
    }

    /// Replaces the copy with the deployment's version. If it has edits, this keeps a backup and
    /// returns the message that says so.
    pub(super) fn replace(&self, content: &[u8]) -> Result<Option<String>, Failure> {
        let mut message = None;
        if self.basis(read(&self.path)?.as_deref())? != Basis::Current {
            message = backup::keep(&self.root, &self.path, content)?;
        }
        // In this order, an interruption cannot leave an old copy that counts as current.
        working_directory::write(&self.path, content, Readers::Unchanged)?;
        self.set_basis(content)?;
        Ok(message)
    }

    fn basis_path(&self) -> PathBuf {
        self.path.with_extension("toml.pulled")
    }
}

impl fmt::Display for WorkingCopy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.path.strip_prefix(&self.root).unwrap_or(&self.path).display())
    }
}
