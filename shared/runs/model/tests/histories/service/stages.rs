//! Makes production wait for staging, as `order::stage_gate` and `run_store::promotion` do.

use super::{Phase, Run, Service, number};
use crate::repository::Stage::{Production, Staging};
use run_model::hold::HoldReason;
use run_model::ledger::DoubtedFiles;
use run_model::ledger::{Event, Ledger};
use run_model::promotion::GapReason;
use run_model::reference::EstateReference;
use run_model::run_facts::Trigger;

pub(super) enum Verdict {
    Pass,
    Wait,
    Block,
}

fn staging() -> EstateReference {
    EstateReference::try_from(Staging.name().to_owned()).expect("a valid name")
}

impl Service {
    fn brings_commit(&self, run: &Run) -> bool {
        !run.shown.destroys
            && self.ledger(run.stage).applied_commit() != run.facts.commit.as_deref()
    }

    fn gap(&self, earlier: &Ledger, run: &Run) -> Option<GapReason> {
        Some(earlier.lacks(&self.log.heads_after(&run.shown.commit.to_string()))?.0)
    }

    pub(super) fn judge_stages(&mut self, index: usize) -> Verdict {
        let run = self.runs[index].clone();
        if run.stage == Staging {
            return Verdict::Pass;
        }
        self.is_blocked &= run.shown.is_old;
        let is_sibling =
            |other: &Run| other.stage == Staging && other.shown.commit == run.shown.commit;
        if self.runs.iter().any(is_sibling) {
            return Verdict::Wait;
        }
        if !self.brings_commit(&run) {
            return Verdict::Pass;
        }
        let ledger = self.followed(Staging);
        let gap = self.gap(&ledger, &run);
        if gap.is_some() {
            self.catch_up(Staging);
            let is_automatic = !run.facts.trigger.is_request();
            if self
                .runs
                .iter()
                .any(|other| is_sibling(other) || (is_automatic && other.stage == Staging))
            {
                return Verdict::Wait;
            }
            let failed =
                self.estate(Staging).failures.iter().rfind(|failure| is_sibling(failure)).cloned();
            if is_automatic && let Some(failed) = failed {
                self.block(&run, &failed);
                return Verdict::Block;
            }
        }
        self.runs[index].is_ahead = gap.is_some_and(|reason| reason != GapReason::RolledBack);
        let earlier = &[(staging(), ledger)].into();
        self.record(Production, Event::StagesRead { run: &run.facts, earlier });
        for doubt in self.ledger(Production).doubts(&run.facts, &staging(), &earlier[&staging()]) {
            let changed = self.oracle.git.diff(number(&doubt.base), number(&doubt.head));
            let DoubtedFiles::Listed(files) = &doubt.files else { panic!("{doubt:?}") };
            if !files.overlaps(&changed.iter().map(|file| file.path()).collect()) {
                self.record(Production, Event::DoubtResolved(&doubt));
            }
        }
        Verdict::Pass
    }

    fn block(&mut self, run: &Run, failed: &Run) {
        let stopped = failed.was_stopped.then_some(&failed.facts.id);
        let now = self.oracle.now;
        self.record(
            Production,
            Event::Blocked { run: &run.facts.id, by: &staging(), stopped, now },
        );
        self.is_blocked = true;
        if failed.was_stopped {
            self.oracle.declined(Production, &run.shown);
        }
    }

    pub(super) fn check_stages_again(&mut self, index: usize) {
        let run = self.runs[index].clone();
        if run.stage == Staging {
            return;
        }
        let ledger = self.ledger(Staging).clone().abridged();
        let is_rolled_back = self.gap(&ledger, &run) == Some(GapReason::RolledBack);
        let earlier = &[(staging(), ledger)].into();
        self.record(Production, Event::StagesRead { run: &run.facts, earlier });
        if self.brings_commit(&run) {
            let has_missed = !self.ledger(Production).missed_by(&run.facts, &staging()).is_empty();
            self.runs[index].shown.needs_override = run.is_ahead || is_rolled_back || has_missed;
        }
    }

    /// Staging has succeeded, so a run that it has blocked, or that is ahead of it, is replaced.
    pub(super) fn unblock_production(&mut self) {
        let is_ahead = |run: &Run| {
            run.phase == Phase::Approval && run.shown.needs_override && !run.shown.is_old
        };
        let is_destroyed = self.ledger(Production).hold() == Some(&HoldReason::Destroyed);
        let head = self.oracle.git.head;
        let is_pending = |run: &Run| {
            run.stage == Production
                && run.shown.commit == head
                && matches!(run.phase, Phase::Fetch | Phase::Plan)
        };
        let is_owed = self.is_blocked || self.runs.iter().any(is_ahead);
        if is_owed && !is_destroyed && !self.runs.iter().any(is_pending) {
            self.start(Production, head, Trigger::Upstream);
        }
    }
}
