//! The list of an estate's workspaces, which are other estates of the same root module.
//!
//! The list never needs an entry for the default workspace, so that entry marks an estate that has
//! gone back to Terraform. The list is the only part of an estate that stays when the
//! records are removed, and that is accepted in the target of a migration or a copy.

use super::{Estate, EstateError, Swapped, swap};
use engine_model::environment::identifiers::WriteId;
use engine_model::record_format::body::{FORMAT, UnknownFields, WorkspaceBody, decode, encode};
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use records::Version;
use std::collections::BTreeSet;

/// How many times a delete is sent if its responses are lost.
const ATTEMPTS: u32 = 8;

impl Estate {
    /// The names of its workspaces, without the default one, which is the estate itself.
    ///
    /// # Errors
    /// If the store fails or a name cannot be read.
    pub async fn workspaces(&self) -> Result<BTreeSet<String>, EstateError> {
        let records = self.store.get_all(&self.keys.workspaces()).await?;
        let mut names = BTreeSet::new();
        for (key, record) in records {
            names.insert(decode::<WorkspaceBody>(&key, &record.body)?.name);
        }
        names.remove(DEFAULT_WORKSPACE);
        Ok(names)
    }

    /// Whether the estate has ever gone back to Terraform. It may have been migrated again since.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn was_retired(&self) -> Result<bool, EstateError> {
        Ok(self.store.get(&self.keys.workspace(DEFAULT_WORKSPACE)?).await?.is_some())
    }

    pub(super) async fn record_retirement(&self) -> Result<(), EstateError> {
        self.note_workspace(DEFAULT_WORKSPACE).await.map(drop)
    }

    /// Adds a workspace to the list. Returns `false` if it is already listed.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn note_workspace(&self, name: &str) -> Result<bool, EstateError> {
        let key = self.keys.workspace(name)?;
        if self.store.get(&key).await?.is_some() {
            return Ok(false);
        }
        let body = WorkspaceBody {
            format: FORMAT,
            write_id: WriteId::new(&*self.random),
            name: name.to_owned(),
            unknown: UnknownFields::new(),
        };
        let written = swap(&*self.store, &key, encode(&key, &body)?, &Version::absent()).await?;
        Ok(matches!(written, Swapped::Written(_)))
    }

    /// Removes a workspace from the list.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn forget_workspace(&self, name: &str) -> Result<(), EstateError> {
        let key = self.keys.workspace(name)?;
        for _ in 0..ATTEMPTS {
            let Some(record) = self.store.get(&key).await? else { return Ok(()) };
            match self.store.delete(&key, &record.version).await {
                Ok(()) => return Ok(()),
                Err(error) if error.is_conflict() || error.leaves_doubt() => {}
                Err(error) => return Err(error.into()),
            }
        }
        Err(EstateError::Contended { key, attempts: ATTEMPTS })
    }
}
