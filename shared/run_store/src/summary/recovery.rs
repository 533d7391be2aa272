//! Chooses the estates in which to look for interrupted requests, if there are too many to check
//! all.
//!
//! Estate summaries do not show every interrupted request: they omit runs from webhooks and scans
//! until these are fetched, and writes to them can be lost. Summaries therefore only set the
//! priority, and every estate gets a turn.

use super::budget::ReadBudget;
use super::{EstateSummary, stored};
use crate::keys;
use crate::states::{RunStateError, RunStates};
use run_model::reference::EstateReference;
use run_model::status::Status;
use std::collections::BTreeMap;

/// The most estates whose runs one request reads.
const ESTATES_PER_REQUEST: usize = 100;

/// For each estate, the sequence number of the last request that searched it for interrupted runs.
type Turns = BTreeMap<EstateReference, u64>;

impl RunStates {
    /// Chooses at most 100 of `estates` to search for interrupted runs: up to 50 whose summaries
    /// suggest such a run, and then those that were searched least recently.
    pub async fn estates_to_recover(
        &self,
        mut estates: Vec<EstateReference>,
    ) -> Result<Vec<EstateReference>, RunStateError> {
        if estates.len() <= ESTATES_PER_REQUEST {
            return Ok(estates);
        }
        let key = keys::recovery_turns()?;
        let (turns, version) = stored::read::<Turns>(self.store(), &key).await?;
        let mut turns = turns.unwrap_or_default();
        let overview = self.overview(&estates, &ReadBudget::for_recovery(self.clock())).await;
        let summaries = overview.map(|overview| overview.estates).unwrap_or_default();

        estates.sort_by_cached_key(|estate| turns.get(estate).copied());
        let mut chosen = Vec::new();
        let mut others = Vec::new();
        for estate in estates {
            // Give priority to estates whose summary shows a run that may need recovery, but to at
            // most half of the limit: an outdated summary could show such a run forever, and keep
            // the other estates from being checked.
            let goes_first = chosen.len() < ESTATES_PER_REQUEST / 2
                && summaries.get(&estate).is_some_and(may_need_recovery);
            if goes_first { &mut chosen } else { &mut others }.push(estate);
        }
        chosen.extend(others.into_iter().take(ESTATES_PER_REQUEST - chosen.len()));

        // The turn is recorded first, so that an estate that always fails cannot hold up the
        // others.
        let turn = turns.values().max().map_or(0, |last| last.saturating_add(1));
        turns.extend(chosen.iter().map(|estate| (estate.clone(), turn)));
        if let Err(error) = stored::write(self.store(), &key, &turns, &version).await
            && !error.is_conflict()
        {
            tracing::warn!(%error, "cannot record which estates were recovered");
        }
        Ok(chosen)
    }
}

fn may_need_recovery(summary: &EstateSummary) -> bool {
    summary.unfinished.iter().any(|run| run.stopped || run.status == Status::Requested)
}
