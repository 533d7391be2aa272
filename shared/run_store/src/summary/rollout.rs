//! The runs of a rollout: a push, a submit or a rollback, with their retries and follow-ups.
//!
//! A run is entered in its rollout before it exists. An ended run never changes, so readers keep
//! the summaries of those in one cache record.

use super::{RunSummary, stored};
use crate::cache::{AT_ONCE, WORTH_SAVING};
use crate::keys;
use crate::recent_keys::by_segment;
use crate::states::{RunStateError, RunStates};
use engine_model::environment::identifiers::RunId;
use futures::future::try_join;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::order::Rollout;
use run_model::reference::EstateReference;
use run_model::status::Status;
use std::cmp::Reverse;
use std::collections::BTreeMap;

impl RunStates {
    /// The runs of these estates in a rollout. Costs two requests, and one for each run that is
    /// neither cached nor `known`.
    pub async fn runs_of_rollout(
        &self,
        rollout: &Rollout,
        estates: &[EstateReference],
        known: &BTreeMap<&RunId, &RunSummary>,
    ) -> Result<Vec<(EstateReference, RunSummary)>, RunStateError> {
        let prefix = keys::runs_of_rollout(rollout.id());
        let key = keys::rollout_cache(rollout.id())?;
        let (entries, (cache, version)) =
            try_join(self.store().list(&prefix), stored::read(self.store(), &key)).await?;
        let mut cache: BTreeMap<RunId, RunSummary> = cache.unwrap_or_default();
        let names = entries.iter().filter_map(|entry| entry.key.as_str().strip_prefix(&prefix));
        let estates = by_segment(estates);
        let parse = |name: &str| {
            let (estate, entry) = name.split_once('/')?;
            Some((*estates.get(estate)?, RunId::from_stored(entry.split_once('-')?.1)))
        };
        let members: Vec<(&EstateReference, RunId)> = names.filter_map(parse).collect();

        let mut reads = Vec::new();
        for (estate, run) in &members {
            if !cache.contains_key(run) && !known.contains_key(run) {
                reads.push(self.summary_of(estate, run));
            }
        }
        let read: Vec<Option<RunSummary>> = iter(reads).buffered(AT_ONCE).try_collect().await?;
        let (ended, open): (Vec<_>, Vec<_>) =
            read.into_iter().flatten().partition(|run| run.status.is_final());
        let is_worth_saving = ended.len() >= WORTH_SAVING;
        cache.extend(ended.into_iter().map(|run| (run.run.clone(), run)));
        if is_worth_saving
            && let Err(error) = stored::write(self.store(), &key, &cache, &version).await
            && !error.is_conflict()
        {
            tracing::warn!(%error, "cannot write a cache");
        }
        cache.extend(open.into_iter().map(|run| (run.run.clone(), run)));

        let runs = members.iter().filter_map(|(estate, run)| {
            let run = cache.get(run).or_else(|| known.get(run).copied())?;
            Some(((*estate).clone(), run.clone()))
        });
        Ok(runs.collect())
    }

    /// `None` if the run's state has expired, or is about to be written.
    async fn summary_of(
        &self,
        estate: &EstateReference,
        run: &RunId,
    ) -> Result<Option<RunSummary>, RunStateError> {
        match self.stored_run(estate, run).await {
            Err(RunStateError::Absent { .. }) => Ok(None),
            state => Ok(Some(RunSummary::from_run(&state?))),
        }
    }
}

/// The run that shows how far each estate has come. Of equal ones, the first counts.
pub fn newest_of_each<'r>(
    runs: impl IntoIterator<Item = (&'r EstateReference, &'r RunSummary)>,
) -> BTreeMap<EstateReference, RunSummary> {
    let mut runs = Vec::from_iter(runs);
    runs.sort_by_key(|(_, run)| {
        // A late webhook's run finds that another has done its work.
        let is_needless =
            run.is_untouched() || (run.status == Status::Superseded && !run.is_sequel);
        (is_needless, run.status.is_final(), Reverse((run.requested, run.is_sequel)))
    });
    let mut newest = BTreeMap::new();
    for (estate, run) in runs {
        newest.entry(estate.clone()).or_insert_with(|| run.clone());
    }
    newest
}
