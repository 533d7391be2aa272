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
use run_control::order::{Received, ReconcileRequest, RunsRequest, Starter};
use run_model::author::Author;
use run_model::ids::derived_id;
use run_model::kind::RunKind;
use run_model::reference::Mode;
use run_model::source::{Revision, RevisionName, RunSource};
use run_model::state::NewRun;
use run_model::sweep::SweepReference;
use run_store::board::BoardStore;
use run_store::history::branch::Branch;
use run_store::states::RunStateError;
use run_store::sweep;
use serde_json::json;
use std::collections::BTreeSet;
use vcs::webhook::{Delivery, Event, GitHubWebhook, GitLabWebhook, WebhookError};

/// How many estates are read or written at once. An invocation has only seconds for all of them.
const AT_ONCE: usize = 16;

impl Api<'_> {
    /// Handles a delivery in GitHub's format, which Gitea shares.
    pub(super) async fn github(&self, request: &ApiRequest) -> Result<ApiResponse, ApiError> {
        let delivery = Delivery { headers: &request.headers, body: &request.body };
        let webhook = GitHubWebhook::read(delivery)?;
        let (repository, secret) = self.webhook_secret(webhook.repository()).await?;
        self.handle_event(webhook.for_repository(repository).verify(&secret)?).await
    }

    pub(super) async fn gitlab(&self, request: &ApiRequest) -> Result<ApiResponse, ApiError> {
        let delivery = Delivery { headers: &request.headers, body: &request.body };
        let webhook = GitLabWebhook::read(delivery)?;
        let (repository, secret) = self.webhook_secret(webhook.repository()).await?;
        self.handle_event(webhook.for_repository(repository).verify(&secret)?).await
    }

    /// A repository's name as the settings spell it, and the secret of its webhook.
    async fn webhook_secret(&self, repository: &str) -> Result<(&str, Secret), ApiError> {
        let repository =
            self.deployment.repository_name(repository).ok_or(WebhookError::Unknown)?;
        let table = self.deployment.repositories.get(repository).ok_or(WebhookError::Unknown)?;
        let name = table
            .webhook_secret
            .as_ref()
            .ok_or(WebhookError::Unauthentic("the repository has no webhook_secret"))?;
        Ok((repository, self.secrets.read(name).await?))
    }

    async fn handle_event(&self, event: Event) -> Result<ApiResponse, ApiError> {
        let trigger = match event {
            Event::Runs(trigger) => trigger,
            Event::Command(comment) => return self.command(&comment).await,
            Event::Nothing(reason) => return Ok(nothing(reason)),
        };
        let repetition =
            self.states.record_pull_request(&trigger.commit, trigger.before.as_deref()).await?;
        let request = RunsRequest { repetition, ..trigger.into() };
        Ok(delivered(&self.start_runs(&request).await?))
    }

    /// Starts the runs of a webhook, and completes interrupted work on their estates.
    async fn start_runs(&self, request: &RunsRequest) -> Result<Received, ApiError> {
        let states = &self.states;
        let deployment = &self.deployment;
        let starter = Starter { states, deployment, executions: self.executions };
        let received = starter.receive::<ApiError>(request).await?;
        // Skip recovery for pull requests: they are frequent, so it would cost too many requests.
        if request.mode == Mode::Deploy && !received.is_deferred {
            let estates = received.runs.iter().map(|(_, estate)| estate.clone()).collect();
            self.finish_many(estates, RecoveryAge::AFTER_TIMEOUT).await?;
        }
        Ok(received)
    }

    /// Starts the check of the branches and the board, unless there is nothing to check. Repeating
    /// an `occasion`, such as a schedule's time, starts nothing new.
    ///
    /// # Errors
    /// If the execution cannot be started.
    pub async fn reconcile(&self, occasion: &str) -> Result<(), ApiError> {
        let board = self.board().await?;
        BoardStore::new(&self.states).renew().await.map_err(RunStateError::from)?;
        let is_followed =
            Branch::all(&self.deployment).iter().any(|branch| branch.is_followed(&self.deployment));
        if !is_followed && board.open_runs().next().is_none() && board.jobs().is_empty() {
            return Ok(());
        }
        let id = derived_id(&["reconcile", occasion]);
        // `api` holds no repository token, so `report` does the work.
        let request = ReconcileRequest { id, branch: None };
        Ok(self.executions.start(request.id.as_str(), &json!({"reconcile": request})).await?)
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
        let selected = self.deployment.estates.iter();
        let requested_names: Option<BTreeSet<&str>> =
            estates.map(|names| names.iter().copied().collect());
        let selected = selected.filter(|(name, settings)| match &requested_names {
            Some(requested_names) => requested_names.contains(name.as_str()),
            None => settings.schedule.is_none(),
        });
        let looks: Vec<NewRun> = selected
            .filter_map(|(name, settings)| {
                Some(new_drift_check(name, settings.repository.as_ref()?, &settings.branch, time))
            })
            .collect::<Result<_, ApiError>>()?;
        let references = looks.iter().map(NewRun::reference).collect();
        let id_parts = [&["sweep", time][..], estates.unwrap_or_default()].concat();
        let id = derived_id(&id_parts);
        // Store the list first, so that it has every run even if the rest is interrupted.
        let listed = self.states.begin_sweep(&id, references).await?;
        let runs: Vec<RunId> = listed.into_iter().map(|run| run.run).collect();
        if runs.is_empty() {
            return Ok(runs);
        }
        let known_runs: BTreeSet<&RunId> = runs.iter().collect();
        let estates_of_looks = looks.iter().map(|look| look.estate.clone()).collect();
        let begun = looks.into_iter().filter(|look| known_runs.contains(&look.run));
        let begun = iter(begun.map(|look| self.states.begin_run(self.states.new_origin(&look))));
        begun.buffer_unordered(AT_ONCE).try_for_each(|_| ready(Ok(()))).await?;
        let list = sweep::key(&id).map_err(RunStateError::from)?;
        let sweep = SweepReference { runs: self.environment.runs_location(&list)?, id };
        let input = json!({"drift": sweep, "concurrency": self.environment.drift_concurrency()});
        self.executions.start(sweep.id.as_str(), &input).await?;
        // The scan has started, so a failure here is ignored. The next request or scan retries the
        // work.
        if let Err(error) = self.finish_many(estates_of_looks, RecoveryAge::AFTER_TIMEOUT).await {
            tracing::warn!(%error, "cannot finish an interrupted request");
        }
        Ok(runs)
    }
}

/// The response to a webhook, given the runs that it has started.
pub(super) fn delivered(received: &Received) -> ApiResponse {
    let runs = received.runs.iter().map(|(run, _)| run.to_string()).collect();
    ApiResponse::json(202, &Delivered { runs, reason: None, approved: None })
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
        kind: RunKind::ScheduledCheck,
        source: RunSource::Revision(revision),
        before: None,
        author: Author::Schedule,
        authors: BTreeSet::new(),
        bundle: None,
        plan: None,
    })
}
