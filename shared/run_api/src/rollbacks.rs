//! `/rollbacks/{commit}`: shows and submits the rollback of several estates to one commit.

use crate::error::ApiError;
use crate::names::named;
use crate::responses::{LeftOutEstate, RollbackEstate, RollbackView};
use crate::rollouts::{AT_ONCE, in_turn};
use crate::{Api, ApiRequest, ApiResponse};
use engine_model::environment::identifiers::RunId;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_control::order::Graph;
use run_model::branch_log::BranchLog;
use run_model::deployment::Action;
use run_model::ids::{derived_id, is_commit_prefix};
use run_model::kind::RunKind;
use run_model::ledger::{Ledger, OpenRun};
use run_model::reference::{EstateReference, Mode};
use run_model::rollback::Rollback;
use run_model::run::StoredRun;
use run_model::run_facts::Scope;
use run_model::source::RevisionName;
use run_model::status::Status;
use run_store::ledger::branch::{Branch, follower};
use run_store::tally::{Event, EventKind, TallyId};
use serde::Deserialize;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use views::page::RollbackPage;

/// The most estates that one request submits.
pub const MAX_ROLLED_BACK_ESTATES: usize = 200;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Body {
    estates: Vec<String>,
}

/// The history of the estates whose branch has a commit.
struct History {
    commit: String,
    /// In the order of their stages and dependencies.
    estates: Vec<(EstateReference, Branch, Ledger)>,
    logs: BTreeMap<Branch, BranchLog>,
}

/// Answers one request about a rollback.
pub(crate) struct Rollbacks<'a> {
    pub(crate) api: &'a Api<'a>,
    pub(crate) request: &'a ApiRequest,
}

impl Rollbacks<'_> {
    /// The parameter `rollout` limits the estates to those of a commit's runs.
    pub(crate) async fn show(&self, commit: &str) -> Result<ApiResponse, ApiError> {
        let Rollbacks { api, request } = *self;
        let estates = match request.query.get("rollout") {
            Some(sha) => {
                let rollout = api.rollout(request, sha).await?;
                rollout.estates.into_iter().map(|(estate, ..)| estate).collect()
            }
            None => api.queried_estates(request)?,
        };
        let view = self.view(&self.history(commit, estates).await?).await?;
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

    /// Every run is in its ledger before any starts, so each waits for the estates before it.
    pub(crate) async fn submit(&self, commit: &str) -> Result<ApiResponse, ApiError> {
        let Rollbacks { api, request } = *self;
        let history = self.history(commit, self.named_estates()?).await?;
        let mut view = self.view(&history).await?;
        let submission = api.new_run_id(request);
        let parts: BTreeMap<&str, &RollbackEstate> =
            view.estates.iter().map(|part| (part.estate.as_str(), part)).collect();
        let mut entries = Vec::new();
        for (estate, branch, ledger) in &history.estates {
            let Some(part) = parts.get(estate.0.as_str()) else { continue };
            let run = match &part.run {
                Some(run) => RunId::from_stored(run.as_str()),
                None => derived_id(&["rollback", submission.as_str(), estate.0.as_str()]),
            };
            entries.push(self.enter(&history, (estate, branch, ledger), run));
        }
        let runs: Vec<StoredRun> = iter(entries).buffered(AT_ONCE).try_collect().await?;
        let starts: Vec<_> = runs.iter().map(|run| api.execute(run)).collect();
        iter(starts).buffered(AT_ONCE).try_collect::<Vec<_>>().await?;
        for (part, run) in view.estates.iter_mut().zip(&runs) {
            part.run = Some(run.id.to_string());
        }
        if !request.is_form() {
            return Ok(ApiResponse::json(202, &view));
        }
        // The addresses are relative, so that they work behind a proxy.
        let page = if runs.is_empty() { "rollbacks" } else { "rollouts" };
        Ok(ApiResponse::see_other(format!("../{page}/{}", view.commit)))
    }

    fn named_estates(&self) -> Result<Vec<EstateReference>, ApiError> {
        let request = self.request;
        let names = if request.is_form() {
            request.fields().filter(|(name, _)| name == "estate").map(|(_, name)| name).collect()
        } else {
            request.parsed::<Body>()?.estates
        };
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

    async fn history(
        &self,
        commit: &str,
        estates: Vec<EstateReference>,
    ) -> Result<History, ApiError> {
        let Api { states, deployment, .. } = self.api;
        let graph = Graph::read(states, deployment).await?;
        let mut followers = Vec::new();
        for estate in in_turn(&graph, deployment, &estates.into_iter().collect()) {
            followers
                .extend(Branch::from_settings(deployment, &estate).map(|branch| (estate, branch)));
        }
        let reads: Vec<_> =
            followers.iter().map(|(estate, _)| states.shown_ledger(estate)).collect();
        let ledgers: Vec<Ledger> = iter(reads).buffered(AT_ONCE).try_collect().await?;
        let mut logs = BTreeMap::new();
        for (_, branch) in &followers {
            if let Entry::Vacant(entry) = logs.entry(branch.clone()) {
                entry.insert(states.branch_log(branch).await?);
            }
        }
        let mut logs: BTreeMap<Branch, BranchLog> =
            logs.into_iter().filter_map(|(branch, log)| Some((branch, log?))).collect();
        let commit = only_commit(&logs, commit)?;
        logs.retain(|_, log| log.place(&commit).is_some());
        let mut estates = Vec::new();
        for ((estate, branch), ledger) in followers.into_iter().zip(ledgers) {
            if logs.contains_key(&branch) {
                estates.push((estate, branch, ledger));
            }
        }
        Ok(History { commit, estates, logs })
    }

    async fn view(&self, history: &History) -> Result<RollbackView, ApiError> {
        let mut view = RollbackView {
            commit: history.commit.clone(),
            estates: Vec::new(),
            left_out: Vec::new(),
            unaffected: Vec::new(),
        };
        for (reference, branch, ledger) in &history.estates {
            let estate = reference.0.to_string();
            let may_plan = self.api.permitted(self.request, Action::Plan, reference).is_ok();
            match self.rollback(history, reference, branch).undoes(ledger.clone()) {
                Ok(changes) if changes.is_empty() => view.unaffected.push(estate),
                Ok(_) if !may_plan => {
                    let reason = "you lack the action \"plan\"".to_owned();
                    view.left_out.push(LeftOutEstate { estate, reason });
                }
                Ok(changes) => {
                    let is_same = |open: &&OpenRun| {
                        open.is_live_rollback()
                            && open.scope == Scope::Full
                            && open.commit.as_ref() == Some(&history.commit)
                    };
                    let same = ledger.runs().iter().filter(is_same);
                    let run = self.api.states.runs_in_flight(reference, same).await?.pop();
                    let run = run.map(|run| run.id.to_string());
                    view.estates.push(RollbackEstate { estate, undoes: changes.lines(), run });
                }
                Err(reason) => {
                    view.left_out.push(LeftOutEstate { estate, reason: reason.to_string() });
                }
            }
        }
        Ok(view)
    }

    fn rollback<'r>(
        &'r self,
        history: &'r History,
        estate: &'r EstateReference,
        branch: &Branch,
    ) -> Rollback<'r> {
        let estate = follower(&self.api.deployment, estate);
        Rollback { estate, log: &history.logs[branch], commit: &history.commit }
    }

    /// Records an estate's run, unless it exists, and lists it in its ledger and its rollout.
    async fn enter(
        &self,
        history: &History,
        (estate, branch, read): (&EstateReference, &Branch, &Ledger),
        run: RunId,
    ) -> Result<StoredRun, ApiError> {
        let api = self.api;
        let principal = api.permitted(self.request, Action::Plan, estate)?;
        let source = api.revision(estate, RevisionName::Hash(history.commit.clone()))?;
        let commit = branch.commit(history.commit.clone());
        let tally = TallyId::for_commit(&commit, Mode::Deploy);
        let mut origin = api.new_origin(run, estate.clone(), RunKind::Submitted, source, principal);
        // The log has the commit, and `fetch` checks again that it is on the branch.
        origin.commit = Some(commit);
        let facts = origin.facts();
        let (state, _) = api.states.begin_run(origin).await?;
        if state.status() != Status::Requested {
            return Ok(state);
        }
        let rollback = self.rollback(history, estate, branch);
        let enter = |ledger: &mut Ledger| {
            // A ledger that has moved since may be ahead of the log.
            if ledger.position() == read.position()
                || ledger.position() == Some(rollback.log.head())
            {
                rollback.enter(ledger, facts.clone());
            }
        };
        api.states.change_ledger_of(estate, Some(&branch.name), enter).await?;
        api.states.add_event(&tally, &Event::from_run(&state, EventKind::Joined), "").await?;
        Ok(state)
    }
}

/// The full hash of the commit with this hash or prefix.
fn only_commit(logs: &BTreeMap<Branch, BranchLog>, name: &str) -> Result<String, ApiError> {
    let prefix = name.to_ascii_lowercase();
    let mut commits = BTreeSet::new();
    if is_commit_prefix(&prefix) || RevisionName::of_hash(&prefix).is_some() {
        for log in logs.values() {
            let positions = log.positions_with(&prefix).into_iter();
            commits.extend(positions.filter(|sha| log.place(sha).is_some()));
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
