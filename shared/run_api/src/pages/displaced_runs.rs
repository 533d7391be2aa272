//! Completes the rollouts on the home page. A summary has only an estate's last few runs, so a busy
//! estate would otherwise drop out of a rollout that is still listed.

use crate::Api;
use crate::batch::AT_ONCE;
use crate::names::named;
use futures::future::try_join_all;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::reference::{EstateReference, Mode};
use run_store::states::RunStateError;
use run_store::summary::overview::Overview;
use run_store::summary::{EstateSummary, RunSummary};
use run_store::tally::{EventKind, Phase, TallyId};
use std::collections::BTreeMap;
use views::page::RolloutRow;

/// The most rollouts that one request completes.
const MAX_ROLLOUTS: usize = 30;
/// The most runs that it reads for them. Estates that have not succeeded come first.
const MAX_RUNS: usize = 100;

pub(super) type DisplacedRuns = BTreeMap<EstateReference, Vec<RunSummary>>;

impl Api<'_> {
    /// The runs of these rollouts that the summaries of their estates no longer have.
    pub(super) async fn displaced_runs(
        &self,
        overview: &Overview,
        rollouts: &[RolloutRow],
    ) -> Result<DisplacedRuns, RunStateError> {
        let mut displaced = DisplacedRuns::new();
        if !overview.estates.values().any(EstateSummary::is_full) {
            return Ok(displaced);
        }
        let known_runs: BTreeMap<_, _> = overview
            .estates
            .values()
            .flat_map(EstateSummary::recent_runs)
            .map(|run| (run.run.as_str(), run))
            .collect();
        let commits: Vec<_> = rollouts
            .iter()
            .rev()
            .filter(|row| row.commit.is_some())
            .take(MAX_ROLLOUTS)
            .filter_map(|row| known_runs.get(row.runs.first()?.run.as_str())?.commit.as_ref())
            .collect();
        let ids: Vec<_> =
            commits.iter().map(|commit| TallyId::for_commit(commit, Mode::Deploy)).collect();
        let tallies = try_join_all(ids.iter().map(|id| self.states.tally(id))).await?;
        let mut missing = Vec::new();
        for (commit, tally) in commits.iter().zip(&tallies) {
            for event in &tally.events {
                if matches!(
                    event.kind,
                    EventKind::Succeeded | EventKind::Failed | EventKind::Stopped
                ) && !known_runs.contains_key(event.run.as_str())
                    && let Ok(estate) = named(&event.estate)
                    && overview.estates.contains_key(&estate)
                {
                    let phase = tally.estates.get(&event.estate).map(|(_, phase)| *phase);
                    // Of an estate that has succeeded on a retry, the failure is read last.
                    let rank =
                        (phase == Some(Phase::Succeeded), event.kind != EventKind::Succeeded);
                    missing.push((rank, estate, &event.run, &commit.sha));
                }
            }
        }
        missing.sort();
        missing.truncate(MAX_RUNS);
        let reads: Vec<_> = missing
            .iter()
            .map(|(_, estate, run, _)| self.stored_state(estate, Some(*run)))
            .collect();
        let states: Vec<_> = iter(reads).buffered(AT_ONCE).try_collect().await?;
        for ((_, estate, _, sha), state) in missing.iter().zip(&states) {
            // A rollback to the commit, and a follow-up at a later one, belong to other rows.
            let is_own = |run: &RunSummary| {
                run.is_in_rollout && run.commit.as_ref().is_some_and(|commit| commit.sha == **sha)
            };
            let run = state.as_ref().map(RunSummary::from_run).filter(is_own);
            displaced.entry(estate.clone()).or_default().extend(run);
        }
        Ok(displaced)
    }
}
