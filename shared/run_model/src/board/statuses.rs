//! The statuses of estates, runs and commits, with titles, waits and holds.

use super::estate_set::{EstateIndex, EstateSet};
use super::facts::{Board, Phase, Push, Run};
use super::holds::Rules;
use super::order::Order;
use super::terms::{
    BranchName, Cause, Kind, Outcome, PlanResult, Reason, Reasons, ReleaseRequest, Shown, Tick,
    ValueChanges,
};
use crate::reference::EstateReference;
use engine_model::environment::identifiers::RunId;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// Answers questions about one state of the board. Make it once for many questions.
pub struct View<'b> {
    pub(super) board: &'b Board,
    pub(super) rules: Rules<'b>,
    pushes: BTreeMap<Tick, (&'b BranchName, &'b Push)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunStatus {
    /// It waits for another estate, or for an apply of its own estate.
    Queued,
    Planning,
    WaitingForApproval,
    OnHold,
    Paused,
    Applying,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EstateStatus {
    Running(RunStatus),
    /// Its target has had an attempt, and is not applied.
    NeedsRetry,
    RolledBack,
    /// It was destroyed, or runs with `-var` or an upload.
    Apart(Kind),
    NotSubmitted,
    UpToDate,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommitStatus {
    Pending,
    Green,
    Red,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change<'b> {
    Push(PushView<'b>),
    /// A release to the estate itself.
    Release(ReleaseView<'b>),
    /// A rollback, or the changed outputs of a run.
    Run(&'b RunId),
    Settings,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PushView<'b> {
    pub at: Tick,
    pub branch: &'b BranchName,
    pub before: Option<&'b str>,
    pub commit: &'b str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReleaseView<'b> {
    pub request: &'b ReleaseRequest,
    pub values: &'b ValueChanges,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold<'b> {
    pub reason: Reason,
    /// The estates that cause it, for a reason that has any.
    pub estates: Vec<&'b EstateReference>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EstateView<'b> {
    pub status: EstateStatus,
    /// It has all of this commit,
    pub applied: Option<&'b str>,
    /// and perhaps parts of those up to this one.
    pub reached: Option<&'b str>,
    /// The commit that a retry should plan.
    pub target: Option<String>,
    pub last_run: Option<&'b (RunId, Outcome)>,
    pub runs: Vec<&'b RunId>,
    /// The estates that it depends on directly.
    pub upstream: Vec<&'b EstateReference>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunView<'b> {
    pub status: RunStatus,
    pub kind: Kind,
    pub cause: &'b Cause,
    pub commit: Option<&'b str>,
    /// The pushes that it undoes. If there are any, they name the run.
    pub undoes: Vec<PushView<'b>>,
    /// The earlier values that it restores.
    pub restores: ValueChanges,
    /// The changes that it carries, oldest first.
    pub applies: Vec<Change<'b>>,
    /// The runs whose outputs it follows. Their authors are its authors too.
    pub follows: BTreeSet<&'b RunId>,
    pub waiting_for: Vec<&'b EstateReference>,
    pub holds: Vec<Hold<'b>>,
    /// Whether it has made a plan of its configuration that has not failed.
    pub has_plan: bool,
    /// Whether its plan, if that has changes, lacks an approval that it needs.
    pub needs_person: bool,
    /// The news to note if a person approves. `None` unless there is a plan with changes.
    pub approval: Option<Shown>,
    /// The same for an override, which also lifts the waits.
    pub overriding: Option<Shown>,
}

impl<'b> View<'b> {
    pub fn new(board: &'b Board) -> View<'b> {
        let mut pushes = BTreeMap::new();
        for (name, branch) in &board.branches {
            pushes.extend(branch.pushes.iter().map(|push| (push.at, (name, push))));
        }
        View { board, rules: Rules::new(board, Cow::Owned(Order::new(board))), pushes }
    }

    pub fn estates(&self) -> impl Iterator<Item = &'b EstateReference> + use<'b> {
        self.board.estates.keys()
    }

    pub fn estate(&self, name: &EstateReference) -> Option<EstateView<'b>> {
        let (index, _, estate) = self.board.estates.get_full(name)?;
        let inputs = self.rules.waits.order[index].inputs.iter().copied().collect();
        Some(EstateView {
            status: self.estate_status(index),
            applied: estate.contents.applied.commit.as_deref(),
            reached: estate.contents.reached.commit.as_deref(),
            target: self.board.target(index).commit,
            last_run: estate.last_run.as_ref(),
            runs: estate.runs.iter().map(|run| &run.id).collect(),
            upstream: self.names(&inputs),
        })
    }

    /// `None` if the run is not open.
    pub fn run(&self, name: &EstateReference, id: &RunId) -> Option<RunView<'b>> {
        let at = self.board.find_run(name, id)?;
        let index = at.estate;
        let estate = &self.board.estates[index];
        let run = &estate.runs[at.run];
        let changes = self.board.carried_by(index, run);
        let undone = self.board.undone(index, run);
        let mut awaited = EstateSet::default();
        let mut reasons = Reasons::new();
        if !run.is_applying() {
            awaited = self.rules.waits.awaited(index, run, &run.lifted);
            reasons = self.rules.reasons(index, run, &awaited);
        }
        let holds = reasons
            .iter()
            .map(|(reason, extent)| Hold { reason: *reason, estates: self.names(&extent.estates) })
            .collect();
        reasons.remove(&Reason::SkipsStages);
        let without_waits = self.rules.reasons(index, run, &EstateSet::default());
        let mut restores = ValueChanges::new();
        if run.kind == Kind::Full {
            restores.extend(estate.unapplied_rollbacks().flat_map(|back| back.values.clone()));
        }
        let follows =
            estate.follows.iter().filter(|(change, _)| !estate.follows_own_release(**change));
        Some(RunView {
            status: self.run_status(index, run),
            kind: run.kind,
            cause: &run.cause,
            commit: run.position.commit.as_deref(),
            restores,
            undoes: undone.into_iter().filter_map(|push| self.push(push)).collect(),
            applies: changes.iter().map(|change| self.change(index, *change)).collect(),
            follows: follows.flat_map(|(_, followed)| &followed.run).collect(),
            has_plan: run
                .plan
                .as_ref()
                .is_some_and(|plan| plan.result != PlanResult::Failed && !plan.is_not_enabled),
            waiting_for: self.names(&awaited),
            holds,
            needs_person: !run.is_applying() && self.rules.needs_person(index, run, &awaited),
            approval: self.shown(run, reasons, EstateSet::default()),
            overriding: self.shown(run, without_waits, awaited),
        })
    }

    /// The pushes that may concern an estate, and that a plan could show to concern it or not.
    pub fn possible_concerns(&self, name: &EstateReference) -> Vec<PushView<'b>> {
        let Some(index) = self.board.estates.get_index_of(name) else { return Vec::new() };
        let pushes = self.board.between(index, Tick::default(), self.board.clock);
        let possible = pushes.filter(|push| !push.known.contains(index));
        possible.filter_map(|push| self.push(push.at)).collect()
    }

    /// The statuses of each branch's recent pushes and of older open ones, oldest first.
    pub fn commits(&self) -> Vec<(PushView<'b>, CommitStatus)> {
        let waits = &self.rules.waits;
        let mut stuck = EstateSet::default();
        let mut refused = BTreeSet::new();
        for (index, estate) in self.board.estates.values().enumerate() {
            if matches!(
                self.estate_status(index),
                EstateStatus::NeedsRetry | EstateStatus::RolledBack
            ) {
                stuck.insert(index);
            }
            for (key, mark) in &estate.marks {
                if mark.is_newest && !waits.lacking(&[key.change]).contains(index) {
                    refused.insert(key.change);
                }
            }
        }
        let mut statuses = Vec::new();
        for branch in self.board.branches.values() {
            let old_count = branch.pushes.len().saturating_sub(self.board.history);
            for (position, push) in branch.pushes.iter().enumerate() {
                let lacking = waits.lacking(&[push.at]);
                let status = if lacking.intersects(&stuck) || refused.contains(&push.at) {
                    CommitStatus::Red
                } else if lacking.is_empty() {
                    CommitStatus::Green
                } else {
                    CommitStatus::Pending
                };
                if position >= old_count || !lacking.is_empty() {
                    statuses.extend(self.push(push.at).map(|push| (push, status)));
                }
            }
        }
        statuses
    }

    pub(super) fn estate_status(&self, index: EstateIndex) -> EstateStatus {
        let board = self.board;
        let estate = &board.estates[index];
        if let Some(run) = estate.runs.iter().find(|run| run.is_applying()).or(estate.runs.first())
        {
            return EstateStatus::Running(self.run_status(index, run));
        }
        let target = board.target(index);
        let apart = estate.contents.apart;
        let is_beyond = board.has_between(index, target.reach, estate.contents.reached.reach);
        let lacks_head = board.is_behind(index, board.clock);
        if target.commit.is_some()
            && (board.is_behind(index, target.push) || (is_beyond && apart.is_none()))
        {
            EstateStatus::NeedsRetry
        } else if lacks_head && estate.settings.has_webhooks {
            EstateStatus::RolledBack
        } else if let Some(kind) = apart {
            EstateStatus::Apart(kind)
        } else if lacks_head {
            EstateStatus::NotSubmitted
        } else {
            EstateStatus::UpToDate
        }
    }

    fn run_status(&self, index: EstateIndex, run: &Run) -> RunStatus {
        if run.is_applying() {
            return RunStatus::Applying;
        }
        let awaited = self.rules.waits.awaited(index, run, &run.lifted);
        let has_changes = run.plan.as_ref().is_some_and(|plan| plan.result == PlanResult::Changes);
        if !awaited.is_empty() {
            RunStatus::Queued
        } else if run.phase == Phase::Planning {
            RunStatus::Planning
        } else if run.is_early || !has_changes {
            RunStatus::Queued
        } else if self.rules.needs_person(index, run, &awaited) {
            let reasons = self.rules.reasons(index, run, &awaited);
            let is_held = reasons.keys().any(|reason| *reason != Reason::OwnApproval);
            if is_held { RunStatus::OnHold } else { RunStatus::WaitingForApproval }
        } else if self.board.estates[index].settings.is_paused {
            RunStatus::Paused
        } else {
            RunStatus::Queued
        }
    }

    fn shown(&self, run: &Run, reasons: Reasons, lifted: EstateSet) -> Option<Shown> {
        let plan = run.plan.as_ref()?;
        (plan.result == PlanResult::Changes && !run.is_applying()).then(|| Shown {
            digest: plan.digest.clone(),
            at: self.board.clock,
            reasons: reasons.into_iter().collect(),
            lifted,
        })
    }

    pub(super) fn change(&self, index: EstateIndex, change: Tick) -> Change<'b> {
        if let Some(push) = self.push(change) {
            return Change::Push(push);
        }
        let estate = &self.board.estates[index];
        if let Some(release) = estate.unapplied_releases().find(|release| release.at == change)
            && let Some(request) = &release.request
        {
            return Change::Release(ReleaseView { request, values: &release.values });
        }
        let followed = estate.follows.get(&change);
        followed.and_then(|followed| followed.run.as_ref()).map_or(Change::Settings, Change::Run)
    }

    pub(super) fn push(&self, at: Tick) -> Option<PushView<'b>> {
        let (branch, push) = self.pushes.get(&at)?;
        Some(PushView { at, branch, before: push.before.as_deref(), commit: &push.commit })
    }

    pub(super) fn names(&self, estates: &EstateSet) -> Vec<&'b EstateReference> {
        let found = estates.iter().filter_map(|index| self.board.estates.get_index(index));
        found.map(|(name, _)| name).collect()
    }
}
