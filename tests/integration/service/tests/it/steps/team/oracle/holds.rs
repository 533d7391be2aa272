//! Only a person ends what a person has decided, and an estate is not held without a reason.

use super::super::git::Inputs;
use super::earlier::Problem;
use super::{Moment, Oracle, Run};
use std::collections::BTreeSet;

/// A decision that is sure to hold an estate.
struct Decision {
    verb: &'static str,
    /// An approval from before this moment does not overrule it.
    made: Moment,
    /// It does not affect a run that was allowed to plan before this moment.
    effective: Moment,
    /// It affects only the runs that bring an edit, unless the estate was destroyed.
    affects_all_runs: bool,
    /// The estate's inputs at each commit that may have counted as the head since.
    heads: BTreeSet<Inputs>,
    /// The last commit that a rollback has left out. It says nothing about later ones.
    left_out: Option<usize>,
}

#[derive(Default)]
pub(super) struct Holds {
    decision: Option<Decision>,
    /// The last event that may have placed a hold, unless that hold is sure to have ended.
    possible_since: Option<Moment>,
    /// The same for a hold that an estate before this one may have caused.
    inherited_since: Option<Moment>,
    /// The start of the last run that has applied the head, or has found nothing to do there.
    head_settled: Moment,
    /// When a rollback was last requested or replaced, unless a person has since seen a success.
    lacked_rollback: Option<Moment>,
}

impl Holds {
    pub(super) fn pushed(&mut self, inputs: Inputs) {
        if let Some(decision) = &mut self.decision {
            decision.heads.insert(inputs);
        }
    }
}

impl Oracle {
    /// Something has happened that may hold an estate.
    pub(in super::super) fn allow_hold(&mut self, estate: usize) {
        self.estates[estate].holds.possible_since = Some(self.tick());
    }

    /// A rollback was requested or replaced, and may never be applied.
    pub(super) fn may_lack_rollback(&mut self, estate: usize) {
        self.allow_hold(estate);
        self.estates[estate].holds.lacked_rollback = Some(self.now);
    }

    pub(super) fn may_be_held(&self, estate: usize) -> bool {
        self.estates[estate].holds.possible_since.is_some()
    }

    pub(super) fn allow_inherited_hold(&mut self, estate: usize) {
        self.estates[estate].holds.inherited_since = Some(self.tick());
    }

    pub(super) fn may_inherit_hold(&self, estate: usize) -> bool {
        self.estates[estate].holds.inherited_since.is_some()
    }

    /// Asserts, when all is quiet, that a text about an estate mentions a hold if the estate is
    /// sure to have one, and only if it may.
    pub(in super::super) fn check_hold_shown(&mut self, estate: usize, place: &str, text: &str) {
        let is_shown = text.to_lowercase().contains("on hold");
        if let Some(Decision { verb, .. }) = self.estates[estate].holds.decision {
            assert!(is_shown, "{place} hides the hold of estate {estate}, which was {verb}");
            assert!(text.contains("submit -apply main"), "{place} has no exit of a hold: {text}");
            self.count("holds that are shown");
        } else if !self.may_be_held(estate) && !self.may_inherit_hold(estate) {
            assert!(!is_shown, "{place} shows a hold of estate {estate} without a cause: {text}");
        }
    }

    pub(in super::super) fn is_held(&self, estate: usize) -> bool {
        self.estates[estate].holds.decision.is_some()
    }

    /// Whether another run has caused one of the commit that its estate already has.
    pub(super) fn is_at_applied_commit(&self, run: &Run) -> bool {
        run.has_cause && run.commit == self.estates[run.estate].applied
    }

    /// Every execution waits or has ended, so the deployment has recorded the end of each hold.
    pub(in super::super) fn rested(&mut self) {
        for holds in self.estates.iter_mut().map(|history| &mut history.holds) {
            let settled = holds.head_settled;
            holds.possible_since.take_if(|since| *since < settled);
            holds.inherited_since.take_if(|since| *since < settled);
        }
    }

    /// A person has declined, cancelled or stopped a run.
    pub(super) fn declined(&mut self, run: &Run, verb: &'static str) {
        self.allow_hold(run.estate);
        let made = self.now;
        self.set_back(run, Problem::Declined);
        let git = &self.host.lock().git;
        let history = &mut self.estates[run.estate];
        self.runs.entry(run.id.clone()).or_default().is_declined_rollback =
            run.is_requested && git.contains(history.applied, run.commit);
        let applies_branch = run.is_full
            && (!run.is_requested || run.commit == git.head)
            && !self.rewritten.contains(&run.commit)
            && !git.edits(run.estate, history.applied, run.commit).is_empty();
        if applies_branch {
            let heads = [run.commit, git.head].map(|commit| git.tree(commit)[run.estate]).into();
            history.holds.decision = Some(Decision {
                verb,
                made,
                effective: made,
                affects_all_runs: false,
                heads,
                left_out: None,
            });
        }
    }

    /// A rollback or a destroy was applied.
    pub(super) fn undone_by(&mut self, run: &Run, verb: &'static str) {
        let started_at = self.runs[&run.id].started;
        let effective = self.tick();
        let git = &self.host.lock().git;
        let heads = [git.tree(git.head)[run.estate]].into();
        self.estates[run.estate].holds.decision = Some(Decision {
            verb,
            made: started_at,
            effective,
            affects_all_runs: run.is_destroy,
            heads,
            left_out: (!run.is_destroy).then_some(self.runs[&run.id].head_at_start),
        });
    }

    /// Asserts that a held estate applies only what a person has since approved.
    pub(super) fn check_hold(&mut self, run: &Run, is_approved: bool) {
        let Some(decision) = &self.estates[run.estate].holds.decision else { return };
        let history = &self.runs[&run.id];
        let applied = self.estates[run.estate].applied;
        let brings_edit = !self.host.lock().git.edits(run.estate, applied, run.commit).is_empty();
        if history.admitted < decision.effective || !(brings_edit || decision.affects_all_runs) {
            return;
        }
        let is_decided = is_approved && history.approved > decision.made;
        let verb = decision.verb;
        assert!(is_decided, "what a person has {verb} is applied without a person: {run:?}");
        self.count("held runs that are approved");
    }

    /// A run of the whole estate was applied or was empty. That ends a hold if it is at the head.
    pub(super) fn end_hold(&mut self, run: &Run, has_changes: bool) {
        let git = &self.host.lock().git;
        let history = &self.runs[&run.id];
        let follows_branch = !run.is_requested && !self.is_at_applied_commit(run);
        let holds = &mut self.estates[run.estate].holds;
        holds.decision.take_if(|decision| {
            // A run that follows the branch is at the last head that the deployment knows.
            let is_later = history.admitted.max(history.approved) > decision.effective;
            let is_brought_back = history.approved > decision.effective
                && decision.left_out.is_some_and(|commit| git.contains(run.commit, commit));
            (is_later && follows_branch)
                || is_brought_back
                || decision.heads.contains(&git.tree(run.commit)[run.estate])
        });
        // The request that replaces a rollback does not also end its hold.
        holds.lacked_rollback.take_if(|since| {
            (has_changes && history.admitted.max(history.approved) > *since)
                || history.rollback_requested == Some(*since)
                || (run.is_requested && history.started > *since)
        });
        if run.commit == git.head && holds.lacked_rollback.is_none() {
            holds.head_settled = history.started;
        }
    }
}
