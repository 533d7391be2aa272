//! Facts of the board that the functions need besides the statuses.

use super::facts::{Board, Position, Push};
use super::jobs::Job;
use super::news::EstateSettings;
use super::statuses::{Change, EstateStatus, RunStatus, View};
use super::terms::{BranchName, Cause, Kind, Outcome, Reason, Setback, Tick};
use crate::reference::EstateReference;
use crate::used_outputs::UsedOutputs;
use engine_model::environment::identifiers::RunId;
use std::collections::{BTreeMap, BTreeSet};

/// How far an estate has come with a push.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    Applied,
    Running(RunStatus),
    NotSubmitted,
    /// The estate lacks the push, and needs a retry.
    Stuck,
    RolledBack,
    /// The push's own run has failed or was declined, and the estate has gone on to a later one.
    Refused,
}

/// A setback that holds an estate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetbackCause<'b> {
    pub setback: Setback,
    pub change: Change<'b>,
    /// Where it has happened.
    pub estate: &'b EstateReference,
}

impl Board {
    /// The settings of the estates that are in the order.
    pub fn settings(&self) -> impl Iterator<Item = (&EstateReference, &EstateSettings)> {
        let present = self.estates.iter().filter(|(_, estate)| !estate.is_removed);
        present.map(|(name, estate)| (name, &estate.settings))
    }

    /// `None` if the estate is outside the order.
    pub fn settings_of(&self, name: &EstateReference) -> Option<&EstateSettings> {
        self.estates.get(name).filter(|estate| !estate.is_removed).map(|estate| &estate.settings)
    }

    /// Whether any estate in the order follows a branch.
    pub fn has_branch(&self, branch: &BranchName) -> bool {
        self.branches.contains_key(branch)
    }

    /// The last commits of a branch's pushes, oldest first.
    pub fn heads(&self, branch: &BranchName) -> impl DoubleEndedIterator<Item = &str> {
        let pushes = self.branches.get(branch).into_iter().flat_map(|branch| &branch.pushes);
        pushes.map(|push| push.commit.as_str())
    }

    /// The last push of an estate's branch that ends with a commit.
    pub fn push_of(&self, name: &EstateReference, commit: &str) -> Option<Tick> {
        let pushes = self.pushes(self.estates.get_index_of(name)?);
        pushes.iter().rfind(|push| push.commit == commit).map(|push| push.at)
    }

    /// The last push up to `until` that may concern an estate.
    pub fn last_concern(&self, name: &EstateReference, until: Tick) -> Tick {
        let index = self.estates.get_index_of(name);
        let last = index.and_then(|index| self.between(index, Tick::default(), until).next_back());
        last.map(|push| push.at).unwrap_or_default()
    }

    /// The last push that an estate has applied in full.
    pub fn applied_push(&self, name: &EstateReference) -> Tick {
        self.estates.get(name).map(|estate| estate.contents.applied.push).unwrap_or_default()
    }

    /// The last push of which an estate may have a part.
    pub fn reached_push(&self, name: &EstateReference) -> Tick {
        self.estates.get(name).map(|estate| estate.contents.reached.reach).unwrap_or_default()
    }

    /// The last push that an open run's commit has in full.
    pub fn planned_push(&self, name: &EstateReference, run: &RunId) -> Option<Tick> {
        let at = self.find_run(name, run)?;
        Some(self.estates[at.estate].runs[at.run].position.push)
    }

    pub fn cause_of(&self, name: &EstateReference, run: &RunId) -> Option<&Cause> {
        let at = self.find_run(name, run)?;
        Some(&self.estates[at.estate].runs[at.run].cause)
    }

    /// The commit to which an estate is rolled back, even if that rollback is unfinished.
    pub fn rollback_target(&self, name: &EstateReference) -> Option<&str> {
        let pin = self.estates.get(name)?.pin.as_ref()?;
        if self.rolled_back(name).is_empty() { None } else { pin.commit.as_deref() }
    }

    /// The commit of a rollback that an estate has yet to apply in full.
    pub fn unfinished_rollback(&self, name: &EstateReference) -> Option<&str> {
        if self.estates.get(name)?.lacks_rollback() { self.rollback_target(name) } else { None }
    }

    /// The last commits of the pushes after an estate's target that a rollback is to undo, or has.
    pub fn rolled_back(&self, name: &EstateReference) -> Vec<&str> {
        let Some((index, _, estate)) = self.estates.get_full(name) else { return Vec::new() };
        let after = estate.pin.as_ref().unwrap_or(&estate.contents.applied).push;
        let later = self.between(index, after, self.clock);
        let undone = later.filter(|push| estate.has_mark(push.at, Setback::RolledBack));
        undone.map(|push| push.commit.as_str()).collect()
    }

    /// Whether reverting an estate's unapplied pushes starts a run. If they were not known to
    /// concern it, their revert is not either, and leaves a rollback in place.
    pub fn follows_revert(&self, name: &EstateReference) -> bool {
        let Some((index, _, estate)) = self.estates.get_full(name) else { return false };
        let is_known = |push: &Push| push.known.contains(index);
        let ends = |pin: &Position| self.between(index, pin.push, self.clock).any(is_known);
        estate.settings.has_webhooks && estate.pin.as_ref().is_none_or(ends)
    }

    /// Whether a person has declined the last push up to a commit that concerns an estate.
    pub fn was_declined(&self, name: &EstateReference, commit: &str) -> bool {
        let push = self.last_concern(name, self.push_of(name, commit).unwrap_or_default());
        self.estates.get(name).is_some_and(|estate| estate.has_mark(push, Setback::Declined))
    }

    pub fn is_destroyed(&self, name: &EstateReference) -> bool {
        self.estates.get(name).is_some_and(|estate| estate.contents.is_destroyed)
    }

    /// Each estate with its `depends_on`, and with the estates that it reads.
    pub fn dependencies(
        &self,
    ) -> impl Iterator<Item = (&EstateReference, &BTreeSet<EstateReference>, &BTreeSet<EstateReference>)>
    {
        self.estates.iter().map(|(name, estate)| (name, &estate.declared, &estate.reads))
    }

    /// The outputs of other estates that an estate uses.
    pub fn used_outputs(&self, name: &EstateReference) -> Option<&UsedOutputs> {
        self.estates.get(name).map(|estate| &estate.used_outputs)
    }

    pub fn open_runs(&self) -> impl Iterator<Item = (&EstateReference, &RunId)> {
        let estates = self.estates.iter();
        estates.flat_map(|(name, estate)| estate.runs.iter().map(move |run| (name, &run.id)))
    }

    /// Whether a run is open, or has yet to be reported.
    pub fn has_run(&self, name: &EstateReference, run: &RunId) -> bool {
        self.find_run(name, run).is_some() || self.reports.contains_key(run)
    }

    /// How a run has ended, until its report is queued.
    pub fn unreported_outcome(&self, run: &RunId) -> Option<Outcome> {
        self.reports.get(run).map(|report| report.outcome)
    }

    /// Whether an open run is planning or applying.
    pub fn has_job(&self, name: &EstateReference, run: &RunId) -> bool {
        self.find_run(name, run)
            .is_some_and(|at| self.estates[at.estate].runs[at.run].job().is_some())
    }

    pub fn job_of(&self, execution: &str) -> Option<Job> {
        self.jobs().into_iter().find(|job| job.execution == execution)
    }
}

impl<'b> View<'b> {
    pub fn board(&self) -> &'b Board {
        self.board
    }

    /// The changes that a run of an estate's head would carry, oldest first.
    pub fn lacked(&self, name: &EstateReference) -> Vec<Change<'b>> {
        let Some(index) = self.board.estates.get_index_of(name) else { return Vec::new() };
        let changes = self.board.carried(index, self.board.clock);
        changes.into_iter().map(|change| self.change(index, change)).collect()
    }

    /// Whether a push may concern an estate's own files, and not only the outputs that it reads.
    pub fn concerns(&self, name: &EstateReference, push: Tick) -> bool {
        push != Tick::default() && self.board.last_concern(name, push) == push
    }

    /// Whether a push is known to have changed an estate's files.
    pub fn has_changed(&self, name: &EstateReference, push: Tick) -> bool {
        let Some(index) = self.board.estates.get_index_of(name) else { return false };
        let pushes = self.board.pushes(index);
        // The head at which it has joined stands for all earlier pushes, whatever it changes.
        push != self.board.estates[index].joined
            && pushes
                .binary_search_by_key(&push, |push| push.at)
                .is_ok_and(|position| pushes[position].known.contains(index))
    }

    /// The setbacks that hold an open run, or without one a run of the estate's head.
    pub fn setbacks(&self, name: &EstateReference, run: Option<&RunId>) -> Vec<SetbackCause<'b>> {
        let Some(index) = self.board.estates.get_index_of(name) else { return Vec::new() };
        let at = run.and_then(|run| self.board.find_run(name, run));
        let run = at.map(|at| &self.board.estates[index].runs[at.run]);
        let changes = match run {
            Some(run) => self.board.carried_by(index, run),
            None => self.board.carried(index, self.board.clock),
        };
        let undone = run.map(|run| self.board.wholly_undone(index, run)).unwrap_or_default();
        let mut causes = Vec::new();
        for change in changes {
            for (reason, extent) in self.rules.setbacks(index, &[change], &undone) {
                let Reason::Setback(setback) = reason else { continue };
                for estate in self.names(&extent.estates) {
                    let change = self.change(index, change);
                    causes.push(SetbackCause { setback, change, estate });
                }
            }
        }
        causes
    }

    /// The reasons other than setbacks that would hold any full run of an estate's head.
    pub fn lasting_reasons(&self, name: &EstateReference) -> Vec<Reason> {
        let Some((index, _, estate)) = self.board.estates.get_full(name) else { return Vec::new() };
        // Without a branch, only another upload can follow an upload.
        let has_branch = estate.settings.branch.is_some();
        let apart = estate.contents.apart.filter(|kind| has_branch || *kind != Kind::Upload);
        let mut reasons = Vec::from_iter(apart.map(Reason::UndoesRun));
        let changes = self.board.carried(index, self.board.clock);
        if changes.first().is_some_and(|oldest| *oldest <= estate.held_until) {
            reasons.push(Reason::OpenChange);
        }
        if estate.has_dropped_rollback
            || self.board.dropped_rollback(index, self.board.clock).is_some()
        {
            reasons.push(Reason::DropsRollback);
        }
        if estate.is_restored {
            reasons.push(Reason::Restored);
        }
        reasons
    }

    /// Whether an estate has no run, and is not due one.
    pub fn is_idle(&self, name: &EstateReference) -> bool {
        self.board.estates.get(name).is_none_or(|estate| estate.is_idle())
    }

    pub fn is_downstream(&self, name: &EstateReference, upstream: &EstateReference) -> bool {
        let estates = &self.board.estates;
        let indexes = estates.get_index_of(name).zip(estates.get_index_of(upstream));
        indexes.is_some_and(|(index, of)| self.rules.waits.order[of].downstream.contains(index))
    }

    /// Whether an estate may have applied, or is to apply, a push that another's open run lacks.
    pub fn is_beyond(&self, name: &EstateReference, other: &EstateReference, run: &RunId) -> bool {
        let Some((index, _, estate)) = self.board.estates.get_full(name) else { return false };
        let push = self.board.planned_push(other, run).unwrap_or_default();
        let newest = estate.contents.reached.reach.max(self.board.target(index).reach);
        self.board.has_between(index, push, newest)
    }

    /// The estates that a push of a commit concerns, or whose inputs it has changed and that
    /// still lack it. `None` if the board does not have that push.
    pub fn progress(
        &self,
        branch: &BranchName,
        commit: &str,
    ) -> Option<BTreeMap<&'b EstateReference, Progress>> {
        // A force push can make a commit the head a second time.
        let all = &self.board.branches.get(branch)?.pushes;
        let pushes = Vec::from_iter(all.iter().filter(|push| push.commit == commit));
        let last = pushes.last()?;
        let mut later = all.iter().filter(|push| push.at > last.at);
        if later.any(|push| push.kept.is_some_and(|kept| kept < last.at)) {
            // No estate lacks a push that was removed, even if the branch has its commit again.
            return None;
        }
        let ticks: Vec<Tick> = pushes.iter().map(|push| push.at).collect();
        let lacking = self.rules.waits.lacking(&ticks);
        if last.before.is_none() && last.known.is_empty() && lacking.is_empty() {
            // The board began to follow the branch here, and only assumes that it was applied.
            return None;
        }
        let mut progress = BTreeMap::new();
        for (index, (name, estate)) in self.board.estates.iter().enumerate() {
            let push = pushes.iter().rfind(|push| push.concerned.contains(index)).unwrap_or(last);
            let mut marks = estate.marks.iter().filter(|(key, _)| ticks.contains(&key.change));
            // A force push may return to a commit inside an earlier push, which has its changes.
            let lacks_earlier = last.kept.is_some()
                && self.board.has_between(index, estate.contents.applied.push, last.at);
            if lacking.contains(index) || lacks_earlier {
                progress.insert(name, lacking_progress(self.estate_status(index)));
            } else if marks.any(|(_, mark)| mark.is_newest) {
                progress.insert(name, Progress::Refused);
            } else if push.concerned.contains(index) && estate.contents.applied.commit.is_some() {
                progress.insert(name, Progress::Applied);
            }
        }
        Some(progress)
    }
}

fn lacking_progress(status: EstateStatus) -> Progress {
    match status {
        EstateStatus::Running(status) => Progress::Running(status),
        EstateStatus::NeedsRetry => Progress::Stuck,
        EstateStatus::RolledBack => Progress::RolledBack,
        EstateStatus::Apart(_) | EstateStatus::NotSubmitted | EstateStatus::UpToDate => {
            Progress::NotSubmitted
        }
    }
}
