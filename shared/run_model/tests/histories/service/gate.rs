//! Orders a run behind others, as `run_control`'s `order::{gate, own_applies, objections}` do.

use super::branch::follower;
use super::{Fault, Phase, Run, Service, named, reference};
use crate::layout::Estate;
use engine_model::environment::identifiers::RunId;
use run_model::hold::HoldReason;
use run_model::ledger::{Event, Outcome};
use run_model::ordering::{self, Earlier, Obstacle, Relation};
use run_model::run_facts::Trigger;

enum Verdict {
    Admit,
    Wait(RunId),
    Block(Estate),
}

impl Service {
    /// As `order::relations` lists them: the earlier stage, its upstream estates, and then its own.
    fn earlier(&self, run: &Run) -> Vec<Earlier> {
        let layout = self.oracle.layout;
        let is_in_stage = |other: Estate| other.is_in_stage_before(run.estate);
        let mut earlier = Vec::new();
        for other in layout.before(run.estate) {
            let relation = if is_in_stage(other) {
                Relation::Stage("staging".to_owned())
            } else if layout.after(other).any(is_in_stage) {
                Relation::UpstreamOfStage
            } else {
                Relation::Upstream
            };
            let ledger = self.followed(other);
            let has_run = ledger.run_of(&run.shown.commit.to_string()).is_some();
            if has_run || self.fault != Some(Fault::LaterPushLiftsBlock) {
                earlier.push(Earlier { estate: reference(other), relation, ledger });
            }
        }
        earlier.sort_by_key(|other| !is_in_stage(named(&other.estate)));
        earlier
    }

    pub(super) fn pass_gate(&mut self, index: usize) {
        let run = self.runs[index].clone();
        let estate = run.estate;
        self.record(estate, Event::AboutToPlan(&run.facts));
        match self.judge(&run) {
            Verdict::Wait(other) => self.runs[index].waiting_for = Some(other),
            Verdict::Block(by) => {
                self.oracle.blocked_by(estate, &run.shown, by);
                self.record(estate, Event::Blocked { run: &run.facts, by: &reference(by) });
                self.runs[index].is_blocked = true;
                self.end(index, Outcome::Failed);
            }
            Verdict::Admit if self.has_left_branch(&run) => {
                let log = &self.log.clone();
                self.record(estate, Event::BranchMoved { estate: follower(estate), log });
                self.end(index, Outcome::Skipped);
            }
            Verdict::Admit => {
                self.record(estate, Event::Admitted(&run.facts));
                self.runs[index].phase = Phase::Plan;
            }
        }
    }

    fn has_left_branch(&self, run: &Run) -> bool {
        self.oracle.layout.before(run.estate).next().is_some()
            && self.log.has_removed(&run.shown.commit.to_string())
    }

    fn judge(&mut self, run: &Run) -> Verdict {
        let earlier = self.earlier(run);
        for (other, obstacle) in ordering::obstacles(&run.facts, self.ledger(run.estate), &earlier)
        {
            let estate = named(&other.estate);
            let awaited = match obstacle {
                Obstacle::Unfinished(id) => self.run(id).map(|other| other.facts.id.clone()),
                Obstacle::Failed(_) | Obstacle::Idle => self.coming_run(estate, &other.ledger),
            };
            match (awaited, obstacle) {
                (Some(id), _) => return Verdict::Wait(id),
                (None, Obstacle::Failed(_)) => return Verdict::Block(estate),
                (None, _) => {}
            }
        }
        self.earlier_apply(run).map_or(Verdict::Admit, Verdict::Wait)
    }

    /// An apply of the run's own estate, or a person's run to which a follow-up yields.
    fn earlier_apply(&self, run: &Run) -> Option<RunId> {
        let yields = run.facts.trigger == Trigger::Upstream;
        let mut others = self.ledger(run.estate).runs().iter();
        let first = others.find(|open| {
            self.run(&open.run).is_some_and(|other| other.phase == Phase::Apply)
                || (yields && open.trigger.is_submitted() && open.is_live())
        });
        first.map(|open| open.run.clone())
    }

    /// Adds the current objections to a run, and returns whether it has not shown one of them.
    pub(super) fn recheck(&mut self, run: &mut Run) -> bool {
        if run.shown.destroys {
            return false;
        }
        let earlier = self.earlier(run);
        let objections = ordering::objections(&run.facts, self.ledger(run.estate), &earlier);
        let mut has_grown = false;
        for reason in objections.hold.iter() {
            let HoldReason::Earlier(problem) = reason else { panic!("{reason:?}") };
            let is_dropped =
                self.fault == Some(Fault::RejectionUpstreamHoldsNothing) && !problem.is_in_stage;
            if !is_dropped && !run.hold.contains(reason) {
                self.oracle.held_by(run.estate, &run.shown, named(&problem.estate));
                run.hold.extend([reason.clone()]);
                has_grown = true;
            }
        }
        let gaps: Vec<Estate> = objections.gaps.iter().map(|gap| named(&gap.estate)).collect();
        for &other in &gaps {
            self.oracle.goes_ahead_of(run.estate, &run.shown, other);
            has_grown |= !run.gaps.contains(&other);
        }
        run.shown.is_held = !run.hold.is_empty();
        run.shown.needs_override = !gaps.is_empty();
        run.gaps = gaps;
        has_grown
    }

    /// [`Self::recheck`], for a run in flight.
    pub(super) fn recheck_at(&mut self, index: usize) -> bool {
        let mut run = self.runs[index].clone();
        let has_grown = self.recheck(&mut run);
        self.runs[index] = run;
        has_grown
    }
}
