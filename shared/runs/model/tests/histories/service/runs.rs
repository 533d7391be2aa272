//! The steps of a run, as in `run_control`'s `fetch`, `usage`, `render` and `order::follow_up`.

use super::branch::follower;
use super::stages::Verdict;
use super::{Fault, Mishap, Phase, Run, Service};
use crate::oracle::{Shown, Violation};
use crate::repository::{Commit, File, STAGES, Stage};
use engine_model::environment::identifiers::RunId;
use run_model::ledger::{Configuration, Effect, Ending, Event, Outcome, Proposal, Skip};
use run_model::run_facts::{RunFacts, Scope, Trigger};
use run_model::used_paths::{PlanUsage, UsedPaths};
use std::path::PathBuf;

const MAX_STEPS: usize = 100;

impl Run {
    pub(super) fn is_paused(&self) -> bool {
        self.mishap == Some(Mishap::Slow(self.phase))
    }
}

impl Service {
    pub(super) fn start(&mut self, stage: Stage, commit: Commit, trigger: Trigger) -> &mut Run {
        let now = self.oracle.now;
        let head = self.oracle.git.head;
        let estate = &mut self.estates[stage as usize];
        estate.run_count += 1;
        let facts = RunFacts {
            id: RunId::from_stored(format!("{}-{}", stage.name(), estate.run_count)),
            commit: Some(commit.to_string()),
            scope: Scope::Full,
            trigger,
            authors: [].into(),
            rollback: None,
            planned_by: None,
            requested: now,
        };
        let shown = Shown {
            commit,
            is_for_push: trigger.is_move(),
            is_old: trigger.is_request() && commit != head,
            started: now,
            decided: trigger.is_request().then_some(now),
            ..Shown::default()
        };
        let index = self.runs.len();
        self.runs.push(Run {
            stage,
            facts,
            shown,
            phase: Phase::Fetch,
            mishap: estate.next_mishap.take(),
            is_ahead: false,
            was_stopped: false,
            approved: None,
        });
        &mut self.runs[index]
    }

    pub(super) fn find(&self, stage: Stage, phase: Phase) -> Option<usize> {
        self.runs.iter().position(|run| run.stage == stage && run.phase == phase)
    }

    pub(super) fn run_all(&mut self) {
        let rests = (0..MAX_STEPS).any(|_| !self.step());
        self.oracle.forbid(Violation::NeverRests, !rests);
    }

    /// Advances one run, and returns whether there was one. All runs fetch before any plans.
    fn step(&mut self) -> bool {
        let is_obsolete = |run: &Run| {
            let open = self.ledger(run.stage).open_run(&run.facts.id);
            run.phase != Phase::Apply && open.is_some_and(|open| open.superseded_by.is_some())
        };
        if let Some(index) = self.runs.iter().position(is_obsolete) {
            self.end(index, Outcome::Skipped);
            return true;
        }
        let count = self.runs.len();
        let mut order: Vec<_> = (0..count).filter(|index| !self.runs[*index].is_paused()).collect();
        order.sort_by_key(|index| self.runs[*index].phase != Phase::Fetch);
        order.into_iter().any(|index| self.advance(index)) || self.runs.len() > count
    }

    fn advance(&mut self, index: usize) -> bool {
        let Run { stage, phase, mishap, .. } = self.runs[index];
        match phase {
            _ if mishap == Some(Mishap::OutageIn(phase)) => self.end(index, Outcome::Interrupted),
            Phase::Fetch => self.fetch(index),
            Phase::Plan => match self.judge_stages(index) {
                Verdict::Pass if self.find(stage, Phase::Apply).is_none() => self.plan(index),
                Verdict::Pass | Verdict::Wait => return false,
                Verdict::Block => self.end(index, Outcome::Failed),
            },
            Phase::Approval => return false,
            Phase::Apply if mishap == Some(Mishap::FailedApply) => {
                self.oracle.partly_applied(stage, &self.runs[index].shown);
                self.end(index, Outcome::PartlyApplied);
            }
            Phase::Apply => self.end(index, Outcome::Applied),
        }
        true
    }

    fn fetch(&mut self, index: usize) {
        let Run { stage, facts, shown, .. } = self.runs[index].clone();
        self.examine();
        self.record(stage, Event::BranchMoved { estate: follower(stage), log: &self.log.clone() });
        let proposal =
            self.place(stage, shown.commit).map(|place| Proposal { run: facts.clone(), place });
        match proposal.and_then(|proposal| self.record(stage, Event::Proposed(&proposal))) {
            Some(Effect::Plan { rollback, .. }) => {
                let run = &mut self.runs[index];
                run.phase = Phase::Plan;
                run.facts.rollback = facts.rollback.or(rollback);
                let others = STAGES.into_iter().filter(|other| *other != stage);
                let configuration = &Configuration {
                    used: ["app", stage.name()].into_iter().map(PathBuf::from).collect(),
                    read: UsedPaths::from_iter([stage.vars().path().into()]),
                    foreign: others.map(|other| other.vars().path().into()).collect(),
                };
                self.record(stage, Event::Fetched { run: &facts.id, configuration });
            }
            Some(Effect::Skip(Skip::Untouched | Skip::Duplicate)) => {
                self.runs.remove(index);
            }
            Some(Effect::Skip(Skip::Outdated)) | None => self.end(index, Outcome::Skipped),
        }
    }

    fn plan(&mut self, index: usize) {
        let Run { stage, facts, shown, mishap, .. } = self.runs[index].clone();
        self.record(stage, Event::AboutToPlan(&facts));
        let fails = mishap == Some(Mishap::FailedPlan);
        let reads = !fails && self.oracle.git.uses(stage, shown.commit, File::Data);
        let paths: UsedPaths = reads.then(|| File::Data.path().into()).into_iter().collect();
        let is_complete =
            !(fails || shown.destroys) || self.fault == Some(Fault::FailedPlanIsComplete);
        let usage = &PlanUsage { read: Some(paths.clone()), paths, is_complete };
        self.record(stage, Event::Planned { run: &facts.id, usage });
        if fails {
            return self.end(index, Outcome::Failed);
        }
        self.runs[index].shown.basis = self.oracle.objects(stage);
        if self.oracle.wanted(stage, &shown) == self.oracle.objects(stage) {
            return self.end(index, Outcome::Unchanged);
        }
        self.check_stages_again(index);
        let estate = &self.estates[stage as usize];
        let run = &mut self.runs[index];
        run.facts.rollback = facts.rollback.clone().or(estate.ledger.rollback_of(&facts));
        run.shown.is_rollback = run.facts.rollback.is_some();
        run.shown.is_held |= estate.ledger.hold_on(&run.facts).is_some();
        let authors: Vec<Commit> = estate
            .ledger
            .contributions(&run.facts)
            .into_iter()
            .flat_map(|contribution| contribution.authors)
            .filter_map(|author| author.parse().ok())
            .collect();
        self.oracle.planned(stage, &run.shown, &authors);
        let Shown { destroys, is_rollback, is_held, needs_override, .. } = run.shown;
        if estate.requires_approval || destroys || is_rollback || is_held || needs_override {
            run.phase = Phase::Approval;
        } else {
            run.phase = Phase::Apply;
            self.oracle.apply_begins(stage, &run.shown);
        }
    }

    pub(super) fn approve(&mut self, index: usize) -> Option<()> {
        let stage = self.runs[index].stage;
        if self.find(stage, Phase::Apply).is_some() {
            return None;
        }
        self.check_stages_again(index);
        if self.oracle.can_apply(stage, &self.runs[index].shown) {
            let run = &mut self.runs[index];
            let now = Some(self.oracle.now);
            run.phase = Phase::Apply;
            run.approved = now;
            run.shown.decided = now;
            self.oracle.apply_begins(stage, &run.shown);
        } else {
            // The plan is stale.
            self.end(index, Outcome::Failed);
        }
        Some(())
    }

    pub(super) fn end(&mut self, index: usize, outcome: Outcome) {
        let run = self.runs.remove(index);
        let Run { stage, was_stopped, approved, .. } = run;
        let approved = if outcome == Outcome::Applied { approved } else { None };
        let ending = Ending { outcome, was_stopped, approved, now: self.oracle.now };
        self.record(stage, Event::Ended { run: &run.facts, ending });
        if outcome.is_success() {
            self.oracle.succeeded(stage, &run.shown);
            if self.ledger(stage).applied().is_some_and(|applied| applied.run == run.facts.id) {
                self.oracle.shown_as_applied(stage, &run.shown);
            }
            self.estate(stage).failures.retain(|failed| {
                failed.shown.started > run.shown.started || failed.shown.commit > run.shown.commit
            });
        } else if !matches!(outcome, Outcome::Skipped | Outcome::Interrupted) && !run.shown.destroys
        {
            self.estate(stage).failures.push(run.clone());
        }
        if !run.shown.destroys {
            if self.log.is_outdated() {
                self.examine();
            }
            self.catch_up(stage);
        }
        let is_overtaken = self.ledger(stage).was_overtaken(&run.facts.id);
        if outcome.is_success() && !is_overtaken && stage == Stage::Staging {
            self.unblock_production();
        }
    }
}
