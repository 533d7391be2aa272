//! The commit status for a run's report, and the pull request that its commit belongs to.

use super::Report;
use super::comment::status_line;
use run_model::codes::UNTOUCHED;
use run_model::deployment::Deployment;
use run_model::host_error::{HostError, HostErrorKind};
use run_model::kind::RunKind;
use run_model::reference::{EstateReference, Mode};
use run_model::run::Run;
use run_model::source::Commit;
use serde::{Deserialize, Serialize};
use vcs::host::RepositoryHost;
use vcs::repository::CommitState;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct StatusUpdate {
    pub(super) context: String,
    pub(super) state: CommitState,
    pub(super) description: String,
    pub(super) link: Option<String>,
}

/// Which of an estate's commit statuses a run writes. Requested plans and runs with options have
/// their own, so that they do not overwrite the main status, which says whether the commit is
/// applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StatusKind {
    /// The estate's main status, which a merge queue also waits for.
    Estate,
    /// The status of a plan that a person requested.
    Plan,
    /// The status of a run with plan options, such as `-destroy` or `-refresh-only`.
    Operation,
}

impl StatusKind {
    pub(super) fn for_run(state: &Run) -> StatusKind {
        match state.kind() {
            RunKind::RequestedPreview => StatusKind::Plan,
            _ if !state.request.options.is_empty() => StatusKind::Operation,
            _ => StatusKind::Estate,
        }
    }
}

fn is_untouched(report: &Report) -> bool {
    report.code.as_deref() == Some(UNTOUCHED)
}

/// Whether the run only plans, and does not belong to a pull request.
fn is_bare_plan(report: &Report) -> bool {
    report.mode == Mode::Plan
        && report.commit.as_ref().is_some_and(|commit| commit.pull_request.is_none())
}

/// The number of the pull request to comment on. For a merged commit, this is the pull request that
/// it came from, so that the approval and the apply are reported in the same place as the plan.
pub(super) async fn pull_request(
    host: &dyn RepositoryHost,
    commit: &Commit,
) -> Result<Option<u64>, HostError> {
    if commit.pull_request.is_some() {
        return Ok(commit.pull_request);
    }
    unless_forbidden(host.pull_request_of(commit).await)
}

/// Some tokens may set commit statuses but not read pull requests. The comment is then skipped.
pub(super) fn unless_forbidden(
    pull_request: Result<Option<u64>, HostError>,
) -> Result<Option<u64>, HostError> {
    match pull_request {
        Err(error) if error.kind == HostErrorKind::Forbidden => Ok(None),
        result => result,
    }
}

impl StatusUpdate {
    /// Builds the commit status for a run's report. `None` if the run is for a push that did not
    /// affect the estate.
    pub(super) fn from_report(report: &Report, kind: StatusKind) -> Option<StatusUpdate> {
        if is_untouched(report) && report.mode == Mode::Deploy {
            return None;
        }
        let suffix = match kind {
            StatusKind::Plan if is_bare_plan(report) => "/plan",
            StatusKind::Operation => "/operation",
            StatusKind::Estate | StatusKind::Plan => "",
        };
        Some(StatusUpdate {
            context: format!("plumbline/{}{suffix}", report.estate),
            state: CommitState::of(report.status),
            description: status_line(report),
            link: report.link.clone(),
        })
    }

    /// The status of an estate that gets no run for a pull request. It reads like that of a run
    /// which has found the same.
    pub(super) fn for_unaffected(estate: &EstateReference, link: Option<String>) -> StatusUpdate {
        StatusUpdate {
            context: format!("plumbline/{}", estate.0),
            state: CommitState::Success,
            description: format!("Nothing to do ({UNTOUCHED})"),
            link,
        }
    }

    /// Adds the deployment's name to the first part of the context: `plumbline-NAME/ESTATE`.
    pub(super) fn named(mut self, deployment: &Deployment) -> StatusUpdate {
        if let Some(name) = &deployment.name {
            let end = self.context.find('/').unwrap_or(self.context.len());
            self.context.insert_str(end, &format!("-{name}"));
        }
        self
    }

    pub(super) async fn write(
        &self,
        host: &dyn RepositoryHost,
        commit: &Commit,
    ) -> Result<(), HostError> {
        let StatusUpdate { context, state, description, link } = self;
        host.set_status(commit, context, *state, description, link.as_deref()).await
    }
}
