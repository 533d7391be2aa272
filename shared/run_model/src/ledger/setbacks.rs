//! The setbacks of pushes in this estate. A setback holds later estates until they have applied
//! that push themselves.

use super::Ledger;
use super::change::{Change, Impact, Notice, Number, Reach, State};
use super::open_run::OpenRun;
use crate::hold::{Problem, Push};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The most setbacks that are kept. The check of the branch drops those that no estate needs.
const MAX_SETBACKS: usize = 500;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Setback {
    pub push: Push,
    pub problem: Problem,
    /// When it last happened.
    pub at: i64,
    /// The push that has superseded it. `None` if that push had nothing to do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) superseded_by: Option<Push>,
    /// The last change and the last outputs of that time. A run without later ones is a retry.
    pub(super) last: Number,
    pub(super) seen: Notice,
    /// The commit of its run, if that came after `last`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) unreached: Option<String>,
}

impl Setback {
    /// Whether a person has caused it. Other setbacks hold only later stages.
    pub fn is_decision(&self) -> bool {
        matches!(self.problem, Problem::Declined | Problem::Stopped | Problem::RolledBack)
    }
}

impl Ledger {
    /// The setbacks that hold a `later` estate whose plan has these pushes.
    pub fn setbacks_of(&self, later: &Ledger, pushes: &BTreeSet<Push>) -> Vec<&Setback> {
        // A reset has the name of the older push that it returns to, and fixes nothing.
        let concerns_both = |push: &Push| {
            pushes.contains(push) && later.is_changed_by(push) && !later.is_force_push(push)
        };
        let holds = |setback: &&Setback| {
            pushes.contains(&setback.push)
                && !setback.superseded_by.as_ref().is_some_and(concerns_both)
        };
        self.setbacks.iter().filter(holds).collect()
    }

    /// Whether a push is known to concern the estate. Without `paths`, any other may too.
    fn is_changed_by(&self, push: &Push) -> bool {
        self.changes.iter().any(|change| change.push() == *push && !change.files.is_empty())
            || self.output_pushes().any(|other| other == push)
    }

    fn is_force_push(&self, push: &Push) -> bool {
        let is_named = |number: Number| {
            self.changes.iter().any(|change| change.number == number && change.push() == *push)
        };
        self.changes.iter().filter_map(|change| change.removed_by).any(is_named)
    }

    /// The pushes that this estate lacks, or may still hand on to its readers.
    pub fn open_pushes(&self) -> BTreeSet<Push> {
        let mut pushes = self.unapplied_pushes();
        pushes
            .extend(self.pending_follow_ups.iter().flat_map(|ended| ended.pushes.iter().cloned()));
        pushes
    }

    /// The pushes whose setbacks can be forgotten, if only the `open` ones are left in any estate.
    pub fn outlived_setbacks(&self, open: &BTreeSet<Push>) -> BTreeSet<Push> {
        let pushes = self.setbacks.iter().map(|setback| &setback.push);
        pushes.filter(|push| !open.contains(push)).cloned().collect()
    }

    /// Notes a problem with each push of a run.
    pub(super) fn set_back_run(&mut self, open: &OpenRun, problem: Problem, at: i64) {
        if !open.scope.is_full() {
            return;
        }
        let mut pushes: Vec<Push> = self.pushes_in(open).into_iter().flatten().collect();
        // The run of a push can end before the ledger has followed the branch to it.
        let unreached = open.commit.clone().filter(|commit| self.reach_of_commit(commit).is_none());
        pushes.extend(unreached.clone().map(Push::Commit));
        for push in pushes {
            self.set_back(Setback {
                last: open.reach.last,
                unreached: unreached.clone(),
                seen: open.seen,
                ..self.new_setback(push, problem, at)
            });
        }
    }

    /// Notes the pushes that a rollback leaves out. Call it before their states are updated.
    pub(super) fn set_back_undone(&mut self, open: &OpenRun, at: i64) {
        let is_undone = |change: &&Change| {
            !open.reach.contains(change)
                && change.impact != Impact::Unaffected
                && (change.is_in_place()
                    || (change.state != State::New && change.removed_by.is_none()))
        };
        let undone: Vec<&Change> = self.changes.iter().filter(is_undone).collect();
        let in_place = undone.iter().rfind(|change| change.is_in_place());
        let last = in_place.map_or(Reach::NOTHING.last, |change| change.number);
        let pushes: Vec<Push> = undone.into_iter().map(Change::push).collect();
        for push in pushes {
            self.set_back(Setback { last, ..self.new_setback(push, Problem::RolledBack, at) });
        }
    }

    /// A setback that only a run of this very push makes up for.
    pub(super) fn new_setback(&self, push: Push, problem: Problem, at: i64) -> Setback {
        let last = self.number_of(&push);
        let seen = self.last_notice;
        Setback { push, problem, at, superseded_by: None, last, seen, unreached: None }
    }

    pub(super) fn set_back(&mut self, new: Setback) {
        let is_same = |old: &&mut Setback| {
            old.push == new.push
                && old.problem == new.problem
                && old.unreached == new.unreached
                && old.superseded_by == new.superseded_by
        };
        match self.setbacks.iter_mut().find(is_same) {
            Some(old) => old.at = new.at,
            None => self.setbacks.push(new),
        }
        self.setbacks.drain(..self.setbacks.len().saturating_sub(MAX_SETBACKS));
    }

    /// Drops the setbacks of a push that has proved not to concern the estate.
    pub(super) fn rule_out(&mut self, push: &Push) {
        let is_listed = self.changes.iter().any(|change| change.push() == *push)
            || self.output_pushes().any(|other| other == push);
        if !is_listed {
            self.setbacks.retain(|setback| setback.push != *push);
        }
    }

    /// Updates the setbacks after a success. Call it before the changes are marked as applied.
    pub(super) fn settle_setbacks(&mut self, open: &OpenRun, is_empty: bool, at: i64) {
        let mut groups = self.pushes_in(open);
        let applied: BTreeSet<&Push> = groups.iter().flatten().collect();
        let mut setbacks = std::mem::take(&mut self.setbacks);
        setbacks.retain(|setback| {
            if applied.contains(&setback.push) {
                return !self.is_retry(open, setback);
            }
            let is_same_commit =
                matches!(&setback.push, Push::Commit(sha) if open.commit.as_ref() == Some(sha));
            !(applied.is_empty() && is_same_commit)
        });
        self.setbacks = setbacks;
        if open.has_complete_plan {
            groups.retain(|group| group.iter().any(|push| self.is_changed_by(push)));
        }
        for (index, group) in groups.iter().enumerate() {
            for push in group {
                let later = groups[index + 1..].iter().find(|later| !later.contains(push));
                let Some(later) = later.and_then(|later| later.last()) else { continue };
                let mut setback = self.new_setback(push.clone(), Problem::Superseded, at);
                setback.superseded_by = (!is_empty).then(|| later.clone());
                self.set_back(setback);
            }
        }
    }

    fn number_of(&self, push: &Push) -> Number {
        let change = self.changes.iter().rfind(|change| change.push() == *push);
        change.map_or(Reach::NOTHING.last, |change| change.number)
    }

    /// Whether a run has nothing that came after a setback, other than more of the same push.
    fn is_retry(&self, open: &OpenRun, setback: &Setback) -> bool {
        let tried = setback.unreached.as_deref().and_then(|commit| self.reach_of_commit(commit));
        let last =
            tried.map_or(setback.last, |reach| reach.last).max(self.number_of(&setback.push));
        let mut changes = self.changes.iter().filter(|change| change.impact != Impact::Unaffected);
        // Outputs that have failed with one commit are not proved by an older one.
        let is_of_outputs = self.output_pushes().any(|push| *push == setback.push);
        let has_other_files = changes.any(|change| {
            if change.number > last {
                open.reach.contains(change)
            } else {
                is_of_outputs && change.number > open.reach.last
            }
        });
        let mut outputs = self.outputs.iter().filter(|outputs| outputs.notice <= open.seen);
        let has_later_outputs = outputs.any(|outputs| {
            outputs.notice > setback.seen && !outputs.pushes.contains(&setback.push)
        });
        !has_other_files && !has_later_outputs
    }
}
