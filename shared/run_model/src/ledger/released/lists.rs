//! Converts the ledgers of formats 1 and 2, which listed commits instead of moves.

use super::order::{add_setbacks, hold_for_stage, update_rollback_target};
use crate::branch_log::LoggedCommit;
use crate::changed_paths::ChangedPaths;
use crate::hold::{HoldReason, Predecessor, Problem, Push};
use crate::ledger::change::{Change, Converted, Impact, Input, KnownCommit, Reach, State};
use crate::ledger::open_run::OpenRun;
use crate::ledger::{Applied, Ledger};
use crate::origin::Origin;
use crate::promotion::GapReason;
use crate::reference::EstateReference;
use crate::run_facts::{RunFacts, Scope, Trigger};
use crate::used_paths::UsedPaths;
use engine_model::environment::identifiers::RunId;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// The fields of both formats.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct ReleasedLedger {
    format: u32,
    head: Option<String>,
    planned: Option<String>,
    applied: Option<Applied>,
    unapplied: Vec<ReleasedChange>,
    runs: Vec<ReleasedRun>,
    // Format 2.
    abandoned: Option<String>,
    hold: Option<ReleasedHold>,
    predecessor: Option<Predecessor>,
    outcomes: Vec<(String, CommitOutcome)>,
    interrupted: Vec<Interrupted>,
    // Format 1.
    failed: Option<String>,
    stopped: Option<RunId>,
    stopped_at: Option<i64>,
    reverted: Vec<String>,
}

/// What those releases kept in other records.
#[derive(Default)]
pub struct Related {
    /// The origins of [`ReleasedLedger::named_runs`].
    pub origins: BTreeMap<RunId, Origin>,
    /// Whether the estate's order record says that it was destroyed.
    pub is_destroyed: bool,
    /// The estate that its order record names as having blocked it.
    pub blocked_by: Option<EstateReference>,
    pub used: UsedPaths,
    /// Whether the newest commit that has had a run had a complete plan. `None` if that release
    /// did not record plans.
    pub is_complete: Option<bool>,
    /// Two commits between which the estate has needed no run.
    pub unaffected: Option<(String, String)>,
    /// The runs whose plans are not overtaken, oldest first.
    pub current_plans: Vec<RunFacts>,
}

#[derive(Deserialize)]
struct ReleasedHold {
    reason: HoldReason,
    since: Option<i64>,
}

#[derive(Deserialize)]
struct Interrupted {
    run: RunId,
    was_admitted: bool,
}

#[derive(Deserialize)]
struct ReleasedChange {
    run: RunId,
    source: Source,
    authors: BTreeSet<String>,
    setback: Option<CommitOutcome>,
    landing: Option<serde::de::IgnoredAny>,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Source {
    Commit(String),
    Planned(String),
    Unrelated(String),
    Other,
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum CommitOutcome {
    Unplanned,
    Failed,
    Refused,
    PartlyApplied,
    Unchanged,
    Applied,
    Undone,
    Reverted,
}

#[derive(Deserialize)]
struct ReleasedRun {
    run: RunId,
    commit: Option<String>,
    scope: Scope,
    rollback: Option<String>,
    #[serde(default)]
    undoes: Vec<ReleasedChange>,
    superseded_by: Option<RunId>,
    #[serde(default)]
    unconfirmed: bool,
    overtaken_by: Option<Applied>,
}

impl Related {
    /// Whether a run was checked against the earlier stages.
    fn is_judged(&self, run: &RunId) -> bool {
        self.origins.get(run).is_some_and(|origin| origin.promotion.is_some())
    }
}

impl ReleasedChange {
    fn commit(&self) -> Option<&String> {
        match &self.source {
            Source::Commit(commit) | Source::Planned(commit) | Source::Unrelated(commit) => {
                Some(commit)
            }
            Source::Other => None,
        }
    }

    /// Its files were not stored, so it counts as a change of all.
    fn converted(&self, state: State) -> Option<Change> {
        let commit = self.commit()?.clone();
        let mut change = Change { push: Some(commit.clone()), commit, state, ..Change::default() };
        if matches!(self.source, Source::Commit(_)) {
            let sha = change.commit.clone();
            let authors = self.authors.clone();
            change.added = vec![LoggedCommit { sha, authors, is_merge: false }];
            change.impact = Impact::Affected;
            change.files = ChangedPaths::everything();
        }
        Some(change)
    }
}

impl ReleasedLedger {
    pub fn named_runs(&self) -> BTreeSet<&RunId> {
        let listed = self.unapplied.iter();
        let open = self.runs.iter().map(|open| &open.run);
        listed
            .map(|change| &change.run)
            .chain(open)
            .chain(self.applied.iter().map(|applied| &applied.run))
            .collect()
    }

    /// Whether the estate has neither an unapplied change nor a run in flight.
    pub fn is_settled(&self) -> bool {
        self.unapplied.is_empty() && self.runs.is_empty()
    }

    pub fn is_open(&self, run: &RunId) -> bool {
        self.runs.iter().any(|open| open.run == *run)
    }

    pub fn upgrade(&self, related: &Related) -> Ledger {
        let is_listed =
            |commit| self.unapplied.iter().any(|change| change.commit() == Some(commit));
        let failed = self.failed.iter().filter(|commit| !is_listed(commit));
        let mut ledger = Ledger {
            position: self.head.clone().or_else(|| Some(self.applied.as_ref()?.commit.clone())),
            applied: self.applied.clone(),
            predecessor: self.predecessor.clone(),
            abandoned: self.abandoned.iter().chain(failed).cloned().collect(),
            owes_run: self.interrupted.iter().any(|interrupted| interrupted.was_admitted),
            interrupted: self.interrupted.last().map(|interrupted| interrupted.run.clone()),
            blocked_by: related.blocked_by.clone(),
            ..Ledger::default()
        };
        self.add_changes(&mut ledger, related);
        self.add_outcomes(&mut ledger);
        ledger.uses.files.add(&related.used, &related.used);
        ledger.uses.has_had_run = related.is_complete.is_some();
        if related.is_complete == Some(true) {
            let tried = ledger.changes.iter().rfind(|change| change.state != State::New);
            ledger.uses.covered = tried.map(|change| change.number);
        }
        // The holds come before the runs, which may have been requested since.
        for (reason, since) in self.holds(related) {
            add_hold(&mut ledger, reason, since);
        }
        update_rollback_target(&mut ledger);
        self.add_runs(&mut ledger, related);
        for run in &related.current_plans {
            ledger.begin_plan(run);
        }
        add_overrides(&mut ledger, related);
        add_setbacks(&mut ledger, self.unapplied.last().map(|change| change.run.clone()));
        if let Some((base, until)) = &related.unaffected
            && ledger.position.as_ref() == Some(base)
        {
            ledger.position = Some(until.clone());
        }
        ledger
    }

    fn outcome(&self, change: &ReleasedChange) -> Option<CommitOutcome> {
        let listed = self.outcomes.iter().find(|(commit, _)| Some(commit) == change.commit());
        change.setback.or(listed.map(|(_, outcome)| *outcome))
    }

    fn add_changes(&self, ledger: &mut Ledger, related: &Related) {
        let undone = self.runs.iter().map(|open| &open.undoes).max_by_key(|changes| changes.len());
        for change in undone.into_iter().flatten().filter_map(|old| old.converted(State::Applied)) {
            ledger.append(change);
        }
        let has_commits = self.unapplied.iter().any(|old| old.commit().is_some());
        let start = match &self.applied {
            Some(applied) => Some(applied.commit.clone()),
            None if has_commits => None,
            None => self.head.clone(),
        };
        if let Some(commit) = start {
            ledger.append(Change { commit, state: State::Applied, ..Change::default() });
        }
        let is_head_judged =
            self.runs.iter().any(|open| open.commit == self.head && related.is_judged(&open.run));
        let judged = if is_head_judged {
            Some(usize::MAX)
        } else {
            self.unapplied.iter().rposition(|old| related.is_judged(&old.run))
        };
        let planned = self.unapplied.iter().rposition(|old| old.commit() == self.planned.as_ref());
        for (index, old) in self.unapplied.iter().enumerate() {
            let state = match self.outcome(old) {
                Some(CommitOutcome::Refused) => State::Declined,
                Some(CommitOutcome::PartlyApplied) => State::PartlyApplied,
                Some(CommitOutcome::Undone) => State::Undone,
                Some(_) => State::Failed,
                None if Some(index) > planned && self.planned != self.head => State::New,
                None => State::Tried,
            };
            let origin = related.origins.get(&old.run);
            let Some(mut change) = old.converted(state) else {
                let run = old.run.clone();
                let authors = old.authors.clone();
                let commit = origin.and_then(|origin| origin.facts().commit);
                let is_upstream =
                    origin.is_some_and(|origin| origin.facts().trigger == Trigger::Upstream);
                ledger.inputs.push(Input { run, commit, authors, is_upstream });
                continue;
            };
            if let Some(push) = origin.map(Origin::facts).filter(|facts| facts.trigger.is_move()) {
                // A late webhook has named its pusher only there.
                change.push = push.commit;
                change.pushers = push.authors;
            }
            let converted =
                if Some(index) <= judged { Converted::Judged } else { Converted::Unjudged };
            change.converted =
                (old.landing.is_some() || !ledger.changes.is_empty()).then_some(converted);
            // The first plan after an upgrade from format 1 must not apply what has failed before.
            change.is_expected = related.is_complete.is_some() || !self.runs.is_empty();
            ledger.append(change);
        }
    }

    fn add_outcomes(&self, ledger: &mut Ledger) {
        let reverted = self.reverted.iter().map(|commit| (commit, CommitOutcome::Reverted));
        let listed = self.outcomes.iter().map(|(commit, outcome)| (commit, *outcome));
        for (commit, outcome) in listed.chain(reverted) {
            let reach = ledger.reach_of_commit(commit).unwrap_or(Reach::NOTHING);
            let known_commit =
                |state| KnownCommit { commit: commit.clone(), run: None, reach, state };
            match outcome {
                CommitOutcome::Applied | CommitOutcome::Unchanged => {
                    ledger.commits.push(known_commit(State::Applied));
                }
                CommitOutcome::Undone => ledger.commits.push(known_commit(State::Undone)),
                CommitOutcome::Reverted => {
                    let push = Push::Commit(commit.clone());
                    ledger.set_back(ledger.new_setback(push, Problem::Superseded, 0));
                }
                _ => {}
            }
        }
    }

    fn add_runs(&self, ledger: &mut Ledger, related: &Related) {
        for old in &self.runs {
            let origin = related.origins.get(&old.run);
            let run = RunFacts {
                id: old.run.clone(),
                commit: old.commit.clone(),
                scope: old.scope,
                applies_targets: false,
                trigger: origin.map_or(Trigger::Check, |origin| origin.facts().trigger),
                authors: BTreeSet::new(),
                rollback: old.rollback.clone(),
                planned_by: None,
                requested: 0,
            };
            let is_unknown =
                old.commit.as_ref().is_some_and(|commit| ledger.reach_of_commit(commit).is_none());
            let is_older = is_unknown && old.scope.is_full();
            let reach = if is_older { Reach::NOTHING } else { ledger.reach_of(&run) };
            let mut open = OpenRun::new(&run, reach);
            open.is_behind = is_older || ledger.later_commit(&run).is_some();
            let overtaker = old.overtaken_by.as_ref().map(|overtaker| overtaker.run.clone());
            open.superseded_by = old.superseded_by.clone().or(overtaker);
            open.files.clone_from(&ledger.uses.files);
            ledger.runs.push(open);
        }
    }

    fn holds(&self, related: &Related) -> Vec<(HoldReason, Option<i64>)> {
        let last_with_outcome =
            |outcome| self.unapplied.iter().rfind(|change| self.outcome(change) == Some(outcome));
        let declined = last_with_outcome(CommitOutcome::Refused).map(|change| change.run.clone());
        let mut reasons = Vec::from_iter(declined.map(|run| HoldReason::Declined { run }));
        // Format 1 kept flags in the place of the hold. Those of an ended run are in its origin.
        if self.format == 1 {
            let last = self
                .unapplied
                .last()
                .and_then(|change| related.origins.get(&change.run))
                .filter(|origin| !origin.is_requested());
            if self.runs.iter().any(|open| open.unconfirmed)
                || last.is_some_and(|origin| !origin.hold.is_empty())
            {
                reasons.push(HoldReason::Unconfirmed);
            }
            let removed = last.and_then(|origin| origin.rollback.clone());
            reasons.extend(removed.map(|removed| HoldReason::ForcePushed { removed }));
            if self.applied.is_none() && related.is_destroyed {
                reasons.push(HoldReason::Destroyed);
            }
        }
        // In format 2, a push may have lifted the hold of a rollback that still stands.
        if let Some(Applied { commit, run }) = &self.applied
            && self.head.as_ref() != Some(commit)
        {
            let is_rollback = self.format == 1
                && related
                    .origins
                    .get(run)
                    .is_some_and(|origin| origin.rollback.is_some() && origin.is_requested());
            if is_rollback || last_with_outcome(CommitOutcome::Undone).is_some() {
                reasons.push(HoldReason::RolledBack { to: commit.clone() });
            }
        }
        let stop = self.stopped.clone().map(|run| (HoldReason::Stopped { run }, self.stopped_at));
        let hold = self.hold.as_ref().map(|hold| (hold.reason.clone(), hold.since));
        reasons.into_iter().map(|reason| (reason, None)).chain(stop).chain(hold).collect()
    }
}

fn add_hold(ledger: &mut Ledger, reason: HoldReason, since: Option<i64>) {
    let is_forced = matches!(reason, HoldReason::ForcePushed { .. });
    if (is_forced || reason == HoldReason::Unconfirmed)
        && let Some(last) = ledger.changes.last_mut()
        && last.state != State::Applied
    {
        last.impact = Impact::Affected;
        last.may_rewind |= is_forced;
    }
    if reason == HoldReason::Unconfirmed {
        for change in &mut ledger.changes {
            change.is_expected = false;
        }
    } else {
        ledger.place_hold(reason, since);
    }
}

/// Those releases asked the host for each run whether it needs an override.
fn add_overrides(ledger: &mut Ledger, related: &Related) {
    let newest = related
        .origins
        .values()
        .filter(|origin| origin.promotion.is_some())
        .max_by_key(|origin| origin.requested)
        .and_then(|origin| origin.promotion.as_ref());
    for gap in newest
        .iter()
        .flat_map(|promotion| &promotion.gaps)
        .filter(|gap| gap.reason == GapReason::Reverted)
    {
        for commit in &gap.commits {
            if ledger.changes.iter().any(|change| change.is_pending() && change.has(&commit.sha)) {
                hold_for_stage(ledger, gap.estate.clone(), commit.sha.clone());
            }
        }
    }
}
