//! Reads the outbox of releases that wrote one pull request comment for each estate. Their messages
//! are still sent, and the plans that their comments show can still be approved.

use super::DeliveryError;
use super::presented_plan::{PresentedPlan, Visibility};
use super::slot::{self, Position, Progress, Slot};
use crate::notify::host_update::pull_request;
use run_model::host_error::HostError;
use run_model::source::Commit;
use run_store::keys;
use run_store::states::{RunStateError, RunStates};
use serde::{Deserialize, Serialize};
use vcs::host::RepositoryHost;

/// The comment about one estate, in a stored message or a slot.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct EstateComment {
    estate: String,
    /// The first line, which identifies the comment.
    marker: String,
    text: String,
    /// Whether to write the comment only if it already exists. This is set if the commit does not
    /// affect the estate: that needs no new comment, but a comment with an earlier commit's plan
    /// must be replaced.
    only_replaces: bool,
    /// The digest of the plan that the comment shows, if that plan waits for approval.
    waiting_plan: Option<String>,
}

impl EstateComment {
    /// Posts the comment on the pull request of a commit, unless a newer run has posted its own.
    pub(super) async fn send(
        &self,
        states: &RunStates,
        host: &dyn RepositoryHost,
        position: &Position,
        commit: &Commit,
    ) -> Result<(), DeliveryError> {
        let last_edit = states.last_edit(&self.estate, commit).await?;
        let Some(number) = pull_request(host, &last_edit).await? else { return Ok(()) };
        let slot_name = (slot::comments_subject(&commit.repository, number), self.marker.as_str());
        let write = |comment: EstateComment| async move { comment.write(host, number).await };
        slot::publish(states, slot_name, position, self, write).await
    }

    /// Creates or updates the pull request comment. It searches for an existing one first, so that
    /// a retry after a lost response does not post a duplicate.
    async fn write(&self, host: &dyn RepositoryHost, pull_request: u64) -> Result<(), HostError> {
        match host.find_comment(pull_request, &self.marker).await? {
            None if self.only_replaces => Ok(()),
            existing => host.put_comment(pull_request, existing, &self.text).await,
        }
    }
}

/// The plans that a pull request's comments about single estates present for approval.
pub(super) async fn presented_plans(
    states: &RunStates,
    repository: &str,
    number: u64,
) -> Result<Vec<PresentedPlan>, RunStateError> {
    let prefix = keys::slots(&slot::comments_subject(repository, number));
    let mut plans = Vec::new();
    for (_, record) in states.store().get_all(&prefix).await? {
        let slot = serde_json::from_slice::<Slot<EstateComment>>(&record.body);
        let Ok(Slot { position, content, progress }) = slot else { continue };
        let Some(plan_digest) = content.waiting_plan else { continue };
        let visibility = match progress {
            Progress::Shown(time) => Visibility::Since(time),
            Progress::Pending | Progress::Overwritten => Visibility::Unconfirmed,
        };
        plans.push(PresentedPlan {
            estate: content.estate,
            run: position.run,
            plan_digest,
            is_early: false,
            visibility,
        });
    }
    Ok(plans)
}
