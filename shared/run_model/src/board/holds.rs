//! Why a plan needs a person, whatever its estate's settings. No request waives a reason.

use super::estate_set::{EstateIndex, EstateSet};
use super::facts::{Board, Run};
use super::order::Order;
use super::terms::{Extent, Kind, Reason, Reasons, Setback, Tick};
use super::waits::Waits;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The marks of one kind that all estates have on one change.
#[derive(Default)]
struct Marked {
    estates: EstateSet,
    /// Oldest first.
    times: Vec<(Tick, EstateIndex)>,
}

/// The rules for one state of the board.
pub(super) struct Rules<'b> {
    pub(super) waits: Waits<'b>,
    /// Only those of open changes.
    marks: BTreeMap<Tick, BTreeMap<Setback, Marked>>,
}

impl<'b> Rules<'b> {
    pub(super) fn new(board: &'b Board, order: Cow<'b, Order>) -> Rules<'b> {
        let waits = Waits::new(board, order);
        let mut marks: BTreeMap<Tick, BTreeMap<Setback, Marked>> = BTreeMap::new();
        for (index, estate) in board.estates.values().enumerate() {
            for (key, mark) in &estate.marks {
                if waits.open.contains_key(&key.change) {
                    let marked =
                        marks.entry(key.change).or_default().entry(key.setback).or_default();
                    marked.estates.insert(index);
                    marked.times.push((mark.at, index));
                }
            }
        }
        for marked in marks.values_mut().flat_map(BTreeMap::values_mut) {
            marked.times.sort();
        }
        Rules { waits, marks }
    }

    /// Whether a run that waits for `awaited` lacks an approval that it needs.
    pub(super) fn needs_person(&self, estate: EstateIndex, run: &Run, awaited: &EstateSet) -> bool {
        let Some(approval) = run.valid_approval() else {
            let is_required = self.waits.board.estates[estate].settings.requires_approval;
            return (is_required && run.kind != Kind::Revert)
                || !self.reasons(estate, run, awaited).is_empty();
        };
        self.reasons(estate, run, awaited).iter().any(|(reason, extent)| {
            !approval.reasons.get(reason).is_some_and(|shown| shown.covers(extent))
        })
    }

    /// The reasons of a run that waits for `awaited`.
    pub(super) fn reasons(&self, estate: EstateIndex, run: &Run, awaited: &EstateSet) -> Reasons {
        let board = self.waits.board;
        let facts = &board.estates[estate];
        let place = &self.waits.order[estate];
        let changes = board.carried_by(estate, run);
        let mut reasons = self.setbacks(estate, &changes, &board.wholly_undone(estate, run));

        let has_options = matches!(run.kind, Kind::Partial | Kind::Variables | Kind::Destroy);
        let is_upload = run.kind == Kind::Upload;
        let is_revert = run.kind == Kind::Revert;
        let reached = &facts.contents.reached.commit;
        let is_unplaced = run.position.push == Tick::default() && !run.is_in_place;
        let has_turn = !awaited.intersects(&place.up_to_stages);
        for (reason, holds) in [
            // The board cannot tell what such a commit lacks.
            (
                Reason::UndoesPush,
                is_unplaced && reached.is_some() && *reached != run.position.commit,
            ),
            (Reason::HasOptions, has_options),
            (Reason::RevertBringsChange, is_revert && !changes.is_empty()),
            (Reason::SkipsStages, is_upload && !place.earlier_stages.is_empty()),
            (Reason::Restored, facts.is_restored),
            (Reason::DropsRollback, facts.has_dropped_rollback && run.kind == Kind::Full),
            (Reason::OwnApproval, facts.settings.has_own_approval && has_turn && !is_revert),
        ] {
            if holds {
                reasons.insert(reason, Extent::default());
            }
        }
        if run.plan.as_ref().is_some_and(|plan| plan.has_objection) {
            // Any later apply may have given it another cause.
            reasons.entry(Reason::Objection).or_default().newest = facts.touched;
        }
        if let Some(kind) = facts.contents.apart
            && !(is_upload && kind == Kind::Upload)
        {
            reasons.insert(Reason::UndoesRun(kind), Extent::default());
        }
        if let Some(push) = board.undone(estate, run).pop() {
            reasons.entry(Reason::UndoesPush).or_default().newest = push;
        }
        if run.kind == Kind::Full {
            if let Some(request) = board.dropped_rollback(estate, run.position.push) {
                reasons.entry(Reason::DropsRollback).or_default().newest = request;
            }
            if let Some(rollback) = facts.unapplied_rollbacks().last() {
                reasons.entry(Reason::UndoesRelease).or_default().newest = rollback.at;
            }
            // It may have been built from a commit that the rollback has undone.
            if facts.is_after_rollback
                && let Some(release) = changes.iter().rfind(|change| facts.lacks_release(**change))
            {
                reasons.entry(Reason::ReleaseAfterRollback).or_default().newest = *release;
            }
        }
        if changes.first().is_some_and(|oldest| *oldest <= facts.held_until) {
            reasons.entry(Reason::OpenChange).or_default().newest = facts.held_until;
        }
        let passed = self.waits.lacking(&changes).within(&place.earlier_stages).without(awaited);
        if !passed.is_empty() {
            reasons.entry(Reason::AheadOfStage).or_default().estates = passed;
        }
        // This includes what looks like a move, because a reader with a later commit proves none.
        if run.kind == Kind::Full && run.plan.as_ref().is_some_and(|plan| plan.removal.is_some()) {
            for reader in place.downstream.iter().filter(|reader| !awaited.contains(*reader)) {
                let contents = &board.estates[reader].contents;
                if board.has_between(reader, run.position.push, contents.reached.reach) {
                    let extent = reasons.entry(Reason::MayBeInUse).or_default();
                    extent.add(&EstateSet::from_iter([reader]), contents.reached.reach);
                }
            }
        }
        reasons
    }

    /// The setbacks of these changes that hold an estate. A run can carry a push that it undoes,
    /// through outputs that it has yet to follow. That push's rollback is no reason against it.
    pub(super) fn setbacks(
        &self,
        estate: EstateIndex,
        changes: &[Tick],
        undone: &[Tick],
    ) -> Reasons {
        let place = &self.waits.order[estate];
        let itself = EstateSet::from_iter([estate]);
        let mut itself_or_before = itself.clone();
        itself_or_before.add_all(&place.before);
        let mut reasons = Reasons::new();
        for change in changes {
            for (setback, marked) in self.marks.get(change).into_iter().flatten() {
                let scope = match setback {
                    Setback::RolledBack if undone.binary_search(change).is_ok() => continue,
                    Setback::Declined | Setback::RolledBack | Setback::Forced => &itself_or_before,
                    Setback::Failed | Setback::Skipped => &place.earlier_stages,
                    Setback::Circular => &itself,
                };
                if marked.estates.intersects(scope)
                    && let Some((newest, _)) =
                        marked.times.iter().rfind(|(_, other)| scope.contains(*other))
                {
                    let extent = reasons.entry(Reason::Setback(*setback)).or_default();
                    extent.add(&marked.estates.clone().within(scope), *newest);
                }
            }
        }
        reasons
    }
}
