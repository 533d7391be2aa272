//! Finds the applies of other commits that have overlapped a plan.

use super::rollbacks::{Direction, direction};
use crate::estate::EstateHeader;
use engine_model::environment::identifiers::PlanId;
use engine_model::plan::PlanMode;
use engine_model::record_format::body::fields::{AppliedCommits, CommitApply};
use engine_model::saved_plan::{PlannedCommit, RollbackConsent, SavedPlan, UndoneCommit};
use engine_model::source_commit::{CommitOrder, JobCommits, SourceCommit};
use std::collections::BTreeSet;

/// The applies that may make a plan stale: those of other commits of its line of history that had
/// not ended when it was made. An earlier commit without changes is left out. For an empty plan,
/// they include the running applies of its own commit, which may have other variables.
pub(super) struct Rivals<'a> {
    pub(super) plan: &'a SavedPlan,
    pub(super) planned: PlannedCommit,
    pub(super) applies: Vec<Rival>,
    /// All applies that the header lists.
    listed: Vec<CommitApply>,
    /// Whether the header has dropped an apply that the plan has not seen.
    pub(super) is_incomplete: bool,
}

pub(super) struct Rival {
    pub(super) apply: CommitApply,
    /// The order of its commit relative to the plan's.
    pub(super) order: CommitOrder,
    /// Whether it had died when the plan was made, and has not been tried again.
    pub(super) was_dead: bool,
    /// Whether the plan could undo its commit without being meant as a rollback.
    pub(super) supersedes: bool,
    /// Whether it began after the plan's own attempt, and so has seen that one.
    pub(super) began_second: bool,
}

impl<'a> Rivals<'a> {
    /// `None` if there are none.
    pub(super) fn find(plan: &'a SavedPlan, header: Option<&EstateHeader>) -> Option<Rivals<'a>> {
        let planned = PlannedCommit::from_plan(plan)?;
        let own = commits_of(plan, &planned.commit);
        let AppliedCommits { applies: listed, complete_from } = header?.applied_commits();
        let is_empty = plan.plan.mode != PlanMode::RefreshOnly && !plan.has_changes();
        let mut applies = Vec::new();
        let mut has_begun = false;
        for apply in &listed {
            if apply.plan == plan.id {
                has_begun = true;
                continue;
            }
            let order = apply.commits().order(own);
            // A wait for a commit that is known to be later leads to a rollback, which has its own
            // rule.
            let is_known = apply.commit.is_known_to_follow(&planned.commit);
            let waited_from = if is_known { None } else { planned.waited_from };
            let since = match order {
                CommitOrder::Later | CommitOrder::Unknown => waited_from.unwrap_or(plan.serial),
                CommitOrder::Earlier if apply.has_changes => plan.serial,
                CommitOrder::Same if apply.has_changes && is_empty => u64::MAX,
                CommitOrder::Earlier | CommitOrder::Same | CommitOrder::Sibling => continue,
            };
            if apply.ended.is_none_or(|ended| ended > since) {
                let was_dead = planned.dead_applies.get(&apply.plan) == Some(&apply.attempt);
                let supersedes = matches!(order, CommitOrder::Later | CommitOrder::Unknown)
                    && (!was_dead || waited_from.is_some());
                let apply = apply.clone();
                applies.push(Rival { apply, order, was_dead, supersedes, began_second: has_begun });
            }
        }
        let is_incomplete = complete_from > plan.serial;
        let rivals = Rivals { plan, planned, applies, listed, is_incomplete };
        let has_any =
            !rivals.applies.is_empty() || is_incomplete || rivals.undone(|_| true).is_some();
        has_any.then_some(rivals)
    }

    pub(super) fn commits(&self) -> JobCommits<'_> {
        commits_of(self.plan, &self.planned.commit)
    }

    /// The later commit that the plan would undo without anyone's consent. Only the applies that
    /// the plan has seen and that `counts` selects are considered.
    pub(super) fn undone(&self, counts: impl Fn(&CommitApply) -> bool) -> Option<UndoneCommit> {
        if self.planned.consent != RollbackConsent::Missing {
            return None;
        }
        let applies = self.listed.iter().filter(|apply| {
            let had_ended = apply.ended.is_some_and(|ended| ended <= self.plan.serial);
            (had_ended || self.planned.dead_applies.contains_key(&apply.plan)) && counts(apply)
        });
        match direction(self.plan, self.commits(), applies) {
            Direction::Rollback(undone) => Some(undone),
            Direction::Forward | Direction::Unknown(_) => None,
        }
    }

    /// The plans whose applies had not ended when the header was read.
    pub(super) fn under_way(&self) -> impl Iterator<Item = &PlanId> {
        let open = self.applies.iter().filter(|rival| rival.apply.ended.is_none());
        open.map(|rival| &rival.apply.plan)
    }
}

/// The commits of the job that applies a plan of `planned`.
pub(super) fn commits_of<'a>(plan: &'a SavedPlan, planned: &'a SourceCommit) -> JobCommits<'a> {
    let merged = plan.checked_out.as_ref().filter(|commit| commit.may_be_merge_of(planned));
    JobCommits { planned, merged }
}

/// The plans of earlier commits that have been applied without changes.
pub(super) fn earlier_empty_plans(
    plan: &SavedPlan,
    header: Option<&EstateHeader>,
) -> BTreeSet<PlanId> {
    let Some((planned, header)) = PlannedCommit::from_plan(plan).zip(header) else {
        return BTreeSet::new();
    };
    let mut applies = header.applied_commits().applies;
    let own = commits_of(plan, &planned.commit);
    applies
        .retain(|apply| !apply.has_changes && apply.commits().order(own) == CommitOrder::Earlier);
    applies.into_iter().map(|apply| apply.plan).collect()
}
