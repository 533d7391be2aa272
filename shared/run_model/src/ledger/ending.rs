//! Records the end of a run.

use super::change::{Impact, Reach, State};
use super::event::{Ending, Outcome};
use super::open_run::{OpenRun, Phase};
use super::{Applied, Failure, Ledger, Setback};
use crate::changed_paths::ChangedPaths;
use crate::hold::{HoldReason, Problem};
use crate::run_facts::{RunFacts, Scope, Trigger};

/// The most applied changes that are kept. A rollback past them examines the branch again.
const MAX_APPLIED_CHANGES: usize = 30;
const MAX_ABANDONED_COMMITS: usize = 10;

impl Ledger {
    pub(super) fn end(&mut self, run: &RunFacts, mut ending: Ending) {
        // If the host still does not serve the commit on the second try, it does not merely lag.
        let is_second = self.interrupted.as_ref().is_some_and(|first| *first != run.id);
        if ending.outcome == Outcome::NotFound {
            ending.outcome = if is_second { Outcome::Failed } else { Outcome::Interrupted };
        }
        if ending.outcome == Outcome::Declined {
            self.decline(run, ending.now);
        }
        let Some(index) = self.runs.iter().position(|open| open.run == run.id) else {
            return self.end_unadmitted(run, ending);
        };
        let mut open = self.runs.remove(index);
        // It may have become a rollback after it was admitted.
        open.rollback = open.rollback.or_else(|| run.rollback.clone());
        if ending.has_follow_up {
            self.await_follow_up(&open);
        }
        if ending.was_stopped && !ending.outcome.is_success() {
            self.place_hold(HoldReason::Stopped { run: run.id.clone() }, Some(ending.now));
        }
        // Later estates are held even if the stop has come too late for this run.
        let stopped_pushes = if ending.was_stopped { self.pushes_in(&open) } else { Vec::new() };
        self.interrupted = (ending.outcome == Outcome::Interrupted).then(|| run.id.clone());
        if !matches!(ending.outcome, Outcome::NotEnabled | Outcome::Skipped | Outcome::Interrupted)
        {
            self.not_enabled_at = None;
        }
        let is_overtaken = !self.has_current_plan(run);
        if ending.outcome.is_success() {
            self.forget_plan(run);
        }
        if matches!(ending.outcome, Outcome::Applied | Outcome::PartlyApplied) {
            self.overtake_plans(&open);
        }
        match (open.scope, ending.outcome) {
            (Scope::Partial, Outcome::Applied | Outcome::PartlyApplied) => {
                self.has_part_of_other |= open.commit.is_none()
                    || self.brought(open.reach).next().is_some()
                    || self.goes_back(open.reach);
                if run.applies_targets && open.commit.is_some() {
                    self.mark_targeted(open.reach);
                }
            }
            (Scope::Partial, _) | (_, Outcome::Skipped) => {}
            (_, Outcome::NotEnabled) if self.is_behind(open.reach) => {}
            (_, Outcome::NotEnabled) => {
                self.not_enabled_at = self.not_enabled_at.max(Some(open.reach.last));
                self.drop_ended_inputs();
                self.settle_outputs(&open, false);
            }
            (_, Outcome::Interrupted | Outcome::NotFound) => {
                self.record_failure(&open, ending);
                // A person's run is not repeated, unless it has taken the place of a push's.
                let stands_in = self.included(run).any(|change| change.state == State::Tried);
                self.owes_run |= open.applies_branch() && (stands_in || !run.trigger.is_request());
            }
            (Scope::Destroy, Outcome::Failed | Outcome::Declined) => {}
            (Scope::Destroy, outcome) => {
                if outcome.is_success() {
                    self.applied = None;
                }
                self.mark_tried(open.reach);
                self.outputs.clear();
                self.owed = None;
                self.place_hold(HoldReason::Destroyed, Some(ending.now));
            }
            (_, Outcome::Applied | Outcome::Unchanged) if is_overtaken => {
                self.end_overtaken(&open, ending);
            }
            (_, Outcome::Applied | Outcome::Unchanged) => {
                self.lift_hold(run, &open, ending);
                self.settle(&open, index, ending);
            }
            (_, Outcome::Failed | Outcome::Declined | Outcome::PartlyApplied) => {
                self.fail(&open, ending);
            }
        }
        if open.scope.is_full() {
            for push in stopped_pushes.into_iter().flatten() {
                let setback = self.new_setback(push, Problem::Stopped, ending.now);
                self.set_back(Setback { last: open.reach.last, seen: open.seen, ..setback });
            }
        }
    }

    /// Notes a run of the whole estate that has not succeeded.
    fn record_failure(&mut self, open: &OpenRun, ending: Ending) {
        let run = open.run.clone();
        self.failure = Some(Failure { run, commit: open.commit.clone(), at: ending.now });
        // The end of an older commit's run says nothing about the run that the head is owed.
        if ending.outcome != Outcome::Interrupted && !open.is_submitted_behind() {
            self.drop_owed_run(open.seen);
        }
        let is_decided = ending.outcome == Outcome::Declined || ending.was_stopped;
        if !is_decided && open.phase != Phase::Blocked {
            self.set_back_run(open, Problem::Failed, ending.now);
        }
    }

    fn end_unadmitted(&mut self, run: &RunFacts, ending: Ending) {
        if run.trigger.is_request() || run.scope != Scope::Full {
            return;
        }
        let outcome = ending.outcome;
        let is_owed = run.trigger == Trigger::Upstream && self.owed.is_some();
        if matches!(outcome, Outcome::Failed | Outcome::Declined | Outcome::Interrupted) {
            self.record_failure(&self.as_open(run), ending);
        }
        // An owed run is skipped if the host lags, so it is not repeated at once either.
        if outcome == Outcome::Interrupted || (is_owed && outcome == Outcome::Skipped) {
            self.interrupted = Some(run.id.clone());
            // The changes of a push still count as new, if they affect the estate at all.
            self.owes_run |= !run.trigger.is_move() && !is_owed;
            self.add_input(run);
        } else if matches!(outcome, Outcome::Failed | Outcome::Declined)
            && run.trigger != Trigger::Upstream
            && let Some(commit) = &run.commit
        {
            self.interrupted = None;
            if let Some(reach) = self.reach_of_commit(commit) {
                self.owes_run = false;
                self.mark_tried(reach);
            }
            if self.position.as_ref() != Some(commit) && !self.abandoned.contains(commit) {
                self.abandoned.push(commit.clone());
                self.abandoned.drain(..self.abandoned.len().saturating_sub(MAX_ABANDONED_COMMITS));
            }
        }
    }

    /// An overtaken plan shows nothing about the resources that it leaves alone. It counts as a
    /// partial apply, and the head of the branch gets another run, unless a person has stopped it.
    fn end_overtaken(&mut self, open: &OpenRun, ending: Ending) {
        let has_changes = ending.outcome == Outcome::Applied;
        if open.commit.is_none() {
            // Uploads succeed side by side, as applies from the CLI do.
            if has_changes {
                self.applied = None;
            }
            return;
        }
        self.record_overtaken(&open.run);
        if ending.was_stopped {
            self.place_hold(HoldReason::Stopped { run: open.run.clone() }, Some(ending.now));
        } else {
            self.owes_run |=
                open.applies_branch() || (has_changes && self.goes_back_by_accident(open));
        }
        if has_changes {
            self.fail(open, Ending { outcome: Outcome::PartlyApplied, ..ending });
        }
    }

    /// Whether a commit lacks a later change that is applied.
    fn goes_back(&self, reach: Reach) -> bool {
        self.changes
            .iter()
            .any(|change| change.number > reach.last && change.state == State::Applied)
    }

    /// Whether an older commit's run, which is no rollback, ends after a newer one's.
    fn goes_back_by_accident(&self, open: &OpenRun) -> bool {
        open.rollback.is_none() && self.goes_back(open.reach)
    }

    fn fail(&mut self, open: &OpenRun, ending: Ending) {
        let Ending { outcome, now, .. } = ending;
        let Some(commit) = &open.commit else { return };
        self.record_failure(open, ending);
        let undoes = open.rollback.is_some() && (open.is_behind || self.goes_back(open.reach));
        if outcome == Outcome::PartlyApplied && undoes {
            self.set_back_undone(open, now);
        }
        for change in &mut self.changes {
            let is_included = open.reach.touches(change);
            let state = match (change.state, outcome) {
                (State::Applied, Outcome::PartlyApplied) if !open.reach.contains(change) => {
                    State::PartlyApplied
                }
                (state, _) if !is_included => state,
                (state @ (State::Applied | State::PartlyApplied), _) => state,
                (_, Outcome::PartlyApplied) => State::PartlyApplied,
                (State::Tried | State::Failed, Outcome::Declined) => State::Declined,
                (State::Tried, _) => State::Failed,
                (state, _) => state,
            };
            change.set_state(state);
        }
        if outcome == Outcome::PartlyApplied && undoes {
            self.place_hold(HoldReason::RolledBack { to: commit.clone() }, Some(now));
        }
    }

    /// Records that the estate is as a run's configuration says. The first `older` open runs were
    /// admitted before that one.
    fn settle(&mut self, open: &OpenRun, older: usize, Ending { outcome, now, .. }: Ending) {
        self.drop_ended_inputs();
        let Some(commit) = &open.commit else {
            // The changes stay listed, because an upload may lack them.
            self.applied = None;
            return;
        };
        let reach = open.reach;
        let is_empty = outcome == Outcome::Unchanged;
        // A person who submits an older commit that brings nothing new wants the estate to stay
        // there, even if the later commits have never been applied.
        let stays_behind = open.is_submitted_behind()
            && (open.rollback.is_some() || self.brought(reach).next().is_none());
        let is_rollback = stays_behind || (open.rollback.is_some() && !is_empty);
        if is_empty && !is_rollback && self.goes_back(reach) && self.applied.is_some() {
            return;
        }
        self.settle_setbacks(open, is_empty, now);
        if is_rollback {
            self.set_back_undone(open, now);
        }
        self.settle_outputs(open, is_rollback);
        let is_still_owed = self.owes_run && reach.last < self.last_affecting();
        self.owes_run = is_still_owed || self.goes_back_by_accident(open);
        let has_undone = self.mark_applied(reach, is_rollback);
        for known in &mut self.commits {
            let is_same = known.reach == reach && known.state == State::Undone;
            if known.commit == *commit || is_same {
                known.state = State::Applied;
            } else if is_rollback && known.state == State::Applied && known.reach.last > reach.last
            {
                known.state = State::Undone;
            }
        }
        self.applied = Some(Applied { commit: commit.clone(), run: open.run.clone() });
        self.has_part_of_other = false;
        self.move_rollback_to(commit);
        self.predecessor = None;
        let unapplied = self.unapplied_pushes();
        self.earlier_problems.retain(|earlier| unapplied.contains(&earlier.push));
        self.supersede_earlier_commits(open, older, is_empty);
        if is_rollback {
            self.supersede_follow_ups(open);
        }
        if has_undone || (is_rollback && open.is_behind) {
            self.place_hold(HoldReason::RolledBack { to: commit.clone() }, Some(now));
        }
        if open.has_complete_plan && self.runs.is_empty() && reach.last >= self.last_affecting() {
            self.uses.files.clone_from(&open.files);
        }
    }

    fn drop_ended_inputs(&mut self) {
        let runs = &self.runs;
        let is_live =
            |run: &_| runs.iter().any(|open| open.run == *run && open.superseded_by.is_none());
        self.inputs.retain(|input| is_live(&input.run));
    }

    fn mark_targeted(&mut self, reach: Reach) {
        for change in &mut self.changes {
            change.has_targeted_apply |=
                change.is_pending() && change.impact == Impact::Affected && reach.touches(change);
        }
    }

    /// Returns whether a change of the branch was undone on purpose.
    fn mark_applied(&mut self, reach: Reach, is_rollback: bool) -> bool {
        let mut has_undone = false;
        self.changes.retain(|change| !reach.has_lost(change));
        for change in &mut self.changes {
            if reach.contains(change) {
                change.set_state(State::Applied);
                change.may_rewind = false;
                change.other_files = ChangedPaths::default();
            } else if change.is_in_place() {
                change.set_state(if is_rollback { State::Undone } else { State::Failed });
                has_undone |= is_rollback && change.impact != Impact::Unaffected;
            }
            change.has_targeted_apply = false;
        }
        let applied =
            self.changes.iter().take_while(|change| change.state == State::Applied).count();
        self.changes.drain(..applied.saturating_sub(MAX_APPLIED_CHANGES));
        has_undone
    }

    /// After a rollback, a run that another estate has caused must not offer the head again.
    fn supersede_follow_ups(&mut self, rollback: &OpenRun) {
        for other in &mut self.runs {
            if other.trigger == Trigger::Upstream && other.reach.last > rollback.reach.last {
                other.superseded_by.get_or_insert_with(|| rollback.run.clone());
            }
        }
    }

    /// Supersedes the runs of commits that are older than one that was just applied.
    fn supersede_earlier_commits(&mut self, applied: &OpenRun, older: usize, is_empty: bool) {
        for (index, other) in self.runs.iter_mut().enumerate() {
            let is_other = other.commit.is_some() && other.commit != applied.commit;
            let is_earlier = other.reach.last < applied.reach.last
                || (other.reach.last == applied.reach.last && index < older);
            // A deliberate rollback goes on, unless a later run has changed the estate.
            let yields = other.rollback.is_none() || (!is_empty && index < older);
            if other.scope.is_full() && is_other && is_earlier && yields {
                other.superseded_by.get_or_insert_with(|| applied.run.clone());
            }
        }
    }
}
