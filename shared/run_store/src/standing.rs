//! An estate's applied commit, how far that is behind, and its hold, as the API and the pages show
//! them.

use crate::history::branch::{Branch, follower};
use crate::states::{RunStateError, RunStates};
use crate::summary::RunSummary;
use engine_model::environment::identifiers::RunId;
use run_model::board::{Board, Change, EstateStatus, View};
use run_model::carried::History;
use run_model::deployment::Deployment;
use run_model::estate_record::AppliedCommit;
use run_model::hold::{HoldReason, HoldReasons};
use run_model::hold_reasons;
use run_model::reference::EstateReference;
use run_model::title::Title;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use views::product::standing_line;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Standing {
    /// The last commit that was applied in full.
    pub applied_commit: Option<String>,
    /// Its subject, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub applied_title: Option<Title>,
    /// The run that applied it.
    #[schemars(with = "Option<String>")]
    pub applied_run: Option<RunId>,
    /// The number of commits that runs have seen and not applied.
    pub behind: usize,
    /// The recent commits that were applied, and that a rollback has undone.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rolled_back_commits: Vec<String>,
    /// The released values that it has applied.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub released: BTreeMap<String, String>,
    /// For each variable, the released value that it had before.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub released_before: BTreeMap<String, String>,
    /// The released values whose apply has begun, and has not succeeded.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub released_in_part: BTreeMap<String, String>,
}

/// All that people are shown of an estate's place on the board.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ShownEstate {
    pub standing: Standing,
    pub hold: HoldReasons,
    pub is_not_enabled: bool,
    pub lacks_release: bool,
    /// `None` if it is outside the order.
    pub status: Option<EstateStatus>,
    /// The commits of its branch that a rollback holds back.
    pub rolled_back: Vec<String>,
    /// Whether a revert starts a run by itself.
    pub follows_revert: bool,
    /// The commits that it had before its applied one, newest first.
    pub earlier_commits: Vec<AppliedCommit>,
}

impl ShownEstate {
    fn new(deployment: &Deployment, history: History<'_>) -> ShownEstate {
        let History { view, name, record, .. } = history;
        let mut shown = ShownEstate { is_not_enabled: record.is_not_enabled, ..Default::default() };
        let Some(estate) = view.estate(name) else { return shown };
        shown.status = Some(estate.status);
        shown.hold = hold_reasons::of_estate(view, deployment, name);
        // A run that has planned before the first apply can note the predecessor after it.
        if record.applied.is_empty() {
            shown.hold.extend(record.predecessor.clone().map(HoldReason::Renamed));
        }
        shown.follows_revert = view.board().follows_revert(name);
        shown.rolled_back = view.board().rolled_back(name).into_iter().map(str::to_owned).collect();
        shown.standing.behind = history.behind();
        shown.standing.released = view.board().applied_values(name);
        shown.standing.released_before = view.board().earlier_values(name);
        shown.standing.released_in_part = view.board().unfinished_values(name);
        shown.lacks_release =
            view.lacked(name).iter().any(|change| matches!(change, Change::Release(_)));
        if record.is_not_enabled {
            return shown;
        }
        let board = view.board();
        let standing = &mut shown.standing;
        if !board.is_destroyed(name) {
            // Until a rollback has succeeded, the board counts its commit as the least that the
            // estate has.
            let last = record.applied.last().map(|applied| applied.commit.as_str());
            let kept = last.filter(|last| {
                !is_undone(board, name, last)
                    && board.push_of(name, last) > Some(board.applied_push(name))
            });
            standing.applied_commit = kept.or(estate.applied).map(str::to_owned);
        }
        for applied in record.applied.iter().rev() {
            let commit = applied.commit.as_str();
            if Some(commit) == standing.applied_commit.as_deref() {
                standing.applied_run = Some(applied.run.clone());
                standing.applied_title.clone_from(&applied.title);
            } else if is_undone(board, name, commit) {
                standing.rolled_back_commits.push(commit.to_owned());
            } else if !history.log.has_removed(commit) {
                shown.earlier_commits.push(applied.clone());
            }
        }
        shown
    }
}

impl Standing {
    /// Whether a rollback has undone a run of the estate.
    pub fn has_undone(&self, run: &RunSummary) -> bool {
        self.rolled_back_commits.iter().any(|commit| run.applied_commit() == Some(commit.as_str()))
    }

    /// The name, the applied value and the value before that, for each released variable.
    pub fn released_values(&self) -> Vec<[String; 3]> {
        let lists = [&self.released, &self.released_before, &self.released_in_part];
        let names: BTreeSet<&String> = lists.into_iter().flat_map(BTreeMap::keys).collect();
        let mut rows = Vec::new();
        for name in names {
            let mut applied = self.released.get(name).cloned().unwrap_or_default();
            if let Some(value) = self.released_in_part.get(name) {
                applied = format!("{applied} (in part: {value})").trim_start().to_owned();
            }
            let before = self.released_before.get(name).cloned().unwrap_or_default();
            rows.push([name.clone(), applied, before]);
        }
        rows
    }

    /// For example `1a2b3c4 (Add a queue), 2 commits behind`. `None` if nothing is known.
    pub fn line(&self) -> Option<String> {
        let title = self.applied_title.as_ref().map(Title::as_str);
        standing_line(self.applied_commit.as_deref(), title, self.behind)
    }
}

impl RunStates {
    pub async fn shown_estate(
        &self,
        deployment: &Deployment,
        view: &View<'_>,
        estate: &EstateReference,
    ) -> Result<ShownEstate, RunStateError> {
        let history = self.history(deployment, estate).await?;
        Ok(ShownEstate::new(deployment, history.on(view)))
    }

    /// Costs two requests, and one for each branch.
    pub async fn shown_estates(
        &self,
        deployment: &Deployment,
        view: &View<'_>,
        estates: &[EstateReference],
    ) -> Result<BTreeMap<EstateReference, ShownEstate>, RunStateError> {
        let mut logs = BTreeMap::new();
        let mut shown = BTreeMap::new();
        for (name, record) in &self.estate_records(estates, usize::MAX).await? {
            let log = match logs.entry(Branch::from_settings(deployment, name)) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => {
                    let log = self.log_or_empty(entry.key().as_ref()).await?;
                    entry.insert(log)
                }
            };
            let history = History { view, name, follower: follower(deployment, name), record, log };
            shown.insert(name.clone(), ShownEstate::new(deployment, history));
        }
        Ok(shown)
    }
}

/// Whether a rollback has undone a run of an estate.
pub fn is_rolled_back(board: &Board, run: &RunSummary, estate: &EstateReference) -> bool {
    run.applied_commit().is_some_and(|commit| is_undone(board, estate, commit))
}

/// Whether an estate lacks a push of a commit that it has once applied. While a rollback is under
/// way or has failed, the estate may still have it.
fn is_undone(board: &Board, estate: &EstateReference, commit: &str) -> bool {
    let push = board.push_of(estate, commit);
    push.is_some_and(|push| board.last_concern(estate, push) > board.reached_push(estate))
}
