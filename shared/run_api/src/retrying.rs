//! Retries a run: starts a new one with the same source and options. The caller needs the
//! permissions to submit them, but does not become an author.

use super::error::ApiError;
use super::run_request::estate_of_body;
use super::starting::started_response;
use super::{Api, ApiRequest, ApiResponse};
use engine_model::environment::identifiers::{Principal, RunId};
use run_control::order;
use run_model::author::{Author, Retried};
use run_model::board::{Board, Kind, View};
use run_model::deployment::Action;
use run_model::hold::HoldReason;
use run_model::ids::derived_id;
use run_model::kind::RunKind;
use run_model::reference::EstateReference;
use run_model::run::{Run, StoredRun};
use run_model::source::{RevisionName, RunSource};

/// The request that a retry repeats.
pub(super) struct Retry<'r> {
    pub(super) kind: RunKind,
    source: RunSource,
    principal: &'r Principal,
    /// The actions that the journal records.
    actions: Vec<Action>,
}

enum NextRetry {
    Id(RunId),
    /// An earlier attempt of the same request has started this run.
    Started(Box<StoredRun>),
}

impl Api<'_> {
    pub(super) async fn retry(
        &self,
        request: &ApiRequest,
        run: &str,
    ) -> Result<ApiResponse, ApiError> {
        let estate = estate_of_body(request)?;
        let retry = self.start_retry(request, estate, &RunId::from_stored(run)).await?;
        Ok(started_response(request, "../../", &retry))
    }

    /// Starts a run's retry, for a request or for a command in a comment.
    pub(super) async fn start_retry(
        &self,
        request: &ApiRequest,
        estate: EstateReference,
        run: &RunId,
    ) -> Result<StoredRun, ApiError> {
        self.permitted(request, Action::Read, &estate)?;
        let state = self.states.read_run(&estate, run).await?;
        let earlier = state.origin().cloned().ok_or_else(|| {
            refusal(&state, "it started before the deployment was updated; use `plumb submit`")
        })?;
        if !state.status().is_retryable() {
            let reason = format!(
                "its status is \"{}\"; retry a run that has failed, timed out, or was rejected, declined or cancelled",
                state.status()
            );
            return Err(refusal(&state, &reason));
        }
        let Retry { kind, source, principal, actions } = self.permitted_retry(request, &state)?;
        let run = match self.next_retry(request, &state).await? {
            NextRetry::Id(run) => run,
            NextRetry::Started(existing_retry) => {
                self.execute(&existing_retry).await?;
                return Ok(*existing_retry);
            }
        };
        if kind == RunKind::Submitted {
            check_not_outdated(&self.board().await?, &state)?;
        }
        let mut origin = self.new_origin(run, estate, kind, source, principal);
        origin.request_id = request.id();
        if kind == RunKind::Submitted {
            origin.rollout = Some(earlier.rollout());
            if let Some(requester) = earlier.requester()
                && let Some(name) = earlier.names.get(requester)
            {
                origin.names.insert(requester, name);
            }
            let requester = earlier.requester().cloned();
            let rollback = earlier.rollback.clone();
            origin.retried = Some(Retried { requester, pushed_by: earlier.pushed_by(), rollback });
            origin.known_interruptions.clone_from(&earlier.known_interruptions);
            origin.known_interruptions.insert(earlier.run.clone());
            for reason in earlier.hold.iter() {
                if let HoldReason::CommandInDoubt { run, .. } = reason {
                    origin.known_interruptions.insert(run.clone());
                }
            }
        }
        if !kind.is_check() {
            origin.options = earlier.options;
            origin.wants_applied_commit =
                earlier.wants_applied_commit && state.kind() != RunKind::Release;
            origin.wants_rollback = earlier.wants_rollback;
            origin.skips_commands = earlier.skips_commands;
        }
        // Those of a push are in `retried`, because they count only if its commit came from no pull
        // request.
        if state.kind() != RunKind::Push {
            origin.authors = earlier.authors;
        }
        self.begin(origin, principal, &actions).await
    }

    /// Checks that the caller could submit what a run was asked to do. The state must be verified.
    pub(super) fn permitted_retry<'r>(
        &self,
        request: &'r ApiRequest,
        state: &Run,
    ) -> Result<Retry<'r>, ApiError> {
        let estate = &state.estate;
        if state.kind().is_check() {
            let principal = self.permitted(request, Action::Drift, estate)?;
            let source = self.branch(estate)?;
            let actions = vec![Action::Drift];
            return Ok(Retry { kind: RunKind::RequestedCheck, source, principal, actions });
        }
        let principal = self.permitted(request, Action::Plan, estate)?;
        let kind =
            if state.kind().is_preview() { RunKind::RequestedPreview } else { RunKind::Submitted };
        let actions = self.permitted_options(request, estate, kind, &state.request.options)?;
        // The person who chose the options could approve a retry by someone else that has become a
        // rollback.
        if kind == RunKind::Submitted
            && !state.request.options.is_empty()
            && matches!(&state.request.author, Author::Principal(author) if author != principal)
        {
            return Err(refusal(state, "another person requested its options; use `plumb submit`"));
        }
        let source = match (&state.request.source, state.commit()) {
            (RunSource::Bundle(_), _) => {
                self.permitted(request, Action::Upload, estate)?;
                // An upload is on no branch, so only its uploader knows whether it is still wanted.
                let author = &state.request.author;
                if !matches!(author, Author::Principal(uploader) if uploader == principal) {
                    return Err(refusal(
                        state,
                        "another person uploaded its source; use `plumb submit -bundle`",
                    ));
                }
                state.request.source.clone()
            }
            _ if state.kind() == RunKind::Preview => {
                let reason = "it previews a pull request; comment `plumb plan` there";
                return Err(refusal(state, reason));
            }
            _ if state.request.wants_applied_commit && state.kind() != RunKind::Release => {
                self.branch(estate)?
            }
            // Retry the same commit, because the branch may have moved since.
            (_, Some(commit)) if kind == RunKind::Submitted => {
                self.revision(estate, RevisionName::Hash(commit.sha.clone()))?
            }
            (source, _) => source.clone(),
        };
        Ok(Retry { kind, source, principal, actions })
    }

    /// Whether other runs have taken the place of one that has ended without success, so that a
    /// retry would go back to an earlier state.
    pub(super) async fn is_overtaken(&self, view: &View<'_>, run: &Run) -> Result<bool, ApiError> {
        if run.request.board_kind() == Kind::Full
            && let Some(estate) = view.estate(&run.estate)
            && let Some((last, _)) = estate.last_run
            && view.board().unreported_outcome(&run.id).is_none()
        {
            return Ok(*last != run.id || !estate.runs.is_empty());
        }
        Ok(self.existing_run(&run.estate, &retry_id(&run.id)).await?.is_some())
    }

    /// The ID of a run's retry is deterministic, so two requests start one run. A further ID is
    /// used only if that retry has not succeeded either, and came from another request.
    async fn next_retry(&self, request: &ApiRequest, run: &Run) -> Result<NextRetry, ApiError> {
        let mut retry = run.id.clone();
        loop {
            retry = retry_id(&retry);
            let Some(state) = self.existing_run(&run.estate, &retry).await? else { break };
            if let Some(id) = request.id()
                && let Some(origin) = self.states.origin(&run.estate, &retry).await?
                && origin.request_id == Some(id)
            {
                return Ok(NextRetry::Started(Box::new(state)));
            }
            if !state.status().is_final() || state.status().is_success() {
                break;
            }
        }
        Ok(NextRetry::Id(retry))
    }
}

fn retry_id(run: &RunId) -> RunId {
    derived_id(&["retry", run.as_str()])
}

fn refusal(state: &Run, reason: &str) -> ApiError {
    ApiError::NotRetryable { run: state.id.to_string(), why: reason.to_owned() }
}

fn check_not_outdated(board: &Board, run: &Run) -> Result<(), ApiError> {
    // A rollback and a repair of drift leave out later commits on purpose.
    if !run.request.wants_applied_commit
        && run.request.rollback.is_none()
        && let Some(commit) = run.commit()
        && let Some(reason) = order::why_outdated(board, &run.estate, &commit.sha)
    {
        return Err(refusal(run, &reason));
    }
    // The retry would replace the rollback's run.
    if run.request.board_kind() == Kind::Full
        && board.is_rolling_back(&run.estate)
        && board.rollback_target(&run.estate) != run.commit().map(|commit| commit.sha.as_str())
    {
        return Err(refusal(run, "the estate is being rolled back; decline that rollback first"));
    }
    let release = board.release_progress(&run.estate, run.request.rollout().id());
    if run.kind() == RunKind::Release && release.is_none() {
        let reason =
            "its release was declined or replaced; to apply its values, release them again";
        return Err(refusal(run, reason));
    }
    Ok(())
}
