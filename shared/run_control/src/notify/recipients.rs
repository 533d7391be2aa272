//! Finds the recipients of a run's report in the deployment's settings.

use super::listener::Listener;
use super::notifier::{Notifier, NotifyError};
use aws_config::SdkConfig;
use providers::https::Https;
use run_model::codes::{NOT_ENABLED, UNTOUCHED};
use run_model::deployment::Deployment;
use run_model::headline::{self, Subject};
use run_model::kind::RunKind;
use run_model::run::Run;
use run_model::source::Commit;
use std::sync::Arc;
use vcs::host::RepositoryHosts;

/// The commit on which the run's status should be posted. `None` if the run has no commit, is about
/// drift or only a release, or its repository has no credentials.
pub(super) fn reported_commit<'s>(hosts: &RepositoryHosts, state: &'s Run) -> Option<&'s Commit> {
    // Drift checks and automatic reverts of drift do not show whether their commit is applied, so
    // they are not reported on it.
    if state.kind().is_check() || state.kind() == RunKind::AutomaticRevert {
        return None;
    }
    if is_only_release(state) {
        return None;
    }
    let commit = state.commit()?;
    can_write(&hosts.deployment, &commit.repository).then_some(commit)
}

/// Such a run says nothing about its commit, whose pull request keeps the record of its own apply.
pub(super) fn is_only_release(state: &Run) -> bool {
    let follows_outputs = state.request.changes.as_ref().is_some_and(|own| own.follows_outputs);
    state.kind().applies()
        && headline::subject(&state.request) == Subject::Release
        && !follows_outputs
}

/// Whether statuses and comments can be posted to the repository. False if it is configured with
/// neither a token nor an app.
pub fn can_write(deployment: &Deployment, repository: &str) -> bool {
    let table = deployment.repositories.get(repository);
    table.is_none_or(|table| table.token.is_some() || table.app.is_some())
}

/// The SNS topic and the notification webhook, as recipients of a run's report. Empty for a drift
/// check, and for a run whose commit does not affect its estate.
pub(super) async fn listeners_of_run(
    hosts: &RepositoryHosts,
    https: Arc<dyn Https>,
    sdk: &SdkConfig,
    state: &Run,
) -> Vec<Result<Box<dyn Notifier>, NotifyError>> {
    if state.kind().is_check()
        || matches!(state.progress.code.as_deref(), Some(UNTOUCHED | NOT_ENABLED))
    {
        Vec::new()
    } else {
        Listener::all(hosts, https, sdk, Some(&state.request)).await
    }
}

/// The deployment's SNS topic and notification webhook, as far as they are configured. They receive
/// the reports of all estates.
pub async fn listeners(
    hosts: &RepositoryHosts,
    https: Arc<dyn Https>,
    sdk: &SdkConfig,
) -> Vec<Result<Box<dyn Notifier>, NotifyError>> {
    Listener::all(hosts, https, sdk, None).await
}
