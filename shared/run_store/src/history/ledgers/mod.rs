//! Reads the records that ordered runs before the board. None of them is changed or deleted.

mod from_runs;
mod notes;

pub use notes::LedgerNotes;

use super::branch::Branch;
use crate::cache::AT_ONCE;
use crate::json_record::read_if_intact;
use crate::keys;
use crate::states::{RunStateError, RunStates};
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::board::{OldEstate, OldLedger, OldRecords};
use run_model::deployment::Deployment;
use run_model::reference::EstateReference;
use serde::Deserialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The keys that one request lists.
const PAGE: usize = 1000;

/// The records of a deployment, without their `applies`.
#[derive(Default)]
pub struct Ledgers {
    pub records: OldRecords,
    pub notes: BTreeMap<EstateReference, LedgerNotes>,
}

impl Ledgers {
    /// Derives an estate's ledger from its runs if it has none. A new deployment costs two
    /// listings, and a few requests for each estate whose first run has been requested.
    pub async fn read(states: &RunStates, deployment: &Deployment) -> Result<Self, RunStateError> {
        let folder = keys::ledgers();
        let (stored, others) =
            futures::try_join!(states.estates_in(&folder), estates_with_runs(states, deployment))?;
        let stored = BTreeSet::from_iter(stored);
        let mut reads = Vec::new();
        for estate in stored.union(&others) {
            reads.push(read_estate(states, deployment, estate, stored.contains(estate)));
        }
        let estates: Vec<_> = iter(reads).buffer_unordered(AT_ONCE).try_collect().await?;
        let mut ledgers = Ledgers::default();
        for (name, estate, notes) in estates.into_iter().flatten() {
            ledgers.records.estates.insert(name.clone(), estate);
            ledgers.notes.insert(name, notes);
        }
        if !ledgers.notes.is_empty() {
            let (graph, _) = read_if_intact(states.store(), &keys::dependency_graph()?).await?;
            ledgers.records.graph = graph.unwrap_or_default();
            add_logs(states, deployment, &mut ledgers.records).await?;
        }
        Ok(ledgers)
    }
}

/// Rebuilds a lost board from the runs and logs. The stored ledgers are outdated by then.
pub async fn records_from_runs(
    states: &RunStates,
    deployment: &Deployment,
) -> Result<OldRecords, RunStateError> {
    let estates = estates_with_runs(states, deployment).await?;
    let reads: Vec<_> =
        estates.iter().map(|estate| from_runs::ledger(states, deployment, estate)).collect();
    let ledgers: Vec<_> = iter(reads).buffered(AT_ONCE).try_collect().await?;
    let mut records = OldRecords::default();
    for (estate, ledger) in estates.into_iter().zip(ledgers) {
        let ledger = ledger.map(|ledger| parse(&estate, &ledger)).unwrap_or_default();
        records.estates.insert(estate, OldEstate { ledger, ..OldEstate::default() });
    }
    add_logs(states, deployment, &mut records).await?;
    Ok(records)
}

/// If the store has many records, these are all estates.
async fn estates_with_runs(
    states: &RunStates,
    deployment: &Deployment,
) -> Result<BTreeSet<EstateReference>, RunStateError> {
    let entries = states.store().list_first("", PAGE).await?;
    let mut estates = BTreeSet::new();
    for name in deployment.estates.keys() {
        let Ok(estate) = EstateReference::try_from(name.clone()) else { continue };
        let folder = keys::runs_of(&estate);
        let is_listed = entries.iter().any(|entry| entry.key.as_str().starts_with(&folder));
        if is_listed || entries.len() >= PAGE {
            estates.insert(estate);
        }
    }
    Ok(estates)
}

async fn read_estate(
    states: &RunStates,
    deployment: &Deployment,
    estate: &EstateReference,
    has_ledger: bool,
) -> Result<Option<(EstateReference, OldEstate, LedgerNotes)>, RunStateError> {
    let ledger = if has_ledger {
        Some(read_if_intact(states.store(), &keys::ledger(estate)?).await?.0.unwrap_or_default())
    } else {
        from_runs::ledger(states, deployment, estate).await?
    };
    let Some(ledger) = ledger else { return Ok(None) };
    let (order, _) = read_if_intact(states.store(), &keys::estate_order(estate)?).await?;
    let old = OldEstate { ledger: parse(estate, &ledger), order: order.unwrap_or_default() };
    Ok(Some((estate.clone(), old, LedgerNotes::read(states, estate, &ledger).await?)))
}

fn parse(estate: &EstateReference, ledger: &Value) -> OldLedger {
    OldLedger::deserialize(ledger).unwrap_or_else(|error| {
        tracing::warn!(%error, estate = %estate.0, "cannot read the ledger, so the estate is held");
        OldLedger::damaged()
    })
}

async fn add_logs(
    states: &RunStates,
    deployment: &Deployment,
    records: &mut OldRecords,
) -> Result<(), RunStateError> {
    let branches = Branch::all(deployment);
    let reads: Vec<_> = branches.iter().map(|branch| states.branch_log(branch)).collect();
    let logs: Vec<_> = iter(reads).buffered(AT_ONCE).try_collect().await?;
    for (branch, log) in branches.iter().zip(logs) {
        records.logs.extend(log.map(|log| (branch.on_board(), log)));
    }
    Ok(())
}
