//! The state file of a `local` backend, with the lock that Terraform takes on it.

use crate::tracked::leads_to_tracked_file;
use crate::whole_file::{self, Readers};
use crate::working_directory::{STATE_FILE, WorkingDirectory};
use async_trait::async_trait;
use backends::terraform::{BackendError, BackendSettings, Held, StateBackend};
use bytes::Bytes;
use engine_model::state::existing_state::WORKSPACES_BESIDE;
use project_settings::paths::normalize;
use project_settings::workspace::WorkspaceName;
use rustix::fs::{FlockOperation, fcntl_lock};
use rustix::io::Errno;
use std::fs::{File, OpenOptions};
use std::io::{self, Read, Seek};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

pub(crate) struct LocalState {
    path: PathBuf,
    name: String,
    /// The locked file. Closing any descriptor of a file releases a POSIX lock on it, so reads use
    /// this one.
    locked: Mutex<Option<File>>,
}

/// Opens a state file, unless Git tracks it.
pub(crate) fn open_untracked(path: PathBuf) -> Option<Box<dyn StateBackend>> {
    let path = normalize(&path);
    let state = LocalState { name: path.display().to_string(), path, locked: Mutex::default() };
    if state.is_tracked() { None } else { Some(Box::new(state)) }
}

impl LocalState {
    /// The file of a module whose backend is `local`. `None` if it is in Terragrunt's cache, which
    /// may be deleted at any time.
    pub(crate) fn locate(
        directory: &WorkingDirectory,
        settings: &BackendSettings,
        workspace: &WorkspaceName,
    ) -> Option<LocalState> {
        let workspaces = settings.string("workspace_dir").unwrap_or(WORKSPACES_BESIDE);
        let name = workspace.state_file(settings.string("path").unwrap_or(STATE_FILE), workspaces);
        let path = normalize(&directory.path.join(&name));
        let is_cached =
            directory.terragrunt.as_ref().is_some_and(|copy| path.starts_with(&copy.cache));
        (!is_cached).then(|| LocalState { path, name, locked: Mutex::default() })
    }

    pub(crate) fn is_tracked(&self) -> bool {
        leads_to_tracked_file(&self.path)
    }

    /// The file's path from a folder, for a command that is run there.
    pub(crate) fn path_from(&self, folder: &Path) -> &Path {
        self.path.strip_prefix(folder).unwrap_or(&self.path)
    }

    fn locked(&self) -> MutexGuard<'_, Option<File>> {
        self.locked.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn unwritable(&self, problem: &dyn std::fmt::Display) -> BackendError {
        BackendError::Unwritable { place: self.place(), problem: problem.to_string() }
    }

    fn content(&self) -> io::Result<Vec<u8>> {
        let mut locked = self.locked();
        let Some(file) = locked.as_mut() else { return std::fs::read(&self.path) };
        let mut content = Vec::new();
        file.rewind()?;
        file.read_to_end(&mut content)?;
        Ok(content)
    }

    fn replace(&self, content: &[u8]) -> io::Result<()> {
        self.path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
        whole_file::write(&self.path, content, Readers::Unchanged)
    }
}

#[async_trait]
impl StateBackend for LocalState {
    fn place(&self) -> String {
        self.name.clone()
    }

    fn is_local(&self) -> bool {
        true
    }

    async fn lock(&self) -> Result<(), BackendError> {
        let file = match OpenOptions::new().read(true).write(true).open(&self.path) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(error) => return Err(self.unwritable(&error)),
        };
        match fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => {}
            Err(Errno::AGAIN | Errno::ACCESS) => {
                return Err(BackendError::InUse { place: self.place() });
            }
            Err(error) => return Err(self.unwritable(&error)),
        }
        *self.locked() = Some(file);
        Ok(())
    }

    async fn unlock(&self) -> Result<(), BackendError> {
        *self.locked() = None;
        Ok(())
    }

    async fn read(&self) -> Result<Option<Held>, BackendError> {
        match self.content() {
            Ok(content) => Ok(Some(Held { content: content.into(), version: None })),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => {
                Err(BackendError::Refused { place: self.place(), problem: error.to_string() })
            }
        }
    }

    async fn write(&self, content: Bytes, over: Option<Held>) -> Result<bool, BackendError> {
        if self.read().await?.map(|held| held.content) != over.map(|held| held.content) {
            return Ok(false);
        }
        self.replace(&content).map_err(|error| self.unwritable(&error))?;
        // The write replaced the file, so the lock is on the old one and protects nothing.
        self.unlock().await.map(|()| true)
    }

    async fn delete(&self, _: Held) -> Result<(), BackendError> {
        std::fs::remove_file(&self.path).map_err(|error| self.unwritable(&error))
    }
}
