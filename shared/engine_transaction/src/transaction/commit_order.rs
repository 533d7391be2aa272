//! Keeps the commits of one line of history in order. Their plans are not independent, even if they
//! change different resources: each describes the whole estate.
//!
//! An apply lists its commit in the estate's header when it begins. Of two applies, the one that
//! begins second therefore sees the other, and yields.

use super::others::Others;
use super::rivals::{Rival, Rivals, commits_of};
use super::rollbacks::has_objects;
use super::{Settler, Transaction, TransactionError};
use crate::estate::{EstateHeader, EstateReading};
use engine_model::environment::identifiers::PlanId;
use engine_model::plan::PlanMode;
use engine_model::record_format::body::fields::{ApplyScope, CommitApply};
use engine_model::record_format::body::{Phase, TransactionBody};
use engine_model::saved_plan::{PlannedCommit, RollbackConsent, SavedPlan, UndoneCommit};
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
    pub(super) merged: Option<SourceCommit>,
    pub(super) has_changes: bool,
    pub(super) scope: ApplyScope,
    pub(super) planned_at: u64,
}

impl AppliedCommit {
    /// `None` if the plan has no commit, or only refreshes or reverts drift.
    pub fn from_plan(saved: &SavedPlan) -> Option<AppliedCommit> {
        let PlannedCommit { commit, reverts_drift, .. } = PlannedCommit::from_plan(saved)?;
        let plan = &saved.plan;
        let scope = match plan.mode {
            PlanMode::RefreshOnly => return None,
            _ if reverts_drift => return None,
            _ if plan.is_partial() && has_objects(&plan.previous) => ApplyScope::Part,
            PlanMode::Normal => ApplyScope::Whole,
            PlanMode::Destroy => ApplyScope::Destroy,
        };
        let merged = commits_of(saved, &commit).merged.cloned();
        Some(AppliedCommit {
            commit,
            merged,
            has_changes: saved.has_changes(),
            scope,
            planned_at: saved.serial,
        })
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

/// The refusal of a plan that undoes, or may undo, a later commit. A new plan of the same commit is
/// no remedy for it.
pub fn superseded(plan: &SavedPlan, header: &EstateHeader) -> Option<Verdict> {
    let rivals = Rivals::find(plan, Some(header))?;
    match rivals.applies.iter().rfind(|rival| rival.supersedes) {
        Some(rival) => Some(rivals.superseded_by(rival)),
        None => Some(rivals.rolls_back(&rivals.undone(|_| true)?)),
    }
}

/// Whether a plan is empty, and other runs have changed the estate since it was made. An empty plan
/// has no write set or read set, so only a new plan can show whether it still holds.
///
/// It cannot if a later merge has changed the estate, because the job lacks that configuration.
pub fn is_empty_and_overtaken(plan: &SavedPlan, reading: &EstateReading) -> bool {
    if plan.plan.mode == PlanMode::RefreshOnly
        || plan.has_changes()
        || !has_changed(&plan.plan.previous, &reading.state)
    {
        return false;
    }
    let Some((planned, header)) = PlannedCommit::from_plan(plan).zip(reading.header.as_ref())
    else {
        return true;
    };
    let own = commits_of(plan, &planned.commit).on_branch();
    !header.applied_commits().applies.iter().any(|apply| {
        let is_new = apply.has_changes && apply.ended.is_none_or(|ended| ended > plan.serial);
        is_new && apply.commits().on_branch().is_known_to_follow(own)
    })
}

impl Rivals<'_> {
    /// The applies under way that may not resume after the plan's. Only a rollback with changes
    /// stops a later commit.
    fn to_stop(&self, own: &AppliedCommit) -> Vec<&PlanId> {
        let stopped = self.applies.iter().filter(|rival| {
            let may_resume = rival.order == CommitOrder::Same
                || rival.order == CommitOrder::Later && !own.has_changes;
            rival.apply.ended.is_none() && !may_resume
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
            let is_running = others.is_running(&rival.apply.plan);
            let is_decided = is_decided(&rival.apply, others);
            // The remedy for an unknown order may be a new plan, which has to wait for the end.
            let is_final = !is_running || rival.order == CommitOrder::Later;
            if is_decided && is_final && rival.supersedes {
                superseding = Some(rival);
            } else if is_running {
                if is_decided || !rival.began_second {
                    running = Some(rival);
                }
            } else if is_decided
                && rival.order != CommitOrder::Same
                && rival.apply.has_changes
                && (!rival.was_dead || *has_changed)
            {
                changing = Some(rival);
            }
        }

        if let Some(rival) = superseding {
            Some(self.superseded_by(rival))
        } else if let Some(undone) = self.undone(|apply| is_decided(apply, others)) {
            Some(self.rolls_back(&undone))
        } else if let Some(rival) = changing {
            Some(self.verdict(RejectCode::Stale, rival, "has made changes for").remedy(PLAN_AGAIN))
        } else if self.is_incomplete {
            let message = format!(
                "so many commits have been applied since this plan of commit {} was made that its \
                 order cannot be checked",
                self.planned.commit
            );
            Some(Verdict::reject(Stage::Records, RejectCode::Stale, message).remedy(PLAN_AGAIN))
        } else {
            let verdict = self.verdict(RejectCode::Busy, running?, "is applying");
            Some(verdict.remedy(Remedy::AwaitOtherRun))
        }
    }

    fn superseded_by(&self, rival: &Rival) -> Verdict {
        let remedy = if rival.order == CommitOrder::Later {
            use_later_commit(&rival.apply.commits().on_branch().hash)
        } else {
            format!("for the latest commit of the branch, {PLAN_AGAIN}")
        };
        self.verdict(RejectCode::Stale, rival, "has applied").remedy(remedy)
    }

    fn rolls_back(&self, undone: &UndoneCommit) -> Verdict {
        let relation = undone.relation_to(&self.planned.commit);
        let message = format!("the plan is a rollback that was not requested: it {relation}");
        let remedy = if undone.is_beside {
            format!(
                "plan a commit that has both changes: the pull request on top of the current \
                 branch, or the branch's latest commit after the merge. Only to undo commit \
                 {:.7}, {}",
                undone.hash,
                Remedy::RollBack
            )
        } else {
            use_later_commit(&undone.hash)
        };
        Verdict::reject(Stage::Records, RejectCode::Stale, message).remedy(remedy)
    }

    fn verdict(&self, code: RejectCode, rival: &Rival, verb: &str) -> Verdict {
        let CommitApply { run, principal, .. } = &rival.apply;
        let (commit, own) = rival.apply.commits().paired_with(self.commits());
        let mut note = "";
        let other = match rival.order {
            CommitOrder::Later => format!("the later commit {commit}"),
            CommitOrder::Earlier => format!("the earlier commit {commit}"),
            CommitOrder::Same => "another plan of that commit".to_owned(),
            CommitOrder::Unknown | CommitOrder::Sibling => {
                // A deployment's plans never have an order, because its board knows that.
                if self.planned.consent != RollbackConsent::ByApproval {
                    note = ". The order of the two commits is unknown";
                }
                if commit.branch.is_some() && commit.branch == own.branch {
                    format!("commit {commit} of the same branch")
                } else {
                    format!("commit {commit}, which may be of the same branch,")
                }
            }
        };
        let when = if code == RejectCode::Busy { "now" } else { "since the plan was made" };
        let message = format!(
            "the plan is for commit {own}, but run {run} by {principal} {verb} {other} {when}{note}"
        );
        Verdict::reject(Stage::Records, code, message)
    }
}

fn use_later_commit(hash: &str) -> String {
    format!("use commit {hash:.7} instead. Only to undo it, {}", Remedy::RollBack)
}

/// Whether an apply has passed its checks.
fn is_decided(apply: &CommitApply, others: &Others) -> bool {
    let transaction = others.transaction(&apply.plan);
    transaction
        .is_none_or(|body| matches!(body.phase, Phase::Executing | Phase::Done | Phase::Fenced))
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
