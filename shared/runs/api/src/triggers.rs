//! Webhooks and schedules.

use super::error::ApiError;
use super::finishing::RecoveryAge;
use super::names::{named, nothing};
use super::{Api, ApiRequest, ApiResponse};
use crate::responses::Delivered;
use engine_model::environment::identifiers::RunId;
use futures::future::ready;
use futures::stream::{StreamExt, TryStreamExt, iter};
use project_settings::secrets::Secret;
use run_control::notify::expect_estates;
use run_control::order::{self, ReconcileRequest};
use run_model::author::Author;
use run_model::ids::{derived_id, run_of};
use run_model::kind::RunKind;
use run_model::origin::Origin;
use run_model::reference::{EstateReference, Mode};
use run_model::run::StoredRun;
use run_model::source::{Commit, Revision, RevisionName, RunSource};
use run_model::state::NewRun;
use run_model::sweep::SweepReference;
use run_store::ledger::branch::Branch;
use run_store::ledger::used_paths;
use run_store::states::RunStateError;
use run_store::sweep;
use serde_json::json;
use std::collections::BTreeSet;
use vcs::webhook::{Delivery, Event, GitHubWebhook, GitLabWebhook, Trigger, WebhookError};

/// How many estates are read or written at once. An invocation has only seconds for all of them.
const AT_ONCE: usize = 16;

impl Api<'_> {
    pub(super) async fn github(&self, request: &ApiRequest) -> Result<ApiResponse, ApiError> {
        let delivery = Delivery { headers: &request.headers, body: &request.body };
        let webhook = GitHubWebhook::read(delivery)?;
        let secret = self.webhook_secret(webhook.repository()).await?;
        self.handle_event(webhook.verify(&secret)?).await
    }

    pub(super) async fn gitlab(&self, request: &ApiRequest) -> Result<ApiResponse, ApiError> {
        let delivery = Delivery { headers: &request.headers, body: &request.body };
        let webhook = GitLabWebhook::read(delivery)?;
        let secret = self.webhook_secret(webhook.repository()).await?;
        self.handle_event(webhook.verify(&secret)?).await
    }

    async fn webhook_secret(&self, repository: &str) -> Result<Secret, ApiError> {
        let table = self.deployment.repositories.get(repository).ok_or(WebhookError::Unknown)?;
        let name = table.webhook_secret.as_ref();
        let name = name.ok_or(WebhookError::Unauthentic("the repository has no webhook_secret"))?;
        Ok(self.secrets.read(name).await?)
    }

    async fn handle_event(&self, event: Event) -> Result<ApiResponse, ApiError> {
        let trigger = match event {
            Event::Runs(trigger) => trigger,
            Event::Command(comment) => return self.command(&comment).await,
            Event::Nothing(why) => return Ok(nothing(why)),
        };
        let Trigger { commit, files, login, authors, mode, before, title } = trigger;
        let branch = Branch::of(&commit);
        let touched =
            used_paths::touched_estates(&self.states, &self.deployment, &branch, files.as_deref())
                .await;
        self.states.record_pull_request(&commit).await?;
        let run = |estate| run_of(&commit, estate, mode, before.as_deref());
        let expected = touched.iter().map(|estate| (estate.clone(), Some(run(estate)))).collect();
        self.expect(&commit, mode, expected).await?;
        let mut begun = Vec::new();
        // Record all runs before starting any, so that a later request can start them if this one
        // is interrupted.
        for estate in touched {
            let new = NewRun {
                run: run_of(&commit, &estate, mode, before.as_deref()),
                estate,
                mode,
                source: RunSource::Commit(commit.clone()),
                before: before.clone(),
                author: Author::Login(login.clone()),
                authors: authors.clone(),
                bundle: None,
                plan: None,
            };
            begun.push(self.states.begin_push(new, title.clone()));
        }
        let begun: Vec<StoredRun> = iter(begun).buffered(AT_ONCE).try_collect().await?;
        // A run that was started before its webhook arrived does not know its pusher yet.
        for early in
            begun.iter().filter(|state| state.unverified_request().author == Author::Schedule)
        {
            let name = |origin: &mut Origin| {
                (origin.author, origin.authors) = (Author::Login(login.clone()), authors.clone());
            };
            self.states.change_origin(&early.estate, &early.id, name).await?;
        }
        let response = self.executed(&begun).await?;
        if mode == Mode::Deploy {
            self.note_push(branch, before.as_deref(), &commit.sha).await?;
        }
        Ok(response)
    }

    /// Records which estates a commit affects. This comes before their runs, so that an interrupted request cannot
    /// leave the commit's status green.
    pub(super) async fn expect(
        &self,
        commit: &Commit,
        mode: Mode,
        runs: Vec<(EstateReference, Option<RunId>)>,
    ) -> Result<(), ApiError> {
        match expect_estates(&self.states, &self.deployment, (commit, mode), runs).await? {
            Some(update) => Ok(update.start(self.executions).await?),
            None => Ok(()),
        }
    }

    /// Records that the runs of a push exist. If the push does not follow the last known commit, a delivery was missed,
    /// and the branch is compared with its estates.
    async fn note_push(
        &self,
        branch: Branch,
        before: Option<&str>,
        after: &str,
    ) -> Result<(), ApiError> {
        if self.deployment.following(&branch.repository, &branch.name).is_empty() {
            // Keep the branch's progress current, so that this push does not look lost if an estate follows the branch
            // again.
            if self.states.branch_progress(&branch).await?.is_some() {
                self.states.advance_branch(&branch, None, after).await?;
            }
            return Ok(());
        }
        if self.states.advance_branch(&branch, before, after).await? {
            return Ok(());
        }
        let parts =
            ["reconcile", &branch.repository, &branch.name, before.unwrap_or_default(), after];
        self.start_reconciling(ReconcileRequest { id: derived_id(&parts), branch: Some(branch) })
            .await
    }

    /// Starts an execution that compares every followed branch with its estates, and starts the runs of pushes whose deliveries
    /// were lost. Repeating an `occasion`, such as a schedule's time, starts nothing new.
    ///
    /// # Errors
    /// If the execution cannot be started.
    pub async fn reconcile(&self, occasion: &str) -> Result<(), ApiError> {
        if Branch::all_followed(&self.deployment).is_empty() {
            return Ok(());
        }
        let id = derived_id(&["reconcile", occasion]);
        self.start_reconciling(ReconcileRequest { id, branch: None }).await
    }

    /// `api` holds no repository token, so `report` does the work.
    async fn start_reconciling(&self, request: ReconcileRequest) -> Result<(), ApiError> {
        Ok(self.executions.start(request.id.as_str(), &json!({"reconcile": request})).await?)
    }

    /// Starts the executions of runs, and completes interrupted work on others.
    pub(super) async fn executed(&self, states: &[StoredRun]) -> Result<ApiResponse, ApiError> {
        order::enlist(&self.states, states).await?;
        let starts: Vec<_> = states.iter().map(|state| self.execute(state)).collect();
        iter(starts).buffered(AT_ONCE).try_collect::<()>().await?;
        // Skip recovery for pull requests: they are frequent and have a run for every estate, so it would cost too many
        // requests.
        let pushes =
            states.iter().filter(|state| state.unverified_request().kind() != RunKind::Preview);
        let estates = pushes.map(|state| state.estate.clone()).collect();
        self.finish_many(estates, RecoveryAge::AFTER_TIMEOUT).await?;
        let runs = states.iter().map(|state| state.id.to_string()).collect();
        Ok(ApiResponse::json(202, &Delivered { runs, ..Delivered::default() }))
    }

    /// Starts the drift scan that is scheduled for `time`. It covers the named estates, or else
    /// every estate that has a repository and no schedule of its own. One execution checks a few of
    /// them at a time, and reports once. Repeating the same time starts nothing new.
    ///
    /// # Errors
    /// If the scan cannot be started. The same call continues from there.
    pub async fn start_drift_scan(
        &self,
        time: &str,
        estates: Option<&[&str]>,
    ) -> Result<Vec<RunId>, ApiError> {
        let asked = self.deployment.estates.iter();
        let named: Option<BTreeSet<&str>> = estates.map(|names| names.iter().copied().collect());
        let asked = asked.filter(|(name, settings)| match &named {
            Some(named) => named.contains(name.as_str()),
            None => settings.schedule.is_none(),
        });
        let looks: Vec<NewRun> = asked
            .filter_map(|(name, settings)| {
                Some(new_drift_check(name, settings.repository.as_ref()?, &settings.branch, time))
            })
            .collect::<Result<_, ApiError>>()?;
        let references = looks.iter().map(NewRun::reference).collect();
        let named = [&["sweep", time][..], estates.unwrap_or_default()].concat();
        let id = derived_id(&named);
        // Store the list first, so that it has every run even if the rest is interrupted.
        let listed = self.states.begin_sweep(&id, references).await?;
        let runs: Vec<RunId> = listed.into_iter().map(|run| run.run).collect();
        if runs.is_empty() {
            return Ok(runs);
        }
        let known: BTreeSet<&RunId> = runs.iter().collect();
        let estates_of_looks = looks.iter().map(|look| look.estate.clone()).collect();
        let begun = looks.into_iter().filter(|look| known.contains(&look.run));
        let begun = iter(begun.map(|look| self.states.begin_run(self.states.new_origin(&look))));
        begun.buffer_unordered(AT_ONCE).try_for_each(|_| ready(Ok(()))).await?;
        let list = sweep::key(&id).map_err(RunStateError::from)?;
        let sweep = SweepReference { runs: self.environment.runs_location(&list)?, id };
        let input = json!({"drift": sweep, "concurrency": self.environment.drift_concurrency()});
        self.executions.start(sweep.id.as_str(), &input).await?;
        // The scan has started, so a failure here is ignored. The next request or scan retries the
        // work.
        let _ = self.finish_many(estates_of_looks, RecoveryAge::AFTER_TIMEOUT).await;
        Ok(runs)
    }
}

/// A drift check of an estate, at whichever commit its branch has when it is fetched.
fn new_drift_check(
    name: &str,
    repository: &str,
    branch: &str,
    time: &str,
) -> Result<NewRun, ApiError> {
    let revision = Revision {
        repository: repository.to_owned(),
        branch: branch.to_owned(),
        name: RevisionName::Ref(branch.to_owned()),
    };
    Ok(NewRun {
        run: derived_id(&[repository, time, name, &Mode::Drift.to_string()]),
        estate: named(name)?,
        mode: Mode::Drift,
        source: RunSource::Revision(revision),
        before: None,
        author: Author::Schedule,
        authors: BTreeSet::new(),
        bundle: None,
        plan: None,
    })
}
