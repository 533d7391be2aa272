//! Keeps an estate's [`RefreshNotes`] as an artifact. It is safe to delete: without it, every
//! instance is read, and the refresh starts with the default parallelism.

use super::Estate;
use engine_model::plan::clean::CleanIndex;
use engine_model::state::State;
use records::{PutMode, StoreError};
use sha2::{Digest, Sha256};
use std::collections::HashSet;

/// Covered by the checksum, so an index in any other format counts as damaged.
const FORMAT: &[u8] = b"plumbline clean index 1";

/// The results of earlier refreshes.
#[derive(Debug, Default)]
pub struct RefreshNotes {
    pub clean: CleanIndex,
    /// How many refreshes were quick at once.
    pub window: usize,
}

impl Estate {
    /// The notes are empty if no plan has written any, or they are damaged.
    ///
    /// # Errors
    /// If the artifact cannot be read.
    pub async fn refresh_notes(&self) -> Result<RefreshNotes, StoreError> {
        let Some(artifacts) = &self.artifacts else { return Ok(RefreshNotes::default()) };
        let content = artifacts.get(&self.keys.clean_index()?).await?;
        Ok(content.and_then(|content| decode(&content)).unwrap_or_default())
    }

    /// Adds a plan's notes, and drops the instances that `state` does not have.
    ///
    /// # Errors
    /// If the artifact cannot be read or written.
    pub async fn add_refresh_notes(
        &self,
        new: RefreshNotes,
        state: &State,
    ) -> Result<(), StoreError> {
        let Some(artifacts) = &self.artifacts else { return Ok(()) };
        // Read the index again, because other plans may have written it while this one ran.
        let mut clean = self.refresh_notes().await?.clean;
        clean.merge(new.clean, self.clock.now());
        let recorded: HashSet<_> = state.instances.keys().map(ToString::to_string).collect();
        clean.0.retain(|address, _| recorded.contains(address));
        let content = encode(&RefreshNotes { clean, ..new });
        artifacts.put(&self.keys.clean_index()?, content.into(), PutMode::Overwrite).await
    }
}

fn checksum(body: &[u8]) -> [u8; 32] {
    Sha256::new_with_prefix(FORMAT).chain_update(body).finalize().into()
}

fn encode(notes: &RefreshNotes) -> Vec<u8> {
    // Strings and numbers always encode, and an empty body would be read as damaged.
    let mut body = rmp_serde::to_vec(&notes.clean).unwrap_or_default();
    body.extend(rmp_serde::to_vec(&notes.window).unwrap_or_default());
    [&checksum(&body)[..], &body].concat()
}

fn decode(content: &[u8]) -> Option<RefreshNotes> {
    let (expected, mut body) = content.split_first_chunk()?;
    if *expected != checksum(body) {
        return None;
    }
    let clean = rmp_serde::from_read(&mut body).ok()?;
    // The window is optional.
    Some(RefreshNotes { clean, window: rmp_serde::from_read(body).unwrap_or_default() })
}
