//! Drives the real ledgers and log as the hosted service does, and shows the oracle what happens.

mod actions;
mod branch;
mod follow_up;
mod gate;
mod rest;
mod runs;

pub(crate) use actions::Action;

use crate::layout::{ESTATES, Estate, Layout};
use crate::oracle::{Inputs, Oracle, Shown, Violation};
use crate::repository::Commit;
use engine_model::environment::identifiers::RunId;
use run_model::branch_log::BranchLog;
use run_model::hold::HoldReasons;
use run_model::ledger::{Effect, Event, Ledger, Outcome};
use run_model::order::Cause;
use run_model::reference::EstateReference;
use run_model::run_facts::{RunFacts, Trigger};
use std::rc::Rc;
use std::sync::LazyLock;

/// What goes wrong with the next run of an estate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Mishap {
    /// The host refuses its commit for good, before the run is admitted.
    FailedFetch,
    FailedPlan,
    FailedApply,
    OutageIn(Phase),
    /// The run stays in this phase until it is resumed.
    Slow(Phase),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Phase {
    Fetch,
    /// It waits for the runs before it.
    Gate,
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
    /// A run sees only the earlier estates that have had a run of its own commit.
    LaterPushLiftsBlock,
    RejectionUpstreamHoldsNothing,
    EmptyRollbackHoldsNothing,
    /// The ledger is not told that a person has submitted a rollback.
    FollowUpReplacesRollback,
    /// The readers of an output are not told that it has changed.
    OutputsPlanNothing,
}

#[derive(Clone, Hash)]
struct Run {
    estate: Estate,
    facts: RunFacts,
    shown: Shown,
    phase: Phase,
    mishap: Option<Mishap>,
    cause: Option<Cause>,
    wants_applied_commit: bool,
    /// The run whose end wakes it.
    waiting_for: Option<RunId>,
    is_blocked: bool,
    hold: HoldReasons,
    /// The estates of earlier stages that it goes ahead of.
    gaps: Vec<Estate>,
    is_stale: bool,
    was_stopped: bool,
    /// The outputs when it failed. Its failure does not explain why later ones are unapplied.
    inputs_at_end: Inputs,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Push {
    before: Commit,
    after: Commit,
}

/// What the service stores about an estate.
#[derive(Clone, Default, Hash)]
struct Records {
    ledger: Rc<Ledger>,
    requires_approval: bool,
    next_mishap: Option<Mishap>,
    /// The pushes that have had a run.
    pushes: Vec<Push>,
    /// The runs that have not succeeded, since the last one that has.
    failures: Vec<Run>,
    /// What has started each of its runs.
    triggers: Vec<Trigger>,
    /// The runs that were planned again.
    repeated: Vec<RunId>,
}

#[derive(Clone, Hash)]
pub(crate) struct Service {
    pub(crate) oracle: Oracle,
    log: Rc<BranchLog>,
    estates: [Rc<Records>; ESTATES.len()],
    runs: Vec<Run>,
    undelivered: Vec<Push>,
    fault: Option<Fault>,
    /// Whether each event is handled twice, which doubles the cost of a step.
    repeats_events: bool,
}

impl Service {
    /// All estates have applied the first commit.
    pub(crate) fn new(layout: Layout, approvals: &[Estate], fault: Option<Fault>) -> Service {
        let mut service = Service {
            oracle: Oracle::new(layout),
            log: Rc::new(BranchLog::starting_at("0")),
            estates: Default::default(),
            runs: Vec::new(),
            undelivered: Vec::new(),
            fault: None,
            repeats_events: true,
        };
        for estate in layout.estates() {
            // The outputs of the estates before it may have given it a first run.
            while let Some(index) = service.find(estate, Phase::Approval) {
                service.approve(index);
                service.run_all();
            }
            service.act(Action::Submit(estate));
            service.records(estate).requires_approval = approvals.contains(&estate);
            assert_eq!(service.ledger(estate).applied_commit(), Some("0"));
        }
        assert!(service.runs.is_empty());
        assert_eq!(service.oracle.violation, None);
        Service { fault, ..service }
    }

    fn records(&mut self, estate: Estate) -> &mut Records {
        Rc::make_mut(&mut self.estates[estate as usize])
    }

    fn ledger(&self, estate: Estate) -> &Ledger {
        &self.estates[estate as usize].ledger
    }

    /// Hands an event to a ledger twice, as a retried step does.
    fn record(&mut self, estate: Estate, mut event: Event<'_>) -> Option<Effect> {
        match (self.fault, &mut event) {
            (Some(Fault::CancellationIsFailure), Event::Declined { .. }) => return None,
            (Some(Fault::OutputsPlanNothing), Event::OutputsChanged { .. }) => return None,
            (Some(fault), Event::Ended { run, ending }) => {
                let is_older =
                    run.trigger.is_submitted() && run.commit.as_deref() != Some(self.log.head());
                ending.outcome = match (fault, ending.outcome) {
                    (Fault::CancellationIsFailure, Outcome::Declined) => Outcome::Failed,
                    (Fault::EmptyPlanIsApply, Outcome::Unchanged) => Outcome::Applied,
                    (Fault::EmptyRollbackHoldsNothing, Outcome::Unchanged) if is_older => {
                        Outcome::Skipped
                    }
                    (_, outcome) => outcome,
                };
            }
            _ => {}
        }
        let repeats_events = self.repeats_events;
        let ledger = Rc::make_mut(&mut self.records(estate).ledger);
        // The store does not repeat the end of a run that was admitted.
        if !repeats_events
            || matches!(event, Event::Ended { run, .. } if ledger.open_run(&run.id).is_some())
        {
            return ledger.handle(&event);
        }
        let effect = ledger.handle(&event);
        let mut again = ledger.clone();
        let differs = again.handle(&event) != effect || again != *ledger;
        self.oracle.forbid(Violation::NotIdempotent, differs);
        effect
    }
}

fn reference(estate: Estate) -> EstateReference {
    static REFERENCES: LazyLock<[EstateReference; ESTATES.len()]> = LazyLock::new(|| {
        ESTATES.map(|estate| estate.name().to_owned().try_into().expect("a valid name"))
    });
    REFERENCES[estate as usize].clone()
}

fn named(reference: &EstateReference) -> Estate {
    let is_named = |estate: &Estate| estate.name() == reference.0.as_str();
    ESTATES.into_iter().find(is_named).expect("a known estate")
}

/// A commit's hash, and its author's name, is its number.
fn number(hash: &str) -> Commit {
    hash.parse().expect("a commit's number")
}
