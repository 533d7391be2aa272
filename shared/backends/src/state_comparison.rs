//! Compares a Terraform state file with an estate's records, to find changes that only the file
//! has.

use crate::RunError;
use crate::error::StateSourceError;
use crate::pointer::Pointer;
use crate::state_content::{StateVersion, fingerprint, is_empty, lines, parse};
use crate::terraform::BackendSettings;
use engine_model::state_file;
use engine_transaction::estate::foreign::foreign_fields;
use engine_transaction::estate::{Estate, EstateError, EstateHeader, KnownState};
use std::sync::Arc;

/// How a state file relates to the records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Comparison {
    /// The records contain everything in the file, which was migrated, pushed, or written from
    /// them.
    Accounted,
    /// Another tool has changed the file since it was migrated, pushed, or written from the
    /// records.
    Changed { serial: u64 },
    /// The file has another lineage and no [`Pointer`] that names the records, or it is not a state
    /// file.
    Unrelated,
}

fn digest_of(fingerprint: &str) -> &str {
    fingerprint.split_once(':').map_or(fingerprint, |(_, digest)| digest)
}

fn serial_of(fingerprint: &str) -> u64 {
    let serial = fingerprint.split_once(':').and_then(|(serial, _)| serial.parse().ok());
    serial.unwrap_or(u64::MAX)
}

/// Whether the file is a state with the lineage of the records.
pub(crate) fn has_lineage_of(header: &EstateHeader, file: &[u8]) -> bool {
    parse::<StateVersion>(file).is_some_and(|version| *version.lineage == *header.lineage.0)
}

/// Whether both files are versions or copies of one state.
pub fn have_same_lineage(first_file: &[u8], other: &[u8]) -> bool {
    let versions = parse::<StateVersion>(first_file).zip(parse::<StateVersion>(other));
    versions.is_some_and(|(first, other)| first.lineage == other.lineage)
}

/// Compares the file with the records. If the content is the same, the file's fingerprint is stored
/// in the estate, so that the file is still recognized after the records change.
pub(crate) async fn compare(
    estate: &Estate,
    header: &EstateHeader,
    file: &[u8],
) -> Result<Comparison, RunError> {
    let Some(StateVersion { serial, lineage }) = parse(file) else {
        return Ok(Comparison::Unrelated);
    };
    // `terraform init -migrate-state` gives a state a new lineage and serial, but keeps the marker
    // that names the records.
    let is_copy = *lineage != *header.lineage.0;
    if is_copy && Pointer::find(file).is_none_or(|pointer| header.handover() != Some(&*pointer.id))
    {
        return Ok(Comparison::Unrelated);
    }
    if !is_copy && header.migrated_serial().is_some_and(|migrated| serial <= migrated) {
        return Ok(Comparison::Accounted);
    }
    // Terraform never had these records' objects, so an empty state does not mean that it destroyed
    // them.
    let was_terraforms =
        header.migrated_serial().is_some() || !header.known_states(KnownState::Mirrored).is_empty();
    if !was_terraforms && is_empty(file) {
        return Ok(Comparison::Accounted);
    }
    let Some(fingerprint) = fingerprint(file) else { return Ok(Comparison::Changed { serial }) };
    let is_known = |header: &EstateHeader| {
        let mut known = header.known_states(KnownState::Superseded);
        known.extend(header.known_states(KnownState::Mirrored));
        if !is_copy {
            // Terraform's apply of a mirror raises the serial even if it changes nothing.
            let earlier = known.iter().map(|known| serial_of(known)).filter(|own| *own <= serial);
            let version = if header.mirrors_state() { earlier.max() } else { Some(serial) };
            known.retain(|known| Some(serial_of(known)) == version);
        }
        known.iter().any(|known| digest_of(known) == digest_of(&fingerprint))
    };
    // Another run may have written the mirror since `header` was read.
    if is_known(header) || estate.read_header().await?.as_ref().is_some_and(is_known) {
        return Ok(Comparison::Accounted);
    }
    if !has_same_objects(file, &state_as_file(estate, "").await?) {
        return Ok(Comparison::Changed { serial });
    }
    match estate.note_states(header.clone(), KnownState::Superseded, &[fingerprint]).await {
        // Read-only credentials cannot store the fingerprint. The file is then compared again next
        // time.
        Err(EstateError::Store(error)) if error.is_denial() => {}
        noted => noted?,
    }
    Ok(Comparison::Accounted)
}

/// Whether a state file has the objects and outputs of one that was written from records.
pub(crate) fn has_same_objects(file: &[u8], from_records: &[u8]) -> bool {
    // Both sides go through the same writer, which may order or spell a value differently from
    // Terraform.
    let theirs = state_file::read(file).ok().and_then(|state| state_file::write(&state, "").ok());
    theirs.is_some_and(|theirs| lines(&theirs) == lines(from_records))
}

/// Whether the file is a version of the state that the records have replaced, and not encrypted.
pub fn is_own_state(header: &EstateHeader, file: &[u8]) -> bool {
    let is_related = match Pointer::find(file) {
        Some(pointer) => header.handover() == Some(&*pointer.id),
        None => has_lineage_of(header, file),
    };
    is_related && state_file::read(file).is_ok()
}

/// Whether the file is the estate's mirror, and lacks changes that have ended.
pub fn is_outdated_mirror(header: &EstateHeader, file: &[u8]) -> bool {
    header.mirrors_state()
        && header.under_way.is_empty()
        && parse::<StateVersion>(file).is_some_and(|version| {
            *version.lineage == *header.lineage.0
                && version.serial.saturating_add(1) < header.serial
        })
}

/// The estate's records as a Terraform state file, labelled as written by `terraform_version`.
///
/// # Errors
/// If the store fails, or a record cannot be read or expressed in a state file.
pub async fn state_as_file(estate: &Estate, terraform_version: &str) -> Result<Vec<u8>, RunError> {
    let reading = estate.read().await?;
    let foreign = foreign_fields(&reading);
    let mut state = Arc::unwrap_or_clone(reading.state);
    if let Some(header) = &reading.header {
        header.fit_to_terraform(&mut state);
    }
    state_file::write_whole(&state, &foreign, terraform_version).map_err(RunError::StateUnwritable)
}

/// Fails if the state file is marked as migrated to records other than those with this header.
pub fn require_own_pointer(
    header: Option<&EstateHeader>,
    place: &str,
    file: &[u8],
) -> Result<(), StateSourceError> {
    let Some(pointer) = Pointer::find(file) else { return Ok(()) };
    let place = place.to_owned();
    match header.filter(|header| header.has_history()) {
        Some(header) if header.handover() == Some(&*pointer.id) => Ok(()),
        Some(_) => Err(StateSourceError::Forked { place, pointer }),
        None => Err(StateSourceError::HandedOver { place, pointer }),
    }
}

/// Whether the backend omits a setting that the estate recorded. For HCP Terraform, estates record
/// more settings than the block has.
pub(crate) async fn lacks_settings(
    estate: &Estate,
    header: &EstateHeader,
) -> Result<bool, EstateError> {
    if !estate.lacks_backend_settings(header) {
        return Ok(false);
    }
    let recorded = estate.origin().await?.and_then(|origin| origin.backend).unwrap_or_default();
    Ok(!BackendSettings::from_location(&recorded).is_hcp())
}

pub(crate) fn is_superseded(header: &EstateHeader, file: &[u8]) -> bool {
    fingerprint(file).is_some_and(|fingerprint| {
        header.known_states(KnownState::Superseded).contains(&&*fingerprint)
    })
}
