//! `/rollbacks/{commit}`: shows and submits the rollback of several estates to one commit.

use crate::batch::AT_ONCE;
use crate::error::ApiError;
use crate::names::named;
use crate::responses::{LeftOutEstate, RollbackEstate, RollbackView};
use crate::rollouts::{RolloutFinder, in_turn};
use crate::{Api, ApiRequest, ApiResponse};
use engine_model::environment::identifiers::RunId;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_control::order::{Graph, place};
use run_model::board::{Board, Kind, News, Request, ValueChanges, View};
use run_model::branch_log::BranchLog;
use run_model::carried::History;
use run_model::deployment::Action;
use run_model::ids::{derived_id, is_commit_prefix};
use run_model::kind::RunKind;
use run_model::order::Rollout;
use run_model::reference::{EstateReference, Mode};
use run_model::rollback::undoes;
use run_model::run::StoredRun;
use run_model::source::{Commit, RevisionName};
use run_model::status::Status;
use run_store::history::branch::{Branch, follower};
use run_store::tally::{Event, EventKind, TallyId};
use serde::Deserialize;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use views::page::RollbackPage;

/// The most estates that one request submits.
pub const MAX_ROLLED_BACK_ESTATES: usize = 200;

const DECLINED: &str =
    "Warning: the commit to go back to has a change that was declined or cancelled in this estate.";

const FORGOTTEN_VALUES: &str = "Warning: the released values of that time are forgotten, so the \
                                present ones stay. Release the right ones after the rollback.";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Body {
    estates: Vec<String>,
    #[serde(default)]
    skip_commands: bool,
}

/// The history of the estates whose branch has a commit.
struct Histories {
    commit: String,
    /// In the order of their stages and dependencies.
    estates: Vec<(EstateReference, Branch)>,
    logs: BTreeMap<Branch, BranchLog>,
    board: Board,
}

/// Answers one request about a rollback.
pub(crate) struct Rollbacks<'a> {
    pub(crate) api: &'a Api<'a>,
    pub(crate) request: &'a ApiRequest,
}

impl Rollbacks<'_> {
    /// The parameter `rollout` limits the estates to those of a rollout.
    pub(crate) async fn show(&self, commit: &str) -> Result<ApiResponse, ApiError> {
        let Rollbacks { api, request } = *self;
        let estates = match request.query.get("rollout") {
            Some(name) => {
                let rollout = RolloutFinder { api, request }.find(name).await?;
                rollout.rows.into_iter().map(|row| row.estate).collect()
            }
            None => api.queried_estates(request)?,
        };
        let view = self.view(&self.history(commit, estates, api.board().await?).await?).await?;
        if !request.is_from_browser() {
            return Ok(ApiResponse::json(200, &view));
        }
        let page = RollbackPage {
            commit: view.commit,
            estates: view.estates.into_iter().map(|part| (part.estate, part.undoes)).collect(),
            left_out: view.left_out.into_iter().map(|part| (part.estate, part.reason)).collect(),
        };
        Ok(ApiResponse::served(api.site(request)?.rollback_page(&page)))
    }

    /// The board gets all runs as one request, so each waits for the estates before it.
    pub(crate) async fn submit(&self, commit: &str) -> Result<ApiResponse, ApiError> {
        let Rollbacks { api, request } = *self;
        let Body { estates, skip_commands } = self.body()?;
        let estates = self.permitted_estates(estates)?;
        let submission = api.new_run_id(request);
        let client = api.client(format!("rollback {submission}"));
        let mut history = self.history(commit, estates, client.open().await?).await?;
        for (branch, log) in &history.logs {
            history.board = client.note_log(history.board, branch, log.clone()).await?.0;
        }
        let mut view = self.view(&history).await?;
        if skip_commands {
            // The runs that are under way have the commands, so new ones replace them.
            for part in &mut view.estates {
                part.run = None;
            }
        }
        let parts: BTreeMap<&str, &RollbackEstate> =
            view.estates.iter().map(|part| (part.estate.as_str(), part)).collect();
        let rollout = &self.rollout(&view, &submission).await?;
        let mut entries = Vec::new();
        let mut new_runs = BTreeMap::new();
        for (estate, branch) in &history.estates {
            let Some(part) = parts.get(estate.0.as_str()) else { continue };
            let run = match &part.run {
                Some(run) => RunId::from_stored(run.as_str()),
                None => {
                    let run = derived_id(&["rollback", submission.as_str(), estate.0.as_str()]);
                    new_runs.insert(estate.clone(), run.clone());
                    run
                }
            };
            let commit = branch.commit(history.commit.clone());
            entries.push(self.enter(commit, estate, run, rollout, skip_commands));
        }
        let runs: Vec<StoredRun> = iter(entries).buffered(AT_ONCE).try_collect().await?;
        for run in runs.iter().filter(|run| run.status() != Status::Requested) {
            new_runs.remove(&run.estate);
        }
        client.submit(&history.requests(&new_runs, api.environment.clock.seconds())).await?;
        let starts: Vec<_> = runs.iter().map(|run| api.execute(run)).collect();
        iter(starts).buffered(AT_ONCE).try_collect::<Vec<_>>().await?;
        for (part, run) in view.estates.iter_mut().zip(&runs) {
            part.run = Some(run.id.to_string());
        }
        if !request.is_form() {
            return Ok(ApiResponse::json(202, &view));
        }
        // The addresses are relative, so that they work behind a proxy.
        Ok(ApiResponse::see_other(if runs.is_empty() {
            format!("../rollbacks/{}", view.commit)
        } else {
            format!("../rollouts/{}", rollout.id())
        }))
    }

    /// A rollback that is under way goes on in its rollout, with any further estates.
    async fn rollout(&self, view: &RollbackView, submission: &RunId) -> Result<Rollout, ApiError> {
        let open = view.estates.iter().find_map(|part| Some((&part.estate, part.run.as_ref()?)));
        if let Some((estate, run)) = open
            && let Some(origin) =
                self.api.states.origin(&named(estate)?, &RunId::from_stored(run.as_str())).await?
        {
            return Ok(origin.rollout());
        }
        Ok(Rollout::for_single_run(submission))
    }

    fn body(&self) -> Result<Body, ApiError> {
        if !self.request.is_form() {
            return self.request.parsed();
        }
        let estates = self.request.fields().filter(|(name, _)| name == "estate");
        Ok(Body { estates: estates.map(|(_, name)| name).collect(), skip_commands: false })
    }

    fn permitted_estates(&self, names: Vec<String>) -> Result<Vec<EstateReference>, ApiError> {
        let request = self.request;
        if names.is_empty() || names.len() > MAX_ROLLED_BACK_ESTATES {
            return Err(ApiError::Body(format!(
                "name 1 to {MAX_ROLLED_BACK_ESTATES} estates; `plumb rollback` takes any number"
            )));
        }
        let mut estates = Vec::new();
        for name in names {
            let estate = named(&name)?;
            self.api.permitted(request, Action::Read, &estate)?;
            self.api.permitted(request, Action::Plan, &estate)?;
            estates.push(estate);
        }
        Ok(estates)
    }

    /// `board` must have been read before this call.
    async fn history(
        &self,
        commit: &str,
        estates: Vec<EstateReference>,
        board: Board,
    ) -> Result<Histories, ApiError> {
        let Api { states, deployment, .. } = self.api;
        let graph = Graph::from_board(&board, deployment);
        let mut followers = Vec::new();
        for estate in in_turn(&graph, deployment, &estates.into_iter().collect()) {
            followers
                .extend(Branch::from_settings(deployment, &estate).map(|branch| (estate, branch)));
        }
        let mut logs = BTreeMap::new();
        for (_, branch) in &followers {
            if let Entry::Vacant(entry) = logs.entry(branch.clone()) {
                entry.insert(states.log_or_empty(Some(branch)).await?);
            }
        }
        let commit = only_commit(&logs, commit)?;
        logs.retain(|_, log| log.keeps(&commit));
        followers.retain(|(_, branch)| logs.contains_key(branch));
        Ok(Histories { commit, estates: followers, logs, board })
    }

    /// Tries the rollback on a copy of the board.
    async fn view(&self, histories: &Histories) -> Result<RollbackView, ApiError> {
        let Api { states, deployment, .. } = self.api;
        let Histories { commit, estates, logs, board } = histories;
        let names: Vec<_> = estates.iter().map(|(estate, _)| estate.clone()).collect();
        let records = states.estate_records(&names, usize::MAX).await?;
        let trial =
            |estate: &EstateReference| derived_id(&["trial of a rollback", estate.0.as_str()]);
        let runs = names.iter().map(|estate| (estate.clone(), trial(estate))).collect();
        let mut after = board.clone();
        after.decide(&histories.requests(&runs, states.clock().seconds()));
        let before = &View::new(board);
        let after = &View::new(&after);

        let mut view = RollbackView {
            commit: commit.clone(),
            estates: Vec::new(),
            left_out: Vec::new(),
            unaffected: Vec::new(),
        };
        for (name, branch) in estates {
            let estate = name.0.to_string();
            let (Some(run), Some(record)) = (after.run(name, &trial(name)), records.get(name))
            else {
                view.unaffected.push(estate);
                continue;
            };
            let follower = follower(deployment, name);
            let history = History { view: after, name, follower, record, log: &logs[branch] };
            let may_plan = self.api.permitted(self.request, Action::Plan, name).is_ok();
            match undoes(board, history, &run, commit) {
                Ok(changes) if changes.is_empty() && run.restores.is_empty() => {
                    view.unaffected.push(estate);
                }
                Ok(_) if !may_plan => {
                    let reason = "you lack the action \"plan\"".to_owned();
                    view.left_out.push(LeftOutEstate { estate, reason });
                }
                Ok(changes) => {
                    let is_same = |id: &&RunId| {
                        let open = before.run(name, id);
                        open.is_some_and(|open| {
                            open.kind == Kind::Full && open.commit == Some(commit)
                        })
                    };
                    let open = before.estate(name).map(|facts| facts.runs).unwrap_or_default();
                    let mut undoes = changes.lines();
                    undoes.extend(restored_lines(board, name, &run.restores));
                    if after.board().has_forgotten_values(name, &trial(name)) {
                        undoes.push(FORGOTTEN_VALUES.to_owned());
                    }
                    // An open run of the commit may be a release that is to be undone.
                    let has_values =
                        board.released_values(name) == after.board().released_values(name);
                    let run = open.into_iter().rfind(|id| has_values && is_same(id));
                    let run = run.map(RunId::to_string);
                    undoes.extend(board.was_declined(name, commit).then(|| DECLINED.to_owned()));
                    view.estates.push(RollbackEstate { estate, undoes, run });
                }
                Err(reason) => {
                    view.left_out.push(LeftOutEstate { estate, reason: reason.to_string() });
                }
            }
        }
        Ok(view)
    }

    /// Records an estate's run, unless it exists, and lists it in its rollout.
    async fn enter(
        &self,
        commit: Commit,
        estate: &EstateReference,
        run: RunId,
        rollout: &Rollout,
        skips_commands: bool,
    ) -> Result<StoredRun, ApiError> {
        let api = self.api;
        let principal = api.permitted(self.request, Action::Plan, estate)?;
        let source = api.revision(estate, RevisionName::Hash(commit.sha.clone()))?;
        let tally = TallyId::for_commit(&commit, Mode::Deploy);
        let mut origin = api.new_origin(run, estate.clone(), RunKind::Submitted, source, principal);
        // The log has the commit, so it is on the branch.
        origin.commit = Some(commit);
        origin.rollout = Some(rollout.clone());
        origin.wants_rollback = true;
        origin.skips_commands = skips_commands;
        let (state, _) = api.states.begin_run(origin).await?;
        if state.status() == Status::Requested {
            api.states.add_event(&tally, &Event::from_run(&state, EventKind::Joined), "").await?;
        }
        Ok(state)
    }
}

impl Histories {
    /// The rollback of some of the estates, as one request for each branch.
    fn requests(&self, runs: &BTreeMap<EstateReference, RunId>, now: i64) -> Vec<News> {
        let mut news = Vec::new();
        for (branch, log) in &self.logs {
            let estates = self.estates.iter().filter(|(_, own)| own == branch);
            let runs =
                estates.filter_map(|(name, _)| Some((name.clone(), runs.get(name)?.clone())));
            news.push(News::Requested(Request {
                at: now,
                runs: runs.collect(),
                commit: place(log, &self.board, branch, self.commit.clone()),
                kind: Kind::Full,
                replaces_uploads: false,
                is_rollback: true,
                saved_plan: None,
            }));
        }
        news
    }
}

fn restored_lines(board: &Board, estate: &EstateReference, values: &ValueChanges) -> Vec<String> {
    let mut lines = Vec::new();
    for (name, value) in values {
        let shown = value.as_deref().unwrap_or("no released value");
        lines.push(format!("The release of {name}, back to {shown}"));
        if value.is_some() && board.was_taken_back(estate, name, shown) {
            lines.push(format!(
                "Warning: {shown} was taken back after its release. If it is bad, revert the \
                 commits instead of rolling back, which keeps the present value."
            ));
        }
    }
    lines
}

/// The full hash of the commit with this hash or prefix.
fn only_commit(logs: &BTreeMap<Branch, BranchLog>, name: &str) -> Result<String, ApiError> {
    let prefix = name.to_ascii_lowercase();
    let mut commits = BTreeSet::new();
    if is_commit_prefix(&prefix) || RevisionName::of_hash(&prefix).is_some() {
        for log in logs.values() {
            let positions = log.positions_with(&prefix).into_iter();
            commits.extend(positions.filter(|sha| log.keeps(sha)));
        }
    }
    match Vec::from_iter(commits)[..] {
        [only] => Ok(only.to_owned()),
        [] => Err(ApiError::Body(format!(
            "commit {name:.12} is not a recent head of these estates' branches; name one that \
             `git log --first-parent` lists, or roll each estate back with \
             `plumb -estate=NAME submit -apply COMMIT`"
        ))),
        _ => Err(ApiError::Body(format!(
            "several commits start with {name:.12}; give the full hash"
        ))),
    }
}
