//! A rollout is the set of runs that one commit causes: those of its push, and those that follow
//! from them. It has at most one entry for each estate, which names the estate's newest run in it.

use super::PARALLELISM;
use engine_model::environment::identifiers::RunId;
use futures::stream::{StreamExt, TryStreamExt, iter};
use records::{Key, StoreError};
use run_model::codes::STOPPED;
use run_model::order::{Cause, Rollout};
use run_model::reference::EstateReference;
use run_model::run::{Run, StoredRun};
use run_model::status::Status;
use run_store::document::Document;
use run_store::json_record::encode;
use run_store::keys;
use run_store::states::{RunStateError, RunStates};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The most rollouts that a waiting run tracks if its upstream runs keep being superseded by runs
/// of newer commits.
pub(super) const MAX_ROLLOUTS: usize = 32;

/// The rollouts that a run belongs to: that of its commit and, if another run caused it, that run's
/// rollout.
pub(super) fn own_rollouts(state: &Run) -> BTreeSet<Rollout> {
    state.commit().map(Rollout::for_commit).into_iter().chain([state.rollout()]).collect()
}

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
    /// Normally `run` covers that request. If it succeeds, is superseded or ends in an outage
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
    pub status: Status,
    pub code: Option<String>,
    pub(super) at: i64,
    /// If a newer run has taken over this run's changes, that run's rollout. Waiting runs then wait
    /// there instead.
    pub(super) successor: Option<Rollout>,
    /// Whether a person chose its commit although a later one changes the estate, as in a rollback.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_behind: bool,
}

impl Ending {
    /// Whether the runs that wait for this one are blocked. A stop request blocks them even if this
    /// run still succeeded.
    pub(super) fn blocks(&self) -> bool {
        !self.status.is_success() || self.code.as_deref() == Some(STOPPED)
    }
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

/// Registers the runs of a push or a pull request in their rollout.
/// Call it before any of them starts, so that each finds its upstream runs.
pub async fn enlist(states: &RunStates, runs: &[StoredRun]) -> Result<(), RunStateError> {
    let is_new = |run: &&StoredRun| {
        let request = run.unverified_request();
        (request.kind().plans_and_applies() || request.proposed_commit().is_some())
            && run.status() == Status::Requested
    };
    let writes: Vec<_> =
        runs.iter().filter(is_new).map(|state| enlist_one(states, state)).collect();
    iter(writes).buffer_unordered(PARALLELISM).try_collect().await
}

async fn enlist_one(states: &RunStates, state: &StoredRun) -> Result<(), RunStateError> {
    let request = state.unverified_request();
    let proposed = request.proposed_commit();
    let requested = request.requested;
    let rollout = proposed.map_or_else(|| request.rollout(), Rollout::for_previews);
    let key = entry_key(&rollout, &state.estate)?;
    if states.create_record(&key, encode(&Entry::pending(&state.id, requested))).await? {
        return Ok(());
    }
    // The commit has had a run before. Downstream runs must not take that one's end for this one's.
    let replace = |entry: &mut Option<Entry>| {
        let Some(entry) = entry else { return };
        // A preview also replaces one that is still running, or whose execution was lost.
        let since = if proposed.is_some() {
            Some(entry.requested)
        } else {
            entry.ending().map(|end| end.at)
        };
        if entry.run != state.id && since.is_some_and(|since| since <= requested) {
            entry.pass_to(&state.id, requested);
        }
    };
    Entry::change(states, &rollout, &state.estate, replace).await.map(drop)
}

/// A run that waits for another one.
#[derive(Serialize, Deserialize)]
pub(super) struct Waiter {
    pub(super) estate: EstateReference,
    pub(super) run: RunId,
}

impl Waiter {
    /// Records that this run waits for the run `upstream`. Each waiting run has its own object, so
    /// that many of them do not contend for one record.
    pub(super) async fn register(
        self,
        states: &RunStates,
        upstream: &RunId,
    ) -> Result<(), RunStateError> {
        let key = keys::waiting_run(upstream, &self.run)?;
        states.create_record(&key, encode(&self)).await?;
        Ok(())
    }

    pub(super) async fn all_of(
        states: &RunStates,
        upstream: &RunId,
    ) -> Result<Vec<Waiter>, RunStateError> {
        let records = states.store().get_all(&keys::waiting_runs(upstream)).await?;
        Ok(records
            .iter()
            .filter_map(|(_, record)| serde_json::from_slice(&record.body).ok())
            .collect())
    }
}

fn entry_key(rollout: &Rollout, estate: &EstateReference) -> Result<Key, StoreError> {
    keys::rollout_entry(rollout.id().as_str(), estate)
}
