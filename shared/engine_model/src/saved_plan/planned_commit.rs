//! The commit that a saved plan was made from.

use super::{Bundle, SavedPlan};
use crate::environment::identifiers::{PlanId, Principal, RunId};
use crate::source_commit::SourceCommit;
use language::diagnostics::Diagnostic;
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
    /// The later commit that the plan undoes, if it is a rollback.
    #[serde(default)]
    pub undoes: Option<UndoneCommit>,
    #[serde(default)]
    pub consent: RollbackConsent,
}

/// A commit that a plan undoes, and the run that has applied it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoneCommit {
    pub hash: String,
    pub run: RunId,
    pub principal: Principal,
    /// Whether the plan is a pull request's that lacks this commit. Neither then has both changes.
    #[serde(default)]
    pub is_beside: bool,
}

impl UndoneCommit {
    /// Says how a plan of `planned` relates to this commit, as a clause that follows "it".
    pub fn relation_to(&self, planned: &SourceCommit) -> String {
        let UndoneCommit { hash, run, principal, is_beside } = self;
        if *is_beside {
            format!(
                "is for commit {planned}, which lacks commit {hash:.7} that run {run} by \
                 {principal} has applied"
            )
        } else {
            format!(
                "is for commit {planned}, but run {run} by {principal} has applied the later \
                 commit {hash:.7}"
            )
        }
    }
}

/// Whether a plan may undo a later commit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RollbackConsent {
    #[default]
    Missing,
    /// A person has given `-rollback`, or has confirmed the plan.
    Given,
    /// A deployment has made the plan, and lets a rollback wait for an approval.
    ByApproval,
}

impl PlannedCommit {
    /// Adds the commit to a plan's bundle.
    pub fn store(&self, bundle: &mut Bundle) {
        // A struct of strings and numbers always has a JSON form.
        let json = serde_json::to_vec(self).unwrap_or_default();
        bundle.files.insert(BUNDLED_PATH.into(), json.into());
    }

    /// The warning that is shown with the plan, if it is a rollback.
    pub fn rollback_warning(&self) -> Option<Diagnostic> {
        let relation = self.undoes.as_ref()?.relation_to(&self.commit);
        let condition = match self.consent {
            RollbackConsent::Missing => {
                " It is applied only if you confirm it at the prompt, or make it with -rollback."
            }
            RollbackConsent::Given => "",
            RollbackConsent::ByApproval => " It needs an approval.",
        };
        let detail = format!(
            "It {relation}. Applying it undoes the changes between them.{condition} If you do not \
             want that, plan the latest commit instead."
        );
        Some(Diagnostic::warning("This plan is a rollback", detail))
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
            undoes: None,
            consent: RollbackConsent::Missing,
        }
    }
}
