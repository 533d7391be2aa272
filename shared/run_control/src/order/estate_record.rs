//! The outputs of other estates that an estate uses.

use run_model::ledger::Ledger;
use run_model::reference::EstateReference;
use run_model::run::Run;
use run_model::used_outputs::UsedOutputs;
use run_store::document::Document;
use run_store::keys;
use run_store::states::{RunStateError, RunStates};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct EstateRecord {
    /// The outputs of other estates that the applied configuration uses, or that of any run since.
    /// A change to one of them plans the estate again.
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

    /// Adds the uses of a run that is about to plan.
    pub(super) async fn add_uses(states: &RunStates, run: &Run) -> Result<(), RunStateError> {
        let uses = &run.progress.uses;
        let add = |stored: &mut Option<EstateRecord>| {
            stored.get_or_insert_with(|| EstateRecord { uses: uses.clone() }).uses.add(uses);
        };
        states.change_document(&keys::estate_order(&run.estate)?, add).await.map(drop)
    }

    /// Keeps only the uses of a run that has ended, if it has applied the estate and no other run
    /// is on its way.
    pub(super) async fn settle_uses(
        states: &RunStates,
        run: &Run,
        ledger: &Ledger,
    ) -> Result<(), RunStateError> {
        let is_applied = ledger.applied().is_some_and(|applied| applied.run == run.id);
        if !is_applied || !ledger.runs().is_empty() || run.progress.read.is_empty() {
            return Ok(());
        }
        let replace = |stored: &mut Option<EstateRecord>| {
            *stored = Some(EstateRecord { uses: run.progress.uses.clone() });
        };
        states.change_document(&keys::estate_order(&run.estate)?, replace).await.map(drop)
    }
}
