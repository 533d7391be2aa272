//! Derives setbacks and holds from what earlier releases stored about the order of estates.

use crate::hold::{EarlierProblem, HoldReason, Problem, Push};
use crate::ledger::change::{Change, Converted, Notice, Number, Reach, State};
use crate::ledger::follow_ups::ChangedOutputs;
use crate::ledger::{Failure, Ledger};
use crate::reference::EstateReference;
use crate::run_facts::RunFacts;
use engine_model::environment::identifiers::RunId;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;
use std::collections::BTreeMap;

/// The fields of format 3 that today's ledger lacks. It has all the others.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct StageNotes {
    changes: Vec<JudgedChange>,
    missed: Vec<MissedPush>,
}

#[derive(Deserialize)]
struct JudgedChange {
    number: Number,
    #[serde(default)]
    missed_by: BTreeMap<EstateReference, Value>,
}

/// A push that the estate had gone past without applying it.
#[derive(Deserialize)]
struct MissedPush {
    push: String,
    is_dropped: bool,
    /// The later pushes that changed its files.
    fixes: Vec<(String, IgnoredAny)>,
}

impl StageNotes {
    /// Completes a ledger that was read from the same record. `ahead_of` is the estate of an
    /// earlier stage that its last run was planned ahead of.
    pub fn upgrade(&self, ledger: &mut Ledger, ahead_of: Option<EstateReference>) {
        update_rollback_target(ledger);
        for judged in &self.changes {
            let change = ledger.changes.iter().find(|change| change.number == judged.number);
            let Some(push) =
                change.filter(|change| change.is_pending()).and_then(|change| change.push.clone())
            else {
                continue;
            };
            for (estate, verdict) in &judged.missed_by {
                if verdict == "needs_override" {
                    hold_for_stage(ledger, estate.clone(), push.clone());
                }
            }
        }
        let tried =
            ledger.changes.iter().rfind(|change| change.is_pending() && change.state != State::New);
        if let Some((estate, change)) = ahead_of.zip(tried)
            && !ledger.hold().is_by_stage()
        {
            let push = change.push();
            let problem = Problem::Unapplied;
            let earlier = EarlierProblem { estate, is_in_stage: true, push, problem };
            ledger.place_hold(HoldReason::Earlier(earlier), None);
        }
        for missed in &self.missed {
            let push = Push::Commit(missed.push.clone());
            let setback = ledger.new_setback(push, Problem::Superseded, 0);
            if missed.is_dropped {
                ledger.set_back(setback);
                continue;
            }
            for (fix, _) in &missed.fixes {
                let mut setback = setback.clone();
                setback.superseded_by = Some(Push::Commit(fix.clone()));
                ledger.set_back(setback);
            }
        }
        let is_open = |run: &RunId| ledger.open_run(run).is_some();
        let tried = ledger.commits.iter().filter(|known| known.state == State::Tried);
        let failed = tried.filter_map(|known| known.run.clone()).rfind(|run| !is_open(run));
        add_setbacks(ledger, failed);
    }
}

/// A stored need for an override becomes a hold.
pub(super) fn hold_for_stage(ledger: &mut Ledger, estate: EstateReference, commit: String) {
    let push = Push::Commit(commit);
    let earlier = EarlierProblem { estate, is_in_stage: true, push, problem: Problem::Superseded };
    ledger.place_hold(HoldReason::Earlier(earlier), None);
}

/// Notes the unapplied outputs, and what has gone wrong with the unapplied pushes. `failed` is the
/// last run that may not have succeeded.
pub(super) fn add_setbacks(ledger: &mut Ledger, failed: Option<RunId>) {
    for open in &mut ledger.runs {
        open.is_converted = true;
    }
    let undone = ledger.commits.iter().filter(|known| known.state == State::Undone);
    let undone: Vec<Reach> = undone.map(|known| known.reach).collect();
    for change in ledger.changes.iter_mut().filter(|change| change.state == State::Undone) {
        change.was_applied = undone.iter().any(|reach| reach.contains(change));
    }
    let inputs: Vec<_> = ledger.inputs.iter().filter(|input| input.is_upstream).cloned().collect();
    let decision = ledger.hold().iter().find_map(|reason| match reason {
        HoldReason::Declined { .. } => Some(Problem::Declined),
        HoldReason::Stopped { .. } => Some(Problem::Stopped),
        _ => None,
    });
    let failure = ledger.blocked_by.is_none().then_some(Problem::Failed);
    let mut problems = Vec::new();
    for input in &inputs {
        let push = input.commit.clone().map_or(Push::Outputs(input.run.clone()), Push::Commit);
        if ledger.runs.is_empty() {
            problems.push((push.clone(), decision.or(failure), ledger.last));
        }
        let after = ledger.last;
        ledger.outputs.push(ChangedOutputs {
            notice: Notice::default(),
            after,
            pushes: vec![push],
        });
    }
    for change in ledger.changes.iter().filter(|change| change.is_pending()) {
        let problem = match change.state {
            State::Declined => Some(Problem::Declined),
            State::Undone => Some(Problem::RolledBack),
            State::Failed | State::PartlyApplied => decision.or(failure),
            State::New | State::Tried | State::Applied => None,
        };
        problems.push((change.push(), problem, change.number));
    }
    for (push, problem, last) in problems {
        let Some(problem) = problem else { continue };
        let mut setback = ledger.new_setback(push, problem, 0);
        setback.last = last;
        ledger.set_back(setback);
    }
    let run = failed.or_else(|| inputs.last().map(|input| input.run.clone()));
    ledger.failure = run.map(|run| Failure { run, commit: None, at: 0 });
}

impl Ledger {
    /// The pushes of a run that formats 1 and 2 have listed and not checked against the stages.
    /// Those formats noted no setbacks, so only an apply shows that such a push has passed.
    pub(crate) fn unjudged_pushes(&self, run: &RunFacts, earlier: &Ledger) -> Vec<Push> {
        let is_known = |push: &String| {
            let mut applied = earlier.commits.iter().filter(|known| known.state == State::Applied);
            applied.any(|known| known.commit == *push) || earlier.is_unapplied(push)
        };
        self.included(run)
            .filter(|change| change.converted == Some(Converted::Unjudged))
            .filter(|change| !change.push.as_ref().is_none_or(is_known))
            .map(Change::push)
            .collect()
    }
}

/// Earlier releases kept the target of a rollback in the hold, even after a later apply.
pub(super) fn update_rollback_target(ledger: &mut Ledger) {
    if let Some(applied) = ledger.applied.clone()
        && ledger.has_only(&applied.commit)
    {
        ledger.move_rollback_to(&applied.commit);
    }
}
