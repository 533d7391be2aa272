//! Keeps the commits of one line of history in order. Their plans are not independent, even if they
//! change different resources: each describes the whole estate.
//!
//! An apply lists its commit in the estate's header when it begins. Of two applies, the one that
//! begins second therefore sees the other, and yields.

use super::others::Others;
use super::rivals::{Rival, Rivals};
use super::{Settler, Transaction, TransactionError};
use crate::estate::{EstateHeader, EstateReading};
use engine_model::environment::identifiers::PlanId;
use engine_model::plan::PlanMode;
use engine_model::record_format::body::fields::CommitApply;
use engine_model::record_format::body::{Phase, TransactionBody};
use engine_model::saved_plan::{PlannedCommit, SavedPlan};
use engine_model::source_commit::{CommitOrder, SourceCommit};
use engine_model::state::State;
use engine_model::verdict::{PLAN_AGAIN, RejectCode, Stage, Verdict};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use values::address::ResourceMode;
use values::remedy::Remedy;

/// The commit that a transaction lists in the estate's header.
#[derive(Clone, Debug)]
pub struct AppliedCommit {
    pub(super) commit: SourceCommit,
    pub(super) has_changes: bool,
}

impl AppliedCommit {
    /// `None` if the plan has no commit, or only refreshes or reverts drift.
    pub fn from_plan(saved: &SavedPlan) -> Option<AppliedCommit> {
        let PlannedCommit { commit, reverts_drift, .. } = PlannedCommit::from_plan(saved)?;
        let plan = &saved.plan;
        let has_changes = plan.changes_anything() || !saved.write_set.is_empty();
        let is_listed = plan.mode != PlanMode::RefreshOnly && !reverts_drift;
        is_listed.then_some(AppliedCommit { commit, has_changes })
    }
}

/// The applies that are listed as under way but are not `running`, each with its last attempt.
pub fn dead_applies(header: &EstateHeader, running: &[TransactionBody]) -> BTreeMap<PlanId, u32> {
    let mut dead = BTreeMap::new();
    for apply in header.applied_commits().applies {
        if apply.ended.is_none() && running.iter().all(|body| body.plan != apply.plan) {
            dead.insert(apply.plan, apply.attempt);
        }
    }
    dead
}

/// The later commit that a new plan of `commit` would roll back: the last one of its line of
/// history that has been applied.
pub fn rolled_back_by(commit: &SourceCommit, header: &EstateHeader) -> Option<CommitApply> {
    let applies = header.applied_commits().applies;
    let last =
        applies.into_iter().rfind(|apply| apply.commit.order(commit) != CommitOrder::Sibling)?;
    (last.commit.order(commit) == CommitOrder::Later).then_some(last)
}

/// The refusal of a plan if the apply of a commit that may be a later one has overlapped it. A new
/// plan of the same commit would then be a rollback.
pub fn superseded(plan: &SavedPlan, header: &EstateHeader) -> Option<Verdict> {
    let rivals = Rivals::find(plan, Some(header))?;
    let rival = rivals.applies.iter().rfind(|rival| rival.supersedes)?;
    Some(rivals.superseded_by(rival))
}

impl Rivals<'_> {
    /// The applies under way that may not resume after the plan's. Only a rollback with changes
    /// stops a later commit.
    fn to_stop(&self, own: &AppliedCommit) -> Vec<&PlanId> {
        let stopped = self.applies.iter().filter(|rival| {
            rival.apply.ended.is_none() && (own.has_changes || rival.order != CommitOrder::Later)
        });
        stopped.map(|rival| &rival.apply.plan).collect()
    }

    /// The refusal of the plan, if any. Of several causes, it names the one that is most final.
    pub(super) fn refusal(&self, reading: &EstateReading, others: &Others) -> Option<Verdict> {
        let mut superseding = None;
        let mut changing = None;
        let mut running = None;
        let has_changed = LazyCell::new(|| has_changed(&self.plan.plan.previous, &reading.state));
        for rival in &self.applies {
            let transaction = others.transaction(&rival.apply.plan);
            let is_running = others.is_running(&rival.apply.plan);
            let is_decided = transaction.is_none_or(|body| {
                matches!(body.phase, Phase::Executing | Phase::Done | Phase::Fenced)
            });
            // The remedy for an unknown order may be a new plan, which has to wait for the end.
            let is_final = !is_running || rival.order == CommitOrder::Later;
            if is_decided && is_final && rival.supersedes {
                superseding = Some(rival);
            } else if is_running {
                if is_decided || !rival.began_second {
                    running = Some(rival);
                }
            } else if is_decided && rival.apply.has_changes && (!rival.was_dead || *has_changed) {
                changing = Some(rival);
            }
        }

        if let Some(rival) = superseding {
            Some(self.superseded_by(rival))
        } else if let Some(rival) = changing {
            Some(self.verdict(RejectCode::Stale, rival, "has made changes for").remedy(PLAN_AGAIN))
        } else if self.is_incomplete {
            let message = format!(
                "so many commits have been applied since this plan of commit {} was made that its \
                 order cannot be checked",
                self.commit
            );
            Some(Verdict::reject(Stage::Records, RejectCode::Stale, message).remedy(PLAN_AGAIN))
        } else {
            let verdict = self.verdict(RejectCode::Busy, running?, "is applying");
            Some(verdict.remedy(Remedy::AwaitOtherRun))
        }
    }

    fn superseded_by(&self, rival: &Rival) -> Verdict {
        let remedy = if rival.order == CommitOrder::Later {
            format!("use commit {} instead. Only to undo it, {PLAN_AGAIN}", rival.apply.commit)
        } else {
            format!("for the latest commit of the branch, {PLAN_AGAIN}")
        };
        self.verdict(RejectCode::Stale, rival, "has applied").remedy(remedy)
    }

    fn verdict(&self, code: RejectCode, rival: &Rival, verb: &str) -> Verdict {
        let CommitApply { run, principal, commit, .. } = &rival.apply;
        let other = match rival.order {
            CommitOrder::Later => format!("the later commit {commit}"),
            CommitOrder::Earlier => format!("the earlier commit {commit}"),
            _ if commit.branch.is_some() && commit.branch == self.commit.branch => {
                format!("commit {commit} of the same branch")
            }
            _ => format!("commit {commit}, which may be of the same branch,"),
        };
        let when = if code == RejectCode::Busy { "now" } else { "since the plan was made" };
        let message = format!(
            "the plan is for commit {}, but run {run} by {principal} {verb} {other} {when}",
            self.commit
        );
        Verdict::reject(Stage::Records, code, message)
    }
}

/// Whether any object or output differs.
fn has_changed(then: &State, now: &State) -> bool {
    let [revisions_then, revisions_now] = [then, now].map(|state| {
        let instances = state.instances.iter();
        let managed =
            instances.filter(|(address, _)| address.resource.mode == ResourceMode::Managed);
        managed.map(|(address, instance)| (address, &instance.revision))
    });
    let [outputs_then, outputs_now] = [then, now].map(|state| {
        state.outputs.iter().map(|(name, output)| {
            (name, output.value.unmark_deep(), output.value.deep_marks().is_sensitive())
        })
    });
    revisions_then.ne(revisions_now) || outputs_then.ne(outputs_now)
}

impl Transaction {
    /// Returns the plan's refusal if another commit of its line of history is in its way. Otherwise
    /// it takes over the dead applies of such commits, so that none resumes after this one. It
    /// makes requests only if such an apply has overlapped the plan.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn check_commit_order(
        &self,
        plan: &SavedPlan,
        settler: Option<&dyn Settler>,
    ) -> Result<Option<Verdict>, TransactionError> {
        if Rivals::find(plan, Some(&self.header)).is_none() {
            return Ok(None);
        }
        let mut settled = BTreeSet::new();
        loop {
            let (reading, others) = Others::with_reading(&self.estate, plan, &self.config).await?;
            let Some(rivals) = Rivals::find(plan, reading.header.as_ref()) else { return Ok(None) };
            if let Some(refusal) = rivals.refusal(&reading, &others) {
                return Ok(Some(refusal));
            }
            let to_stop = AppliedCommit::from_plan(plan).map(|own| rivals.to_stop(&own));
            let mut transactions =
                to_stop.into_iter().flatten().filter_map(|plan| others.transaction(plan));
            let dead = transactions.find(|body| match body.phase {
                Phase::Claiming | Phase::Executing => !others.is_running(&body.plan),
                Phase::Fenced => !settled.contains(&body.plan),
                Phase::Waiting | Phase::Rejected | Phase::Done => false,
            });
            let Some(dead) = dead else { return Ok(None) };
            // A call that cannot be settled stops this plan only if it needs that record.
            if let Err(error) = self.fence(&dead.plan, settler).await?.check(|_| true) {
                tracing::warn!(
                    "could not resolve the unfinished changes of plan {}: {error}",
                    dead.plan
                );
            }
            settled.insert(dead.plan.clone());
        }
    }
}
