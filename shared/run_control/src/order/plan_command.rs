//! Finds the commit that a `plumb plan` comment asks for.
//!
//! A comment's webhook does not say what its pull request contains, and the pull request's own
//! webhooks may have been lost. Only `report` can ask the host.

use run_model::deployment::Deployment;
use run_model::host_error::RepositoryError;
use run_model::reference::EstateReference;
use run_model::source::Commit;
use run_model::title::Title;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use vcs::repository::{PullRequestHead, Repositories};

/// A comment that asks for new plans of its pull request's latest commit.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PlanComment {
    pub id: u64,
    /// The estates that it may plan.
    pub estates: BTreeSet<EstateReference>,
}

/// A `plumb plan` comment of a person who may plan.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PlanCommand {
    pub repository: String,
    pub pull_request: u64,
    pub login: String,
    pub title: Option<Title>,
    pub comment: PlanComment,
    /// The last commit that a webhook has named for the pull request. A fork's has none.
    pub delivered: Option<Commit>,
}

/// The reason why a comment plans nothing.
#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error("Nothing was planned, because pull requests from forks are never planned.")]
    Fork,
    #[error(
        "Nothing was planned, because the deployment cannot read this pull request. Let its token \
         read pull requests, or push a commit to this one."
    )]
    Unreadable,
    #[error(
        "Nothing was planned, because none of the estates that you may plan and have asked for \
         follows the target branch of this pull request."
    )]
    OtherBranch,
}

impl PlanCommand {
    /// Whether all its estates follow the target that the last webhook has named. If that has
    /// changed since, it cannot have become the branch of any of them.
    pub(super) fn has_known_target(&self, deployment: &Deployment) -> bool {
        self.delivered.as_ref().is_some_and(|commit| {
            self.comment.estates.iter().all(|estate| follows(deployment, estate, commit))
        })
    }

    /// The pull request's present commit and target. The outer error is one that a retry may fix.
    pub(super) async fn look_up(
        &self,
        repositories: &dyn Repositories,
        deployment: &Deployment,
    ) -> Result<Result<Commit, Refusal>, RepositoryError> {
        let commit = match self.head(repositories).await {
            Ok(Some(head)) => self.commit_at(head).ok_or(Refusal::Unreadable),
            // A clone has no pull requests, and a token may lack access to them.
            Ok(None) => self.delivered.clone().ok_or(Refusal::Fork),
            Err(error) if error.is_retryable() => return Err(error),
            Err(error) => {
                tracing::warn!("pull request {} was not read: {error}", self.pull_request);
                self.delivered.clone().ok_or(Refusal::Unreadable)
            }
        };
        Ok(commit.and_then(|commit| {
            if self.comment.estates.iter().any(|estate| follows(deployment, estate, &commit)) {
                Ok(commit)
            } else {
                Err(Refusal::OtherBranch)
            }
        }))
    }

    async fn head(
        &self,
        repositories: &dyn Repositories,
    ) -> Result<Option<PullRequestHead>, RepositoryError> {
        let repository = repositories.open(&self.repository).await?;
        Ok(repository.pull_request_head(self.pull_request).await?)
    }

    fn commit_at(&self, PullRequestHead { sha, target }: PullRequestHead) -> Option<Commit> {
        let branch = target.or_else(|| Some(self.delivered.as_ref()?.branch.clone()))?;
        let repository = self.repository.clone();
        Some(Commit { repository, sha, branch, pull_request: Some(self.pull_request) })
    }
}

fn follows(deployment: &Deployment, estate: &EstateReference, commit: &Commit) -> bool {
    let settings = deployment.estates.get(estate.0.as_str());
    settings.is_some_and(|settings| settings.branch == commit.branch)
}
