//! Records in a run's origin what the estates before it hold against its plan. That is checked when
//! the plan is rendered, when an earlier run ends while it waits, and when it is approved.

use super::earlier::read_earlier;
use super::graph::Graph;
use run_model::deployment::Deployment;
use run_model::ledger::Ledger;
use run_model::ordering::{self, Earlier, Objections};
use run_model::origin::Origin;
use run_model::promotion::{Gap, Promotion};
use run_model::run::{Run, StoredRun};
use run_store::states::{RunStateError, RunStates};
use std::collections::BTreeMap;

/// Whether a person may have seen a run's plan already.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Plan {
    New,
    Shown,
}

/// Adds the causes of a hold that are new, and replaces the stages that the run goes ahead of.
/// Returns the run's origin.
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
    let (objections, earlier) = current(states, deployment, run).await?;
    let promotion = promotion(states, deployment, run, &objections, &earlier).await?;
    let has_grown = has_new_gap(origin.promotion.as_ref(), &objections)
        || objections.hold.iter().any(|reason| !origin.hold.contains(reason));
    let update = |origin: &mut Origin| {
        origin.hold.extend(objections.hold.iter().cloned());
        origin.overruled_hold.extend(objections.overruled.iter().cloned());
        origin.has_new_objection |= has_grown && plan == Plan::Shown;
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

/// The objections to a run's plan, and the estates before it.
pub(crate) async fn current(
    states: &RunStates,
    deployment: &Deployment,
    run: &Run,
) -> Result<(Objections, Vec<Earlier>), RunStateError> {
    let graph = Graph::read(states, deployment).await?;
    let earlier = Box::pin(read_earlier(states, deployment, &graph, &run.estate)).await?.earlier;
    let own = if earlier.is_empty() { Ledger::default() } else { states.ledger(run).await? };
    Ok((ordering::objections(&run.facts(), &own, &earlier), earlier))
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
