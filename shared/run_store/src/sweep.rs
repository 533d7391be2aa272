//! Drift scans. A scan (`Sweep` in the code) checks every estate that a schedule covers, each in
//! its own run, and ends with one report.
//!
//! The list of its runs is stored with the run states. The state machine reads it from there, so
//! payloads do not grow with the number of estates.

use crate::json_record::encode;
use crate::keys;
use crate::states::{RunStateError, RunStates};
use engine_model::environment::identifiers::RunId;
use records::{Key, StoreError};
use run_model::reference::RunReference;

/// The key of a scan's list in the store of runs.
///
/// # Errors
/// If the id does not form a valid key. Ids that Plumbline generates always do.
pub fn key(id: &RunId) -> Result<Key, StoreError> {
    keys::drift_scan(id)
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
        if self.create_record(&key(id)?, encode(&runs)).await? {
            return Ok(runs);
        }
        self.sweep(id).await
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
