//! Mirrors that were written before estates recorded their fingerprints.

use super::{MirrorError, MirrorPlace};
use crate::RunError;
use crate::state_comparison::compare;
use engine_transaction::estate::{Estate, KnownState};

/// Recognizes a mirror from a release that did not record mirrors' fingerprints, by comparing it
/// with the records. Call it before the records change: afterwards an update could not
/// distinguish such a mirror from a state that Terraform has written.
///
/// # Errors
/// If the mirror or the records cannot be read.
pub async fn recognize(estate: &Estate, place: &dyn MirrorPlace) -> Result<(), MirrorError> {
    let header = estate.read_header().await.map_err(RunError::from)?;
    if let Some(header) =
        header.filter(|header| header.known_states(KnownState::Mirrored).is_empty())
        && let Some(held) = place.read().await?
    {
        compare(estate, &header, &held.content).await?;
    }
    Ok(())
}
