//! The outputs of other estates that an estate uses.

use run_model::reference::EstateReference;
use run_model::used_outputs::UsedOutputs;
use run_store::document::Document;
use run_store::keys;
use run_store::states::{RunStateError, RunStates};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct EstateRecord {
    /// The outputs of other estates that this estate's configuration used in its last run. A change
    /// to one of them plans the estate again.
    pub(super) uses: UsedOutputs,
}

impl Document for EstateRecord {}

impl EstateRecord {
    pub(super) async fn read(
        states: &RunStates,
        estate: &EstateReference,
    ) -> Result<EstateRecord, RunStateError> {
        Ok(states.document(&keys::estate_order(estate)?).await?.unwrap_or_default())
    }

    pub(super) async fn change(
        states: &RunStates,
        estate: &EstateReference,
        change: impl Fn(&mut EstateRecord) + Send + Sync,
    ) -> Result<(), RunStateError> {
        let change = |stored: &mut Option<EstateRecord>| change(stored.get_or_insert_default());
        states.change_document(&keys::estate_order(estate)?, change).await.map(drop)
    }
}
