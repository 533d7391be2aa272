//! Records in a run's origin what the estates before it hold against its plan. That is checked when
//! the plan is rendered, and again when it is approved.

use super::earlier::read_earlier;
use super::graph::Graph;
use run_model::deployment::Deployment;
use run_model::ledger::Ledger;
use run_model::ordering::{self, Earlier, Objections};
use run_model::origin::Origin;
use run_model::promotion::Promotion;
use run_model::run::{Run, StoredRun};
use run_store::states::{RunStateError, RunStates};
use std::collections::BTreeMap;

/// A run's origin with the current objections.
pub struct Rechecked {
    pub origin: Origin,
    /// Whether there is an objection that the run has not shown before.
    pub has_grown: bool,
}

/// Adds the causes of a hold that are new, and replaces the stages that the run goes ahead of.
///
/// # Errors
/// If the store fails.
pub async fn recheck(
    states: &RunStates,
    deployment: &Deployment,
    run: &Run,
) -> Result<Rechecked, RunStateError> {
    let unchanged = Rechecked { origin: run.request.clone(), has_grown: false };
    // These runs apply no commit.
    if run.request.options.destroy || run.request.options.unresolved().is_some() {
        return Ok(unchanged);
    }
    let (objections, earlier) = current(states, deployment, run).await?;
    let Objections { hold, overruled, .. } = &objections;
    let shown = &run.request;
    let promotion = promotion(states, deployment, run, &objections, &earlier).await?;
    let shown_gaps = || shown.promotion.iter().flat_map(|promotion| &promotion.gaps);
    let has_new_gap = promotion
        .iter()
        .flat_map(|promotion| &promotion.gaps)
        .any(|new| shown_gaps().all(|gap| gap.estate != new.estate));
    // An override covers the estates that a long list leaves out.
    let is_cut_off = shown.promotion.as_ref().is_some_and(|promotion| promotion.unlisted > 0);
    let has_grown =
        (has_new_gap && !is_cut_off) || hold.iter().any(|reason| !shown.hold.contains(reason));
    let update = |origin: &mut Origin| {
        origin.hold.extend(hold.iter().cloned());
        origin.overruled_hold.extend(overruled.iter().cloned());
    };
    let mut origin = shown.clone();
    update(&mut origin);
    if origin != *shown {
        states.change_origin(&run.estate, &run.id, update).await?;
    }
    record_promotion(states, run, promotion.as_ref()).await?;
    origin.promotion = promotion;
    Ok(Rechecked { origin, has_grown })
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
