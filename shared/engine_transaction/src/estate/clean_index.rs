//! Keeps an estate's [`CleanIndex`] as an artifact. It is safe to delete: without it, every
//! instance is read.

use super::Estate;
use engine_model::plan::clean::CleanIndex;
use engine_model::state::State;
use records::{PutMode, StoreError};
use sha2::{Digest, Sha256};
use std::collections::HashSet;

/// Covered by the checksum, so an index in any other format counts as damaged.
const FORMAT: &[u8] = b"plumbline clean index 1";

impl Estate {
    /// The index, or `None` if no plan has written one. A damaged one is empty.
    ///
    /// # Errors
    /// If the artifact cannot be read.
    pub async fn clean_index(&self) -> Result<Option<CleanIndex>, StoreError> {
        let Some(artifacts) = &self.artifacts else { return Ok(None) };
        let content = artifacts.get(&self.keys.clean_index()?).await?;
        Ok(content.map(|content| decode(&content).unwrap_or_default()))
    }

    /// Adds a plan's observations to the index, and drops the instances that `state` does not have.
    ///
    /// # Errors
    /// If the artifact cannot be read or written.
    pub async fn update_clean_index(
        &self,
        observed: CleanIndex,
        state: &State,
    ) -> Result<(), StoreError> {
        let Some(artifacts) = &self.artifacts else { return Ok(()) };
        if observed.0.is_empty() {
            return Ok(());
        }
        // Read the index again, because other plans may have written it while this one ran.
        let mut index = self.clean_index().await?.unwrap_or_default();
        index.merge(observed, self.clock.now());
        let recorded: HashSet<_> = state.instances.keys().map(ToString::to_string).collect();
        index.0.retain(|address, _| recorded.contains(address));
        artifacts.put(&self.keys.clean_index()?, encode(&index).into(), PutMode::Overwrite).await
    }
}

fn checksum(body: &[u8]) -> [u8; 32] {
    Sha256::new_with_prefix(FORMAT).chain_update(body).finalize().into()
}

fn encode(index: &CleanIndex) -> Vec<u8> {
    // Strings and numbers always encode, and an empty body would be read as damaged.
    let body = rmp_serde::to_vec(index).unwrap_or_default();
    [&checksum(&body)[..], &body].concat()
}

fn decode(content: &[u8]) -> Option<CleanIndex> {
    let (expected, body) = content.split_first_chunk()?;
    (*expected == checksum(body)).then(|| rmp_serde::from_slice(body).ok())?
}
