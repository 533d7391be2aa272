//! The stored ID by which a deployment recognizes its own comments.

use engine_model::environment::identifiers::hexadecimal;
use run_model::deployment::Deployment;
use run_store::document::Document;
use run_store::keys;
use run_store::states::{RunStateError, RunStates};
use serde::{Deserialize, Serialize};
use vcs::markers::Signature;

/// The ID is written again after this many seconds, because objects in the store of runs expire.
const RENEWAL: i64 = 24 * 60 * 60;

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct StoredId {
    id: String,
    /// In seconds since the epoch.
    written: i64,
}

impl Document for StoredId {}

/// The deployment's signature. The first call chooses its ID.
pub(crate) async fn signature(
    states: &RunStates,
    deployment: &Deployment,
) -> Result<Signature, RunStateError> {
    let now = states.clock().seconds();
    let keep = |stored: &mut Option<StoredId>| match stored {
        None => *stored = Some(StoredId { id: hexadecimal(states.random()), written: now }),
        Some(old) if now - old.written > RENEWAL => old.written = now,
        Some(_) => {}
    };
    let stored = states.change_document(&keys::deployment_id()?, keep).await?;
    Ok(Signature { id: stored.unwrap_or_default().id, name: deployment.name.clone() })
}
