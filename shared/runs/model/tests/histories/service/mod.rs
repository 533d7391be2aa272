//! Drives the real ledgers and log as the hosted service does, and shows the oracle what happens.

mod actions;
mod branch;
mod runs;
mod stages;

pub(crate) use actions::Action;

use crate::oracle::{Oracle, Shown, Violation};
use crate::repository::{Commit, STAGES, Stage};
use run_model::branch_log::BranchLog;
use run_model::ledger::{Effect, Event, Ledger, Outcome};
use run_model::run_facts::RunFacts;
use std::rc::Rc;

/// What goes wrong with the next run of an estate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Mishap {
    FailedPlan,
    FailedApply,
    OutageIn(Phase),
    /// The run stays in this phase until it is resumed.
    Slow(Phase),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Phase {
    Fetch,
    Plan,
    Approval,
    Apply,
}

/// A fault that is planted between the service and the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Fault {
    CancellationIsFailure,
    EmptyPlanIsApply,
    FailedPlanIsComplete,
    EachCommitIsPush,
}

#[derive(Clone, Hash)]
struct Run {
    stage: Stage,
    facts: RunFacts,
    shown: Shown,
    phase: Phase,
    mishap: Option<Mishap>,
    /// Whether it has planned ahead of staging.
    is_ahead: bool,
    was_stopped: bool,
    approved: Option<i64>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Push {
    before: Commit,
    after: Commit,
}

#[derive(Clone, Default, Hash)]
struct Estate {
    ledger: Rc<Ledger>,
    requires_approval: bool,
    next_mishap: Option<Mishap>,
    /// The pushes that have had a run.
    pushes: Vec<Push>,
    /// The runs that have not succeeded, since the last one that has.
    failures: Vec<Run>,
    run_count: usize,
}

#[derive(Clone, Hash)]
pub(crate) struct Service {
    pub(crate) oracle: Oracle,
    log: Rc<BranchLog>,
    estates: [Estate; 2],
    runs: Vec<Run>,
    undelivered: Vec<Push>,
    /// Whether staging has blocked production's last run.
    is_blocked: bool,
    fault: Option<Fault>,
}

impl Service {
    /// Both estates have applied the first commit.
    pub(crate) fn new(approvals: &[Stage], fault: Option<Fault>) -> Service {
        let mut service = Service {
            oracle: Oracle::new(),
            log: Rc::new(BranchLog::starting_at("0")),
            estates: Default::default(),
            runs: Vec::new(),
            undelivered: Vec::new(),
            is_blocked: false,
            fault,
        };
        for stage in STAGES {
            service.act(Action::Submit(stage));
            service.estate(stage).requires_approval = approvals.contains(&stage);
            assert_eq!(service.ledger(stage).applied_commit(), Some("0"));
        }
        service
    }

    fn estate(&mut self, stage: Stage) -> &mut Estate {
        &mut self.estates[stage as usize]
    }

    fn ledger(&self, stage: Stage) -> &Ledger {
        &self.estates[stage as usize].ledger
    }

    /// Hands an event to a ledger twice, as a retried step does.
    fn record(&mut self, stage: Stage, mut event: Event<'_>) -> Option<Effect> {
        match (self.fault, &mut event) {
            (Some(Fault::CancellationIsFailure), Event::Declined { .. }) => return None,
            (Some(fault), Event::Ended { ending, .. }) => {
                ending.outcome = match (fault, ending.outcome) {
                    (Fault::CancellationIsFailure, Outcome::Declined) => Outcome::Failed,
                    (Fault::EmptyPlanIsApply, Outcome::Unchanged) => Outcome::Applied,
                    (_, outcome) => outcome,
                };
            }
            _ => {}
        }
        let ledger = Rc::make_mut(&mut self.estates[stage as usize].ledger);
        // The store does not repeat the end of a run that was admitted.
        if matches!(event, Event::Ended { run, .. } if ledger.open_run(&run.id).is_some()) {
            return ledger.handle(&event);
        }
        let effect = ledger.handle(&event);
        let mut again = ledger.clone();
        let differs = again.handle(&event) != effect || again != *ledger;
        self.oracle.forbid(Violation::NotIdempotent, differs);
        effect
    }

    /// Once slow runs have ended and the branch is checked, no estate may be silently behind.
    pub(crate) fn violation_at_rest(&self) -> Option<Violation> {
        if self.is_accounted_for() {
            return None;
        }
        let mut rested = self.clone();
        for run in &mut rested.runs {
            run.mishap = None;
        }
        rested.run_all();
        rested.act(Action::Check);
        rested.oracle.forbid(Violation::SilentlyBehind, !rested.is_accounted_for());
        rested.oracle.violation
    }

    /// Whether each estate has the head, or shows a hold, a failure or a wait for an approval.
    fn is_accounted_for(&self) -> bool {
        let git = &self.oracle.git;
        let is_asking = self.runs.iter().any(|run| run.phase == Phase::Approval);
        STAGES.into_iter().zip(&self.estates).all(|(stage, estate)| {
            let mut visible = self
                .runs
                .iter()
                .filter(|run| is_asking && run.stage == stage)
                .chain(&estate.failures);
            self.oracle.objects(stage) == git.objects(stage, git.head)
                || estate.ledger.hold().is_some()
                || visible.any(|run| self.oracle.is_like_head(stage, run.shown.commit))
        })
    }
}

/// A commit's hash, and its author's name, is its number.
fn number(hash: &str) -> Commit {
    hash.parse().expect("a commit's number")
}
