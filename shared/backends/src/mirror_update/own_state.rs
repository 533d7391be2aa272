//! The mirror that is the state in the estate's own backend.
//!
//! Terraform may still use that state. An apply without changes drops the [`Pointer`] and raises
//! the serial, and `init -migrate-state` changes the lineage, so an update restores all three.

use crate::handover::{HandoverError, accounted_serial, pointer_to};
use crate::pointer::Pointer;
use crate::state_comparison::{has_lineage_of, has_same_objects, state_as_file};
use crate::state_content::{StateVersion, fingerprint, parse};
use crate::state_mirror::{MirrorError, MirrorPlace, ROUNDS, write};
use crate::terraform::{BackendError, Held};
use crate::unimported;
use engine_transaction::estate::{Estate, EstateHeader, KnownState};
use views::product::TERRAFORM_VERSION;

/// An estate's state, opened for writing.
pub(super) struct OwnState<'a> {
    pub(super) estate: &'a Estate,
    pub(super) place: &'a dyn MirrorPlace,
    /// The records' store, for a new pointer.
    pub(super) store: String,
    /// Whether the pointer tells readers that they can rely on the state.
    pub(super) is_reliable: bool,
}

/// The result of [`OwnState::keep`].
#[derive(PartialEq, Eq)]
pub(super) enum Kept {
    UpToDate,
    /// The state was deleted, or an unrelated one has replaced it. Nothing was written.
    Gone,
}

impl OwnState<'_> {
    /// Updates the state from the records. It stays one serial behind them, so that Terraform
    /// accepts the output of `plumb state pull` as a newer state.
    pub(super) async fn keep(&self) -> Result<Kept, MirrorError> {
        let estate = self.estate;
        for _ in 0..ROUNDS {
            // Read the state before the header, so that the header has the fingerprint of any
            // version that another run has written.
            let Some(held) = self.read().await? else { return Ok(Kept::Gone) };
            let Some(header) = estate.read_header().await? else { return Ok(Kept::UpToDate) };
            let file = held.content.clone();
            let found = Pointer::find(&file);
            if found.is_none() && !has_lineage_of(&header, &file) {
                return Ok(Kept::Gone);
            }
            // Terraform would plan from half of the edit.
            if !header.unfinished_edits().is_empty() {
                return Ok(Kept::UpToDate);
            }
            let looks_current = self.looks_current(&header, found.as_ref(), &file);
            let was_mirrored = was_mirrored(&header, &file);
            if looks_current && was_mirrored {
                return Ok(Kept::UpToDate);
            }

            let serial = self.accounted_serial(&header, &file).await?;
            unimported::require_none(estate, &header, &self.place.name(), &file).await?;
            let content = state_as_file(estate, TERRAFORM_VERSION).await?;
            if looks_current && has_same_objects(&file, &content) {
                return Ok(Kept::UpToDate);
            }
            // Some servers keep one version for each serial.
            if serial.saturating_add(1) >= header.serial || header.handover().is_none() {
                estate.begin_handover(header, Some(serial)).await?;
                continue;
            }
            if found.is_none() && !was_mirrored {
                estate.back_up_state(file).await?;
            }
            let pointer = found.unwrap_or_else(|| pointer_to(estate, &header, &self.store));
            let pointer = Pointer { mirrored: self.is_reliable, ..pointer };
            let serial = parse::<StateVersion>(&content).map_or(header.serial, |new| new.serial);
            let content =
                self.with_pointer(&pointer, &content, &header, serial.saturating_sub(1))?;
            let is_confirmed = header.has_written_pointer() || !self.is_reliable;
            if write(estate, header, self.place, content, Some(held)).await? && !is_confirmed {
                estate.confirm_handover().await?;
            }
            // Read again: another run may have changed the estate meanwhile.
        }
        tracing::info!(
            "other runs keep changing the estate, so the last of them updates its state"
        );
        Ok(Kept::UpToDate)
    }

    /// Makes the pointer say that the state no longer follows the records.
    pub(super) async fn mark_as_abandoned(&self) -> Result<(), MirrorError> {
        for _ in 0..ROUNDS {
            let Some(held) = self.read().await? else { break };
            let Some(header) = self.estate.read_header().await? else { break };
            let found = Pointer::find(&held.content).filter(|pointer| pointer.mirrored);
            let Some(pointer) = found else { break };
            let serial = self.accounted_serial(&header, &held.content).await?;
            let header = self.estate.begin_handover(header, Some(serial)).await?;
            let pointer = Pointer { mirrored: false, ..pointer };
            let serial = serial.saturating_add(1);
            let content = self.with_pointer(&pointer, &held.content, &header, serial)?;
            if write(self.estate, header, self.place, content, Some(held)).await? {
                break;
            }
        }
        Ok(())
    }

    async fn read(&self) -> Result<Option<Held>, MirrorError> {
        match self.place.read().await {
            Err(MirrorError::Backend(BackendError::NoBucket { .. })) => Ok(None),
            held => Ok(held?.filter(|held| !held.content.is_empty())),
        }
    }

    /// Whether the file has the pointer, the lineage and the serial that an update would write.
    fn looks_current(&self, header: &EstateHeader, pointer: Option<&Pointer>, file: &[u8]) -> bool {
        let has_pointer = pointer.is_some_and(|pointer| {
            header.handover() == Some(&*pointer.id) && pointer.mirrored == self.is_reliable
        });
        has_pointer
            && parse::<StateVersion>(file).is_some_and(|version| {
                *version.lineage == *header.lineage.0
                    && version.serial.saturating_add(1) == header.serial
            })
    }

    async fn accounted_serial(
        &self,
        header: &EstateHeader,
        file: &[u8],
    ) -> Result<u64, MirrorError> {
        match accounted_serial(self.estate, header, &self.place.name(), file).await {
            Ok(serial) => Ok(serial),
            Err(HandoverError::Records(error)) => Err(error.into()),
            Err(_) => Err(self.unreadable()),
        }
    }

    fn with_pointer(
        &self,
        pointer: &Pointer,
        file: &[u8],
        header: &EstateHeader,
        serial: u64,
    ) -> Result<Vec<u8>, MirrorError> {
        pointer.insert(file, &header.lineage.0, serial).ok_or_else(|| self.unreadable())
    }

    fn unreadable(&self) -> MirrorError {
        let what = "a state that is encrypted or damaged".to_owned();
        MirrorError::Foreign { place: self.place.name(), what }
    }
}

fn was_mirrored(header: &EstateHeader, file: &[u8]) -> bool {
    let known = header.known_states(KnownState::Mirrored);
    fingerprint(file).is_some_and(|fingerprint| known.contains(&&*fingerprint))
}
