//! The commit that a saved plan was made from.

use super::{Bundle, SavedPlan};
use crate::environment::identifiers::PlanId;
use crate::source_commit::SourceCommit;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The commit is a file of the plan's bundle, so the format of plan files is the same with and
/// without it.
const BUNDLED_PATH: &str = ".terraform/plumbline-commit.json";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedCommit {
    pub commit: SourceCommit,
    /// Whether the plan only reverts drift. Its apply then makes no other commit's plan stale.
    pub reverts_drift: bool,
    /// The estate's serial when the command began to wait for other applies. A later commit that is
    /// applied during that wait supersedes the plan, so that no waiting job turns into a rollback.
    pub waited_from: Option<u64>,
    /// The applies that had died when the plan was made, each with its last attempt. The plan has
    /// seen the changes up to that attempt, although the apply ends only with a takeover.
    pub dead_applies: BTreeMap<PlanId, u32>,
}

impl PlannedCommit {
    /// Adds the commit to a plan's bundle.
    pub fn store(&self, bundle: &mut Bundle) {
        // A struct of strings and numbers always has a JSON form.
        let json = serde_json::to_vec(self).unwrap_or_default();
        bundle.files.insert(BUNDLED_PATH.into(), json.into());
    }

    /// `None` if the plan names no commit, as when it was made outside a repository.
    pub fn from_plan(plan: &SavedPlan) -> Option<PlannedCommit> {
        serde_json::from_slice(plan.bundle.files.get(BUNDLED_PATH)?).ok()
    }
}

impl From<SourceCommit> for PlannedCommit {
    fn from(commit: SourceCommit) -> PlannedCommit {
        PlannedCommit {
            commit,
            reverts_drift: false,
            waited_from: None,
            dead_applies: BTreeMap::new(),
        }
    }
}
