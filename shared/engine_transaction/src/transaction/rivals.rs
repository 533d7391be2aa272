//! Finds the applies of other commits that have overlapped a plan.

use crate::estate::EstateHeader;
use engine_model::environment::identifiers::PlanId;
use engine_model::record_format::body::fields::{AppliedCommits, CommitApply};
use engine_model::saved_plan::{PlannedCommit, SavedPlan};
use engine_model::source_commit::{CommitOrder, SourceCommit};
use std::collections::BTreeSet;

/// The applies that may make a plan stale: those of other commits of its line of history that had
/// not ended when it was made. An earlier commit without changes is left out.
pub(super) struct Rivals<'a> {
    pub(super) plan: &'a SavedPlan,
    pub(super) commit: SourceCommit,
    pub(super) applies: Vec<Rival>,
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
        let PlannedCommit { commit, waited_from, dead_applies, .. } =
            PlannedCommit::from_plan(plan)?;
        let AppliedCommits { applies: listed, complete_from } = header?.applied_commits();
        let mut applies = Vec::new();
        let mut has_begun = false;
        for apply in listed {
            if apply.plan == plan.id {
                has_begun = true;
                continue;
            }
            let order = apply.commit.order(&commit);
            let since = match order {
                CommitOrder::Later | CommitOrder::Unknown => waited_from.unwrap_or(plan.serial),
                CommitOrder::Earlier if apply.has_changes => plan.serial,
                CommitOrder::Earlier | CommitOrder::Same | CommitOrder::Sibling => continue,
            };
            if apply.ended.is_none_or(|ended| ended > since) {
                let was_dead = dead_applies.get(&apply.plan) == Some(&apply.attempt);
                let supersedes =
                    order != CommitOrder::Earlier && (!was_dead || waited_from.is_some());
                applies.push(Rival { apply, order, was_dead, supersedes, began_second: has_begun });
            }
        }
        let is_incomplete = complete_from > plan.serial;
        if applies.is_empty() && !is_incomplete {
            return None;
        }
        Some(Rivals { plan, commit, applies, is_incomplete })
    }

    /// The plans whose applies had not ended when the header was read.
    pub(super) fn under_way(&self) -> impl Iterator<Item = &PlanId> {
        let open = self.applies.iter().filter(|rival| rival.apply.ended.is_none());
        open.map(|rival| &rival.apply.plan)
    }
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
    applies.retain(|apply| {
        !apply.has_changes && apply.commit.order(&planned.commit) == CommitOrder::Earlier
    });
    applies.into_iter().map(|apply| apply.plan).collect()
}
