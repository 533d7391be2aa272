//! The previews of a commit have at most one entry for each estate, which names its newest one.

use crate::order::PARALLELISM;
use engine_model::environment::identifiers::RunId;
use futures::stream::{StreamExt, TryStreamExt, iter};
use records::{Key, StoreError};
use run_model::order::{Cause, Rollout};
use run_model::reference::EstateReference;
use run_model::run::StoredRun;
use run_model::status::Status;
use run_store::document::Document;
use run_store::json_record::encode;
use run_store::keys;
use run_store::states::{RunStateError, RunStates};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// An estate's newest run in a rollout.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Entry {
    pub(super) run: RunId,
    pub(super) requested: i64,
    pub(super) phase: Phase,
    /// The finished upstream runs that have already asked for this estate to be planned in this
    /// rollout. It keeps a retried follow-up from starting a second run.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) notified_by: BTreeSet<RunId>,
    /// Set if an upstream run asked for this estate to be planned while `run` was still pending.
    /// Normally `run` covers that request. If it succeeds
    /// without planning, a new run is started with this cause.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) owed: Option<Cause>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Phase {
    /// The run has not begun to plan, so it will still see any outputs that upstream runs change
    /// now.
    Pending,
    /// The run was allowed to plan.
    Admitted,
    /// The run has ended, and the runs that follow from it are registered in the rollout.
    Ended(Ending),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Ending {
    pub(super) code: Option<String>,
}

impl Document for Entry {}

impl Entry {
    pub(super) async fn read(
        states: &RunStates,
        rollout: &Rollout,
        estate: &EstateReference,
    ) -> Result<Option<Entry>, RunStateError> {
        states.document(&entry_key(rollout, estate)?).await
    }

    pub(super) async fn change(
        states: &RunStates,
        rollout: &Rollout,
        estate: &EstateReference,
        change: impl Fn(&mut Option<Entry>) + Send + Sync,
    ) -> Result<Option<Entry>, RunStateError> {
        states.change_document(&entry_key(rollout, estate)?, change).await
    }

    /// Requests a plan of an estate in the rollout of `cause`. Returns whether the caller must
    /// begin `run` for that, which is not needed if the estate's current run has yet to plan.
    pub(super) async fn notify(
        states: &RunStates,
        estate: &EstateReference,
        cause: &Cause,
        run: &RunId,
        now: i64,
    ) -> Result<bool, RunStateError> {
        let notify = |entry: &mut Option<Entry>| {
            let entry = entry.get_or_insert_with(|| Entry::pending(run, now));
            if entry.notified_by.insert(cause.after.run.clone()) && entry.run != *run {
                match entry.phase {
                    Phase::Pending => entry.owed = Some(cause.clone()),
                    Phase::Admitted | Phase::Ended(_) => entry.pass_to(run, now),
                }
            }
        };
        let entry = Entry::change(states, &cause.after.rollout, estate, notify).await?;
        Ok(entry.is_some_and(|entry| entry.run == *run))
    }

    pub(super) fn pending(run: &RunId, requested: i64) -> Entry {
        let run = run.clone();
        let notified_by = BTreeSet::new();
        Entry { run, requested, phase: Phase::Pending, notified_by, owed: None }
    }

    /// Makes a newer run the estate's run in this rollout.
    pub(super) fn pass_to(&mut self, run: &RunId, requested: i64) {
        self.run = run.clone();
        self.requested = requested;
        self.phase = Phase::Pending;
    }

    pub(super) fn ending(&self) -> Option<&Ending> {
        match &self.phase {
            Phase::Ended(ending) => Some(ending),
            Phase::Pending | Phase::Admitted => None,
        }
    }
}

/// Registers the previews among these runs. Call it before any of them starts, so that each finds
/// those upstream.
pub async fn enlist(states: &RunStates, runs: &[StoredRun]) -> Result<(), RunStateError> {
    let new = runs.iter().filter(|run| run.status() == Status::Requested);
    let writes: Vec<_> = new.map(|state| enlist_one(states, state)).collect();
    iter(writes).buffer_unordered(PARALLELISM).try_collect().await
}

async fn enlist_one(states: &RunStates, state: &StoredRun) -> Result<(), RunStateError> {
    let request = state.unverified_request();
    let Some(commit) = request.proposed_commit() else { return Ok(()) };
    let requested = request.requested;
    let rollout = Rollout::for_previews(commit);
    let key = entry_key(&rollout, &state.estate)?;
    if states.create_record(&key, encode(&Entry::pending(&state.id, requested))).await? {
        return Ok(());
    }
    // The commit has had a preview before. Readers must not take that one's end for this one's.
    let replace = |entry: &mut Option<Entry>| {
        let Some(entry) = entry else { return };
        if entry.run != state.id && entry.requested <= requested {
            entry.pass_to(&state.id, requested);
        }
    };
    Entry::change(states, &rollout, &state.estate, replace).await.map(drop)
}

fn entry_key(rollout: &Rollout, estate: &EstateReference) -> Result<Key, StoreError> {
    keys::rollout_entry(rollout.id().as_str(), estate)
}
