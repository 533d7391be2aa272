//! The steps of a run, as in `run_control`'s `fetch`, `usage` and `render`, and in `run_api`.

use super::branch::follower;
use super::{Fault, Mishap, Phase, Run, Service, number};
use crate::layout::{ESTATES, Estate};
use crate::oracle::{Inputs, Shown, Violation};
use crate::repository::{Commit, File};
use engine_model::environment::identifiers::RunId;
use run_model::hold::HoldReasons;
use run_model::ledger::{Configuration, Effect, Ending, Event, Outcome, Proposal, Skip};
use run_model::run_facts::{RunFacts, Scope, Trigger};
use run_model::used_paths::{PlanUsage, UsedPaths};
use std::path::PathBuf;

const MAX_STEPS: usize = 300;

impl Run {
    pub(super) fn is_paused(&self) -> bool {
        self.mishap == Some(Mishap::Slow(self.phase))
    }
}

fn configuration(estate: Estate) -> Configuration {
    let vars = |estate: Estate| estate.vars().map(|file| PathBuf::from(file.path()));
    Configuration {
        used: [estate.module(), estate.name()].into_iter().map(PathBuf::from).collect(),
        read: vars(estate).into_iter().collect(),
        foreign: ESTATES.into_iter().filter(|other| *other != estate).filter_map(vars).collect(),
    }
}

impl Service {
    pub(super) fn start(&mut self, estate: Estate, commit: Commit, trigger: Trigger) -> &mut Run {
        let now = self.oracle.now;
        let shown = Shown {
            commit,
            inputs: self.oracle.inputs(estate),
            is_submitted: trigger.is_submitted(),
            is_for_push: trigger.is_move(),
            is_old: trigger.is_request() && commit != self.oracle.git.head,
            started: now,
            decided: trigger.is_request().then_some(now),
            ..Shown::default()
        };
        let records = self.records(estate);
        let facts = RunFacts {
            id: RunId::from_stored(format!("{}-{}", estate.name(), records.triggers.len())),
            commit: Some(commit.to_string()),
            scope: Scope::Full,
            applies_targets: false,
            trigger,
            authors: [].into(),
            rollback: None,
            planned_by: None,
            requested: now,
        };
        records.triggers.push(trigger);
        let mishap = records.next_mishap.take();
        let index = self.runs.len();
        self.runs.push(Run {
            estate,
            facts,
            shown,
            phase: Phase::Fetch,
            mishap,
            cause: None,
            wants_applied_commit: false,
            waiting_for: None,
            is_blocked: false,
            hold: HoldReasons::default(),
            gaps: Vec::new(),
            is_stale: false,
            inputs_at_end: Inputs::default(),
            was_stopped: false,
        });
        &mut self.runs[index]
    }

    /// How many runs of its estate were started before this one.
    pub(super) fn position_of(run: &RunId) -> usize {
        run.as_str().rsplit('-').next().and_then(|text| text.parse().ok()).expect("a run's ID")
    }

    pub(super) fn run(&self, id: &RunId) -> Option<&Run> {
        self.runs.iter().find(|run| run.facts.id == *id)
    }

    pub(super) fn find(&self, estate: Estate, phase: Phase) -> Option<usize> {
        self.runs.iter().position(|run| run.estate == estate && run.phase == phase)
    }

    pub(super) fn run_all(&mut self) {
        let rests = (0..MAX_STEPS).any(|_| !self.step());
        self.oracle.forbid(Violation::NeverRests, !rests);
    }

    /// Advances one run, and returns whether there was one. All runs fetch before any plans.
    fn step(&mut self) -> bool {
        for (index, run) in self.runs.iter().enumerate() {
            let open = self.ledger(run.estate).open_run(&run.facts.id);
            if let Some(by) = open.and_then(|open| open.superseded_by.clone())
                && run.phase != Phase::Apply
            {
                self.supersede(index, &by);
                return true;
            }
        }
        let can_fetch = |run: &Run| run.phase == Phase::Fetch && !run.is_paused();
        let next = self.runs.iter().position(can_fetch);
        let next = next.or_else(|| self.runs.iter().position(|run| self.can_advance(run)));
        next.map(|index| self.advance(index)).is_some()
    }

    fn can_advance(&self, run: &Run) -> bool {
        !run.is_paused()
            && match run.phase {
                Phase::Fetch | Phase::Apply => true,
                Phase::Gate => run.waiting_for.is_none(),
                Phase::Plan => self.find(run.estate, Phase::Apply).is_none(),
                Phase::Approval => false,
            }
    }

    fn advance(&mut self, index: usize) {
        let Run { phase, mishap, .. } = self.runs[index];
        match (phase, mishap) {
            _ if mishap == Some(Mishap::OutageIn(phase)) => self.end(index, Outcome::Interrupted),
            (Phase::Fetch, Some(Mishap::FailedFetch)) => self.end(index, Outcome::Failed),
            (Phase::Fetch, _) => self.fetch(index),
            (Phase::Gate, _) => self.pass_gate(index),
            (Phase::Plan, _) => self.plan(index),
            (Phase::Approval, _) => {}
            (Phase::Apply, Some(Mishap::FailedApply)) => self.end(index, Outcome::PartlyApplied),
            (Phase::Apply, _) => self.end(index, Outcome::Applied),
        }
    }

    /// Chooses the commit of a run that another estate has caused.
    fn resolve(&mut self, index: usize) {
        let git = &self.oracle.git;
        let run = &self.runs[index];
        let applied = self.ledger(run.estate).intended_commit().map(number);
        let commit = match applied {
            Some(applied) if run.wants_applied_commit && git.contains(git.head, applied) => applied,
            _ => git.head,
        };
        let run = &mut self.runs[index];
        run.facts.commit = Some(commit.to_string());
        run.shown.commit = commit;
        run.shown.is_old = commit != git.head;
    }

    fn fetch(&mut self, index: usize) {
        if self.runs[index].facts.commit.is_none() {
            self.resolve(index);
        }
        let Run { estate, mut facts, shown, .. } = self.runs[index].clone();
        if self.fault == Some(Fault::FollowUpReplacesRollback) && shown.is_old {
            facts.trigger = Trigger::Drift;
        }
        self.examine();
        self.record(
            estate,
            Event::BranchMoved { estate: follower(estate), log: &self.log.clone() },
        );
        let proposal =
            self.place(estate, shown.commit).map(|place| Proposal { run: facts.clone(), place });
        match proposal.and_then(|proposal| self.record(estate, Event::Proposed(&proposal))) {
            Some(Effect::Plan { rollback, .. }) => {
                let run = &mut self.runs[index];
                run.phase = Phase::Gate;
                run.facts.rollback = facts.rollback.or(rollback);
                run.shown.is_rollback = run.facts.rollback.is_some();
                let configuration = &configuration(estate);
                self.record(estate, Event::Fetched { run: &facts.id, configuration });
            }
            Some(Effect::Skip(Skip::Untouched | Skip::Duplicate)) => {
                let run = self.runs.remove(index);
                self.follow_untouched(&run);
            }
            Some(Effect::Skip(Skip::Outdated)) | None => self.end(index, Outcome::Skipped),
        }
    }

    fn plan(&mut self, index: usize) {
        let Run { estate, mishap, .. } = self.runs[index];
        let shown = &mut self.runs[index].shown;
        shown.basis = self.oracle.objects(estate);
        shown.inputs = self.oracle.inputs(estate);
        shown.output_changes = self.oracle.output_changes();
        let Run { facts, shown, .. } = self.runs[index].clone();
        let fails = mishap == Some(Mishap::FailedPlan);
        let reads = !fails && self.oracle.git.uses(estate, shown.commit, File::Data);
        let paths: UsedPaths = reads.then(|| File::Data.path().into()).into_iter().collect();
        let is_complete =
            !(fails || shown.destroys) || self.fault == Some(Fault::FailedPlanIsComplete);
        let usage = &PlanUsage { read: Some(paths.clone()), paths, is_complete };
        self.record(estate, Event::Planned { run: &facts.id, usage });
        if fails {
            self.end(index, Outcome::Failed);
        } else if self.oracle.wanted(estate, &shown) == shown.basis {
            self.end(index, Outcome::Unchanged);
        } else {
            self.render(index);
        }
    }

    fn render(&mut self, index: usize) {
        let mut run = self.runs[index].clone();
        let estate = run.estate;
        let ledger = self.ledger(estate);
        run.facts.rollback = run.facts.rollback.clone().or(ledger.rollback_of(&run.facts));
        run.shown.is_rollback = run.facts.rollback.is_some();
        let authors: Vec<Commit> = ledger
            .contributions(&run.facts)
            .into_iter()
            .flat_map(|contribution| contribution.authors)
            .filter_map(|author| author.parse().ok())
            .collect();
        let hold = ledger.hold_on(&run.facts);
        if !hold.is_empty() {
            self.oracle.held(estate);
        }
        run.hold.extend(hold.iter().cloned());
        self.recheck(&mut run);
        self.oracle.planned(estate, &run.shown, &authors);
        let Shown { destroys, is_rollback, is_held, needs_override, .. } = run.shown;
        let requires_approval = self.estates[estate as usize].requires_approval;
        if requires_approval || destroys || is_rollback || is_held || needs_override {
            run.phase = Phase::Approval;
            self.runs[index] = run.clone();
            self.after_plan(&run);
        } else {
            run.phase = Phase::Apply;
            self.oracle.apply_begins(estate, &run.shown);
            self.runs[index] = run;
        }
    }

    pub(super) fn approve(&mut self, index: usize) -> Option<()> {
        let estate = self.runs[index].estate;
        if self.find(estate, Phase::Apply).is_some() {
            return None;
        }
        // The approval is refused once, so that the person sees the new objection.
        if self.runs[index].facts.planned_by.is_none() && self.recheck_at(index) {
            return Some(());
        }
        let run = &mut self.runs[index];
        if self.oracle.can_apply(estate, &run.shown) {
            run.phase = Phase::Apply;
            run.shown.approved = Some(self.oracle.now);
            run.shown.decided = run.shown.approved;
            self.oracle.apply_begins(estate, &run.shown);
        } else {
            run.is_stale = true;
            self.end(index, Outcome::Failed);
        }
        Some(())
    }

    pub(super) fn supersede(&mut self, index: usize, by: &RunId) {
        let run = &self.runs[index];
        let trigger = self.estates[run.estate as usize].triggers[Self::position_of(by)];
        let is_replaced = run.shown.is_submitted && trigger == Trigger::Upstream;
        self.oracle.forbid(Violation::ReplacesRequest, is_replaced);
        self.end(index, Outcome::Skipped);
    }

    pub(super) fn end(&mut self, index: usize, outcome: Outcome) {
        let mut run = self.runs.remove(index);
        let Run { estate, was_stopped, .. } = run;
        let output = self.oracle.output(estate);
        self.show_outcome(&run, outcome);
        let has_changed_output = self.oracle.output(estate) != output;
        let ending = Ending {
            outcome,
            was_stopped,
            has_follow_up: has_changed_output || run.is_stale,
            approved: if outcome == Outcome::Applied { run.shown.approved } else { None },
            now: self.oracle.now,
        };
        self.record(estate, Event::Ended { run: &run.facts, ending });
        if outcome.is_success() {
            if self.ledger(estate).applied().is_some_and(|applied| applied.run == run.facts.id) {
                self.oracle.shown_as_applied(estate, &run.shown);
            }
            self.records(estate).failures.retain(|failed| {
                failed.shown.started > run.shown.started || failed.shown.commit > run.shown.commit
            });
        } else if !matches!(outcome, Outcome::Skipped | Outcome::Interrupted) && !run.shown.destroys
        {
            run.inputs_at_end = self.oracle.inputs(estate);
            self.records(estate).failures.push(run.clone());
        }
        self.follow_up(&run, outcome, has_changed_output);
    }

    fn show_outcome(&mut self, run: &Run, outcome: Outcome) {
        let has_failed =
            matches!(outcome, Outcome::Failed | Outcome::PartlyApplied | Outcome::Interrupted);
        if has_failed && !run.is_blocked {
            self.oracle.failed(run.estate, &run.shown);
        }
        if outcome == Outcome::PartlyApplied {
            self.oracle.partly_applied(run.estate, &run.shown);
        } else if outcome.is_success() {
            self.oracle.succeeded(run.estate, &run.shown);
        }
    }
}
