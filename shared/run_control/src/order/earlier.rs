//! Reads the ledgers of the estates before one.

use super::PARALLELISM;
use super::following::Ledgers;
use super::graph::Graph;
use super::relations::estates_before;
use crate::shared_lookup::shared;
use futures::future::try_join_all;
use run_model::branch_log::BranchLog;
use run_model::deployment::Deployment;
use run_model::ids::derived_id;
use run_model::ledger::Event;
use run_model::ordering::Earlier;
use run_model::reference::EstateReference;
use run_store::keys;
use run_store::ledger::branch::{Branch, follower};
use run_store::states::{RunStateError, RunStates};
use std::collections::BTreeMap;

/// The most updates of the cached ledgers that a run waits for. It then reads the ledgers itself.
const SHARED_UPDATES: usize = 3;

pub(super) struct Reading {
    /// Their ledgers have followed `logs` in memory, unless a log lacks their position.
    pub(super) earlier: Vec<Earlier>,
    pub(super) logs: BTreeMap<Branch, Option<BranchLog>>,
}

pub(super) async fn read_earlier(
    states: &RunStates,
    deployment: &Deployment,
    graph: &Graph,
    estate: &EstateReference,
) -> Result<Reading, RunStateError> {
    let before = estates_before(deployment, graph, estate);
    let mut names: Vec<EstateReference> = before.iter().map(|(name, _)| name.clone()).collect();
    names.sort();
    let mut ledgers = read_ledgers(states, &names).await?;
    let mut earlier = Vec::new();
    let mut logs = BTreeMap::new();
    for (estate, relation) in before {
        let mut ledger = ledgers.remove(&estate).unwrap_or_default();
        if let Some(branch) = Branch::from_settings(deployment, &estate) {
            if !logs.contains_key(&branch) {
                let log = states.branch_log(&branch).await?;
                logs.insert(branch.clone(), log);
            }
            if let Some(Some(log)) = logs.get(&branch) {
                ledger.handle(&Event::BranchMoved { estate: follower(deployment, &estate), log });
            }
        }
        earlier.push(Earlier { estate, relation, ledger });
    }
    Ok(Reading { earlier, logs })
}

/// Reads a few ledgers one by one, and more through their cache. The end of a stage wakes all runs
/// of the next one, just after all its ledgers have changed. So one run updates the cache for the
/// others. Each still checks every copy's version.
pub(super) async fn read_ledgers(
    states: &RunStates,
    estates: &[EstateReference],
) -> Result<Ledgers, RunStateError> {
    if estates.len() <= PARALLELISM {
        let reads: Vec<_> = estates.iter().map(|estate| states.stored_ledger(estate)).collect();
        let ledgers = try_join_all(reads).await?.into_iter().map(Option::unwrap_or_default);
        return Ok(estates.iter().cloned().zip(ledgers).collect());
    }
    let names: Vec<&str> = estates.iter().map(|estate| estate.0.as_str()).collect();
    let id = derived_id(&names);
    for _ in 0..SHARED_UPDATES {
        if let Some(ledgers) = states.ledgers_if_cached(estates).await? {
            return Ok(ledgers);
        }
        let update = async { states.ledgers(estates).await.map(drop) };
        shared(states, keys::ledgers_cache_turn(id.as_str()), |_| 0, update).await?;
    }
    states.ledgers(estates).await
}
