//! Finds the runs that the name in `/rollouts/{name}` stands for.
//!
//! The name is the ID of a rollout, or a commit. In a browser, a commit stands for its push. A
//! program gets the newest run of each estate for that commit, whoever has requested it.

use super::in_turn;
use crate::error::ApiError;
use crate::names::named;
use crate::{Api, ApiRequest};
use engine_model::environment::identifiers::RunId;
use run_control::order::Graph;
use run_model::board::{Board, View};
use run_model::ids::{is_commit_prefix, is_run_id};
use run_model::order;
use run_model::reference::{EstateReference, Mode};
use run_model::source::{Commit, RevisionName};
use run_store::states::RunStateError;
use run_store::summary::{RunSummary, newest_of_each};
use run_store::tally::{Phase, TallyId};
use std::collections::{BTreeMap, BTreeSet};

/// The part of a rollout that the caller may read.
pub(crate) struct Rollout {
    /// Its name in addresses.
    pub(crate) name: String,
    /// `None` for an upload, and until a submitted branch is looked up.
    pub(crate) commit: Option<Commit>,
    pub(crate) is_preview: bool,
    /// Whether all runs have ended, including those of the hidden estates.
    pub(crate) has_ended: bool,
    /// A merge queue can land several at once.
    pub(crate) pull_requests: BTreeSet<u64>,
    /// In the order of stages and dependencies.
    pub(crate) rows: Vec<Row>,
    pub(crate) unaffected: Vec<String>,
    /// The number of other estates that it affects.
    pub(crate) hidden: usize,
    pub(crate) board: Board,
}

/// An estate's newest run in a rollout.
#[derive(Debug)]
pub(crate) struct Row {
    pub(crate) estate: EstateReference,
    pub(crate) run: Option<RunId>,
    pub(crate) phase: Phase,
    /// `None` in the runs of a commit, which are read one by one.
    pub(crate) summary: Option<RunSummary>,
}

/// A rollout's rows for all estates, by the names of those.
struct AllRows {
    commit: Option<Commit>,
    is_preview: bool,
    pull_requests: BTreeSet<u64>,
    rows: BTreeMap<String, (Option<RunId>, Phase, Option<RunSummary>)>,
}

/// Answers one request about a rollout.
pub(crate) struct RolloutFinder<'a> {
    pub(crate) api: &'a Api<'a>,
    pub(crate) request: &'a ApiRequest,
}

impl RolloutFinder<'_> {
    /// The query can name one estate.
    pub(crate) async fn find(&self, name: &str) -> Result<Rollout, ApiError> {
        let RolloutFinder { api, request } = *self;
        let readable = api.queried_estates(request)?;
        // A run leaves the board only after its state has ended, so the board is read first.
        let board = api.board_or_empty().await?;
        let found = self.all_rows(name, &readable, &board).await?;
        let (name, mut all) =
            found.ok_or_else(|| ApiError::UnknownRollout { commit: name.to_owned() })?;
        let has_ended = all.rows.values().all(|(_, phase, _)| phase.has_ended());
        let affected = all.rows.values().filter(|(_, phase, _)| *phase != Phase::Untouched).count();
        let mut rows = Vec::new();
        let mut unaffected = Vec::new();
        let graph = Graph::from_board(&board, &api.deployment);
        for estate in in_turn(&graph, &api.deployment, &readable.into_iter().collect()) {
            match all.rows.remove(estate.0.as_str()) {
                Some((_, Phase::Untouched, _)) => unaffected.push(estate.into()),
                Some((run, phase, summary)) => rows.push(Row { estate, run, phase, summary }),
                None => {}
            }
        }
        let hidden = if request.query.contains_key("estate") { 0 } else { affected - rows.len() };
        let AllRows { commit, is_preview, mut pull_requests, .. } = all;
        pull_requests.extend(commit.as_ref().and_then(|commit| commit.pull_request));
        Ok(Rollout {
            name,
            commit,
            is_preview,
            has_ended,
            pull_requests,
            rows,
            unaffected,
            hidden,
            board,
        })
    }

    /// Also returns the full name. `None` unless a readable estate has a row.
    async fn all_rows(
        &self,
        name: &str,
        readable: &[EstateReference],
        board: &Board,
    ) -> Result<Option<(String, AllRows)>, ApiError> {
        let api = self.api;
        let is_readable =
            |all: &AllRows| readable.iter().any(|estate| all.rows.contains_key(estate.0.as_str()));
        if is_run_id(name) {
            let id = order::Rollout::for_single_run(&RunId::from_stored(name));
            let all = own_rows(&self.runs_of(&id).await?, board);
            if is_readable(&all) {
                return Ok(Some((name.to_owned(), all)));
            }
        }
        let settings = readable.iter().filter_map(|estate| board.settings_of(estate));
        let branches: BTreeSet<_> = settings.filter_map(|own| own.branch.as_ref()).collect();
        let heads = branches.into_iter().flat_map(|branch| board.heads(branch));
        let pushed: BTreeSet<&str> = heads.filter(|sha| sha.starts_with(name)).collect();
        let sha = match Vec::from_iter(pushed)[..] {
            [only] if is_commit_prefix(name) => only.to_owned(),
            _ => api.expand_commit(name, readable).await?,
        };
        let Some(RevisionName::Hash(sha)) = RevisionName::of_hash(&sha) else { return Ok(None) };
        let tables = readable.iter().filter_map(|estate| api.deployment.estate(&estate.0).ok());
        let repositories: BTreeSet<&String> =
            tables.filter_map(|table| table.repository.as_ref()).collect();
        for mode in [Mode::Deploy, Mode::Plan] {
            for repository in &repositories {
                let commit = Commit {
                    repository: (*repository).clone(),
                    sha: sha.clone(),
                    branch: String::new(),
                    pull_request: None,
                };
                let mut all = self.rows_of_commit(&commit, mode).await?;
                if mode == Mode::Deploy && self.request.is_from_browser() {
                    let push = self.runs_of(&order::Rollout::for_commit(&commit)).await?;
                    // A commit that has only been submitted has no push, and a push that an earlier
                    // release has handled lists only its later retries.
                    if push.iter().any(|(_, run)| !run.is_sequel) {
                        all.rows.clear();
                    }
                    all.rows.extend(own_rows(&push, board).rows);
                }
                if is_readable(&all) {
                    return Ok(Some((sha, all)));
                }
            }
        }
        Ok(None)
    }

    async fn runs_of(
        &self,
        id: &order::Rollout,
    ) -> Result<Vec<(EstateReference, RunSummary)>, ApiError> {
        let Api { states, deployment, .. } = self.api;
        let estates: Vec<_> =
            deployment.estates.keys().map(|name| named(name)).collect::<Result<_, _>>()?;
        Ok(states.runs_of_rollout(id, &estates, &BTreeMap::new()).await?)
    }

    async fn rows_of_commit(&self, commit: &Commit, mode: Mode) -> Result<AllRows, RunStateError> {
        let tally = self.api.states.tally(&TallyId::for_commit(commit, mode)).await?;
        let pull_requests = tally.pull_requests();
        let commit = tally.members.map_or_else(|| commit.clone(), |members| members.commit);
        let rows = tally.estates.into_iter().map(|(name, (run, phase))| (name, (run, phase, None)));
        let is_preview = tally.id.is_preview;
        Ok(AllRows { commit: Some(commit), is_preview, pull_requests, rows: rows.collect() })
    }
}

/// The newest of a rollout's runs in each estate.
fn own_rows(runs: &[(EstateReference, RunSummary)], board: &Board) -> AllRows {
    let runs = newest_of_each(runs.iter().map(|(estate, run)| (estate, run)));
    let with_commit = runs.values().filter(|run| run.commit.is_some());
    let first = with_commit.min_by_key(|run| (run.is_sequel, run.requested));
    let commit = first.and_then(|run| run.commit.clone());
    let view = View::new(board);
    let mut rows = BTreeMap::new();
    for (estate, mut run) in runs {
        let phase = match run.status {
            _ if run.is_untouched() => Phase::Untouched,
            status if !status.is_final() => Phase::Running,
            status if status.is_success() => Phase::Succeeded,
            _ => Phase::Failed,
        };
        run.place(&view, &estate);
        rows.insert(estate.into(), (Some(run.run.clone()), phase, Some(run)));
    }
    AllRows { commit, is_preview: false, pull_requests: BTreeSet::new(), rows }
}
