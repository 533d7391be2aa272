//! Records in a run's origin what the estates before it hold against its plan. That is checked when
//! the plan is rendered, when an earlier run ends while it waits, and when it is approved.

use super::earlier::read_earlier;
use super::graph::Graph;
use run_model::deployment::Deployment;
use run_model::hold::{HoldReason, Push};
use run_model::ledger::{Event, Ledger};
use run_model::ordering::{self, Earlier, Objections};
use run_model::origin::Origin;
use run_model::promotion::{Gap, Promotion};
use run_model::reference::EstateReference;
use run_model::run::{Run, StoredRun};
use run_model::status::Status;
use run_store::states::{RunStateError, RunStates};
use std::collections::BTreeMap;

/// Whether a person may have seen a run's plan already.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Plan {
    New,
    Shown,
}

/// Updates the causes of a run's hold, and the stages that it goes ahead of. Returns its origin.
///
/// # Errors
/// If the store fails.
pub async fn recheck(
    states: &RunStates,
    deployment: &Deployment,
    run: &Run,
    plan: Plan,
) -> Result<Origin, RunStateError> {
    let mut origin = run.request.clone();
    // These runs apply no commit.
    if origin.options.destroy || origin.options.unresolved().is_some() {
        return Ok(origin);
    }
    let own = states.ledger(run).await?;
    let earlier = read_problems(states, deployment, &run.estate, &own).await?;
    let objections = ordering::objections(&run.facts(), &own, &earlier);
    let promotion = promotion(states, deployment, run, &objections, &earlier).await?;
    let has_grown = has_new_gap(origin.promotion.as_ref(), &objections)
        || objections.hold.iter().any(|reason| !origin.hold.contains(reason));
    let has_any = !objections.hold.is_empty() || !objections.gaps.is_empty();
    let own_hold = own.hold();
    let is_not_derived = |reason: &HoldReason| {
        !matches!(reason, HoldReason::Earlier(_)) || own_hold.contains(reason)
    };
    let update = |origin: &mut Origin| {
        origin.hold.retain(is_not_derived);
        origin.hold.extend(objections.hold.iter().cloned());
        origin.overruled_hold.retain(is_not_derived);
        origin.overruled_hold.extend(objections.overruled.iter().cloned());
        let is_new = origin.has_new_objection || (has_grown && plan == Plan::Shown);
        origin.has_new_objection = is_new && has_any;
    };
    update(&mut origin);
    if origin != run.request {
        states.change_origin(&run.estate, &run.id, update).await?;
    }
    record_promotion(states, run, promotion.as_ref()).await?;
    origin.promotion = promotion;
    Ok(origin)
}

fn has_new_gap(shown: Option<&Promotion>, objections: &Objections) -> bool {
    let Some(shown) = shown else { return !objections.gaps.is_empty() };
    let is_new = |new: &Gap| shown.gaps.iter().all(|gap| gap.estate != new.estate);
    // An override covers the estates that a long list leaves out.
    shown.unlisted == 0 && objections.gaps.iter().any(is_new)
}

/// Keeps a later estate's hold and the warnings of its waiting plans true, after a run of the
/// estate `earlier`. One cause is enough to warn of: an approval looks for all.
pub(super) async fn update_after_run(
    states: &RunStates,
    deployment: &Deployment,
    (earlier, earlier_ledger): (&EstateReference, &Ledger),
    (estate, ledger): (&EstateReference, &Ledger),
) -> Result<(), RunStateError> {
    let setbacks = earlier_ledger.setbacks_of(ledger, &ledger.unapplied_pushes());
    let known = ledger.earlier_problems();
    let is_known = |push: &Push| known.iter().any(|problem| problem.push == *push);
    let is_in_stage = deployment.earlier_estates(estate).contains(earlier);
    let has_new_cause = setbacks
        .iter()
        .any(|setback| (is_in_stage || setback.is_decision()) && !is_known(&setback.push));
    let has_lost_cause =
        setbacks.is_empty() && known.iter().any(|problem| problem.estate == *earlier);
    let has_other_causes = has_new_cause || has_lost_cause;
    if has_other_causes {
        Box::pin(read_problems(states, deployment, estate, ledger)).await?;
    }
    let concerned =
        ledger.runs().iter().filter(|open| has_other_causes || open.trigger.is_submitted());
    for state in states.runs_in_flight(estate, concerned).await? {
        if state.status() != Status::WaitingForApproval {
            continue;
        }
        let run = states.verify(state).await?;
        if has_other_causes || run.request.needs_override() {
            Box::pin(recheck(states, deployment, &run, Plan::Shown)).await?;
        }
    }
    Ok(())
}

/// Reads the estates before one, and copies their problems into its ledger, which is `own`.
pub(crate) async fn read_problems(
    states: &RunStates,
    deployment: &Deployment,
    estate: &EstateReference,
    own: &Ledger,
) -> Result<Vec<Earlier>, RunStateError> {
    let graph = Graph::read(states, deployment).await?;
    let earlier = Box::pin(read_earlier(states, deployment, &graph, estate)).await?.earlier;
    record_problems(states, estate, own, &earlier).await?;
    Ok(earlier)
}

pub(super) async fn record_problems(
    states: &RunStates,
    estate: &EstateReference,
    own: &Ledger,
    earlier: &[Earlier],
) -> Result<(), RunStateError> {
    if ordering::problems(own, earlier) == own.earlier_problems() {
        return Ok(());
    }
    let copy = |ledger: &mut Ledger| {
        ledger.handle(&Event::ProblemsFound(&ordering::problems(ledger, earlier)))
    };
    states.change_ledger_of(estate, None, copy).await.map(drop)
}

/// The gaps of a run, with the subjects of their commits. `None` without an earlier stage.
pub(super) async fn promotion(
    states: &RunStates,
    deployment: &Deployment,
    run: &Run,
    objections: &Objections,
    earlier: &[Earlier],
) -> Result<Option<Promotion>, RunStateError> {
    if deployment.earlier_estates(&run.estate).is_empty() {
        return Ok(None);
    }
    let mut promotion = Promotion::from_gaps(objections.gaps.clone());
    let mut titles = BTreeMap::new();
    for gap in &mut promotion.gaps {
        let Some(other) = earlier.iter().find(|other| other.estate == gap.estate) else { continue };
        for commit in &mut gap.commits {
            if let Some(run) = other.ledger.run_of(&commit.sha)
                && !titles.contains_key(&commit.sha)
            {
                let title = states.origin(&gap.estate, run).await?.and_then(|origin| origin.title);
                titles.insert(commit.sha.clone(), title.map(|title| title.to_string()));
            }
            commit.title = titles.get(&commit.sha).cloned().flatten();
        }
    }
    Ok(Some(promotion))
}

/// Records a run's gaps: first in its trusted origin, then in its state.
pub(super) async fn record_promotion(
    states: &RunStates,
    run: &Run,
    promotion: Option<&Promotion>,
) -> Result<(), RunStateError> {
    if run.request.promotion.as_ref() == promotion {
        return Ok(());
    }
    let in_origin = |origin: &mut Origin| origin.promotion = promotion.cloned();
    states.change_origin(&run.estate, &run.id, in_origin).await?;
    let in_state = |state: &mut StoredRun| state.request_copy_mut().promotion = promotion.cloned();
    match states.change_run(&run.estate, &run.id, in_state).await {
        Ok(_) | Err(RunStateError::Ended { .. }) => Ok(()),
        Err(error) => Err(error),
    }
}
