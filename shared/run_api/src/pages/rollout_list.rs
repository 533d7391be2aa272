//! The rollouts on the home page.

use super::rows::RunRows;
use crate::error::ApiError;
use crate::{Api, ApiRequest};
use engine_model::environment::identifiers::RunId;
use futures::future::try_join_all;
use run_model::approvers::{Occasion, may_approve};
use run_model::order::Rollout;
use run_model::plain_status::StatusLabel;
use run_model::reference::EstateReference;
use run_store::summary::overview::Overview;
use run_store::summary::{EstateSummary, RolloutName, RunSummary, newest_of_each};
use std::collections::{BTreeMap, BTreeSet};
use views::page::{RolloutRow, RunRow, Turn};

/// The most rollouts that are listed although they wait for no approval.
const RECENT: usize = 8;
/// The most rollouts whose own lists of runs one request reads.
const MAX_COMPLETED: usize = 30;
/// The most early plans that it reads.
const MAX_EARLY_PLANS: usize = 20;

/// A rollout with the newest run of each of its estates.
#[derive(Debug)]
pub(super) struct ListedRollout {
    /// `None` for a run that a release up to 0.1.5 has put in none.
    id: Option<Rollout>,
    runs: BTreeMap<EstateReference, RunSummary>,
}

pub(super) struct RolloutList<'a> {
    pub(super) api: &'a Api<'a>,
    pub(super) request: &'a ApiRequest,
    pub(super) rows: RunRows<'a>,
    pub(super) overview: &'a Overview,
    /// The waiting runs whose plans depend on something that has drifted since.
    pub(super) outdated: &'a BTreeSet<&'a RunId>,
}

impl RolloutList<'_> {
    /// The rollouts that wait for approval, oldest first, then the newest others.
    pub(super) fn rollouts(&self) -> Vec<ListedRollout> {
        let mut groups = BTreeMap::<_, Vec<(&EstateReference, &RunSummary)>>::new();
        for (estate, summary) in &self.overview.estates {
            for run in summary.recent_runs() {
                groups.entry(run.rollout().ok_or(&run.run)).or_default().push((estate, run));
            }
        }
        let mut rollouts = Vec::new();
        for (id, runs) in groups {
            rollouts.push(ListedRollout { id: id.ok(), runs: newest_of_each(runs) });
        }
        let board = self.rows.view.board();
        rollouts.sort_by_cached_key(|rollout| {
            let times = rollout.runs.iter().map(|(estate, run)| {
                let push =
                    run.commit.as_ref().and_then(|commit| board.push_of(estate, &commit.sha));
                (run.requested, push)
            });
            times.max()
        });
        let (recent, mut rollouts): (Vec<_>, Vec<_>) =
            rollouts.into_iter().partition(|rollout| self.turn(rollout) == Turn::Nobody);
        rollouts.extend(recent.into_iter().rev().take(RECENT));
        rollouts
    }

    /// Adds what the summaries of the estates lack, which a poll does not need: the runs that later
    /// ones have displaced, and the counts of early plans.
    pub(super) async fn complete(&self, rollouts: &mut [ListedRollout]) -> Result<(), ApiError> {
        let states = &self.api.states;
        let summaries = &self.overview.estates;
        if summaries.values().any(EstateSummary::is_full) {
            let estates = &Vec::from_iter(summaries.keys().cloned());
            let known = summaries.values().flat_map(EstateSummary::recent_runs);
            let known = &known.map(|run| (&run.run, run)).collect();
            let reads = rollouts.iter_mut().rev().take(MAX_COMPLETED).map(|rollout| async move {
                let Some(id) = &rollout.id else { return Ok(()) };
                let runs = states.runs_of_rollout(id, estates, known).await?;
                let runs = newest_of_each(runs.iter().map(|(estate, run)| (estate, run)));
                rollout.runs.extend(runs.into_iter().filter(|(_, run)| !run.is_untouched()));
                Ok::<(), ApiError>(())
            });
            try_join_all(reads.collect::<Vec<_>>()).await?;
        }
        let runs = rollouts.iter_mut().flat_map(|rollout| &mut rollout.runs);
        let queued = runs.filter(|(_, run)| run.waits_for_upstream && run.counts().is_none());
        let reads = queued.take(MAX_EARLY_PLANS).map(|(estate, run)| async move {
            let early = states.early_plan(estate, &run.run).await?;
            if let Some(rendering) = early.and_then(|plan| plan.rendering) {
                run.set_counts(rendering.counts());
            }
            Ok::<(), ApiError>(())
        });
        try_join_all(reads.collect::<Vec<_>>()).await.map(drop)
    }

    pub(super) fn row(&self, rollout: &ListedRollout) -> Option<RolloutRow> {
        let named: Vec<_> = rollout.runs.iter().map(|(name, run)| (name.0.as_str(), run)).collect();
        let RolloutName { headline, other_changes } = RolloutName::from_runs(&named)?;
        let first = rollout.runs.values().min_by_key(|run| (run.is_sequel, run.requested))?;
        let commit = first.commit.as_ref();
        let mut runs: Vec<(StatusLabel, RunRow)> = Vec::new();
        for (estate, run) in &rollout.runs {
            let drifted_since_plan = self.outdated.contains(&run.run);
            let row = RunRow { drifted_since_plan, ..self.rows.row(estate, run) };
            runs.push((self.rows.status(estate, run).label, row));
        }
        runs.sort_by_cached_key(|(label, row)| (*label, row.status.clone(), row.note.clone()));
        Some(RolloutRow {
            headline,
            other_changes,
            name: rollout.id.as_ref().map(|id| id.name(commit)),
            commit: commit.map(|commit| commit.sha.clone()),
            turn: self.turn(rollout),
            runs: runs.into_iter().map(|(_, row)| row).collect(),
        })
    }

    /// It goes by the copy of the authors in each run's state, because it only sorts the list.
    fn turn(&self, rollout: &ListedRollout) -> Turn {
        let mut turn = Turn::Nobody;
        for (estate, run) in rollout.runs.iter().filter(|(_, run)| self.api.awaits_decision(run)) {
            let authors = run.plan_authors.clone().unwrap_or_default();
            let is_approver = self.request.principal.as_ref().is_some_and(|principal| {
                let deployment = &self.api.deployment;
                may_approve(deployment, &estate.0, &principal.into(), Occasion::Waiting, &authors)
                    .is_ok()
            });
            turn = turn.min(if is_approver { Turn::User } else { Turn::Others });
        }
        turn
    }
}
