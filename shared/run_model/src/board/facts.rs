//! The facts that the board stores. These types are its [stored form](super::stored).
//!
//! A *change* is a push, a release, a rollback, new settings of an estate, or a run that has
//! changed outputs without bringing any of those. It is named by the [`Tick`] at which it happened.

use super::estate_set::{EstateIndex, EstateSet};
use super::news::{EstateSettings, Head};
use super::stored::{Format, pairs};
use super::terms::{
    BranchName, Cause, Extent, Kind, Outcome, Plan, PlanDigest, Reasons, ReleaseRequest, Setback,
    Tick, ValueChanges, Values,
};
use crate::reference::EstateReference;
use crate::used_outputs::UsedOutputs;
use engine_model::environment::identifiers::RunId;
use indexmap::IndexMap;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const DEFAULT_HISTORY: usize = 100;
/// For how many seconds a repeated request is recognized.
const REQUEST_MEMORY: i64 = 60 * 60;

/// The one record that orders a deployment's runs. The default has no estates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Board {
    format: Format,
    pub(super) clock: Tick,
    /// So many of each branch's newest pushes are always kept.
    pub(super) history: usize,
    pub(super) settings_version: u64,
    /// When the removal of an estate last changed the position of another.
    pub(super) renumbered: Tick,
    #[serde(with = "pairs")]
    pub(super) branches: BTreeMap<BranchName, Branch>,
    #[serde(with = "pairs")]
    pub(super) estates: IndexMap<EstateReference, Estate>,
    /// The first run of each recent request, with the request's time.
    pub(super) requests: BTreeMap<RunId, i64>,
    /// Requests from before this time are forgotten, and therefore ignored.
    pub(super) requests_since: i64,
    pub(super) reports: BTreeMap<RunId, Report>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Branch {
    /// The number of its pushes, including forgotten ones.
    pub(super) count: u64,
    /// The version of the settings under which the head's `depends_on` was read.
    pub(super) declared_under: Option<u64>,
    /// Oldest first.
    pub(super) pushes: Vec<Push>,
    /// Whether its head is the last that a release without logs has planned. The next push may then
    /// be from before the upgrade, so it needs a person.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_guessed: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Push {
    pub(super) at: Tick,
    pub(super) before: Option<String>,
    pub(super) commit: String,
    /// The estates that it may concern.
    pub(super) concerned: EstateSet,
    /// Those of them that it is known to concern.
    pub(super) known: EstateSet,
    /// For a force push, the last push that it has left on the branch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) kept: Option<Tick>,
}

/// A commit's place among the pushes of its branch. The default is before all of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Position {
    pub(super) commit: Option<String>,
    /// It has all of this push.
    pub(super) push: Tick,
    /// It may have parts of those up to this one. The two differ for a commit in the middle of a
    /// push, and for an unknown one.
    pub(super) reach: Tick,
}

/// The source of an estate's objects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Contents {
    /// The estate has all of this commit,
    pub(super) applied: Position,
    /// and perhaps parts of those up to this one,
    pub(super) reached: Position,
    /// unless a destroy, a run with `-var` or an upload has changed it since.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) apart: Option<Kind>,
    /// Whether a destroy has succeeded, so that the estate reads nothing.
    pub(super) is_destroyed: bool,
    /// The estate has all releases up to this one,
    #[serde(default, skip_serializing_if = "Tick::is_zero")]
    pub(super) applied_release: Tick,
    /// and perhaps parts of those up to this one.
    #[serde(default, skip_serializing_if = "Tick::is_zero")]
    pub(super) reached_release: Tick,
}

/// A change of an estate's values.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Release {
    pub(super) at: Tick,
    /// The branch's last push at that time. The values belong to no earlier one.
    #[serde(default, skip_serializing_if = "Tick::is_zero")]
    pub(super) head: Tick,
    /// `None` if it is a rollback, which restores earlier values.
    pub(super) request: Option<ReleaseRequest>,
    pub(super) values: ValueChanges,
}

/// The values with which an estate has applied a push.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct AppliedValues {
    /// The last release that they include.
    pub(super) release: Tick,
    pub(super) values: Values,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Estate {
    pub(super) settings: EstateSettings,
    /// Whether the settings no longer have it. It stays until its apply has ended.
    pub(super) is_removed: bool,
    /// Its `depends_on`.
    pub(super) declared: BTreeSet<EstateReference>,
    /// The estates that its plans have read, or that it has declared, since its last success.
    pub(super) reads: BTreeSet<EstateReference>,
    pub(super) used_outputs: UsedOutputs,
    pub(super) contents: Contents,
    /// The commit of a rollback. Without webhooks, the last submitted commit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) pin: Option<Position>,
    /// Oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) releases: Vec<Release>,
    /// The values that a rollback to each push restores. A push without an entry has those before
    /// it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) values_by_push: BTreeMap<Tick, AppliedValues>,
    /// Its values from before this push are forgotten.
    #[serde(default, skip_serializing_if = "Tick::is_zero")]
    pub(super) values_since: Tick,
    /// The head when it joined its branch. It is not known which earlier pushes concern it.
    #[serde(default, skip_serializing_if = "Tick::is_zero")]
    pub(super) joined: Tick,
    /// The request that set the pin, until any estate has applied a part of that rollback.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) rollback: Option<Tick>,
    /// The changes that it has to apply, apart from the pushes that concern its own files.
    pub(super) follows: BTreeMap<Tick, Followed>,
    #[serde(with = "pairs")]
    pub(super) marks: BTreeMap<MarkKey, Mark>,
    /// When its target last changed. That also names the target.
    pub(super) target_since: Tick,
    /// Set while the target is owed an attempt.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) due: Option<Cause>,
    /// The last target whose plan was stale.
    pub(super) stale_target: Tick,
    /// Changes up to this one need a person.
    pub(super) held_until: Tick,
    /// Whether its next plan with changes needs a person.
    pub(super) is_restored: bool,
    /// Whether a run without changes has taken the place of a rollback, so that no person has seen
    /// that yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_dropped_rollback: bool,
    /// Whether its releases need a person, because it has been rolled back.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_after_rollback: bool,
    /// When it or its inputs last changed. Plans that began earlier are void.
    pub(super) touched: Tick,
    pub(super) runs: Vec<Run>,
    /// The last full run that has ended without being superseded.
    pub(super) last_run: Option<(RunId, Outcome)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Followed {
    pub(super) since: Tick,
    /// The upstream run that has brought the change, or the estate's own rollback or release.
    /// `None` for new settings.
    pub(super) run: Option<RunId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct MarkKey {
    pub(super) change: Tick,
    pub(super) setback: Setback,
    /// For a rollback, the request or run that can still take the mark back.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) source: Option<Tick>,
}

/// A setback of a change in an estate. Repeated setbacks of one kind share a mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Mark {
    pub(super) at: Tick,
    /// A success for this very target takes the mark back.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) target: Option<Tick>,
    /// Whether the change was the newest of its run, and no run of its commit has succeeded since.
    pub(super) is_newest: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Run {
    pub(super) id: RunId,
    pub(super) number: Tick,
    pub(super) cause: Cause,
    pub(super) kind: Kind,
    pub(super) position: Position,
    /// Whether it applies no resource of its commit, as a refresh or a destroy does.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_in_place: bool,
    pub(super) phase: Phase,
    /// The execution that has its job. During a decision, one that is ready for the next job.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) execution: Option<String>,
    /// The job that makes, or has made, its latest plan.
    pub(super) plan_job: Tick,
    /// Whether it was waiting when that job began.
    pub(super) is_early: bool,
    pub(super) plan: Option<Plan>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) approval: Option<Approval>,
    /// Approvals of what was shown earlier no longer count.
    pub(super) approvals_since: Tick,
    /// The estates that it does not wait for, as to the changes up to `newest`.
    pub(super) lifted: Extent,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Phase {
    Waiting,
    Planning,
    Applying(Box<Admission>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Admission {
    pub(super) job: Tick,
    /// The target that the run is an attempt at, if any.
    pub(super) target: Option<Tick>,
    /// The estate returns to this if the apply never begins.
    pub(super) before: Contents,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Approval {
    pub(super) digest: PlanDigest,
    #[serde(with = "pairs")]
    pub(super) reasons: Reasons,
}

/// An ended run whose report is not queued yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Report {
    pub(super) estate: EstateReference,
    pub(super) job: Tick,
    pub(super) execution: String,
    pub(super) commit: Option<String>,
    pub(super) outcome: Outcome,
}

impl Default for Board {
    fn default() -> Board {
        Board::with_history(DEFAULT_HISTORY)
    }
}

impl Board {
    /// An empty board that always keeps so many pushes of each branch, and at least one.
    pub fn with_history(pushes: usize) -> Board {
        Board {
            format: Format,
            clock: Tick::default(),
            history: pushes.max(1),
            settings_version: 0,
            renumbered: Tick::default(),
            branches: BTreeMap::new(),
            estates: IndexMap::new(),
            requests: BTreeMap::new(),
            requests_since: 0,
            reports: BTreeMap::new(),
        }
    }

    pub fn clock(&self) -> Tick {
        self.clock
    }

    pub fn settings_version(&self) -> u64 {
        self.settings_version
    }

    pub fn head(&self, branch: &BranchName) -> Option<Head> {
        let branch = self.branches.get(branch)?;
        Some(Head { commit: branch.pushes.last()?.commit.clone(), count: branch.count })
    }

    pub(super) fn tick(&mut self) -> Tick {
        self.clock = Tick(self.clock.0.saturating_add(1));
        self.clock
    }

    /// Returns whether the request with this ID and time is new.
    pub(super) fn remember_request(&mut self, id: &RunId, at: i64) -> bool {
        if at < self.requests_since || self.requests.contains_key(id) {
            return false;
        }
        self.requests.insert(id.clone(), at);
        self.requests_since = self.requests_since.max(at.saturating_sub(REQUEST_MEMORY));
        true
    }

    pub(super) fn find_run(&self, name: &EstateReference, id: &RunId) -> Option<RunIndex> {
        let (estate, _, facts) = self.estates.get_full(name)?;
        Some(RunIndex { estate, run: facts.runs.iter().position(|run| run.id == *id)? })
    }

    /// All pushes of an estate's branch.
    pub(super) fn pushes(&self, estate: EstateIndex) -> &[Push] {
        let name = self.estates[estate].settings.branch.as_ref();
        name.and_then(|name| self.branches.get(name)).map_or(&[], |branch| &branch.pushes)
    }

    pub(super) fn pushes_mut(&mut self, estate: EstateIndex) -> &mut [Push] {
        let name = self.estates[estate].settings.branch.as_ref();
        match name.and_then(|name| self.branches.get_mut(name)) {
            Some(branch) => &mut branch.pushes,
            None => &mut [],
        }
    }

    /// The pushes after `old` and up to `new` that may concern an estate.
    pub(super) fn between(
        &self,
        estate: EstateIndex,
        old: Tick,
        new: Tick,
    ) -> impl DoubleEndedIterator<Item = &Push> {
        let pushes = self.pushes(estate);
        let pushes = &pushes[..pushes.partition_point(|push| push.at <= new)];
        let pushes = &pushes[pushes.partition_point(|push| push.at <= old)..];
        pushes.iter().filter(move |push| push.concerned.contains(estate))
    }

    pub(super) fn has_between(&self, estate: EstateIndex, old: Tick, new: Tick) -> bool {
        old < new && self.between(estate, old, new).next().is_some()
    }

    /// The changes that a run would bring if its commit reached this push, oldest first.
    pub(super) fn carried(&self, estate: EstateIndex, reach: Tick) -> Vec<Tick> {
        let facts = &self.estates[estate];
        let pushes = self.between(estate, facts.contents.applied.push, reach);
        let mut changes: Vec<Tick> = pushes.map(|push| push.at).collect();
        changes.extend(facts.follows.keys().filter(|change| !facts.is_undone_release(**change)));
        changes.sort();
        changes.dedup();
        changes
    }

    /// The changes that a run would bring, oldest first. Only a full run begins a release.
    pub(super) fn carried_by(&self, estate: EstateIndex, run: &Run) -> Vec<Tick> {
        if run.kind == Kind::Destroy {
            return Vec::new();
        }
        let facts = &self.estates[estate];
        // The estate's own commit brings no push, even if it is from the middle of one.
        let is_applied = run.position == facts.contents.applied;
        let reach = if is_applied { run.position.push } else { run.position.reach };
        let mut changes = self.carried(estate, reach);
        if run.kind != Kind::Full {
            let begun = facts.contents.reached_release;
            changes.retain(|change| *change <= begun || !facts.follows_own_release(*change));
        }
        changes
    }

    /// The pushes that an estate may have applied, and that a run would take back.
    pub(super) fn undone(&self, estate: EstateIndex, run: &Run) -> Vec<Tick> {
        let contents = &self.estates[estate].contents;
        // Such a run still writes its commit's outputs, so it undoes a push that has overtaken it.
        let newest = if run.is_in_place { contents.applied.push } else { contents.reached.reach };
        self.between(estate, run.position.push, newest).map(|push| push.at).collect()
    }

    /// The undone pushes of which a run's commit has no part.
    pub(super) fn wholly_undone(&self, estate: EstateIndex, run: &Run) -> Vec<Tick> {
        let mut pushes = self.undone(estate, run);
        pushes.retain(|push| *push > run.position.reach);
        pushes
    }

    /// The last unapplied rollback that was to undo a push which an estate has, up to this one.
    pub(super) fn dropped_rollback(&self, estate: EstateIndex, until: Tick) -> Option<Tick> {
        let facts = &self.estates[estate];
        let kept = until.min(facts.contents.applied.push);
        let is_push = |at| self.pushes(estate).binary_search_by_key(&at, |push| push.at).is_ok();
        let marks = facts.marks.keys().take_while(|key| key.change <= kept);
        let requests = marks.filter(|key| is_push(key.change)).filter_map(|key| key.source);
        requests.filter(|request| facts.follows.contains_key(request)).max()
    }

    /// Whether an estate lacks a push up to this one, or any other change.
    pub(super) fn is_behind(&self, estate: EstateIndex, reach: Tick) -> bool {
        let facts = &self.estates[estate];
        !facts.follows.is_empty() || self.has_between(estate, facts.contents.applied.push, reach)
    }

    pub(super) fn head_position(&self, estate: EstateIndex) -> Position {
        self.pushes(estate).last().map(Push::position).unwrap_or_default()
    }

    pub(super) fn target(&self, estate: EstateIndex) -> Position {
        self.estates[estate].pin.clone().unwrap_or_else(|| self.head_position(estate))
    }
}

/// An open run's place on the board.
#[derive(Clone, Copy)]
pub(super) struct RunIndex {
    pub(super) estate: EstateIndex,
    pub(super) run: usize,
}

impl Push {
    pub(super) fn position(&self) -> Position {
        Position { commit: Some(self.commit.clone()), push: self.at, reach: self.at }
    }
}

impl Estate {
    pub(super) fn retarget(&mut self, now: Tick, cause: Cause) {
        self.target_since = now;
        self.due = Some(cause);
    }

    pub(super) fn is_idle(&self) -> bool {
        self.due.is_none() && self.runs.is_empty()
    }

    pub(super) fn is_gone(&self) -> bool {
        self.is_removed && self.runs.is_empty()
    }

    /// Whether it has had no successful run since it got new settings.
    pub(super) fn lacks_settings(&self) -> bool {
        self.follows.values().any(|followed| followed.run.is_none())
    }

    pub(super) fn applied_releases(&self) -> impl Iterator<Item = &Release> {
        self.releases.iter().filter(|release| release.at <= self.contents.applied_release)
    }

    pub(super) fn unapplied_releases(&self) -> impl Iterator<Item = &Release> {
        self.releases.iter().filter(|release| release.at > self.contents.applied_release)
    }

    /// Whether a change is a release to this estate that it has not applied.
    pub(super) fn lacks_release(&self, change: Tick) -> bool {
        self.unapplied_releases().any(|release| release.at == change && release.request.is_some())
    }

    /// Whether it lacks a release that has not also reached it through outputs.
    pub(super) fn follows_own_release(&self, change: Tick) -> bool {
        self.follows.get(&change).is_some_and(|followed| followed.since == change)
            && self.lacks_release(change)
    }

    /// Whether a rollback has taken back a release that the estate lacks.
    pub(super) fn is_undone_release(&self, change: Tick) -> bool {
        self.has_mark(change, Setback::RolledBack)
            && self.follows_own_release(change)
            && self.unapplied_rollbacks().any(|rollback| rollback.at > change)
    }

    /// The rollbacks that restore values, and are not applied yet.
    pub(super) fn unapplied_rollbacks(&self) -> impl Iterator<Item = &Release> {
        self.unapplied_releases().filter(|release| release.request.is_none())
    }

    /// Whether it has yet to apply a rollback that a person has requested.
    pub(super) fn lacks_rollback(&self) -> bool {
        let marks = self.marks.keys().filter(|key| key.setback == Setback::RolledBack);
        let mut requests = marks.filter_map(|key| key.source);
        requests.any(|request| self.follows.contains_key(&request))
            || self.unapplied_rollbacks().next().is_some()
    }

    /// Adds a mark that no success takes back, unless the estate has it.
    pub(super) fn mark(&mut self, change: Tick, setback: Setback, source: Option<Tick>, at: Tick) {
        let mark = Mark { at, target: None, is_newest: false };
        self.marks.entry(MarkKey { change, setback, source }).or_insert(mark);
    }

    pub(super) fn has_mark(&self, change: Tick, setback: Setback) -> bool {
        let first = MarkKey { change, setback, source: None };
        let found = self.marks.range(first..).next();
        found.is_some_and(|(key, _)| key.change == change && key.setback == setback)
    }

    /// Makes the marks of this source permanent.
    pub(super) fn keep_marks(&mut self, source: Tick) {
        let own = self.marks.extract_if(.., |key, _| key.source == Some(source));
        let kept: Vec<_> = own.map(|(key, mark)| (MarkKey { source: None, ..key }, mark)).collect();
        self.marks.extend(kept);
    }

    pub(super) fn unmark(&mut self, source: Tick) {
        self.marks.retain(|key, _| key.source != Some(source));
    }
}

impl Run {
    /// A run's first execution has the run's ID as its name, so `api` can start it in advance.
    pub(super) fn new(
        id: RunId,
        number: Tick,
        cause: Cause,
        kind: Kind,
        position: Position,
    ) -> Run {
        Run {
            execution: Some(id.to_string()),
            id,
            number,
            cause,
            kind,
            position,
            is_in_place: false,
            phase: Phase::Waiting,
            plan_job: Tick::default(),
            is_early: false,
            plan: None,
            approval: None,
            approvals_since: Tick::default(),
            lifted: Extent::default(),
        }
    }

    pub(super) fn is_requested(&self) -> bool {
        matches!(self.cause, Cause::Request | Cause::SavedPlan)
    }

    pub(super) fn is_applying(&self) -> bool {
        matches!(self.phase, Phase::Applying(_))
    }

    /// Whether it is a full run whose apply is not admitted. An estate has at most one.
    pub(super) fn is_pending_full(&self) -> bool {
        self.kind == Kind::Full && !self.is_applying()
    }

    pub(super) fn job(&self) -> Option<Tick> {
        match &self.phase {
            Phase::Waiting => None,
            Phase::Planning => Some(self.plan_job),
            Phase::Applying(admission) => Some(admission.job),
        }
    }

    /// Its approval, if that is for the changes of its latest plan.
    pub(super) fn valid_approval(&self) -> Option<&Approval> {
        let digest = &self.plan.as_ref()?.digest;
        self.approval.as_ref().filter(|approval| approval.digest == *digest)
    }
}
