//! Derives the next actions from the facts.

use super::estate_set::{EstateIndex, EstateSet};
use super::facts::{Phase, Run};
use super::holds::Rules;
use super::terms::{Cause, Kind, Outcome, PlanResult, Tick};

pub(super) enum Action {
    /// Gives the estate's target a run.
    Start(EstateIndex),
    /// Advances the run with this number.
    Advance(EstateIndex, Tick, Step),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    Plan,
    /// Plans while the run waits, so that a person can approve it in advance.
    PlanEarly,
    Apply,
    End(Outcome),
}

pub(super) fn next(rules: &Rules<'_>) -> Vec<Action> {
    let board = rules.waits.board;
    let mut actions = Vec::new();
    let mut admissions = Vec::new();
    for (index, estate) in board.estates.values().enumerate() {
        if estate.due.is_some()
            && !estate.is_removed
            && !estate.runs.iter().any(Run::is_pending_full)
        {
            actions.push(Action::Start(index));
        }
        let mut is_busy = estate.runs.iter().any(Run::is_applying);
        for run in estate.runs.iter().filter(|run| !run.is_applying()) {
            let Some(step) = step(rules, index, run, is_busy) else { continue };
            is_busy |= matches!(step, Step::Apply | Step::End(Outcome::Succeeded));
            let list = if step == Step::Apply { &mut admissions } else { &mut actions };
            list.push(Action::Advance(index, run.number, step));
        }
    }
    // An apply is admitted only once all else is settled, because a failure may hold it.
    if actions.is_empty() { admissions } else { actions }
}

fn step(rules: &Rules<'_>, estate: EstateIndex, run: &Run, is_busy: bool) -> Option<Step> {
    let facts = &rules.waits.board.estates[estate];
    let awaited = rules.waits.awaited(estate, run, &run.lifted);
    if is_replaced(rules, estate, run, &awaited) {
        return Some(Step::End(Outcome::Superseded));
    }
    if run.phase == Phase::Planning {
        return None;
    }
    let is_void = run.plan_job <= facts.touched;
    if run.cause == Cause::SavedPlan && is_void {
        return Some(Step::End(Outcome::Stale));
    }
    if is_busy || !awaited.is_empty() || rules.waits.has_changing_inputs(estate) {
        let is_of_use = is_void
            && (run.plan.is_some()
                || run.is_requested()
                || rules.needs_person(estate, run, &awaited));
        return is_of_use.then_some(Step::PlanEarly);
    }
    match &run.plan {
        Some(plan) if !is_void && !run.is_early => match plan.result {
            PlanResult::Failed => Some(Step::End(Outcome::Failed)),
            PlanResult::Empty => Some(Step::End(Outcome::Succeeded)),
            PlanResult::Changes => {
                let must_wait = facts.settings.is_paused
                    || rules.needs_person(estate, run, &awaited)
                    || rules.waits.may_have_unknown_reader(plan);
                (!must_wait).then_some(Step::Apply)
            }
        },
        _ => Some(Step::Plan),
    }
}

fn is_replaced(rules: &Rules<'_>, estate: EstateIndex, run: &Run, awaited: &EstateSet) -> bool {
    let board = rules.waits.board;
    let target = board.target(estate).push;
    if run.kind != Kind::Full || !board.has_between(estate, run.position.reach, target) {
        return false;
    }
    // The readers may move on to the newer push, and must not apply it first.
    if !rules.waits.owing_readers(estate, run).is_empty() {
        return true;
    }
    let finishes = run.approval.is_some()
        && awaited.is_empty()
        && !board.estates[estate].settings.is_paused
        && !rules.needs_person(estate, run, awaited);
    // A person may submit an older commit on purpose, so only a push after the run counts.
    !finishes && board.between(estate, run.number, target).any(|push| push.known.contains(estate))
}
