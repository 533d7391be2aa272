//! Keeps the summary record of each estate in step with its run states.
//!
//! A summary is written after the state, and failing to write it never fails a run. A lost write is
//! made up for by the repeated step, by the run's next status, by the end of a drift scan, or by a
//! reader that checks unfinished runs.

use super::{EstateSummary, stored};
use crate::keys;
use crate::recent_keys::ended;
use crate::states::{RunStateError, RunStates, retry_conflicts};
use bytes::Bytes;
use records::{StoreError, Version};
use run_model::author::Author;
use run_model::codes::UNTOUCHED;
use run_model::reference::EstateReference;
use run_model::run::StoredRun;
use run_model::status::Status;
use run_model::trial::is_trial;
use serde::{Deserialize, Serialize};
use std::sync::atomic::{AtomicUsize, Ordering};

/// The number of runs from which a missing summary is rebuilt.
const REBUILT_FROM: usize = 60;
/// The most compare-and-swap attempts. Few are needed, because only the runs of one estate write
/// its summary.
const ATTEMPTS: u32 = 8;

/// A summary and the version of its record, which is absent for an estate without runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct VersionedSummary {
    pub(super) version: Version,
    pub(super) summary: EstateSummary,
}

impl RunStates {
    /// Indexes a run whose first state was just written.
    pub(crate) async fn index_new_run(&self, state: &StoredRun) {
        // Summarise only runs that a principal requested. A webhook may start a run for every
        // estate, and most of those end at once; the rest are summarised after `fetch`.
        let request = state.unverified_request();
        let summarizing = async {
            if !request.kind().is_check() && matches!(request.author, Author::Principal(_)) {
                self.summarize(state).await;
            }
        };
        let (indexed, ()) = futures::join!(self.index_run_id(state), summarizing);
        if let Err(error) = indexed {
            tracing::warn!(%error, "cannot add the run to the index of IDs");
        }
    }

    /// Updates the summary after a write to a run's state. Functions that run providers cannot
    /// write summaries, so this skips the statuses that they set; readers find those in the states.
    pub(crate) async fn index_change(&self, before: Status, state: &StoredRun) {
        let is_listed = match state.status() {
            Status::Fetched | Status::Approved => state.status() != before,
            Status::Planned => before == Status::WaitingForApproval,
            status => status == Status::WaitingForApproval,
        };
        if state.status().is_final() {
            futures::join!(self.summarize(state), self.index_end(state));
        } else if is_listed && !state.unverified_request().kind().is_check() {
            self.summarize(state).await;
        }
    }

    /// Adds an ended run to the deployment's list, unless its commit has not affected the estate.
    async fn index_end(&self, state: &StoredRun) {
        if state.progress.code.as_deref() == Some(UNTOUCHED) || is_trial(&state.estate.0) {
            return;
        }
        let write = async { self.create_record(&ended(state)?, Bytes::new()).await };
        if let Err(error) = write.await {
            tracing::warn!(%error, "cannot add the run to the deployment's list");
        }
    }

    /// Adds a run to its estate's summary, if that is possible now.
    pub async fn summarize(&self, state: &StoredRun) {
        if let Err(error) = self.summary_with(&state.estate, std::slice::from_ref(state)).await {
            tracing::warn!(%error, "cannot add the run to its estate's summary");
        }
    }

    /// An estate's summary, after adding `states` to it. They must be given newest first.
    pub async fn summary_with(
        &self,
        estate: &EstateReference,
        states: &[StoredRun],
    ) -> Result<EstateSummary, RunStateError> {
        let add = |summary: &mut EstateSummary| {
            for state in states.iter().rev() {
                summary.add(state);
            }
        };
        Ok(self.update_summary(estate, add).await?.0.summary)
    }

    /// Applies `change` to an estate's summary, which is first rebuilt if it is missing. Also
    /// returns the number of requests.
    pub(super) async fn update_summary(
        &self,
        estate: &EstateReference,
        change: impl Fn(&mut EstateSummary) + Send + Sync,
    ) -> Result<(VersionedSummary, usize), RunStateError> {
        let key = keys::summary(estate)?;
        let requests = AtomicUsize::new(0);
        let attempt = || async {
            let (stored, mut version) = stored::read::<EstateSummary>(self.store(), &key).await?;
            let (mut summary, rebuilding) = match &stored {
                Some(summary) => (summary.clone(), 0),
                None => self.rebuild_summary(estate).await?,
            };
            requests.fetch_add(1 + rebuilding, Ordering::Relaxed);
            change(&mut summary);
            if stored.as_ref() != Some(&summary) {
                requests.fetch_add(1, Ordering::Relaxed);
                version = stored::write(self.store(), &key, &summary, &version).await?;
            }
            Ok(VersionedSummary { version, summary })
        };
        let summary = Box::pin(retry_conflicts(ATTEMPTS, attempt)).await?;
        Ok((summary, requests.into_inner()))
    }

    /// Builds and stores the summary of an estate that has none yet. Also returns the number of
    /// store requests made. Nothing is written if the estate has no runs.
    pub(super) async fn first_summary(
        &self,
        estate: &EstateReference,
    ) -> Result<(VersionedSummary, usize), RunStateError> {
        let (summary, mut requests) = self.rebuild_summary(estate).await?;
        let mut version = Version::absent();
        if summary != EstateSummary::default() {
            requests += 1;
            match stored::write(self.store(), &keys::summary(estate)?, &summary, &version).await {
                Ok(written) => version = written,
                // Another writer created the record first. The absent version is returned, so the
                // next reader finds its cached copy outdated and reads the record.
                Err(StoreError::Conflict { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok((VersionedSummary { version, summary }, requests))
    }

    /// Builds a summary from an estate's runs. Also returns the number of requests.
    async fn rebuild_summary(
        &self,
        estate: &EstateReference,
    ) -> Result<(EstateSummary, usize), RunStateError> {
        let runs = self.listed(estate, REBUILT_FROM).await?;
        let states =
            futures::future::join_all(runs.iter().map(|run| self.stored_run(estate, run))).await;
        let mut summary = EstateSummary::default();
        for state in states.into_iter().rev() {
            match state {
                Ok(state) => summary.add(&state),
                // One damaged state must not take down the pages about all estates.
                Err(RunStateError::Absent { .. } | RunStateError::Unreadable { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok((summary, 1 + runs.len()))
    }
}
