//! Stores the log of each branch. A push writes nothing for the estates that it does not affect.

use super::branch::Branch;
use crate::document::Document;
use crate::keys;
use crate::states::{RunStateError, RunStates};
use run_model::branch_log::{BranchLog, Delivery};
use run_model::deployment::Deployment;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

const FORMAT: u32 = 1;

/// Times are in seconds since the epoch.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct StoredLog {
    format: u32,
    pub log: BranchLog,
    /// When its head was found.
    pub moved: i64,
    /// Until when others wait for the function that examines the branch. This only saves requests.
    pub busy_until: i64,
}

impl Document for StoredLog {}

impl StoredLog {
    fn new(log: BranchLog) -> StoredLog {
        StoredLog { format: FORMAT, log, moved: 0, busy_until: 0 }
    }
}

impl RunStates {
    pub async fn stored_log(&self, branch: &Branch) -> Result<Option<StoredLog>, RunStateError> {
        let key = keys::branch_log(branch.id().as_str())?;
        match self.document::<StoredLog>(&key).await? {
            Some(StoredLog { format, .. }) if format != FORMAT => {
                let problem = format!("unsupported format {format} (this version reads {FORMAT})");
                Err(RunStateError::Unreadable { key: key.to_string(), problem })
            }
            Some(stored) => Ok(Some(stored)),
            None => Ok(self.log_from_progress(branch).await?.map(StoredLog::new)),
        }
    }

    /// Read it after the ledgers that are to follow it, or one of them may be further already.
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
        let read = self.stored_log(branch).await?;
        let first = read.clone().unwrap_or_else(|| StoredLog::new(BranchLog::starting_at(start)));
        let mut changed = first.clone();
        change(&mut changed);
        if read.as_ref() == Some(&changed) {
            return Ok(changed);
        }
        let change = |stored: &mut Option<_>| change(stored.get_or_insert_with(|| first.clone()));
        let stored = self.change_document(&keys::branch_log(branch.id().as_str())?, change).await?;
        Ok(stored.unwrap_or(changed))
    }

    /// Notes the webhook of a push. Returns whether an earlier one was lost or is late.
    pub async fn note_delivery(
        &self,
        deployment: &Deployment,
        branch: &Branch,
        delivery: &Delivery,
    ) -> Result<bool, RunStateError> {
        let estates = deployment.following(&branch.repository, &branch.name);
        let estates: BTreeSet<&str> = estates.into_iter().map(|(name, _)| name).collect();
        if estates.is_empty() && self.stored_log(branch).await?.is_none() {
            return Ok(false);
        }
        let note = |StoredLog { log, .. }: &mut StoredLog| {
            log.deliver(delivery);
            log.retain_followers(|estate| estates.contains(estate));
        };
        let start = delivery.before.as_ref().unwrap_or(&delivery.after);
        let stored = self.change_log(branch, start, note).await?;
        Ok(!estates.is_empty() && stored.log.has_gap_before(delivery))
    }
}
