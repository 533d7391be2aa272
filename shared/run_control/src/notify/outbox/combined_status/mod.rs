//! Writes the single commit status that stands for all estates of a commit, without hiding the
//! failure of another deployment that writes the same status.

mod own_result;

use super::lease::{Last, Shared};
use super::pull_request::ownership::has_namesake;
use super::{DeliveryError, Sender, slot};
use crate::notify::host_update::StatusUpdate;
use async_trait::async_trait;
use own_result::{CommitRuns, OwnResult};
pub(super) use own_result::{has_failure, has_uncommented_failure, progress_of};
use records::{Key, StoreError};
use run_model::source::Commit;
use run_store::keys;
use serde::{Deserialize, Serialize};
use vcs::repository::CommitState;

const NAMESAKE: &str =
    "Another deployment also writes this status. Give each its own `name` in deployment.toml";

pub(super) struct CombinedStatus<'a> {
    pub(super) sender: Sender<'a>,
    pub(super) commit: &'a Commit,
}

/// A status and its circumstances. It is written again if any of them changes.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Written {
    #[serde(flatten)]
    status: StatusUpdate,
    /// Another deployment may overwrite a failure until its comment exists.
    #[serde(default)]
    lacks_comment: bool,
    /// Whether it reports that another deployment writes the same status.
    #[serde(default)]
    is_conflict: bool,
}

impl Written {
    fn from_result(own_result: &OwnResult) -> Written {
        Written {
            status: own_result.status.clone(),
            lacks_comment: own_result.lacks_comment,
            is_conflict: false,
        }
    }

    fn is_due(&self, last: &Last<Option<Written>>) -> bool {
        last.is_in_doubt() || last.sent.as_ref() != Some(self)
    }
}

pub(super) fn key(commit: &Commit) -> Result<Key, StoreError> {
    keys::combined_status(&slot::subject(&commit.repository, &commit.sha))
}

impl CombinedStatus<'_> {
    async fn own_result(
        &self,
        last: &Last<Option<Written>>,
    ) -> Result<Option<OwnResult>, DeliveryError> {
        let is_new = last.sent.is_none() && !last.is_in_doubt();
        CommitRuns { sender: self.sender, commit: self.commit }.result(is_new).await
    }

    /// The failure that replaces a final result if another deployment writes the same status.
    async fn conflict(&self, own_result: &OwnResult) -> Result<Option<Written>, DeliveryError> {
        let is_found = own_result.status.state != CommitState::Pending
            && has_namesake(self.sender, &self.commit.repository, &own_result.pull_requests)
                .await?;
        let status = StatusUpdate {
            state: CommitState::Failure,
            description: NAMESAKE.to_owned(),
            ..own_result.status.clone()
        };
        Ok(is_found.then_some(Written {
            status,
            lacks_comment: own_result.lacks_comment,
            is_conflict: true,
        }))
    }

    async fn write(&self, status: &StatusUpdate) -> Result<(), DeliveryError> {
        let host = self.sender.host(&self.commit.repository).await?;
        Ok(status.write(&*host, self.commit).await?)
    }
}

#[async_trait]
impl Shared for CombinedStatus<'_> {
    type Sent = Option<Written>;
    type Update = OwnResult;

    async fn update(
        &self,
        last: &Last<Self::Sent>,
        is_recheck: bool,
    ) -> Result<Option<OwnResult>, DeliveryError> {
        let has_just_found_conflict = is_recheck && !last.is_in_doubt() && shows_conflict(last);
        if has_just_found_conflict {
            return Ok(None);
        }
        Ok(self
            .own_result(last)
            .await?
            .filter(|own_result| Written::from_result(own_result).is_due(last)))
    }

    /// Looks for another deployment before a write that could hide its failure, and again after
    /// the write. Both happen under the lease, so an interrupted search is repeated.
    async fn send(
        &self,
        mut own_result: OwnResult,
        last: &Last<Self::Sent>,
    ) -> Result<Self::Sent, DeliveryError> {
        let may_hide = own_result.status.state == CommitState::Success || shows_conflict(last);
        if may_hide && !own_result.pull_requests.is_empty() {
            if let Some(conflict) = self.conflict(&own_result).await? {
                if conflict.is_due(last) {
                    self.write(&conflict.status).await?;
                }
                return Ok(Some(conflict));
            }
            // A newer run may have failed while the host was responding.
            if own_result.status.state == CommitState::Success {
                own_result = self.own_result(last).await?.unwrap_or(own_result);
            }
        }
        let written = Written::from_result(&own_result);
        if written.is_due(last) {
            self.write(&own_result.status).await?;
        }
        let conflict = match self.conflict(&own_result).await {
            // A conflict would only change the description, which is not worth another write.
            Err(error) if own_result.status.state == CommitState::Failure => {
                tracing::warn!(%error, "cannot check the commit's status for a conflict");
                None
            }
            result => result?,
        };
        let Some(conflict) = conflict else { return Ok(Some(written)) };
        self.write(&conflict.status).await?;
        Ok(Some(conflict))
    }
}

fn shows_conflict(last: &Last<Option<Written>>) -> bool {
    last.sent.as_ref().is_some_and(|sent| sent.is_conflict)
}
