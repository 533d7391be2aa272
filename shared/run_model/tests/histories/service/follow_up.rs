//! What follows from the end of a run, as in `run_control`'s `order::{follow_up, owed, waiting}`.

use super::{Phase, Run, Service, reference};
use crate::layout::Estate;
use engine_model::environment::identifiers::RunId;
use run_model::ledger::{Event, Ledger, Outcome};
use run_model::order::{Cause, Reason, Rollout, UpstreamRun};
use run_model::run_facts::Trigger;

impl Run {
    /// The cause of a run that follows from this one.
    fn as_cause(&self, reason: Reason) -> Cause {
        let id = &self.facts.id;
        let after =
            UpstreamRun::new(reference(self.estate), id.clone(), Rollout::for_single_run(id));
        let chain = self.cause.as_ref().map(|cause| cause.chain.clone());
        Cause::new(reason, after, chain.unwrap_or_default())
    }

    fn repeats_stale_plan(&self) -> bool {
        self.cause.as_ref().is_some_and(|cause| cause.reason == Reason::Stale)
    }
}

impl Service {
    pub(super) fn follow_up(&mut self, run: &Run, outcome: Outcome, has_changed_output: bool) {
        let estate = run.estate;
        if run.is_stale && !run.repeats_stale_plan() && !self.has_newer_run(run) {
            self.begin_repetition(run);
        } else {
            self.begin_owed_unless_interrupted(estate);
        }
        if !run.shown.destroys {
            self.catch_up(estate);
        }
        if outcome != Outcome::Skipped {
            self.tell_later(run, has_changed_output);
        }
        if self.ledger(estate).runs_to_follow_up().any(|ended| *ended == run.facts.id) {
            self.record(estate, Event::FollowedUp(&run.facts.id));
        }
        self.wake_waiters(&run.facts.id);
        if outcome.is_success() && !run.shown.destroys {
            self.end_duplicates(run);
            self.update_overrides(estate);
        }
    }

    /// The follow-up of a run that has ended without a plan, because its push needs none.
    pub(super) fn follow_untouched(&mut self, run: &Run) {
        self.begin_owed_unless_interrupted(run.estate);
        self.wake_waiters(&run.facts.id);
    }

    /// Lets later estates continue if a waiting plan shows that their pushes do not concern it.
    pub(super) fn after_plan(&mut self, run: &Run) {
        let open = self.ledger(run.estate).open_run(&run.facts.id);
        if open.is_some_and(|open| open.has_ruled_out_push) {
            self.tell_later(run, false);
            self.wake_waiters(&run.facts.id);
        }
    }

    fn wake_waiters(&mut self, ended: &RunId) {
        for run in &mut self.runs {
            run.waiting_for.take_if(|awaited| awaited == ended);
        }
    }

    fn tell_later(&mut self, run: &Run, has_changed_output: bool) {
        let layout = self.oracle.layout;
        let ledger = self.estates[run.estate as usize].ledger.clone();
        for later in layout.after(run.estate) {
            if has_changed_output && layout.read_by(later).contains(&run.estate) {
                let mut cause = run.as_cause(Reason::OutputsChanged);
                if cause.chain.insert(reference(later)) {
                    let pushes = &ledger.pushes_behind_outputs(&run.facts.id);
                    self.record(later, Event::OutputsChanged { cause: &cause, pushes });
                }
            }
            if self.ledger(later).is_released_by(&reference(run.estate), &ledger) {
                self.record(later, Event::Unblocked(&run.as_cause(Reason::Unblocked)));
            }
            self.begin_owed_unless_interrupted(later);
        }
    }

    fn update_overrides(&mut self, estate: Estate) {
        for index in 0..self.runs.len() {
            let run = &self.runs[index];
            if run.phase == Phase::Approval
                && run.shown.needs_override
                && estate.is_in_stage_before(run.estate)
            {
                self.recheck_at(index);
            }
        }
    }

    /// Supersedes the older runs of a commit that was just applied, if they wait for an approval.
    fn end_duplicates(&mut self, applied: &Run) {
        let is_duplicate = |run: &Run| {
            run.estate == applied.estate
                && run.phase == Phase::Approval
                && run.facts.scope == applied.facts.scope
                && run.facts.commit == applied.facts.commit
                && run.facts.requested < applied.facts.requested
        };
        while let Some(index) = self.runs.iter().position(is_duplicate) {
            self.supersede(index, &applied.facts.id);
        }
    }

    fn has_newer_run(&self, stale: &Run) -> bool {
        let ledger = self.ledger(stale.estate);
        let open = ledger.runs().iter().filter(|open| open.scope.is_full());
        let applied = ledger.applied().filter(|applied| {
            // The run has ended, and only the ledger has its commit.
            let mut facts = stale.facts.clone();
            facts.id = applied.run.clone();
            facts.commit = Some(applied.commit.clone());
            ledger.is_current(&facts) || !ledger.is_current(&stale.facts)
        });
        let mut runs = open.map(|open| &open.run).chain(applied.map(|applied| &applied.run));
        runs.any(|id| Self::position_of(id) > Self::position_of(&stale.facts.id))
    }

    fn begin_owed_unless_interrupted(&mut self, estate: Estate) {
        let ledger = self.estates[estate as usize].ledger.clone();
        if !ledger.is_interrupted() {
            self.begin_owed(estate, &ledger);
        }
    }

    /// Starts the run that an estate is owed. If it is in flight, this returns it.
    pub(super) fn begin_owed(&mut self, estate: Estate, ledger: &Ledger) -> Option<RunId> {
        if let Some(rollback) = ledger.outdated_rollback() {
            let rollback = self.run(rollback)?.clone();
            return self.begin_repetition(&rollback);
        }
        let owed = ledger.owed_run()?;
        if let Some(started) = self.run_after(estate, &owed.cause.after.run) {
            return Some(started);
        }
        let run = self.start(estate, self.oracle.git.head, Trigger::Upstream);
        run.facts.commit = None;
        run.cause = Some(owed.cause.clone());
        run.wants_applied_commit = !owed.is_at_head;
        Some(run.facts.id.clone())
    }

    /// The real service derives a run's ID from its cause, so that it starts none twice.
    fn run_after(&self, estate: Estate, cause: &RunId) -> Option<RunId> {
        let follows = |run: &&Run| {
            run.estate == estate && run.cause.as_ref().is_some_and(|own| own.after.run == *cause)
        };
        self.runs.iter().find(follows).map(|run| run.facts.id.clone())
    }

    fn begin_repetition(&mut self, stale: &Run) -> Option<RunId> {
        let estate = stale.estate;
        if self.records(estate).repeated.contains(&stale.facts.id) {
            return self.run_after(estate, &stale.facts.id);
        }
        self.records(estate).repeated.push(stale.facts.id.clone());
        let is_submitted = stale.facts.trigger.is_submitted();
        let trigger = if is_submitted { Trigger::RepeatedRequest } else { Trigger::Repetition };
        let run = self.start(estate, stale.shown.commit, trigger);
        run.cause = Some(stale.as_cause(Reason::Stale));
        run.hold = stale.hold.clone();
        run.facts.scope = stale.facts.scope;
        run.facts.rollback.clone_from(&stale.facts.rollback);
        run.shown.destroys = stale.shown.destroys;
        run.shown.is_old = stale.shown.is_old;
        run.shown.decided = is_submitted.then_some(stale.shown.started);
        Some(run.facts.id.clone())
    }
}
