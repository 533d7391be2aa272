//! Stores the log of each branch. A push writes nothing for the estates that it does not affect.

use super::branch::Branch;
use crate::json_record::encode;
use crate::keys;
use crate::states::{RunStateError, RunStates, retry_conflicts};
use records::Version;
use run_model::branch_log::{BranchLog, Delivery};
use run_model::deployment::Deployment;
use serde::{Deserialize, Serialize};

const FORMAT: u32 = 1;
/// The most compare-and-swap attempts for one change.
const ATTEMPTS: u32 = 32;

/// Times are in seconds since the epoch.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct StoredLog {
    format: u32,
    pub log: BranchLog,
    /// When its head was found.
    pub moved: i64,
    /// Until when others wait for the function that examines the branch. This only saves requests.
    pub busy_until: i64,
    /// A random ID of that function, because a store may report equal writes as all successful.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub holder: Option<String>,
}

impl StoredLog {
    fn new(log: BranchLog) -> StoredLog {
        StoredLog { format: FORMAT, log, moved: 0, busy_until: 0, holder: None }
    }
}

impl RunStates {
    pub async fn stored_log(&self, branch: &Branch) -> Result<Option<StoredLog>, RunStateError> {
        Ok(self.read_log(branch).await?.0)
    }

    async fn read_log(
        &self,
        branch: &Branch,
    ) -> Result<(Option<StoredLog>, Version), RunStateError> {
        let key = keys::branch_log(branch.id().as_str())?;
        match self.read_json(&key).await? {
            Some((StoredLog { format, .. }, _)) if format != FORMAT => {
                let problem = format!("unsupported format {format} (this version reads {FORMAT})");
                Err(RunStateError::Unreadable { key: key.to_string(), problem })
            }
            Some((stored, version)) => Ok((Some(stored), version)),
            None => {
                Ok((self.log_from_progress(branch).await?.map(StoredLog::new), Version::absent()))
            }
        }
    }

    /// Read it after the board, which may otherwise be further already.
    pub async fn branch_log(&self, branch: &Branch) -> Result<Option<BranchLog>, RunStateError> {
        Ok(self.stored_log(branch).await?.map(|stored| stored.log))
    }

    /// Changes a branch's log, which begins at the commit `start` if it is new. `change` may be
    /// called several times.
    pub async fn change_log(
        &self,
        branch: &Branch,
        start: &str,
        change: impl Fn(&mut StoredLog) + Send + Sync,
    ) -> Result<StoredLog, RunStateError> {
        let key = keys::branch_log(branch.id().as_str())?;
        let attempt = || async {
            let (before, version) = self.read_log(branch).await?;
            let mut stored =
                before.clone().unwrap_or_else(|| StoredLog::new(BranchLog::starting_at(start)));
            change(&mut stored);
            if before.as_ref() != Some(&stored) {
                self.store().put_if_version(&key, encode(&stored), &version).await?;
            }
            Ok(stored)
        };
        Box::pin(retry_conflicts(ATTEMPTS, attempt)).await
    }

    /// Notes the webhook of a push. Returns whether an earlier one was lost or is late.
    pub async fn record_delivery(
        &self,
        deployment: &Deployment,
        branch: &Branch,
        delivery: &Delivery,
    ) -> Result<bool, RunStateError> {
        let estates = deployment.following(&branch.repository, &branch.name);
        if estates.is_empty() && self.stored_log(branch).await?.is_none() {
            return Ok(false);
        }
        let note = |stored: &mut StoredLog| stored.log.deliver(delivery);
        let start = delivery.before.as_ref().unwrap_or(&delivery.after);
        let stored = self.change_log(branch, start, note).await?;
        Ok(!estates.is_empty() && stored.log.has_gap_before(delivery))
    }
}
