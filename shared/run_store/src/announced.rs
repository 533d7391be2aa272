//! The runs that a webhook's response names before an execution has started them.
//!
//! One record has all runs of a webhook. An estate that turns out to be unaffected gets no record
//! of its own, so its run is derived from this one when it is read. That is for display only.

use crate::cache::AT_ONCE;
use crate::document::{Document, IfDamaged};
use crate::keys;
use crate::states::{RunStateError, RunStates};
use engine_model::environment::identifiers::{RunId, WriteId};
use futures::future::try_join_all;
use run_model::codes::UNTOUCHED;
use run_model::origin::Origin;
use run_model::reference::{EstateReference, Outcome};
use run_model::run::lifecycle::{self, Event};
use run_model::run::{Run, StoredRun};
use run_model::state::BEGINS_WITHIN;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The number of webhooks, newest first, that are searched for a run.
const SEARCHED: usize = 200;

#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct AnnouncedRuns {
    /// The request of one run. The others differ only in their IDs and estates.
    request: Origin,
    runs: BTreeMap<RunId, EstateReference>,
    write_id: WriteId,
    /// Whether the runs of all affected estates are stored.
    is_settled: bool,
}

impl Document for AnnouncedRuns {
    const IF_DAMAGED: IfDamaged = IfDamaged::Replace;
}

impl AnnouncedRuns {
    fn into_run(mut self, id: &RunId, now: i64) -> Option<Run> {
        let mut origin = self.request;
        (origin.run, origin.estate) = self.runs.remove_entry(id)?;
        let mut state = StoredRun::new(origin.clone(), self.write_id, origin.requested);
        if self.is_settled {
            let code = Some(UNTOUCHED.to_owned());
            let end = Event::Reported { outcome: Outcome::Planned, code };
            state = lifecycle::handle(state, &end).state;
        } else if now - origin.requested >= BEGINS_WITHIN {
            state = lifecycle::handle(state, &Event::Abandoned).state;
        }
        Some(state.verify(Some(origin)))
    }
}

impl RunStates {
    /// Records a webhook's runs, which are all like `request`. Returns the ID of this delivery.
    pub async fn announce_runs(
        &self,
        request: Origin,
        runs: BTreeMap<RunId, EstateReference>,
    ) -> Result<RunId, RunStateError> {
        // A listing has the newest first.
        let rank = 0xff_ffff_ffff - request.requested;
        let id = RunId::from_stored(format!("{rank:010x}{:.22}", request.run.as_str()));
        let write_id = WriteId::new(self.random());
        let new = AnnouncedRuns { request, runs, write_id, is_settled: false };
        let add = |stored: &mut Option<AnnouncedRuns>| {
            stored.get_or_insert_with(|| new.clone()).runs.extend(new.runs.clone());
        };
        self.change_document(&keys::announced_runs(&id)?, add).await?;
        Ok(id)
    }

    /// Ends those runs of a delivery that have not been stored, as not affected.
    pub async fn settle_announced_runs(&self, id: &RunId) -> Result<(), RunStateError> {
        let settle = |stored: &mut Option<AnnouncedRuns>| {
            if let Some(announced) = stored {
                announced.is_settled = true;
            }
        };
        self.change_document(&keys::announced_runs(id)?, settle).await.map(drop)
    }

    /// A run that a recent webhook has named. The result holds only if the run still has no stored
    /// state after this call.
    pub async fn announced_run(&self, id: &RunId) -> Result<Option<Run>, RunStateError> {
        let entries = self.store().list_first(&keys::all_announced_runs(), SEARCHED).await?;
        let now = self.clock().seconds();
        // Most readers follow the last webhook.
        let (last, earlier) = entries.split_at(entries.len().min(1));
        let batches: Vec<_> = [last].into_iter().chain(earlier.chunks(AT_ONCE)).collect();
        for batch in batches {
            let reads = batch.iter().map(|entry| self.document::<AnnouncedRuns>(&entry.key));
            let records = try_join_all(reads).await?;
            if let Some(run) =
                records.into_iter().find_map(|announced| announced?.into_run(id, now))
            {
                return Ok(Some(run));
            }
        }
        Ok(None)
    }
}
