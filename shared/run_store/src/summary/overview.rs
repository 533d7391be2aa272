//! Reads the summaries of many estates with a few requests.
//!
//! One cache record holds a copy of every summary, with the version of its record. One listing
//! shows which copies are outdated, and only those are read. Runs never write the cache, and a
//! reader that loses the race to write it does not try again.

use super::budget::ReadBudget;
use super::cache::SummaryCache;
use super::estate_records::VersionedSummary;
use super::{EstateSummary, RunSummary};
use crate::cache::{self, AT_ONCE};
use crate::keys;
use crate::states::{RunStateError, RunStates};
use engine_model::environment::random::Random;
use futures::future::{try_join, try_join_all};
use futures::stream::{StreamExt, TryStreamExt, iter};
use records::Version;
use run_model::reference::EstateReference;
use std::collections::BTreeMap;

/// The number of unfinished runs whose states one reader checks.
const VERIFIED: usize = 10;

/// The summaries of the estates that a reader asked for.
#[derive(Debug)]
pub struct Overview {
    pub estates: BTreeMap<EstateReference, EstateSummary>,
    /// The number of estates that are missing because the limit on store requests or time was
    /// reached. The next reader continues with them.
    pub loading: usize,
}

impl RunStates {
    /// The current summaries of `estates`.
    pub async fn overview(
        &self,
        estates: &[EstateReference],
        budget: &ReadBudget<'_>,
    ) -> Result<Overview, RunStateError> {
        let key = keys::summaries_cache()?;
        let prefix = keys::summaries();
        let listing = cache::versions(self.store(), &prefix);
        let cache = SummaryCache::<VersionedSummary>::read(self.store(), key);
        let (mut cache, versions) = try_join(cache, listing).await?;
        let version_of = |estate: &EstateReference| {
            keys::summary(estate)
                .ok()
                .and_then(|key| versions.get(&key))
                .cloned()
                .unwrap_or_else(Version::absent)
        };
        cache.entries.retain(|estate, copy| copy.version == version_of(estate));

        let mut reads = Vec::new();
        for estate in estates.iter().filter(|estate| !cache.entries.contains_key(estate)) {
            reads.push(self.read_within(estate, version_of(estate), budget));
        }
        let read: Vec<_> = iter(reads).buffer_unordered(AT_ONCE).try_collect().await?;
        cache.entries.extend(read.into_iter().flatten());
        cache.save_if_worthwhile(self.store(), budget.spent(), budget).await;
        let summaries: BTreeMap<_, _> = estates
            .iter()
            .filter_map(|estate| cache.entries.remove_entry(estate))
            .map(|(estate, copy)| (estate, copy.summary))
            .collect();
        Ok(Overview { loading: estates.len() - summaries.len(), estates: summaries })
    }

    async fn read_within(
        &self,
        estate: &EstateReference,
        listed: Version,
        budget: &ReadBudget<'_>,
    ) -> Result<Option<(EstateReference, VersionedSummary)>, RunStateError> {
        if budget.is_exhausted() {
            return Ok(None);
        }
        let (summary, requests) = if listed.is_absent() {
            self.first_summary(estate).await?
        } else {
            self.update_summary(estate, |_| {}).await?
        };
        budget.spend(requests);
        Ok(Some((estate.clone(), summary)))
    }

    /// The summary of one estate, after checking its unfinished runs.
    pub async fn verified_summary(
        &self,
        estate: &EstateReference,
        random: &dyn Random,
    ) -> Result<EstateSummary, RunStateError> {
        let estates = [(estate.clone(), self.summary_with(estate, &[]).await?)].into();
        let mut overview = Overview { estates, loading: 0 };
        self.verify_unfinished(&mut overview, random).await?;
        Ok(overview.estates.remove(estate).unwrap_or_default())
    }

    /// Checks a few unfinished runs against their states, and corrects their summaries. The sample
    /// is random, so that repeated requests reach every run.
    pub async fn verify_unfinished(
        &self,
        overview: &mut Overview,
        random: &dyn Random,
    ) -> Result<(), RunStateError> {
        let mut runs = Vec::new();
        for (estate, summary) in &overview.estates {
            runs.extend(summary.unfinished.iter().map(|run| (estate, run)));
        }
        if runs.len() > VERIFIED {
            let mut bytes = [0; size_of::<usize>()];
            random.fill(&mut bytes);
            let start = usize::from_le_bytes(bytes) % runs.len();
            runs.rotate_left(start);
            runs.truncate(VERIFIED);
        }
        let mut sample = BTreeMap::<&EstateReference, Vec<&RunSummary>>::new();
        for (estate, run) in runs {
            sample.entry(estate).or_default().push(run);
        }
        let mut checks = Vec::new();
        for (estate, runs) in sample {
            checks.push(self.corrected(estate, runs));
        }
        let corrected = try_join_all(checks).await?;
        overview.estates.extend(corrected.into_iter().flatten());
        Ok(())
    }

    /// Compares the summaries in `runs` with the runs' stored states. If any is outdated, returns
    /// the estate's corrected summary.
    async fn corrected(
        &self,
        estate: &EstateReference,
        runs: Vec<&RunSummary>,
    ) -> Result<Option<(EstateReference, EstateSummary)>, RunStateError> {
        let mut outdated = Vec::new();
        for listed_run in runs {
            match self.stored_run(estate, &listed_run.run).await {
                Ok(state) if RunSummary::from_run(&state) == *listed_run => {}
                Ok(state) => outdated.push((&listed_run.run, Some(state))),
                Err(RunStateError::Absent { .. } | RunStateError::Unreadable { .. }) => {
                    outdated.push((&listed_run.run, None));
                }
                Err(error) => return Err(error),
            }
        }
        if outdated.is_empty() {
            return Ok(None);
        }
        let correct = |summary: &mut EstateSummary| {
            for (run, state) in &outdated {
                match state {
                    Some(state) => summary.add(state),
                    None => summary.remove(run),
                }
            }
        };
        let (corrected, _) = self.update_summary(estate, correct).await?;
        Ok(Some((estate.clone(), corrected.summary)))
    }
}
