//! Judges whether each move of the branch affects the estate.
//!
//! A move is unrelated only if a complete plan covers every earlier move that affects the estate,
//! and the rest of its own push, because any of those could make it use another file. Until then
//! the move is kept with its files.

use super::Ledger;
use super::change::{Change, Impact, Number, Reach, State};
use super::event::Follower;
use super::uses::Configuration;
use crate::branch_log::{BranchLog, Move};
use crate::changed_paths::ChangedPaths;
use crate::hold::{HoldReason, Push};
use crate::used_paths::PlanUsage;
use engine_model::environment::identifiers::RunId;
use std::borrow::Cow;

/// The most unapplied changes that are listed. Older ones are combined.
const MAX_UNAPPLIED_CHANGES: usize = 200;

/// The files of a move that can matter to an estate. `plumb.toml` does if its settings change.
fn files_for<'m>(estate: Follower<'_>, step: &'m Move) -> Cow<'m, ChangedPaths> {
    if step.files.lists(project_settings::FILE) && !step.settings.affects(estate.name) {
        Cow::Owned(step.files.without(&ChangedPaths::from_iter([project_settings::FILE])))
    } else {
        Cow::Borrowed(&step.files)
    }
}

impl Ledger {
    /// How a further change of these files affects an estate with these `paths`.
    pub fn impact(&self, paths: &[String], changed: &ChangedPaths) -> Impact {
        if paths.is_empty() || !self.uses.own_changes(paths, changed).is_empty() {
            Impact::Affected
        } else if changed.is_empty() || self.knows_all_files() {
            Impact::Unaffected
        } else {
            Impact::Unknown
        }
    }

    /// How a move affects the estate, as far as is known now.
    pub fn impact_of(&self, estate: Follower<'_>, step: &Move) -> Impact {
        self.impact(estate.paths, &files_for(estate, step))
    }

    /// Whether the estate is known to use one of these files, other than `plumb.toml`.
    pub fn has_used(&self, changed: &ChangedPaths) -> bool {
        let used = self.uses.own_changes(&[], changed);
        !used.without(&ChangedPaths::from_iter([project_settings::FILE])).is_empty()
    }

    pub(super) fn knows_all_files(&self) -> bool {
        self.uses.covered.is_some_and(|covered| covered >= self.last_affecting())
    }

    /// The number of the last change that may affect the estate.
    pub(super) fn last_affecting(&self) -> Number {
        let last = self.changes.iter().rfind(|change| change.impact != Impact::Unaffected);
        last.map_or(Reach::NOTHING.last, |change| change.number)
    }

    pub(super) fn follow(&mut self, estate: Follower<'_>, log: &BranchLog) {
        let Some(moves) = log.since(self.position.as_deref().unwrap_or(log.start())) else {
            return;
        };
        let is_follower = log.has_follower(estate.name);
        // A ledger that has not followed the log yet does not know its earlier `paths`.
        let is_expected = is_follower && (self.paths.is_empty() || self.paths == estate.paths);
        estate.paths.clone_into(&mut self.paths);
        if self.position.is_none() {
            // An estate that was added needs a first run. Those of a new deployment do not.
            let impact = if is_follower { Impact::Unaffected } else { Impact::Affected };
            self.append(Change { commit: log.start().to_owned(), impact, ..Change::default() });
            self.arrive_at(log.start());
        }
        for push in moves.chunk_by(|previous, next| previous.push == next.push) {
            let is_related =
                push.iter().any(|step| self.impact_of(estate, step) != Impact::Unaffected);
            for step in push {
                let is_expected = is_expected && (!step.is_earlier || !step.pushers.is_empty());
                let change = if is_related { self.change_of(estate, step) } else { None };
                self.owes_run &= !self.abandoned.contains(&step.after);
                self.take(step, change.map(|change| Change { is_expected, ..change }));
                self.arrive_at(&step.after);
                if !self.setbacks.is_empty() {
                    self.rule_out(&Push::Commit(step.after.clone()));
                }
            }
        }
        self.add_pushers(log);
        if self.is_read_only && !estate.is_read_only && !self.unapplied_pushes().is_empty() {
            self.owes_run = true;
            self.place_hold(HoldReason::ReadOnly, None);
        }
        self.is_read_only = estate.is_read_only;
    }

    pub(super) fn add_pushers(&mut self, log: &BranchLog) {
        for change in self.changes.iter_mut().filter(|change| change.push.is_some()) {
            for step in log.moves().iter().filter(|step| step.after == change.commit) {
                if step.is_reset() || !change.is_reset {
                    change.pushers.extend(step.pushers.iter().cloned());
                }
            }
        }
    }

    fn take(&mut self, step: &Move, change: Option<Change>) {
        // The run of a removed commit cannot stand in for the head's.
        let mut live = self.runs.iter().filter(|open| open.applies_branch());
        self.owes_run |=
            live.any(|open| open.commit.as_deref().is_some_and(|commit| step.removes(commit)));
        let is_removed =
            |change: &Change| change.removed_by.is_none() && step.removes(&change.commit);
        let Some(mut change) = change else {
            // The estate's files are as before, so what it has stays on the branch.
            for removed in self.changes.iter_mut().filter(|change| is_removed(change)) {
                removed.commit.clone_from(&step.after);
            }
            return;
        };
        let number = Number(self.last.0 + 1);
        let mut lost = None;
        for removed in self.changes.iter_mut().filter(|change| is_removed(change)) {
            if removed.is_in_place() || (self.applied.is_none() && change.is_confirmed()) {
                lost = Some(removed.commit.clone());
            }
            if removed.outlasts(&step.files) {
                removed.move_to(&step.after);
            } else {
                removed.removed_by = Some(number);
                // An amended or squashed commit may keep any part of it.
                if removed.is_pending() && !removed.files.is_empty() && !step.added.is_empty() {
                    change.inherit(removed);
                }
            }
        }
        self.append(change);
        if let Some(removed) = lost {
            self.place_hold(HoldReason::ForcePushed { removed }, None);
        }
    }

    /// `None` if the move changes nothing that the estate could use.
    fn change_of(&self, estate: Follower<'_>, step: &Move) -> Option<Change> {
        let changed = files_for(estate, step);
        let impact = match self.impact(estate.paths, &changed) {
            Impact::Affected => Impact::Affected,
            _ if changed.is_empty() => return None,
            _ => Impact::Unknown,
        };
        let files = self.uses.own_changes(estate.paths, &changed);
        let mut change = Change {
            commit: step.after.clone(),
            push: Some(step.push.clone()),
            title: step.title.clone(),
            impact,
            other_files: changed.without(&files),
            files,
            added: if estate.has_authors { step.added.clone() } else { Vec::new() },
            pushers: step.pushers.clone(),
            is_reset: step.is_reset(),
            may_rewind: step.removed.is_none(),
            ..Change::default()
        };
        change.shorten();
        Some(change)
    }

    pub(super) fn append(&mut self, change: Change) {
        self.last.0 += 1;
        self.changes.push(Change { number: self.last, ..change });
        let oldest =
            self.changes.iter().rposition(|change| change.state == State::Applied).unwrap_or(0) + 1;
        if self.changes.len() - oldest > MAX_UNAPPLIED_CHANGES {
            let older = self.changes.remove(oldest);
            self.changes[oldest].absorb(older);
        }
    }

    fn arrive_at(&mut self, commit: &str) {
        self.position = Some(commit.to_owned());
        if self.abandoned.extract_if(.., |abandoned| abandoned == commit).count() > 0 {
            self.mark_tried(Reach::until(self.last));
        }
    }

    pub(super) fn mark_tried(&mut self, reach: Reach) {
        for change in self.changes.iter_mut().filter(|change| change.number <= reach.last) {
            if change.state == State::New {
                change.state = State::Tried;
            }
        }
    }

    /// Lists the changes before the oldest one, for a rollback that goes back further.
    pub(super) fn extend_backwards(&mut self, estate: Follower<'_>, moves: &[Move]) {
        let Some((oldest, first)) = self.changes.first().zip(moves.first()) else { return };
        if moves.last().is_none_or(|last| last.after != oldest.commit) {
            return;
        }
        let start = Change { commit: first.before.clone(), ..Change::default() };
        let moves = moves
            .iter()
            .filter(|step| oldest.push.is_none() || step.after != oldest.commit)
            .filter(|step| self.impact_of(estate, step) != Impact::Unaffected);
        let mut earlier = vec![start];
        earlier.extend(moves.filter_map(|step| self.change_of(estate, step)));
        // If the estate has applied no commit here, it may have done so from the CLI.
        let state = if oldest.state == State::Undone { State::Undone } else { State::Applied };
        for (change, distance) in earlier.iter_mut().rev().zip(1..) {
            change.number = Number(oldest.number.0 - distance);
            change.state = state;
            change.was_applied = state == State::Undone;
            change.other_files = ChangedPaths::default();
            change.may_rewind = false;
        }
        self.changes.splice(0..0, earlier);
    }

    pub(super) fn add_configuration(&mut self, run: &RunId, configuration: &Configuration) {
        let Some(open) = self.runs.iter_mut().find(|open| open.run == *run) else { return };
        open.files.add(&configuration.used, &configuration.read);
        self.uses.files.add(&configuration.used, &configuration.read);
        if open.applies_branch() {
            // Only a plan shows whether the estate reads a file that has become another's.
            if !configuration.foreign.is_subset(&self.uses.foreign) {
                self.uses.covered = None;
            }
            self.uses.foreign.clone_from(&configuration.foreign);
        }
        self.judge_again(None);
    }

    pub(super) fn add_plan(&mut self, run: &RunId, usage: &PlanUsage) {
        let Some(open) = self.runs.iter_mut().find(|open| open.run == *run) else { return };
        let read = usage.read.as_ref().unwrap_or(&usage.paths);
        open.files.add(&usage.paths, read);
        self.uses.files.add(&usage.paths, read);
        open.has_plan = true;
        open.supersede_if_overtaken();
        open.has_complete_plan |= usage.is_complete;
        let reach = open.reach;
        let listed = self.changes.len();
        self.judge_again(usage.is_complete.then_some(reach.last));
        if let Some(open) = self.runs.iter_mut().find(|open| open.run == *run) {
            open.has_ruled_out_push |= self.changes.len() < listed;
        }
    }

    /// Judges the changes that no complete plan had covered. One now covers those up to `planned`.
    fn judge_again(&mut self, planned: Option<Number>) {
        let judged = self.uses.covered;
        self.uses.covered = judged.max(planned);
        let force_pushes: Vec<Number> =
            self.changes.iter().filter_map(|change| change.removed_by).collect();
        let unplanned = self
            .changes
            .iter()
            .filter(|change| Some(change.number) > self.uses.covered)
            .find(|change| change.impact == Impact::Affected)
            .map(|change| change.push.clone());
        let mut knows_all_files = self.uses.covered.is_some();
        let mut unrelated = Vec::new();
        self.changes.retain_mut(|change| {
            if Some(change.number) <= judged || change.state == State::Applied {
                return true;
            }
            let mut changed = std::mem::take(&mut change.other_files);
            changed.add(&change.files);
            let used = self.uses.own_changes(&self.paths, &changed);
            // A directory in a shortened list shows only that a used file may have changed.
            let is_vague = change.is_shortened && change.files.is_empty() && !used.is_empty();
            change.files = if change.is_shortened { change.files.within(&used) } else { used };
            if !change.files.is_empty() {
                change.impact = Impact::Affected;
            } else if !changed.is_empty() && !self.paths.is_empty() {
                let is_covered = Some(change.number) <= self.uses.covered;
                let is_push_known = is_covered || unplanned.as_ref() != Some(&change.push);
                if knows_all_files && is_push_known && !is_vague {
                    change.impact = Impact::Unaffected;
                    unrelated.push(change.push());
                    return force_pushes.contains(&change.number);
                }
                change.impact = Impact::Unknown;
            }
            if Some(change.number) > self.uses.covered {
                change.other_files = changed.without(&change.files);
                knows_all_files &= change.impact == Impact::Unaffected;
            }
            true
        });
        for push in &unrelated {
            self.rule_out(push);
        }
    }
}
