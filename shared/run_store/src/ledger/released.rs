//! Reads the records that earlier releases kept in the place of today's ledgers and logs.

use super::branch::Branch;
use crate::keys;
use crate::states::{RunStateError, RunStates};
use futures::future::try_join_all;
use run_model::branch_log::{BranchLog, Delivery};
use run_model::ledger::Ledger;
use run_model::ledger::released::{Related, ReleasedLedger};
use run_model::reference::EstateReference;
use run_model::used_paths::UsedPaths;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::PathBuf;

#[derive(Deserialize)]
#[serde(untagged)]
enum Usage {
    OfPlans {
        newest: Option<Newest>,
        earlier: UsedPaths,
    },
    /// Only modules and variable files, each with the day of its last use.
    OfConfiguration(BTreeMap<PathBuf, Value>),
}

#[derive(Deserialize)]
struct Newest {
    paths: UsedPaths,
    is_complete: bool,
}

/// Every push up to `seen` was handled.
#[derive(Deserialize)]
struct Progress {
    seen: String,
    #[serde(default)]
    pushes: Vec<Delivery>,
}

/// An estate at the commit `base` has needed no run up to `until`.
#[derive(Deserialize)]
struct Compared {
    base: Option<String>,
    until: String,
}

impl RunStates {
    pub(super) async fn upgrade_ledger(
        &self,
        estate: &EstateReference,
        ledger: &ReleasedLedger,
    ) -> Result<Ledger, RunStateError> {
        let mut related = Related::default();
        let origins =
            Vec::from_iter(ledger.named_runs().into_iter().map(|run| self.origin(estate, run)));
        let origins = try_join_all(origins).await?.into_iter().flatten();
        related.origins = origins.map(|origin| (origin.run.clone(), origin)).collect();
        let hold = self.stored_obstacle(estate).await?;
        related.is_destroyed = hold == "destroyed";
        related.blocked_by = EstateReference::deserialize(&hold["blocked_by"]).ok();
        let usage = match self.read_unless_damaged(&keys::used_paths(estate)?).await? {
            None => self.read_unless_damaged(&keys::legacy_used_paths(estate)?).await?,
            result => result,
        };
        match usage {
            Some(Usage::OfPlans { newest, earlier }) => {
                related.used = earlier;
                related.is_complete = newest.as_ref().map(|newest| newest.is_complete);
                related.used.merge(newest.map(|newest| newest.paths).unwrap_or_default());
            }
            Some(Usage::OfConfiguration(paths)) => related.used = paths.into_keys().collect(),
            None => {}
        }
        if let Some(commit) = related.origins.values().find_map(|origin| origin.commit.as_ref()) {
            let key = keys::compared_estates(Branch::from_commit(commit).id().as_str())?;
            let comparisons: Option<BTreeMap<String, Compared>> =
                self.read_unless_damaged(&key).await?;
            let comparison =
                comparisons.and_then(|mut comparisons| comparisons.remove(estate.0.as_str()));
            related.unaffected =
                comparison.and_then(|comparison| Some((comparison.base?, comparison.until)));
        }
        related.current_plans = self.current_plans_from_runs(estate, ledger).await?;
        Ok(ledger.upgrade(&related))
    }

    /// The estate of an earlier stage that a release has let an estate's last run plan ahead of.
    pub(super) async fn stage_ahead_of(
        &self,
        estate: &EstateReference,
    ) -> Result<Option<EstateReference>, RunStateError> {
        let obstacle = self.stored_obstacle(estate).await?;
        Ok(EstateReference::deserialize(&obstacle["ahead_of"]["estate"]).ok())
    }

    async fn stored_obstacle(&self, estate: &EstateReference) -> Result<Value, RunStateError> {
        let order: Option<Value> = self.read_unless_damaged(&keys::estate_order(estate)?).await?;
        Ok(order.map(|record| record["hold"].clone()).unwrap_or_default())
    }

    /// A log that begins where an earlier release has left the branch.
    pub(super) async fn log_from_progress(
        &self,
        branch: &Branch,
    ) -> Result<Option<BranchLog>, RunStateError> {
        let key = keys::branch_progress(branch.id().as_str())?;
        Ok(self.read_unless_damaged(&key).await?.map(|Progress { seen, pushes }| {
            let mut log = BranchLog::starting_at(&seen);
            for push in &pushes {
                log.deliver(push);
            }
            log
        }))
    }

    async fn read_unless_damaged<T: serde::de::DeserializeOwned>(
        &self,
        key: &records::Key,
    ) -> Result<Option<T>, RunStateError> {
        Ok(self
            .store()
            .get(key)
            .await?
            .and_then(|record| serde_json::from_slice(&record.body).ok()))
    }
}
