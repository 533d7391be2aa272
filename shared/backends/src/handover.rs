//! Hands a Terraform state over to an estate's records, and back. The caller holds Terraform's
//! lock.
//!
//! The process may die between any two requests, so the order of the writes matters. The records
//! are complete before the state gets a [`Pointer`], the marker that names them. They are removed
//! only after the state that replaces them was read back. While both exist, commands compare the
//! two to detect changes made by Terraform.

use crate::RunError;
use crate::error::StateSourceError;
use crate::pointer::Pointer;
use crate::state_comparison::{
    Comparison, compare, has_lineage_of, is_superseded, lacks_settings, require_own_pointer,
};
use crate::state_content::{StateVersion, emptied, fingerprint, has_content, parse};
use crate::terraform::{BackendError, Held, StateBackend};
use crate::unimported;
use bytes::Bytes;
use engine_model::state_file;
use engine_transaction::estate::foreign::foreign_fields;
use engine_transaction::estate::{Estate, EstateError, EstateHeader, KnownState};
use records::Key;
use std::sync::Arc;
use values::remedy::PLUMB;

/// A handover failed.
#[derive(Debug, thiserror::Error)]
pub enum HandoverError {
    /// The backend failed.
    #[error(transparent)]
    Backend(#[from] BackendError),
    /// The records cannot be read or written, or they lack changes that the state has.
    #[error(transparent)]
    Records(#[from] RunError),
    /// Another writer changed the state during the handover.
    #[error(
        "{0} was changed by another writer while this command ran. Stop that writer, then run the same command again"
    )]
    Raced(String),
    /// The state is not the one that the records came from.
    #[error(
        "{0} holds something other than this estate's state, and was not changed. Check the backend's settings, or move that content away"
    )]
    Foreign(String),
    /// The configured backend may not be the one that Terraform uses.
    #[error(
        "{0} does not hold the state that these records replaced, so Terraform may look elsewhere. Nothing was changed. Restore the backend block, and run `{PLUMB} init` with all of its -backend-config options. To put the state there anyway, run `{PLUMB} state pull | terraform state push -`"
    )]
    OtherPlace(String),
    /// The estate has no records to write back as a state.
    #[error("this estate has no records, so Terraform's state is already the current one")]
    NoRecords,
    /// A state file cannot express what the records hold.
    #[error(
        "{0}, which a Terraform state cannot record. Nothing was changed. Run `{PLUMB} plan` to see how to settle that, then run the same command again"
    )]
    Unsettled(String),
    /// An apply changed the records while the state was being written.
    #[error(
        "the records changed while the state was written, so they were kept and {0} is out of date. Do not use Terraform yet. Stop all applies, then run the same command again"
    )]
    RecordsChanged(String),
}

impl From<EstateError> for HandoverError {
    fn from(error: EstateError) -> HandoverError {
        HandoverError::Records(error.into())
    }
}

/// The outcome of a write to Terraform's state.
pub struct Written {
    /// The key of the former state among the estate's artifacts.
    pub backup: Option<Key>,
}

/// Writes a [`Pointer`] into the Terraform state `held`, to mark it as replaced by `estate`.
/// Returns `None` if it is already marked.
pub async fn leave_pointer(
    backend: &dyn StateBackend,
    held: Held,
    estate: &Estate,
    store: &str,
    mirrored: bool,
) -> Result<Option<Written>, HandoverError> {
    let place = backend.place();
    let header = estate.read_header().await?.ok_or(HandoverError::NoRecords)?;
    let serial = accounted_serial(estate, &header, &place, &held.content).await?;
    let pointer = |header: &EstateHeader| Pointer { mirrored, ..pointer_to(estate, header, store) };
    // Adding a mirror needs no write here, because its first update sets `mirrored`. If the mirror
    // was removed, the pointer is rewritten to clear that flag.
    let is_current = Pointer::find(&held.content).is_some_and(|existing| {
        Pointer { mirrored: mirrored || existing.mirrored, ..existing } == pointer(&header)
    });
    if is_current && has_lineage_of(&header, &held.content) {
        estate.confirm_handover().await?;
        return Ok(None);
    }
    let backup = estate.back_up_state(held.content.clone()).await?;
    // Read the header again: comparing the state with the records may have stored the state's
    // fingerprint in it.
    let header = estate.read_header().await?.ok_or(HandoverError::NoRecords)?;
    // Moving a state with Terraform resets its lineage and serial. Restore the lineage, and use a
    // serial high enough for later changes to be detected.
    let serial = serial.max(header.migrated_serial().unwrap_or_default());
    let header = estate.begin_handover(header, Some(serial)).await?;
    // A higher serial makes Terraform's saved plans stale, and some servers store one version for
    // each serial.
    let file = pointer(&header)
        .insert(&held.content, &header.lineage.0, serial.saturating_add(1))
        .ok_or(HandoverError::Foreign(place))?;
    replace(backend, Some(held), file.into(), estate, header).await?;
    estate.confirm_handover().await?;
    Ok(Some(Written { backup }))
}

/// Writes a state that holds only a [`Pointer`] in place of `held`, which is absent or empty.
/// Processes that do this at once for the same records all succeed.
pub(crate) async fn create_pointer(
    backend: &dyn StateBackend,
    held: Option<Held>,
    estate: &Estate,
    store: &str,
) -> Result<(), HandoverError> {
    let former = held
        .as_ref()
        .and_then(|held| parse::<StateVersion>(&held.content))
        .map(|version| version.serial);
    let header = estate.read_header().await?.ok_or(HandoverError::NoRecords)?;
    let to_exceed = former.filter(|former| header.serial < former.saturating_add(2));
    let header = estate.begin_handover(header, to_exceed).await?;
    let pointer = pointer_to(estate, &header, store);
    let serial = former.map_or(0, |serial| serial.saturating_add(1));
    let file = pointer
        .insert(emptied(&[]).as_bytes(), &header.lineage.0, serial)
        .ok_or_else(|| HandoverError::Foreign(backend.place()))?;
    let Err(error) = replace(backend, held, file.into(), estate, header).await else {
        return Ok(());
    };
    match backend.read().await?.and_then(|held| Pointer::find(&held.content)) {
        Some(existing) if existing.id == pointer.id => Ok(()),
        Some(pointer) => {
            Err(RunError::from(StateSourceError::Forked { place: backend.place(), pointer }).into())
        }
        None => Err(error),
    }
}

/// The pointer for a state that is not a mirror.
pub(crate) fn pointer_to(estate: &Estate, header: &EstateHeader, store: &str) -> Pointer {
    Pointer {
        id: header.handover().unwrap_or_default().to_owned(),
        store: store.to_owned(),
        estate: estate.name().to_string(),
        mirrored: false,
    }
}

/// Writes the records to the backend as a state, reads it back, and removes the records.
pub async fn give_back(
    backend: &dyn StateBackend,
    estate: &Estate,
    terraform_version: &str,
) -> Result<Written, HandoverError> {
    if estate.finish_retiring().await? {
        return Ok(Written { backup: None });
    }
    let place = backend.place();
    let held = backend.read().await?;
    let present =
        held.as_ref().map(|held| held.content.clone()).filter(|content| !content.is_empty());
    let reading = estate.read().await?;
    let Some(header) = reading.header.clone().filter(EstateHeader::has_history) else {
        if let Some(pointer) = present.as_deref().and_then(Pointer::find) {
            return Err(RunError::from(StateSourceError::HandedOver { place, pointer }).into());
        }
        return Err(HandoverError::NoRecords);
    };
    if let Some(plan) = header.under_way.first() {
        return Err(HandoverError::Unsettled(format!("the apply of plan {plan} has not ended")));
    }
    header.refuse_unfinished_edit()?;
    if let Some(address) = reading.unsettled().next() {
        return Err(HandoverError::Unsettled(format!("{address} may exist without a record")));
    }
    let is_own = |file: &[u8]| has_lineage_of(&header, file) || Pointer::find(file).is_some();
    if !present.as_deref().is_some_and(|file| is_own(file) || has_content(file))
        && (header.has_written_pointer() && !backend.is_local()
            || lacks_settings(estate, &header).await?)
    {
        return Err(HandoverError::OtherPlace(place));
    }
    let foreign = foreign_fields(&reading);
    let mut state = Arc::unwrap_or_clone(reading.state);
    header.fit_to_terraform(&mut state);
    let mut backup = None;
    if let Some(present) = present {
        let theirs = accounted_serial(estate, &header, &place, &present).await?;
        unimported::require_none(estate, &header, &place, &present).await?;
        state.serial = state.serial.max(theirs.saturating_add(1));
        backup = estate.back_up_state(present).await?;
    }
    let file = state_file::write_whole(&state, &foreign, terraform_version)
        .map_err(RunError::StateUnwritable)?;
    let serial = header.serial;
    replace(backend, held, file.into(), estate, header).await?;
    if estate.retire(serial).await? {
        Ok(Written { backup })
    } else {
        Err(HandoverError::RecordsChanged(place))
    }
}

/// The state's serial, if the state may be overwritten or deleted because the records contain
/// everything in it.
pub async fn accounted_serial(
    estate: &Estate,
    header: &EstateHeader,
    place: &str,
    file: &[u8],
) -> Result<u64, HandoverError> {
    let foreign = || HandoverError::Foreign(place.to_owned());
    require_own_pointer(Some(header), place, file).map_err(RunError::from)?;
    let StateVersion { serial, .. } = parse(file).ok_or_else(foreign)?;
    // An encrypted state has a lineage and a serial but looks empty, so parse it in full.
    state_file::read(file).map_err(|_| foreign())?;
    match compare(estate, header, file).await? {
        Comparison::Accounted => Ok(serial),
        Comparison::Changed { serial } => {
            let place = place.to_owned();
            Err(RunError::from(StateSourceError::Diverged { place, serial }).into())
        }
        Comparison::Unrelated if !has_content(file) || is_superseded(header, file) => Ok(serial),
        Comparison::Unrelated => Err(foreign()),
    }
}

/// Whether the state file has objects, and the records were declared to replace it without
/// migrating it, so that they may lack those objects.
pub fn was_set_aside(header: &EstateHeader, file: &[u8]) -> bool {
    Pointer::find(file).is_none()
        && is_superseded(header, file)
        && state_file::read(file).is_ok_and(|state| !state.instances.is_empty())
}

/// Writes a state and reads it back. Its fingerprint is recorded first, so that the write is never
/// mistaken for a change by Terraform.
async fn replace(
    backend: &dyn StateBackend,
    held: Option<Held>,
    file: Bytes,
    estate: &Estate,
    header: EstateHeader,
) -> Result<(), HandoverError> {
    let before = held.as_ref().map(|held| held.content.clone());
    let fingerprints: Vec<String> = fingerprint(&file).into_iter().collect();
    estate.note_states(header, KnownState::Superseded, &fingerprints).await?;
    let written = backend.write(file.clone(), held).await;
    // A write whose response was lost may have succeeded, and a server may store the JSON in
    // another form.
    let now = backend.read().await?.map(|held| held.content);
    let identity = |file: &[u8]| (fingerprint(file), Pointer::find(file));
    if now.as_deref().map(identity) == Some(identity(&file)) {
        return Ok(written.map(drop)?);
    }
    written?;
    if now != before {
        return Err(HandoverError::Raced(backend.place()));
    }
    let problem = "the server accepted the state but did not store it".to_owned();
    Err(BackendError::Unwritable { place: backend.place(), problem }.into())
}
