//! Reads what a [`History`] needs besides the board.

use super::branch::{Branch, follower};
use crate::states::{RunStateError, RunStates};
use run_model::board::View;
use run_model::branch_log::BranchLog;
use run_model::carried::History;
use run_model::deployment::Deployment;
use run_model::estate_record::{EstateRecord, Follower};
use run_model::reference::EstateReference;

pub struct StoredHistory<'a> {
    pub name: &'a EstateReference,
    pub follower: Follower<'a>,
    pub record: EstateRecord,
    /// It is empty if the estate has no branch, or that has no log yet.
    pub log: BranchLog,
}

impl<'a> StoredHistory<'a> {
    pub fn on<'h>(&'h self, view: &'h View<'h>) -> History<'h> {
        let StoredHistory { name, follower, record, log } = self;
        History { view, name, follower: *follower, record, log }
    }
}

impl RunStates {
    /// Read the board first, or it may have pushes that the log lacks.
    pub async fn history<'a>(
        &self,
        deployment: &'a Deployment,
        name: &'a EstateReference,
    ) -> Result<StoredHistory<'a>, RunStateError> {
        let branch = Branch::from_settings(deployment, name);
        let (record, log) =
            futures::try_join!(self.estate_record(name), self.log_or_empty(branch.as_ref()))?;
        Ok(StoredHistory { name, follower: follower(deployment, name), record, log })
    }

    pub async fn log_or_empty(&self, branch: Option<&Branch>) -> Result<BranchLog, RunStateError> {
        let log = match branch {
            Some(branch) => self.branch_log(branch).await?,
            None => None,
        };
        Ok(log.unwrap_or_else(|| BranchLog::starting_at("")))
    }
}
