//! Finds the applies of other commits that have overlapped a plan.

use crate::estate::EstateHeader;
use engine_model::environment::identifiers::PlanId;
use engine_model::record_format::body::fields::{AppliedCommits, CommitApply};
use engine_model::saved_plan::{PlannedCommit, SavedPlan};
use engine_model::source_commit::{CommitOrder, SourceCommit};

/// The applies that may make a plan stale: those of other commits of its line of history that had
/// not ended when it was made. An earlier commit without changes is left out.
pub(super) struct Rivals<'a> {
    pub(super) plan: &'a SavedPlan,
    pub(super) commit: SourceCommit,
    pub(super) applies: Vec<Rival>,
    /// The serial at which the plan's own transaction began, if it is listed.
    pub(super) began: Option<u64>,
    /// Whether the header has dropped an apply that the plan has not seen.
    pub(super) is_incomplete: bool,
}

pub(super) struct Rival {
    pub(super) apply: CommitApply,
    /// The order of its commit relative to the plan's.
    pub(super) order: CommitOrder,
    /// Whether it had died when the plan was made.
    pub(super) was_dead: bool,
}

impl Rival {
    pub(super) fn supersedes(&self) -> bool {
        self.order != CommitOrder::Earlier && !self.was_dead
    }
}

impl<'a> Rivals<'a> {
    /// `None` if there are none.
    pub(super) fn find(plan: &'a SavedPlan, header: Option<&EstateHeader>) -> Option<Rivals<'a>> {
        let PlannedCommit { commit, waited_from, dead_applies, .. } =
            PlannedCommit::from_plan(plan)?;
        let AppliedCommits { applies: listed, complete_from } = header?.applied_commits();
        let mut applies = Vec::new();
        let mut began = None;
        for apply in listed {
            if apply.plan == plan.id {
                began = Some(apply.began);
                continue;
            }
            let order = apply.commit.order(&commit);
            let since = match order {
                CommitOrder::Later | CommitOrder::Unknown => waited_from.unwrap_or(plan.serial),
                CommitOrder::Earlier if apply.has_changes => plan.serial,
                CommitOrder::Earlier | CommitOrder::Same | CommitOrder::Sibling => continue,
            };
            if apply.ended.is_none_or(|ended| ended > since) {
                let was_dead = dead_applies.contains(&apply.plan);
                applies.push(Rival { apply, order, was_dead });
            }
        }
        let is_incomplete = complete_from > plan.serial;
        if applies.is_empty() && !is_incomplete {
            return None;
        }
        Some(Rivals { plan, commit, applies, began, is_incomplete })
    }

    /// The plans whose applies had not ended when the header was read.
    pub(super) fn under_way(&self) -> impl Iterator<Item = &PlanId> {
        let open = self.applies.iter().filter(|rival| rival.apply.ended.is_none());
        open.map(|rival| &rival.apply.plan)
    }
}
