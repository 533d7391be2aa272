//! Starts the runs that a webhook asks for.
//!
//! A webhook has seconds to respond, and `api` has no token to compare commits with. So it starts
//! only a few runs itself. For more, it stores the request and starts one execution, in which
//! `report` compares once and starts the estates that are affected. Its response still names a run
//! for each estate that may be affected: see [`run_store::announced`].

use super::client::BoardClient;
use super::plan_command::{PlanCommand, PlanComment, Refusal};
use super::previews::{ProposedOrder, enlist};
use super::{PARALLELISM, ReconcileRequest};
use crate::effects;
use crate::examining::Examiner;
use crate::notify::{can_write, expect_estates, pass_unaffected, record_expected, store_reply};
use crate::size_limits::SizeLimits;
use engine_model::environment::identifiers::RunId;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::author::Author;
use run_model::branch_log::{Delivery, Move};
use run_model::deployment::Deployment;
use run_model::host_error::RepositoryError;
use run_model::ids::{derived_id, run_of};
use run_model::kind::RunKind;
use run_model::origin::Origin;
use run_model::reference::{EstateReference, Mode};
use run_model::run::{StoredRun, lifecycle};
use run_model::source::{Commit, RunSource};
use run_model::state::{NewRun, previous_commit};
use run_model::title::Title;
use run_step::error::StepError;
use run_store::document::Document;
use run_store::history::affected::Edit;
use run_store::history::branch::Branch;
use run_store::keys;
use run_store::states::{RunStateError, RunStates};
use serde::{Deserialize, Serialize};
use serde_json::json;
use state_machine::executions::{ExecutionError, Executions};
use std::collections::BTreeSet;
use vcs::repository::{Repositories, proposed_files};
use vcs::webhook::Trigger;

/// The most runs that a webhook starts if it lists the changed files.
const MAX_STARTED_RUNS: usize = 25;
/// The most runs that it starts if it does not. Each then finds out whether it is affected, which
/// costs about as much as comparing first.
pub const MAX_UNCOMPARED_RUNS: usize = 5;
/// The most estates whose used paths a webhook reads one by one, because their cached copies are
/// outdated.
const MAX_ESTATES_READ: usize = 100;

/// A push, a pull request, a merge group or a `plumb plan` comment. The fields are those of
/// [`Trigger`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunsRequest {
    pub commit: Commit,
    pub mode: Mode,
    pub before: Option<String>,
    pub files: Option<Vec<String>>,
    pub login: String,
    pub authors: BTreeSet<String>,
    pub title: Option<Title>,
    pub comment: Option<PlanComment>,
    /// How often the same push to a pull request was undone before, by a force push.
    pub repetition: usize,
}

/// The work that a webhook leaves to an execution. Its stored form has no tag.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
enum DeferredRequest {
    Runs(RunsRequest),
    Command { command: PlanCommand },
}

impl Document for DeferredRequest {}

/// The payload with which the state machine asks the `report` Lambda function to start the runs of
/// a stored request.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StartInvocation {
    /// The ID of the request.
    pub(crate) start_runs: RunId,
    /// The ARN of the state machine.
    pub machine: String,
}

impl From<Trigger> for RunsRequest {
    fn from(
        Trigger { commit, files, login, authors, mode, before, title }: Trigger,
    ) -> RunsRequest {
        RunsRequest {
            commit,
            mode,
            before,
            files,
            login,
            authors,
            title,
            comment: None,
            repetition: 0,
        }
    }
}

impl RunsRequest {
    fn from_command(command: &PlanCommand, commit: Commit) -> RunsRequest {
        RunsRequest {
            commit,
            mode: Mode::Plan,
            before: None,
            files: None,
            login: command.login.clone(),
            // This plan is never applied, so it needs no authors.
            authors: BTreeSet::new(),
            title: command.title.clone(),
            repetition: 0,
            comment: Some(command.comment.clone()),
        }
    }

    /// The ID of an estate's run. It is the same if the webhook is delivered again.
    pub fn run_of(&self, estate: &EstateReference) -> RunId {
        let RunsRequest { commit, mode, before, .. } = self;
        match &self.comment {
            None => {
                let first = run_of(commit, estate, *mode, before.as_deref());
                match self.repetition {
                    0 => first,
                    repetition => derived_id(&[first.as_str(), &repetition.to_string()]),
                }
            }
            Some(PlanComment { id, .. }) => {
                let id = id.to_string();
                let mode = mode.to_string();
                derived_id(&[&commit.repository, "comment", &id, estate.0.as_str(), &mode])
            }
        }
    }

    fn new_run(&self, estate: &EstateReference) -> NewRun {
        NewRun {
            run: self.run_of(estate),
            estate: estate.clone(),
            kind: if self.mode == Mode::Deploy { RunKind::Push } else { RunKind::Preview },
            source: RunSource::Commit(self.commit.clone()),
            before: self.before.clone(),
            author: Author::Login(self.login.clone()),
            authors: self.authors.clone(),
            bundle: None,
            plan: None,
        }
    }

    /// Whether its runs look up the pull request's latest commit, which may not be `commit`. If the
    /// files are known, so is that commit.
    fn wants_latest_commit(&self) -> bool {
        self.comment.is_some() && self.files.is_none()
    }

    fn may_start(&self, estate: &EstateReference) -> bool {
        self.comment.as_ref().is_none_or(|comment| comment.estates.contains(estate))
    }
}

/// The runs of a webhook.
#[derive(Debug, Default)]
pub struct Received {
    pub runs: Vec<(RunId, EstateReference)>,
    /// Whether an execution has yet to start them. It starts only those of the affected estates.
    pub is_deferred: bool,
}

pub struct Starter<'a> {
    pub states: &'a RunStates,
    pub deployment: &'a Deployment,
    pub executions: &'a dyn Executions,
}

impl Starter<'_> {
    /// Handles a webhook with a bounded number of requests.
    ///
    /// # Errors
    /// If the store or the state machine fails. Repeating the call finishes the work.
    pub async fn receive<E>(&self, request: &RunsRequest) -> Result<Received, E>
    where
        E: From<RunStateError> + From<ExecutionError>,
    {
        let mut missed = self.record_push(request).await?;
        let estates = self.candidates(request).await;
        // No run will examine this push, and a release of its code must come after it.
        if estates.is_empty() && self.may_be_released(request) {
            missed = Some(check_after(request));
        }
        let max_started =
            if request.files.is_some() { MAX_STARTED_RUNS } else { MAX_UNCOMPARED_RUNS };
        if estates.len() <= max_started {
            return self.start_now(request, &estates, missed).await;
        }
        let (id, runs) = self.announce(request, estates).await?;
        self.defer(&id, DeferredRequest::Runs(request.clone()), runs).await
    }

    /// Like [`Starter::receive`], for a comment. Its response names only runs for the target branch
    /// that a webhook has named.
    ///
    /// # Errors
    /// As [`Starter::receive`].
    pub async fn receive_command<E>(&self, command: PlanCommand) -> Result<Received, E>
    where
        E: From<RunStateError> + From<ExecutionError>,
    {
        if let Some(commit) = &command.delivered {
            let request = RunsRequest::from_command(&command, commit.clone());
            let estates = self.candidates(&request).await;
            if estates.len() <= MAX_UNCOMPARED_RUNS && command.has_known_target(self.deployment) {
                return self.start_now(&request, &estates, None).await;
            }
            if !estates.is_empty() {
                let (id, runs) = self.announce(&request, estates).await?;
                return self.defer(&id, DeferredRequest::Command { command }, runs).await;
            }
        }
        let comment = command.comment.id.to_string();
        let now = self.states.clock().seconds().to_string();
        let id = derived_id(&[&command.repository, "comment", &comment, &now]);
        self.defer(&id, DeferredRequest::Command { command }, Vec::new()).await
    }

    /// The estates that a request may affect, as far as that is known without the host.
    async fn candidates(&self, request: &RunsRequest) -> Vec<EstateReference> {
        let mut estates = self.touched(request, None, MAX_ESTATES_READ).await;
        estates.retain(|estate| request.may_start(estate));
        estates
    }

    async fn start_now<E>(
        &self,
        request: &RunsRequest,
        estates: &[EstateReference],
        missed: Option<ReconcileRequest>,
    ) -> Result<Received, E>
    where
        E: From<RunStateError> + From<ExecutionError>,
    {
        self.expect::<E>(request, estates).await?;
        let begun = self.begin_all(request, estates).await?;
        self.start::<E>(&begun, missed).await?;
        let runs = begun.into_iter().map(|state| (state.id, state.estate)).collect();
        Ok(Received { runs, is_deferred: false })
    }

    /// Names a run for each of the estates, of which there must be at least one. Also returns an ID
    /// for the execution. It includes the time, so that delivering the webhook again helps if that
    /// execution has failed.
    async fn announce(
        &self,
        request: &RunsRequest,
        estates: Vec<EstateReference>,
    ) -> Result<(RunId, Vec<(RunId, EstateReference)>), RunStateError> {
        let mut origin = self.states.new_origin(&request.new_run(&estates[0]));
        origin.title.clone_from(&request.title);
        let runs: Vec<_> =
            estates.into_iter().map(|estate| (request.run_of(&estate), estate)).collect();
        let id = self.states.announce_runs(origin, runs.iter().cloned().collect()).await?;
        Ok((id, runs))
    }

    async fn defer<E>(
        &self,
        id: &RunId,
        request: DeferredRequest,
        runs: Vec<(RunId, EstateReference)>,
    ) -> Result<Received, E>
    where
        E: From<RunStateError> + From<ExecutionError>,
    {
        let key = keys::runs_request(id).map_err(RunStateError::from)?;
        self.states.change_document(&key, |stored| *stored = Some(request.clone())).await?;
        self.executions.start(id.as_str(), &json!({"start_runs": id})).await?;
        Ok(Received { runs, is_deferred: true })
    }

    /// Compares the commits of a stored request, and starts the estates that they may affect.
    ///
    /// # Errors
    /// If the git host, the store or the state machine fails. Repeating the call finishes the work.
    pub async fn compare_and_start(
        &self,
        client: &BoardClient<'_>,
        repositories: &dyn Repositories,
        StartInvocation { start_runs: id, .. }: &StartInvocation,
    ) -> Result<(), StepError> {
        let key = keys::runs_request(id).map_err(RunStateError::from)?;
        let stored: Option<DeferredRequest> = self.states.document(&key).await?;
        let mut request = match stored.ok_or(StepError::MissingReference { what: "webhook" })? {
            DeferredRequest::Runs(request) => request,
            DeferredRequest::Command { command } => {
                match Box::pin(command.look_up(repositories, self.deployment)).await? {
                    Ok(commit) => RunsRequest::from_command(&command, commit),
                    Err(refusal) => return self.refuse(id, &command, &refusal).await,
                }
            }
        };
        let missed = self.record_push(&request).await?;
        let mut moves = None;
        if request.mode == Mode::Deploy {
            let limits = SizeLimits::for_function(client.environment);
            match Box::pin(self.examine(repositories, &request, limits)).await {
                Err(error) if error.is_retryable() => return Err(error),
                Err(error) => tracing::warn!(%error, "cannot examine the push"),
                Ok(examined) => moves = examined,
            }
        } else if request.files.is_none() {
            match compare(repositories, &mut request).await {
                Err(error) if error.is_retryable() => return Err(error.into()),
                // Without a comparison every estate gets a run, which reports the error if it has
                // it too.
                Err(error) => tracing::warn!(%error, "cannot compare the commits"),
                Ok(()) => {}
            }
        }
        let mut touched = BTreeSet::from_iter(self.touched(&request, moves, usize::MAX).await);
        // A webhook that is delivered again must not start these a second time, or pass them.
        let mut reached = BTreeSet::new();
        if request.mode == Mode::Plan {
            reached = ProposedOrder::read(self.states, &request.commit).await?.reached;
            if request.comment.is_some() {
                touched.extend(reached.iter().cloned());
            }
        }
        let mut estates: Vec<_> =
            touched.iter().filter(|estate| request.may_start(estate)).cloned().collect();
        let mut unaffected = Vec::new();
        if request.mode == Mode::Plan {
            let Commit { repository, branch, .. } = &request.commit;
            let followers = self.deployment.following(repository, branch).into_iter();
            unaffected.extend(
                followers.filter_map(|(name, _)| EstateReference::try_from(name.to_owned()).ok()),
            );
            unaffected.retain(|estate| !touched.contains(estate) && !reached.contains(estate));
            // Runs send the commit's combined status and replace the comment of an earlier commit,
            // so there is always one.
            if estates.is_empty() {
                let first = unaffected.iter().position(|estate| request.may_start(estate));
                estates.extend(first.map(|position| unaffected.remove(position)));
            }
        }
        self.expect::<StepError>(&request, &estates).await?;
        let commit = (&request.commit, id);
        let statuses = pass_unaffected(self.states, self.deployment, commit, unaffected).await?;
        let begun = self.begin_all(&request, &estates).await?;
        // Otherwise each of the runs would judge the push for all estates.
        if request.mode == Mode::Deploy {
            let branch = Branch::from_commit(&request.commit);
            let board = client.open().await?;
            if let Some(log) = self.states.branch_log(&branch).await? {
                Box::pin(client.note_log(board, &branch, log)).await?;
            }
        }
        self.start::<StepError>(&begun, missed).await?;
        self.states.settle_announced_runs(id).await?;
        if let Some(statuses) = statuses {
            statuses.start(self.executions).await?;
        }
        Ok(())
    }

    /// Replies to a comment that plans nothing.
    async fn refuse(
        &self,
        id: &RunId,
        command: &PlanCommand,
        refusal: &Refusal,
    ) -> Result<(), StepError> {
        self.states.settle_announced_runs(id).await?;
        if can_write(self.deployment, &command.repository) {
            let to = (command.pull_request, command.comment.id);
            let reply = store_reply(self.states, &command.repository, to, refusal.to_string());
            reply.await?.start(self.executions).await?;
        }
        Ok(())
    }

    /// The moves of a push, if the host shows it on the branch.
    async fn examine(
        &self,
        repositories: &dyn Repositories,
        RunsRequest { commit, before, .. }: &RunsRequest,
        limits: SizeLimits,
    ) -> Result<Option<Vec<Move>>, StepError> {
        let repository = &*repositories.open(&commit.repository).await?;
        let branch = &Branch::from_commit(commit);
        let examiner = Examiner { states: self.states, repository, branch, limits };
        let log = examiner.update(Some(&commit.sha)).await?;
        Ok(before.as_ref().and_then(|before| log.between(before, &commit.sha)).map(<[_]>::to_vec))
    }

    async fn touched(
        &self,
        request: &RunsRequest,
        moves: Option<Vec<Move>>,
        max_reads: usize,
    ) -> Vec<EstateReference> {
        let moves = moves.or_else(|| Some(vec![Move::from_files(request.files.as_ref()?)]));
        let branch = &Branch::from_commit(&request.commit);
        let edit = Edit { branch, mode: request.mode, moves: moves.as_deref() };
        self.states.affected_estates(self.deployment, edit, max_reads).await
    }

    /// Records which estates a commit affects. This comes before their runs, so that an
    /// interruption cannot leave the commit's status green.
    async fn expect<E>(&self, request: &RunsRequest, estates: &[EstateReference]) -> Result<(), E>
    where
        E: From<RunStateError> + From<ExecutionError>,
    {
        let runs =
            estates.iter().map(|estate| (estate.clone(), Some(request.run_of(estate)))).collect();
        let commit = (&request.commit, request.mode);
        if request.wants_latest_commit() {
            // The runs update the status once they know their commit.
            record_expected(self.states, self.deployment, commit, runs).await?;
            return Ok(());
        }
        match expect_estates(self.states, self.deployment, commit, runs).await? {
            Some(update) => Ok(update.start(self.executions).await?),
            None => Ok(()),
        }
    }

    /// Records all runs before any starts, so that a later request can start them if this one is
    /// interrupted.
    async fn begin_all(
        &self,
        request: &RunsRequest,
        estates: &[EstateReference],
    ) -> Result<Vec<StoredRun>, RunStateError> {
        let begun: Vec<_> = estates.iter().map(|estate| self.begin(request, estate)).collect();
        let begun: Vec<StoredRun> = iter(begun).buffered(PARALLELISM).try_collect().await?;
        enlist(self.states, &begun).await?;
        Ok(begun)
    }

    async fn start<E>(&self, begun: &[StoredRun], missed: Option<ReconcileRequest>) -> Result<(), E>
    where
        E: From<ExecutionError>,
    {
        let starts: Vec<_> = begun
            .iter()
            .map(|state| effects::perform(self.executions, lifecycle::start(state)))
            .collect();
        iter(starts).buffered(PARALLELISM).try_collect::<()>().await?;
        if let Some(missed) = missed {
            self.executions.start(missed.id.as_str(), &json!({"reconcile": missed})).await?;
        }
        Ok(())
    }

    async fn begin(
        &self,
        request: &RunsRequest,
        estate: &EstateReference,
    ) -> Result<StoredRun, RunStateError> {
        let RunsRequest { login, authors, title, .. } = request;
        let new = request.new_run(estate);
        if request.mode == Mode::Plan {
            let mut origin = self.states.new_origin(&new);
            origin.title.clone_from(title);
            origin.wants_latest_commit = request.wants_latest_commit();
            return Ok(self.states.begin_run(origin).await?.0);
        }
        let state = self.states.begin_push(new, title.clone()).await?;
        // A run that was started before its webhook arrived does not know its pusher yet.
        if state.unverified_request().author == Author::Schedule {
            let name = |origin: &mut Origin| {
                origin.author = Author::Login(login.clone());
                origin.authors = authors.clone();
            };
            self.states.change_origin(estate, &state.id, name).await?;
        }
        Ok(state)
    }

    /// Records a push in its branch's log. If an earlier webhook is missing, this returns the
    /// request to check the branch.
    async fn record_push(
        &self,
        request: &RunsRequest,
    ) -> Result<Option<ReconcileRequest>, RunStateError> {
        let RunsRequest { commit, mode, before, login, authors, .. } = request;
        let branch = Branch::from_commit(commit);
        let before = before.as_deref();
        let after = &*commit.sha;
        let delivery = Delivery {
            before: previous_commit(before).map(str::to_owned),
            after: after.to_owned(),
            pusher: login.clone(),
            authors: authors.clone(),
        };
        if *mode != Mode::Deploy
            || !self.states.record_delivery(self.deployment, &branch, &delivery).await?
        {
            return Ok(None);
        }
        Ok(Some(check_after(request)))
    }

    /// Whether a request is a push to a branch with an estate that can get releases.
    fn may_be_released(&self, RunsRequest { commit, mode, .. }: &RunsRequest) -> bool {
        let estates = self.deployment.following(&commit.repository, &commit.branch);
        *mode == Mode::Deploy && estates.iter().any(|(_, estate)| !estate.run_variables.is_empty())
    }
}

/// The request to check the branch of a push.
fn check_after(RunsRequest { commit, before, .. }: &RunsRequest) -> ReconcileRequest {
    let branch = Branch::from_commit(commit);
    let before = before.as_deref().unwrap_or_default();
    let parts = ["reconcile", &branch.repository, &branch.name, before, &commit.sha];
    ReconcileRequest { id: derived_id(&parts), branch: Some(branch) }
}

/// Sets the request's files, if the git host lists them all.
async fn compare(
    repositories: &dyn Repositories,
    request: &mut RunsRequest,
) -> Result<(), RepositoryError> {
    let repository = repositories.open(&request.commit.repository).await?;
    request.files = proposed_files(&*repository, &request.commit).await?;
    Ok(())
}
