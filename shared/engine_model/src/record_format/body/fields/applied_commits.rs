//! The commits that an estate has applied lately, or is applying.

use crate::environment::identifiers::{PlanId, Principal, RunId};
use crate::source_commit::{JobCommits, SourceCommit};
use serde::{Deserialize, Serialize};

/// How many ended applies are kept.
const MAX_ENDED_APPLIES: usize = 32;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct AppliedCommits {
    /// In the order in which their latest attempts began.
    pub applies: Vec<CommitApply>,
    /// The highest serial at which a dropped apply ended. An older plan cannot be checked.
    pub complete_from: u64,
}

/// A transaction that applies the plan of a commit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommitApply {
    pub plan: PlanId,
    pub run: RunId,
    pub principal: Principal,
    pub commit: SourceCommit,
    /// See [`JobCommits::merged`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub merged: Option<SourceCommit>,
    pub has_changes: bool,
    #[serde(default, skip_serializing_if = "ApplyScope::is_whole")]
    pub scope: ApplyScope,
    /// The estate's serial when the plan was made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planned_at: Option<u64>,
    /// The number of the transaction's latest attempt.
    #[serde(default)]
    pub attempt: u32,
    /// The estate's serial once the transaction had ended.
    pub ended: Option<u64>,
}

/// What a successful apply leaves of the commits before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ApplyScope {
    /// Nothing: all objects are as the plan's commit describes them.
    #[default]
    Whole,
    /// The plan has targets, or defers changes.
    Part,
    /// The plan destroys everything.
    Destroy,
}

impl ApplyScope {
    fn is_whole(&self) -> bool {
        *self == ApplyScope::Whole
    }
}

impl AppliedCommits {
    /// Lists an attempt last, in place of its plan's earlier one.
    pub fn begin(&mut self, apply: CommitApply) {
        self.applies.retain(|other| other.plan != apply.plan || other.attempt >= apply.attempt);
        if self.applies.iter().all(|other| other.plan != apply.plan) {
            self.applies.push(apply);
        }
    }

    /// Removes an apply that has not passed its checks. One that is listed as ended stays, because
    /// it may have replaced an earlier apply of its commit.
    pub fn forget(&mut self, plan: &PlanId) {
        self.applies.retain(|apply| apply.plan != *plan || apply.ended.is_some());
    }

    /// Ends the applies that are no longer under way, and drops the oldest.
    pub fn end_all_but(&mut self, under_way: &[PlanId], serial: u64) {
        let is_ending =
            |apply: &CommitApply| apply.ended.is_none() && !under_way.contains(&apply.plan);
        while let Some(index) = self.applies.iter().position(is_ending) {
            let mut later = self.applies.split_off(index);
            later[0].ended = Some(serial);
            self.applies.retain(|earlier| !later[0].makes_redundant(earlier));
            self.applies.append(&mut later);
        }

        let ended = self.applies.iter().filter(|apply| apply.ended.is_some()).count();
        let mut excess = ended.saturating_sub(MAX_ENDED_APPLIES);
        self.applies.retain(|apply| match apply.ended {
            Some(ended) if excess > 0 => {
                excess -= 1;
                self.complete_from = self.complete_from.max(ended);
                false
            }
            _ => true,
        });
    }
}

impl CommitApply {
    pub fn commits(&self) -> JobCommits<'_> {
        JobCommits { planned: &self.commit, merged: self.merged.as_ref() }
    }

    /// Whether every plan that the earlier apply makes stale is also stale because of this one.
    fn makes_redundant(&self, earlier: &CommitApply) -> bool {
        earlier.commit == self.commit
            && earlier.merged == self.merged
            && earlier.scope == self.scope
            && earlier.ended.is_some()
            && (self.has_changes || !earlier.has_changes)
    }
}
