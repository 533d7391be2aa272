//! Makes a preview wait for those of its upstream estates.

use super::entry::{Entry, Phase};
use crate::order::graph::Graph;
use crate::order::{Coordinator, PARALLELISM};
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::order::{Rollout, UpstreamRun};
use run_model::run::Run;
use run_step::error::StepError;
use run_store::states::RunStateError;

impl Coordinator<'_> {
    /// Records the run as its estate's current run in its rollout, so that downstream runs wait for
    /// it. Does nothing if a newer run of the estate is in progress there.
    pub(super) async fn enter(&self, state: &Run, rollout: &Rollout) -> Result<(), RunStateError> {
        let enter = |entry: &mut Option<Entry>| {
            let entry =
                entry.get_or_insert_with(|| Entry::pending(&state.id, state.request.requested));
            if entry.run == state.id
                || entry.ending().is_some()
                || entry.requested < state.request.requested
            {
                entry.pass_to(&state.id, state.request.requested);
            }
        };
        Entry::change(&self.states, rollout, &state.estate, enter).await.map(drop)
    }

    pub(super) async fn mark_admitted(
        &self,
        state: &Run,
        rollout: &Rollout,
    ) -> Result<(), RunStateError> {
        let admit = |entry: &mut Option<Entry>| {
            if let Some(entry) = entry.as_mut().filter(|entry| entry.run == state.id) {
                entry.phase = Phase::Admitted;
                entry.owed = None;
            }
        };
        Entry::change(&self.states, rollout, &state.estate, admit).await.map(drop)
    }

    /// The nearest upstream preview that a preview has to wait for. The entries are read one by
    /// one, and meanwhile one preview can end and start another, so two readings must agree.
    pub(super) async fn open_preview(
        &self,
        state: &Run,
        rollout: &Rollout,
        graph: &Graph,
    ) -> Result<Option<UpstreamRun>, StepError> {
        let predecessors = graph.predecessors(&state.estate);
        let mut previous = None;
        loop {
            let reads: Vec<_> = predecessors
                .iter()
                .map(|estate| Entry::read(&self.states, rollout, estate))
                .collect();
            let entries: Vec<Option<Entry>> =
                iter(reads).buffered(PARALLELISM).try_collect().await?;
            let is_stable = previous.as_ref() == Some(&entries);
            let nearest = predecessors.iter().zip(&entries).find_map(|(estate, entry)| {
                let entry = entry.as_ref().filter(|entry| entry.ending().is_none())?;
                Some(UpstreamRun::new(estate.clone(), entry.run.clone(), rollout.clone()))
            });
            match nearest {
                None if is_stable || entries.iter().all(Option::is_none) => return Ok(None),
                None => {}
                Some(nearest) => {
                    let state = self.find(&nearest.estate, &nearest.run).await?;
                    let Some(state) = state else { return Ok(Some(nearest)) };
                    if is_stable || !self.recover(&state).await? {
                        return Ok(Some(nearest));
                    }
                }
            }
            previous = Some(entries);
        }
    }

    /// Whether a preview that another waits for has yet to hand over its outputs.
    pub(in crate::order) async fn is_preview_open(
        &self,
        upstream: &UpstreamRun,
    ) -> Result<bool, RunStateError> {
        let entry = Entry::read(&self.states, &upstream.rollout, &upstream.estate).await?;
        Ok(entry.is_some_and(|entry| entry.run == upstream.run && entry.ending().is_none()))
    }
}
