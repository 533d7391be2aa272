//! Moves an estate between Terraform and Plumbline: its records take the place of a Terraform
//! state, or give it back.

use super::{Estate, EstateError, EstateHeader};
use crate::WRITES_AT_ONCE;
use bytes::Bytes;
use engine_model::checks::CheckedName;
use engine_model::environment::identifiers::hexadecimal;
use engine_model::record_format::body::Seal;
use engine_model::record_format::body::fields::{
    HANDOVER, MIRRORS_STATE, POINTER_WRITTEN, TERRAFORM_VERSION, UNIMPORTED,
};
use engine_model::source::DialectChoice;
use engine_model::state::State;
use futures::stream::{self, StreamExt, TryStreamExt};
use records::{Key, PutMode};

impl EstateHeader {
    /// The random id by which the pointer left in Terraform's state names these records. The
    /// lineage would not do: two migrations of one state share it.
    pub fn handover(&self) -> Option<&str> {
        HANDOVER.text(&self.unknown)
    }

    /// Whether a pointer to these records is known to have reached Terraform's state.
    pub fn has_written_pointer(&self) -> bool {
        POINTER_WRITTEN.read(&self.unknown).unwrap_or(false)
    }

    /// Whether Terraform's state is the estate's mirror if no setting names one.
    pub fn mirrors_state(&self) -> bool {
        MIRRORS_STATE.read(&self.unknown) == Some(true)
    }

    /// Whether [`EstateHeader::mirrors_state`] was ever decided.
    pub fn has_chosen_mirror(&self) -> bool {
        MIRRORS_STATE.read(&self.unknown).is_some()
    }

    /// The addresses that only Terraform's state had when a user chose the records over it. Some
    /// may have been imported since.
    pub fn unimported(&self) -> Vec<&str> {
        UNIMPORTED.texts(&self.unknown)
    }

    /// Removes the check results that would make the migrated state's Terraform version refuse the
    /// whole file.
    pub fn fit_to_terraform(&self, state: &mut State) {
        let version = TERRAFORM_VERSION.text(&self.unknown);
        let mut numbers = version.unwrap_or_default().split('.').map(str::parse::<u32>);
        let (Some(Ok(major)), Some(Ok(minor))) = (numbers.next(), numbers.next()) else { return };
        state.checks.results.retain(|block, _| match block.name {
            CheckedName::Variable(_) => (major, minor) >= (1, 6),
            CheckedName::Check(_) => (major, minor) >= (1, 5),
            CheckedName::Resource(_) | CheckedName::Output(_) => true,
        });
    }
}

impl Estate {
    /// Whether the recorded backend has settings that the caller has left out.
    pub fn lacks_backend_settings(&self, header: &EstateHeader) -> bool {
        header
            .backend
            .as_ref()
            .zip(self.backend.as_ref())
            .is_some_and(|(recorded, configured)| !recorded.may_be(configured))
    }

    /// Records the dialect of the migrated state, and the version of its writer unless one is
    /// recorded.
    pub async fn record_writer(
        &self,
        dialect: DialectChoice,
        version: &str,
    ) -> Result<(), EstateError> {
        let Some(header) = self.read_header().await? else { return Ok(()) };
        let note = |header: &mut EstateHeader| {
            header.choose_dialect(dialect);
            TERRAFORM_VERSION.write_once(&mut header.unknown, &version.to_owned());
        };
        self.change_header(Some(header), note).await.map(drop)
    }

    /// Gives the records a handover id, and a serial above that of a state with `serial` once it
    /// has the pointer. Terraform accepts a pushed state with other content only if its serial is
    /// higher. If there is no state, the serial stays.
    pub async fn begin_handover(
        &self,
        header: EstateHeader,
        serial: Option<u64>,
    ) -> Result<EstateHeader, EstateError> {
        let id = hexadecimal(&*self.random);
        let begin = |header: &mut EstateHeader| {
            HANDOVER.write_once(&mut header.unknown, &id);
            if let Some(serial) = serial {
                header.serial = header.serial.max(serial).saturating_add(2);
            }
        };
        self.change_header(Some(header), begin).await
    }

    /// Records that Terraform's state has the pointer.
    pub async fn confirm_handover(&self) -> Result<(), EstateError> {
        let Some(header) = self.read_header().await? else { return Ok(()) };
        let confirm = |header: &mut EstateHeader| {
            POINTER_WRITTEN.write(&mut header.unknown, Some(&true));
        };
        self.change_header(Some(header), confirm).await.map(drop)
    }

    /// Records whether Terraform's state is the estate's mirror.
    pub async fn choose_mirror(&self, mirrors_state: bool) -> Result<(), EstateError> {
        let Some(header) = self.read_header().await? else { return Ok(()) };
        let choose = |header: &mut EstateHeader| {
            MIRRORS_STATE.write(&mut header.unknown, Some(&mirrors_state));
        };
        self.change_header(Some(header), choose).await.map(drop)
    }

    /// Replaces [`EstateHeader::unimported`].
    pub async fn note_unimported(&self, addresses: Vec<String>) -> Result<(), EstateError> {
        let Some(header) = self.read_header().await? else { return Ok(()) };
        let addresses = (!addresses.is_empty()).then_some(addresses);
        let note =
            |header: &mut EstateHeader| UNIMPORTED.write(&mut header.unknown, addresses.as_ref());
        self.change_header(Some(header), note).await.map(drop)
    }

    /// Stores a Terraform state among the artifacts before it is overwritten. Returns its key, or
    /// `None` without an artifact store.
    pub async fn back_up_state(&self, file: Bytes) -> Result<Option<Key>, EstateError> {
        let Some(artifacts) = &self.artifacts else { return Ok(None) };
        let root = self.keys.all();
        let now = self.now();
        let id = hexadecimal(&*self.random);
        let key = Key::new(format!("{root}backups/{now}-{id}.tfstate"))?;
        artifacts.put(&key, file, PutMode::Create).await?;
        Ok(Some(key))
    }

    /// Removes the records, unless they have changed since they had `serial`. Returns whether they
    /// are gone.
    pub async fn retire(&self, serial: u64) -> Result<bool, EstateError> {
        let Some(header) = self.read_header().await? else { return Ok(true) };
        if header.serial != serial || !header.under_way.is_empty() {
            return Ok(false);
        }
        self.record_retirement().await?;
        self.set_seal(header, Some(Seal::Removing)).await?;
        self.finish_retiring().await
    }

    /// Completes a removal that has begun, and returns whether there was one. The other workspaces
    /// stay listed.
    pub async fn finish_retiring(&self) -> Result<bool, EstateError> {
        let header = self.read_header_of_sealed().await?;
        let Some(header) = header.filter(|header| header.sealed == Some(Seal::Removing)) else {
            return Ok(false);
        };
        let header_key = self.keys.estate()?;
        let listed = self.keys.workspaces();
        let mut entries = self.store.list(&self.keys.all()).await?;
        entries.retain(|entry| entry.key != header_key && !entry.key.as_str().starts_with(&listed));
        stream::iter(entries)
            .map(|entry| async move { self.store.delete(&entry.key, &entry.version).await })
            .buffer_unordered(WRITES_AT_ONCE)
            .try_collect::<()>()
            .await?;
        self.delete_snapshot().await?;
        if let Some(artifacts) = &self.artifacts {
            artifacts.delete(&self.keys.clean_index()?).await?;
        }
        self.store.delete(&header_key, &header.version).await?;
        Ok(true)
    }
}
