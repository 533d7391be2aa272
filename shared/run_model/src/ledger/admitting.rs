//! Decides whether a run plans, whether it is a rollback, and which runs it supersedes.

use super::change::{Change, Impact, Input, KnownCommit, Reach, State};
use super::event::{Effect, Proposal, Skip};
use super::open_run::{OpenRun, Phase};
use super::{Ledger, MAX_LIST_LENGTH};
use crate::branch_log::{CommitPosition, LoggedCommit};
use crate::changed_paths::ChangedPaths;
use crate::run_facts::{RunFacts, Scope, Trigger};
use engine_model::environment::identifiers::RunId;
use std::collections::BTreeSet;

impl Ledger {
    pub(super) fn propose(&mut self, Proposal { run, place }: &Proposal) -> Effect {
        if self.open_run(&run.id).is_none() {
            let mut open = OpenRun::new(run, self.reach_at(place));
            open.is_behind = self.is_behind(open.reach);
            open.was_at_head = run.commit == self.position;
            self.confirm_push(run, open.reach);
            if let Some(skip) = self.reason_to_skip(&open, place) {
                if skip == Skip::Outdated {
                    self.note_outdated(run);
                }
                return Effect::Skip(skip);
            }
            open.rollback = open.rollback.take().or_else(|| self.undone_at(&open, place));
            open.phase = Phase::Waiting;
            self.supersede_older(&open);
            self.admit(run, open);
        }
        Effect::Plan { rollback: self.rollback_of(run), last_edit: self.last_edit(run) }
    }

    pub(super) fn enter(&mut self, run: &RunFacts) {
        if self.open_run(&run.id).is_some() {
            return;
        }
        let was_at_head = run.commit == self.position;
        // The host is not asked, so a commit that is planned for the first time counts as the head.
        if let Some(commit) =
            run.commit.as_ref().filter(|commit| self.reach_of_commit(commit).is_none())
            && run.scope.is_full()
            && (run.trigger != Trigger::SavedPlan || self.changes.is_empty())
        {
            self.append(Change { commit: commit.clone(), ..Change::default() });
            self.position = Some(commit.clone());
            self.take_for_push(run);
        }
        let mut open = OpenRun::new(run, self.reach_of(run));
        open.is_behind = self.is_behind(open.reach);
        open.was_at_head = was_at_head;
        self.admit(run, open);
    }

    pub(super) fn set_phase(&mut self, run: &RunFacts, phase: Phase) {
        if let Some(open) = self.runs.iter_mut().find(|open| open.run == run.id) {
            open.phase = phase;
        }
    }

    pub(super) fn put_last(&mut self, run: &RunId) {
        if let Some(open) = self.runs.iter_mut().find(|open| open.run == *run) {
            open.goes_last = true;
        }
    }

    pub(super) fn reach_at(&self, CommitPosition { later, within }: &CommitPosition) -> Reach {
        let part = self.changes.iter().rfind(|change| Some(&change.commit) == within.as_ref());
        let is_contained =
            |change: &Change| change.removed_by.is_none() && !later.contains(&change.commit);
        let reach = self.changes.iter().rposition(is_contained).map(|last| self.reach_after(last));
        Reach { part_of: part.map(|change| change.number), ..reach.unwrap_or(Reach::NOTHING) }
    }

    /// Whether a commit lacks a change that affects the estate, or one that has had its own run.
    pub(super) fn is_behind(&self, reach: Reach) -> bool {
        self.changes.iter().filter(|change| change.number > reach.last).any(|change| {
            match change.impact {
                Impact::Affected => true,
                Impact::Unknown => change.state != State::New,
                Impact::Unaffected => change.push.is_none(),
            }
        })
    }

    /// A webhook that starts a run shows that the estate followed the branch at that push.
    fn confirm_push(&mut self, run: &RunFacts, reach: Reach) {
        if matches!(run.trigger, Trigger::Push | Trigger::NewBranch) {
            for change in &mut self.changes {
                if change.push == run.commit && reach.contains(change) {
                    change.is_expected = true;
                }
            }
        }
        if run.trigger == Trigger::NewBranch {
            self.take_for_push(run);
        }
    }

    /// If the ledger begins at a run's commit, takes that commit for a push of unknown files.
    fn take_for_push(&mut self, run: &RunFacts) {
        let is_start = |change: &&mut Change| change.push.is_none() && change.state == State::New;
        let Some(change) = self
            .changes
            .iter_mut()
            .filter(is_start)
            .find(|change| Some(&change.commit) == run.commit.as_ref())
        else {
            return;
        };
        change.impact = Impact::Affected;
        change.is_expected = true;
        change.push = run.commit.clone();
        change.files = ChangedPaths::everything();
        if run.trigger.is_move() || run.trigger == Trigger::NewBranch {
            let sha = change.commit.clone();
            change.added = vec![LoggedCommit { sha, authors: BTreeSet::new(), is_merge: false }];
            change.pushers.clone_from(&run.authors);
        }
    }

    fn reason_to_skip(&self, open: &OpenRun, position: &CommitPosition) -> Option<Skip> {
        let commit = open.commit.as_deref()?;
        if !open.trigger.is_move() {
            let is_outdated =
                open.is_behind && open.trigger.follows_branch() && !open.repeats_rollback();
            return is_outdated.then_some(Skip::Outdated);
        }
        if self.needs_run(open.reach) && !open.is_behind {
            return None;
        }
        if self.commits.iter().any(|known| known.commit == commit) {
            return Some(Skip::Duplicate);
        }
        let may_affect = self.may_be_affected_by(commit)
            || position.within.is_some()
            || open.reach.contained(&self.changes).next().is_none();
        if !may_affect {
            Some(Skip::Untouched)
        } else if open.is_behind {
            Some(Skip::Outdated)
        } else {
            Some(Skip::Duplicate)
        }
    }

    /// Whether a run is owed, or a commit contains a change that no run has included.
    fn needs_run(&self, reach: Reach) -> bool {
        self.owes_run || reach.contained(&self.changes).any(|change| change.state == State::New)
    }

    /// Whether a commit may belong to a change that is not known to be unrelated.
    fn may_be_affected_by(&self, commit: &str) -> bool {
        self.changes.iter().any(|change| {
            // The push of the commit at which the ledger begins was never judged.
            let is_start = change.push.is_none() && change.state != State::Applied;
            // The host has not listed the commits of a move that may rewind.
            let may_have_commit =
                change.has(commit) || change.push.as_deref() == Some(commit) || change.may_rewind;
            may_have_commit && (change.impact != Impact::Unaffected || is_start)
        })
    }

    /// The commit that a run rolls back, even if the ledger has not seen it applied.
    fn undone_at(&self, open: &OpenRun, position: &CommitPosition) -> Option<String> {
        let undone = match self.applied_commit() {
            // A program may read files whose changes are not listed.
            Some(applied) => position.later.contains(applied).then(|| applied.to_owned()),
            // The later commits may have been applied from the CLI.
            None if open.is_behind => self.position.clone(),
            None => None,
        };
        undone.or_else(|| self.undone_by(open.reach, open.scope).map(str::to_owned))
    }

    /// The commit whose changes would be undone by applying another one now.
    pub(super) fn undone_by(&self, reach: Reach, scope: Scope) -> Option<&str> {
        let lacked: Vec<_> =
            self.changes.iter().filter(|change| self.is_lacked(change, reach)).collect();
        let goes_back = lacked.iter().any(|change| change.state == State::Applied)
            || reach
                .contained(&self.changes)
                .any(|change| change.may_rewind && change.state != State::Applied);
        if goes_back && let Some(applied) = self.applied_commit() {
            return Some(applied);
        }
        for change in lacked.into_iter().rev() {
            // Until the estate has applied a commit, any may have been applied from the CLI.
            let may_be_applied_from_cli =
                self.applied.is_none() && self.is_forced_out(change, reach);
            // A partial run, such as an automatic revert, is no rollback of a targeted apply.
            let counts =
                if scope.is_full() { change.is_in_place() } else { change.has_untargeted_apply() };
            if may_be_applied_from_cli || (counts && !reach.touches(change)) {
                return Some(&change.commit);
            }
        }
        None
    }

    pub(super) fn is_lacked(&self, change: &Change, reach: Reach) -> bool {
        // A branch that is restored after a force push has the removed commits again.
        let is_restored = reach.has_lost(change)
            && reach.contained(&self.changes).any(|own_change| own_change.has(&change.commit));
        !reach.contains(change) && !is_restored
    }

    /// Whether a commit contains a confirmed force push that has removed the change.
    fn is_forced_out(&self, change: &Change, reach: Reach) -> bool {
        reach.has_lost(change)
            && reach
                .contained(&self.changes)
                .any(|by| Some(by.number) == change.removed_by && by.is_confirmed())
    }

    fn supersede_older(&mut self, newer: &OpenRun) {
        // If another run reaches a new head first, that of the push will be skipped as a duplicate.
        let is_first = self.needs_run(newer.reach);
        for older in &mut self.runs {
            if older.commit.is_some() && newer.replaces(older, is_first) {
                older.superseded_by.get_or_insert_with(|| newer.run.clone());
            }
        }
    }

    fn admit(&mut self, run: &RunFacts, mut open: OpenRun) {
        open.seen = self.last_notice;
        // A run with plan options sets no commit status, so it does not replace that of the push.
        if open.applies_branch() {
            self.mark_tried(open.reach);
            self.owes_run = false;
        }
        if run.scope.is_full()
            && let Some(commit) = &run.commit
        {
            self.uses.has_had_run = true;
            let known = self.commits.extract_if(.., |known| known.commit == *commit).last();
            let state = known.map_or(State::Tried, |known| known.state);
            let commit = commit.clone();
            let run = Some(run.id.clone());
            self.commits.push(KnownCommit { commit, run, reach: open.reach, state });
            self.commits.drain(..self.commits.len().saturating_sub(MAX_LIST_LENGTH));
        }
        self.add_input(run);
        self.begin_plan(run);
        self.runs.push(open);
        self.lift_block(run);
    }

    /// Notes what a run brings besides commits, because a run that replaces it includes that too.
    pub(super) fn add_input(&mut self, run: &RunFacts) {
        let is_upstream = run.trigger == Trigger::Upstream;
        let has_authors = matches!(
            run.trigger,
            Trigger::Request | Trigger::Repetition | Trigger::RepeatedRequest
        ) && !run.authors.is_empty();
        if !(is_upstream || has_authors) || self.inputs.iter().any(|input| input.run == run.id) {
            return;
        }
        let commit = run.commit.clone();
        let authors = run.authors.clone();
        self.inputs.push(Input { run: run.id.clone(), commit, authors, is_upstream });
        if self.inputs.len() > MAX_LIST_LENGTH {
            let oldest = self.inputs.remove(0);
            self.inputs[0].authors.extend(oldest.authors);
        }
    }

    /// A move that is not known to affect the estate takes over the work of the last one that does,
    /// unless that has ended.
    fn last_edit(&self, run: &RunFacts) -> Option<String> {
        let pushed: Vec<_> = self.included(run).filter(|change| change.push.is_some()).collect();
        let live = pushed.iter().rfind(|change| {
            change.impact == Impact::Affected && matches!(change.state, State::New | State::Tried)
        });
        live.or(pushed.last()).map(|change| change.commit.clone())
    }
}
