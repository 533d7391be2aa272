//! Drift scans. A scan (`Sweep` in the code) checks every estate that a schedule covers, each in
//! its own run, and ends with one report.
//!
//! The list of its runs is stored with the run states. The state machine reads it from there, so
//! payloads do not grow with the number of estates.

use crate::notify::link;
use crate::run::reference::{Answer, ReportInvocation, RunReference};
use crate::run::state::{RunState, RunStateError, RunStates};
use engine::environment::identifiers::RunId;
use engine::record::key::encode;
use records::{Key, StoreError};
use serde::{Deserialize, Serialize};
use views::drift_report::{DriftLook, DriftOutcome};
use views::run_report::ChangeReport;

/// The folder of the lists. No estate name encodes to this.
const FOLDER: &str = "~drift";

/// Identifies a drift scan in the state machine's payloads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SweepReference {
    /// Its id, which is also the name of its execution.
    pub id: RunId,
    /// The key of its list of runs. On AWS, this is the full key in the bucket.
    pub runs: String,
}

/// The input of `report` at the end of a drift scan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SweepInvocation {
    /// The scan.
    pub drift: SweepReference,
}

/// The response of `report` at the end of a drift scan. It holds only counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SweepAnswer {
    /// Selects the state machine's next state.
    pub answer: SweepEnd,
    /// The number of estates in the scan.
    pub estates: usize,
    /// The number that have drifted.
    pub drifted: usize,
    /// The number that could not be checked.
    pub not_checked: usize,
}

/// How a drift scan ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SweepEnd {
    /// Every estate was checked.
    Success,
    /// Some estates could not be checked.
    Failed,
}

/// Any input of the `report` function.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
pub enum ReportEvent {
    /// A run's end, or its wait for an approval.
    Run(ReportInvocation),
    /// The end of a drift scan.
    Sweep(SweepInvocation),
}

/// Any response of the `report` function.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum ReportAnswer {
    /// For a run.
    Run(Answer),
    /// For a drift scan.
    Sweep(SweepAnswer),
}

/// The key of a scan's list in the store of runs.
///
/// # Errors
/// If the id does not form a valid key. Ids that Plumbline generates always do.
pub fn key(id: &RunId) -> Result<Key, StoreError> {
    Key::new(format!("{FOLDER}/{}", encode(id.as_str())))
}

impl RunStates {
    /// Stores a scan's list of runs. If the scan exists, returns its stored list instead, because
    /// the estates may have changed since the first request.
    ///
    /// # Errors
    /// If the store fails, or the stored list cannot be decoded.
    pub async fn begin_sweep(
        &self,
        id: &RunId,
        runs: Vec<RunReference>,
    ) -> Result<Vec<RunReference>, RunStateError> {
        // References always have a JSON form.
        let body = serde_json::to_vec(&runs).unwrap_or_default();
        match self.store().put_if_absent(&key(id)?, body.into()).await {
            Ok(_) => Ok(runs),
            Err(StoreError::Conflict { .. }) => self.sweep(id).await,
            Err(error) => Err(error.into()),
        }
    }

    /// The runs of a drift scan.
    ///
    /// # Errors
    /// If the list is missing or cannot be decoded, or the store fails.
    pub async fn sweep(&self, id: &RunId) -> Result<Vec<RunReference>, RunStateError> {
        self.listed_runs(&key(id)?).await
    }

    /// The runs of a list, by its key in this store.
    ///
    /// # Errors
    /// As [`RunStates::sweep`].
    pub async fn listed_runs(&self, key: &Key) -> Result<Vec<RunReference>, RunStateError> {
        let unreadable =
            |problem: String| RunStateError::Unreadable { key: key.to_string(), problem };
        let record = self.store().get(key).await?;
        let record = record.ok_or_else(|| unreadable("the object does not exist".to_owned()))?;
        serde_json::from_slice(&record.body).map_err(|error| unreadable(error.to_string()))
    }
}

/// The result of a finished drift check, and those of its drifted objects that are still stored.
pub(crate) fn look(
    state: &RunState,
    drifted: Vec<ChangeReport>,
    api: Option<&str>,
) -> (DriftLook, Vec<ChangeReport>) {
    let (outcome, objects) = match (state.status.is_success(), state.has_changes) {
        (true, false) => (DriftOutcome::Clean, 0),
        // The details of the drift may have expired.
        (true, true) => (DriftOutcome::Drifted, drifted.len().max(1)),
        (false, _) => (DriftOutcome::NotChecked, 0),
    };
    let failed = outcome == DriftOutcome::NotChecked;
    let code = failed.then(|| state.code.clone().unwrap_or_else(|| state.status.to_string()));
    let run = state.run.to_string();
    let link = api.map(|api| link(api, state.estate.0.as_str(), &run));
    (DriftLook { run, at: state.requested, outcome, objects, code, link }, drifted)
}
