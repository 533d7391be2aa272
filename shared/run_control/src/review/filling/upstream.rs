//! Checks that an upstream estate's outputs come from its reviewed changes.

use crate::review::shown::ShownStore;
use engine_model::environment::identifiers::RunId;
use run_model::reference::EstateReference;
use run_model::status::Status;
use run_store::approval::{self, ApprovalError};
use run_store::states::{RunStateError, RunStates};

/// A transaction raises its estate's serial when it begins, and again when it ends.
const SERIALS_OF_ONE_APPLY: u64 = 2;

/// The outputs of one upstream estate, as a plan has read them.
pub(super) struct Outputs<'a> {
    pub(super) estate: &'a EstateReference,
    /// The estate's preview, if the reviewed comment showed it.
    pub(super) preview: Option<&'a RunId>,
    /// The serial of its records in the plan after the merge.
    pub(super) serial: Option<u64>,
}

impl Outputs<'_> {
    /// Why the review does not cover the outputs, as a part of a sentence.
    pub(super) async fn problem(
        &self,
        states: &RunStates,
    ) -> Result<Option<String>, RunStateError> {
        let name = &self.estate.0;
        Ok(match self.serial_after_review(states).await? {
            None => Some(format!("{name}, which produces them, was not applied on that review")),
            serial if serial == self.serial => None,
            Some(_) => Some(format!("{name}, which produces them, has had another apply too")),
        })
    }

    /// The serial that the estate has if nothing but the reviewed apply has written its records
    /// since that was planned. `None` if the review has led to no complete apply.
    async fn serial_after_review(&self, states: &RunStates) -> Result<Option<u64>, RunStateError> {
        let estate = self.estate;
        let Some(preview) = self.preview else { return Ok(None) };
        let store = ShownStore { states, estate };
        let Some(run) = store.user_of_review(preview).await? else {
            return Ok(None);
        };
        let is_by_review = match approval::find(states, estate, &run).await {
            Ok(approval) => approval.is_some_and(|approval| !approval.reviews.is_empty()),
            Err(ApprovalError::Store(error)) => return Err(error.into()),
            Err(error) => {
                tracing::warn!(%error, %run, "cannot read the approval of an upstream run");
                false
            }
        };
        if !is_by_review || states.stored_run(estate, &run).await?.status() != Status::Applied {
            return Ok(None);
        }
        let planned = states.rendering(estate, &run).await?.and_then(|rendering| rendering.serial);
        Ok(planned.map(|serial| serial.saturating_add(SERIALS_OF_ONE_APPLY)))
    }
}
