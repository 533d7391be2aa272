//! The payloads of a drift scan (`Sweep` in the code), and the result of one of its checks.

use crate::link::link;
use crate::run::{AnyRequest, Run};
use engine_model::environment::identifiers::RunId;
use serde::{Deserialize, Serialize};
use views::drift_report::{DriftLook, DriftOutcome};
use views::run_report::ChangeReport;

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
    /// The number of estates that have drifted.
    pub drifted: usize,
    /// The number of estates that could not be checked.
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

/// Summarises a finished drift check. `drifted` has the drifted objects whose details have not
/// expired, and is returned unchanged.
pub fn look(
    state: &Run<impl AnyRequest>,
    drifted: Vec<ChangeReport>,
    api: Option<&str>,
) -> (DriftLook, Vec<ChangeReport>) {
    let (outcome, objects) = if !state.status().is_success() {
        (DriftOutcome::NotChecked, 0)
    } else if state.progress.has_changes {
        // The details of the drift may have expired.
        (DriftOutcome::Drifted, drifted.len().max(1))
    } else {
        (DriftOutcome::Clean, 0)
    };
    let failed = outcome == DriftOutcome::NotChecked;
    let code =
        failed.then(|| state.progress.code.clone().unwrap_or_else(|| state.status().to_string()));
    let run = state.id.to_string();
    let link = api.map(|api| link(api, state.estate.0.as_str(), &run));
    (
        DriftLook { run, at: state.unverified_request().requested, outcome, objects, code, link },
        drifted,
    )
}
