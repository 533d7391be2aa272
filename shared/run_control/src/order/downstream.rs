//! Reads how far the estates downstream of a rollback have gone back themselves. Until they have,
//! they may use what it removes.

use super::earlier::read_ledgers;
use super::following::Ledgers;
use super::graph::Graph;
use engine_model::plan::Plan;
use engine_model::plan::changes::Action;
use run_model::reference::EstateReference;
use run_model::run::Run;
use run_step::removals::only_removes;
use run_store::states::{RunStateError, RunStates};
use std::collections::BTreeSet;

/// The ledgers of the estates that a rollback may wait for. Those in a cycle with its own are left
/// out, so that two runs never wait for each other.
pub(super) async fn read_downstream(
    states: &RunStates,
    graph: &Graph,
    estate: &EstateReference,
) -> Result<Ledgers, RunStateError> {
    let upstream = graph.upstream_of_any([estate].into_iter());
    let downstream = graph.all_downstream(estate);
    read_ledgers(states, &Vec::from_iter(downstream.difference(&upstream).cloned())).await
}

/// When a plan is made.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Timing {
    /// While its run waits for other estates.
    Early,
    Final,
}

/// The estates downstream of a run, without those that go back before a rollback's plan is applied.
pub(crate) async fn left_behind(
    states: &RunStates,
    run: &Run,
    plan: &Plan,
    timing: Timing,
) -> Result<BTreeSet<EstateReference>, RunStateError> {
    let mut estates = run.request.downstream.clone();
    let Some(commit) = run.commit() else { return Ok(estates) };
    let is_rollback = run.request.is_submitted_rollback() && run.request.options.is_empty();
    if !is_rollback {
        return Ok(estates);
    }
    let will_go_last = timing == Timing::Early && only_removes(plan);
    for (estate, ledger) in read_ledgers(states, &Vec::from_iter(estates.clone())).await? {
        let goes_first = will_go_last && ledger.unfinished_rollback(&commit.sha).is_some();
        if goes_first || ledger.is_at(&commit.sha) {
            estates.remove(&estate);
        }
    }
    Ok(estates)
}

/// The estates that may use what a plan destroys. One that has gone back still uses the present
/// value of an output that remains.
pub(crate) fn endangered(
    run: &Run,
    plan: &Plan,
    left_behind: &BTreeSet<EstateReference>,
) -> BTreeSet<EstateReference> {
    if plan.changes.outputs.values().any(|output| output.action == Action::Update) {
        run.request.downstream.clone()
    } else {
        left_behind.clone()
    }
}
