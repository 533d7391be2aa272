//! Finds out whether a plan undoes a later commit that was applied before the plan was made.

use crate::estate::EstateHeader;
use engine_model::plan::PlanMode;
use engine_model::record_format::body::fields::{ApplyScope, CommitApply};
use engine_model::saved_plan::{SavedPlan, UndoneCommit};
use engine_model::source_commit::{CommitOrder, JobCommits, SourceCommit};
use engine_model::state::State;
use values::address::ResourceMode;

/// How a plan with changes relates to the commits that are in effect in the estate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Direction {
    /// It undoes no later commit.
    Forward,
    /// It undoes this commit.
    Rollback(UndoneCommit),
    /// Nothing shows whether this commit is a later one.
    Unknown(UndoneCommit),
}

/// The direction of a new plan. `commit` is `None` if the plan has none.
pub fn direction_of(
    plan: &SavedPlan,
    commit: Option<&SourceCommit>,
    header: &EstateHeader,
) -> Direction {
    let unknown = SourceCommit::default();
    let commits = JobCommits { planned: commit.unwrap_or(&unknown), merged: None };
    direction(plan, commits, header.applied_commits().applies.iter())
}

/// Goes back through the applies, until one has replaced the effects of those that its plan has
/// seen. An empty or a targeted plan of an old commit does not, so it clears the way for no other.
pub(super) fn direction<'a>(
    plan: &SavedPlan,
    own: JobCommits<'_>,
    applies: impl DoubleEndedIterator<Item = &'a CommitApply>,
) -> Direction {
    if plan.plan.mode != PlanMode::Normal || !plan.plan.changes_anything() {
        return Direction::Forward;
    }
    let mut replaced_up_to = 0;
    let mut unknown = None;
    // A commit that has a later time, and like the plan's is on no branch.
    let mut newer_tag = None;
    for apply in applies.rev().filter(|apply| apply.plan != plan.id) {
        if apply.ended.is_some_and(|ended| ended <= replaced_up_to) {
            continue;
        }
        let seen = apply.ended.map_or(0, |ended| apply.planned_at.unwrap_or(ended));
        // A destroy may have failed.
        if apply.scope == ApplyScope::Destroy && !has_objects(&plan.plan.previous) {
            replaced_up_to = replaced_up_to.max(seen);
            continue;
        }
        // An empty plan says nothing about the commits that it was made without.
        if !apply.has_changes && apply.commits().order(own) == CommitOrder::Sibling {
            continue;
        }
        let (theirs, ours) = apply.commits().paired_with(own);
        let undone = UndoneCommit {
            hash: apply.commits().on_branch().hash.clone(),
            run: apply.run.clone(),
            principal: apply.principal.clone(),
            is_beside: false,
        };
        if theirs.is_known_to_follow(ours) {
            return Direction::Rollback(undone);
        }
        if apply.has_changes && own.lacks_changes_of(apply.commits()) {
            return Direction::Rollback(UndoneCommit { is_beside: true, ..undone });
        }
        let order = theirs.order(ours);
        if order == CommitOrder::Same
            && let Some(undone) = newer_tag
        {
            // The order of the applies confirms that of the times.
            return Direction::Rollback(undone);
        }
        if order == CommitOrder::Later && theirs.branch.is_none() && ours.branch.is_none() {
            newer_tag.get_or_insert(undone.clone());
        }
        if matches!(order, CommitOrder::Later | CommitOrder::Unknown) {
            unknown.get_or_insert(undone);
        }
        let is_complete = apply.has_changes && apply.scope == ApplyScope::Whole;
        if is_complete && !matches!(order, CommitOrder::Later | CommitOrder::Sibling) {
            replaced_up_to = replaced_up_to.max(seen);
        }
    }
    unknown.map_or(Direction::Forward, Direction::Unknown)
}

pub(super) fn has_objects(state: &State) -> bool {
    state.instances.keys().any(|address| address.resource.mode == ResourceMode::Managed)
}
