//! The rules that order a run behind the estates before it: whether it waits, is blocked, is held
//! or needs an override. They are pure functions of the ledgers.
//!
//! All of them look only at the run's [pushes](Ledger::pushes_of): those that concern its estate,
//! and that it has not applied.

use crate::hold::{EarlierProblem, HoldReason, HoldReasons, Problem, Push};
use crate::ledger::Ledger;
use crate::promotion::{Gap, GapReason};
use crate::reference::EstateReference;
use crate::run_facts::RunFacts;
use engine_model::environment::identifiers::RunId;
use std::collections::BTreeSet;

/// The most causes of a hold that a run lists from earlier estates.
const MAX_CAUSES: usize = 50;

/// An estate before that of a run.
#[derive(Clone, Debug)]
pub struct Earlier {
    pub estate: EstateReference,
    pub relation: Relation,
    /// It must have followed its branch's log.
    pub ledger: Ledger,
}

/// Why an estate comes before another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Relation {
    /// It is in the earlier stage with this name.
    Stage(String),
    /// It is in an earlier stage, but may itself wait for this estate. Waiting for it could
    /// deadlock, so it only holds.
    DependentStage,
    /// It is upstream of an estate in an earlier stage.
    UpstreamOfStage,
    Upstream,
}

/// Why a run may not plan yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle<'e> {
    /// The run waits for this one.
    Unfinished(&'e RunId),
    /// The run waits if that estate is about to get a run. Otherwise this one blocks it.
    Failed(&'e RunId),
    /// The run waits only if that estate is about to get a run.
    Idle,
}

/// The reasons, from earlier estates, why a plan cannot simply be applied.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Objections {
    pub hold: HoldReasons,
    /// The causes of a hold in spite of which a person has requested the run.
    pub overruled: HoldReasons,
    /// The estates of earlier stages that a submitted run goes ahead of.
    pub gaps: Vec<Gap>,
}

impl Earlier {
    fn problem(&self, push: &Push, problem: Problem) -> EarlierProblem {
        let is_in_stage = self.relation.is_stage();
        EarlierProblem { estate: self.estate.clone(), is_in_stage, push: push.clone(), problem }
    }
}

impl Relation {
    fn is_stage(&self) -> bool {
        matches!(self, Relation::Stage(_) | Relation::DependentStage)
    }
}

/// The obstacles of a run. The first one that holds decides, and without any the run may plan.
pub fn obstacles<'e>(
    run: &RunFacts,
    own: &Ledger,
    earlier: &'e [Earlier],
) -> Vec<(&'e Earlier, Obstacle<'e>)> {
    let pushes = own.awaited_pushes(run);
    let mut upstream_pushes = pushes.clone();
    upstream_pushes.extend(restored_outputs(run, earlier));
    let mut obstacles = Vec::new();
    for other in earlier.iter().filter(|other| other.relation != Relation::DependentStage) {
        let pushes = if other.relation == Relation::Upstream { &upstream_pushes } else { &pushes };
        if let Some(obstacle) = obstacle(run, pushes, &other.ledger) {
            obstacles.push((other, obstacle));
        }
    }
    // Stages come first, and a failure is named before the estates that it has blocked.
    obstacles.sort_by_key(|(other, obstacle)| {
        let rank = match obstacle {
            Obstacle::Failed(_) if other.ledger.blocked_by().is_none() => 0,
            Obstacle::Unfinished(_) => 1,
            Obstacle::Failed(_) => 2,
            Obstacle::Idle => 3,
        };
        (other.relation == Relation::Upstream, rank)
    });
    obstacles
}

/// For a submitted rollback, the outputs that earlier estates have changed by going back to the
/// same commit. An estate in between that only reads them must follow first, or the plan would use
/// the values that are being undone.
fn restored_outputs(run: &RunFacts, earlier: &[Earlier]) -> Vec<Push> {
    if !run.trigger.is_submitted() || run.rollback.is_none() {
        return Vec::new();
    }
    let mut outputs = Vec::new();
    for applied in earlier.iter().filter_map(|other| other.ledger.applied()) {
        if run.commit.as_ref() == Some(&applied.commit) {
            outputs.push(Push::Outputs(applied.run.clone()));
        }
    }
    outputs
}

fn obstacle<'e>(
    run: &RunFacts,
    pushes: &BTreeSet<Push>,
    earlier: &'e Ledger,
) -> Option<Obstacle<'e>> {
    let is_submitted = run.trigger.is_submitted();
    // Rollbacks and first runs bring no push, so submitted runs are also ordered by their commit.
    let commit = if is_submitted { run.commit.as_deref() } else { None };
    // The earlier estate's follow-ups wait for its rollback, which may wait for this run. The run
    // of a push waits for neither. An automatic run that goes ahead is held. A person's run would
    // not be, so it waits for all.
    if earlier.gives_way() && (run.rollback.is_some() || !is_submitted) {
        let unfinished = match commit {
            Some(commit) => earlier.leading_rollback(commit),
            None => earlier.unfinished_push(pushes),
        };
        return unfinished.map(Obstacle::Unfinished);
    }
    if let Some(unfinished) = earlier.unfinished_run(pushes, commit) {
        return Some(Obstacle::Unfinished(unfinished));
    }
    let failure = earlier.failure_of(pushes, commit);
    // A person goes ahead of a failure by submitting the run after it.
    match failure.filter(|failure| !is_submitted || failure.at > run.requested) {
        Some(failure) => Some(Obstacle::Failed(&failure.run)),
        None if earlier.lacks(pushes) || !earlier.has_had_run() => Some(Obstacle::Idle),
        None => None,
    }
}

/// The obstacle that an estate downstream is to a rollback that goes last.
pub fn obstacle_downstream<'e>(run: &RunFacts, downstream: &'e Ledger) -> Option<Obstacle<'e>> {
    let commit = run.commit.as_deref()?;
    if let Some(unfinished) = downstream.unfinished_rollback(commit) {
        return Some(Obstacle::Unfinished(unfinished));
    }
    // A tie blocks: the rollbacks of one command are requested in the same second.
    let failure = downstream.failed_rollback(commit)?;
    (failure.at >= run.requested).then_some(Obstacle::Failed(&failure.run))
}

/// Returns the problems that hold an estate's unapplied pushes. A problem stays if the earlier
/// estate is frozen or removed, or the dependency is dropped.
pub fn problems(own: &Ledger, earlier: &[Earlier]) -> Vec<EarlierProblem> {
    let problems = problems_with(own, &own.unapplied_pushes(), earlier).into_iter();
    problems.map(|(problem, _)| problem).take(MAX_CAUSES).collect()
}

/// The problems with these pushes, each with the time when it last happened.
fn problems_with(
    own: &Ledger,
    pushes: &BTreeSet<Push>,
    earlier: &[Earlier],
) -> Vec<(EarlierProblem, i64)> {
    let mut problems = Vec::new();
    for kept in own.earlier_problems().iter().filter(|kept| pushes.contains(&kept.push)) {
        if earlier.iter().all(|other| other.estate != kept.estate) {
            problems.push((kept.clone(), i64::MIN));
        }
    }
    for other in earlier {
        for setback in other.ledger.setbacks_of(own, pushes) {
            if other.relation.is_stage() || setback.is_decision() {
                problems.push((other.problem(&setback.push, setback.problem), setback.at));
            }
        }
    }
    problems
}

/// The objections to a run's plan. They can change until it is approved.
pub fn objections(run: &RunFacts, own: &Ledger, earlier: &[Earlier]) -> Objections {
    let mut hold = Vec::new();
    let mut overruled = Vec::new();
    let mut gaps = Vec::new();
    for (problem, at) in problems_with(own, &own.pushes_of(run), earlier) {
        if run.trigger.is_request() && at <= run.requested && !problem.is_in_stage {
            overruled.push(problem);
        } else {
            hold.push(problem);
        }
    }
    let pushes = own.awaited_pushes(run);
    for other in earlier {
        let is_in_stage = other.relation.is_stage();
        let mut unapplied = other.ledger.lacked(&pushes);
        if is_in_stage {
            unapplied.extend(own.unjudged_pushes(run, &other.ledger));
        }
        if let Some(gap) = gap_to(run, own, other, &pushes) {
            gaps.push(gap);
        } else if is_in_stage || !run.trigger.is_submitted() {
            hold.extend(unapplied.last().map(|push| other.problem(push, Problem::Unapplied)));
        }
    }
    Objections {
        hold: hold.into_iter().take(MAX_CAUSES).map(HoldReason::Earlier).collect(),
        overruled: overruled.into_iter().take(MAX_CAUSES).map(HoldReason::Earlier).collect(),
        gaps,
    }
}

/// Returns the gap to an earlier stage that a submitted run goes ahead of, if there is one.
fn gap_to(run: &RunFacts, own: &Ledger, other: &Earlier, pushes: &BTreeSet<Push>) -> Option<Gap> {
    let Relation::Stage(stage) = &other.relation else { return None };
    let Earlier { estate, ledger, .. } = other;
    let gap = |reason, commits| Some(Gap::new(estate.clone(), stage.clone(), reason, commits));
    let Some(commit) = &run.commit else { return gap(GapReason::Upload, Vec::new()) };
    if !run.trigger.is_submitted() || own.applied_commit() == Some(commit) {
        return None;
    }
    let mut commits = Vec::new();
    for push in ledger.lacked(pushes) {
        if let Push::Commit(sha) = push {
            commits.push(sha);
        }
    }
    let is_first = own.applied().is_none() && !ledger.is_not_enabled();
    if ledger.applied().is_none() && (is_first || !commits.is_empty()) {
        gap(GapReason::NothingApplied, Vec::new())
    } else if commits.is_empty() {
        None
    } else {
        gap(GapReason::Behind, commits)
    }
}
