//! Groups the runs of all estates into the rollouts of the home page.

use run_model::plain_status::StatusLabel;
use run_store::summary::{RolloutName, RunSummary};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use views::page::{RolloutRow, RunRow, Turn};

/// The most rollouts that are listed although they wait for no approval.
const RECENT: usize = 8;

pub(super) struct ListedRun<'a> {
    pub(super) summary: &'a RunSummary,
    pub(super) row: RunRow,
    pub(super) label: StatusLabel,
    pub(super) turn: Turn,
}

impl ListedRun<'_> {
    /// The commit, if the run is listed with its other runs.
    fn commit(&self) -> Option<String> {
        let commit = self.summary.commit.as_ref()?;
        (self.summary.is_in_rollout || self.summary.is_rollback()).then(|| commit.sha.clone())
    }
}

/// The rollouts that wait for approval, oldest first, then the newest others. The rollbacks to a
/// commit are listed apart from its other runs. Another operation, such as a destroy, stands alone.
pub(super) fn rollout_rows(runs: Vec<ListedRun<'_>>) -> Vec<RolloutRow> {
    let mut groups = BTreeMap::<_, Vec<ListedRun<'_>>>::new();
    for run in runs {
        let name = run.commit().unwrap_or_else(|| run.row.run.clone());
        groups.entry((name, run.summary.is_rollback())).or_default().push(run);
    }
    let mut rows: Vec<RolloutRow> = groups.into_values().filter_map(rollout_row).collect();
    rows.sort_by_key(|row| row.runs.iter().map(|run| run.requested).max());
    let (recent, mut rows): (Vec<_>, Vec<_>) =
        rows.into_iter().partition(|row| row.turn == Turn::Nobody);
    rows.extend(recent.into_iter().rev().take(RECENT));
    rows
}

fn rollout_row(mut runs: Vec<ListedRun<'_>>) -> Option<RolloutRow> {
    let commit = runs.first()?.commit();
    // Each estate is shown once. As on the rollout's page, a cancelled run does not hide another.
    runs.sort_by_key(|run| {
        (run.turn, run.label == StatusLabel::Cancelled, Reverse(run.row.requested))
    });
    let turn = runs.first()?.turn;
    let mut estates = BTreeSet::new();
    runs.retain(|run| estates.insert(run.row.estate.clone()));
    runs.sort_by_cached_key(|run| (run.label, run.row.status.clone(), run.row.estate.clone()));
    let named: Vec<_> = runs.iter().map(|run| (run.row.estate.as_str(), run.summary)).collect();
    let RolloutName { headline, other_changes } = RolloutName::from_runs(&named)?;
    let runs = runs.into_iter().map(|run| run.row).collect();
    Some(RolloutRow { headline, other_changes, commit, turn, runs })
}
