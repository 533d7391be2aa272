//! Clients for the APIs of Git hosts: source archives, commit statuses and comments.

mod access;
mod api;
mod app_tokens;
mod gitea;
mod github;
mod github_app;
mod github_compare;
mod github_tree;
mod gitlab;
mod gitlab_status;
mod listed_commit;
mod paging;
mod pull_request_head;
mod rate_limit;
mod reviews;
mod test_merge;

pub use access::AccessGap;
pub use app_tokens::AppTokens;
pub use gitea::Gitea;
pub use github::GitHub;
pub use gitlab::GitLab;
pub use rate_limit::RateLimitedHttps;
pub use reviews::merge::{Discussion, Merge};
pub use reviews::{MergedPullRequest, PostedComment, Review, ReviewVerdict};

use crate::markers::MarkedComment;
use crate::repository::{CommitState, Repositories, Repository};
use async_trait::async_trait;
use engine_model::environment::clock::Clock;
use github_app::App;
use project_settings::secrets::Secrets;
use providers::https::Https;
use run_model::deployment::{Deployment, HostKind, RepositoryTable};
use run_model::host_error::{HostError, RepositoryError};
use run_model::source::Commit;
use std::sync::Arc;

/// Seconds that a step waits for a rate limit or an outage to end before it fails.
pub const STEP_WAIT: i64 = 65;

/// The status, comment and pull request operations of one hosted repository.
#[async_trait]
pub trait RepositoryHost: Repository {
    /// Sets a commit's status for `context`.
    ///
    /// # Errors
    /// If the request fails.
    async fn set_status(
        &self,
        commit: &Commit,
        context: &str,
        state: CommitState,
        description: &str,
        link: Option<&str>,
    ) -> Result<(), HostError>;

    /// The pull or merge request that brought a commit to its branch, if the host knows of one.
    ///
    /// # Errors
    /// If the request fails.
    async fn pull_request_of(&self, commit: &Commit) -> Result<Option<u64>, HostError>;

    /// A merged pull request without its reviews and comments.
    async fn merge(&self, number: u64) -> Result<Merge, HostError>;

    /// The reviews of a merged pull request, and its comments that start with a marker.
    async fn discussion(&self, merge: &Merge, marker: &str) -> Result<Discussion, HostError>;

    /// The permissions that the token lacks on a branch, as far as the host reports them.
    ///
    /// # Errors
    /// If a request fails.
    async fn access_gaps(&self, _branch: &str) -> Result<Vec<AccessGap>, HostError> {
        Ok(Vec::new())
    }

    /// The id of the pull request's comment that starts with `marker`.
    ///
    /// # Errors
    /// If the request fails.
    async fn find_comment(&self, pull_request: u64, marker: &str)
    -> Result<Option<u64>, HostError>;

    /// The comments that any deployment has written on a pull request.
    async fn marked_comments(&self, pull_request: u64) -> Result<Vec<MarkedComment>, HostError>;

    /// Edits the comment `existing`, or posts a new one.
    ///
    /// # Errors
    /// If the request fails.
    async fn put_comment(
        &self,
        pull_request: u64,
        existing: Option<u64>,
        text: &str,
    ) -> Result<(), HostError>;
}

/// Creates clients for a deployment's repositories.
#[derive(Clone)]
pub struct RepositoryHosts {
    /// The settings that define the repositories.
    pub deployment: Arc<Deployment>,
    /// The source of tokens and app keys.
    pub secrets: Arc<dyn Secrets>,
    /// The HTTP client.
    pub https: Arc<dyn Https>,
    /// The clock for app JWTs and rate limits.
    pub clock: Arc<dyn Clock>,
    /// The tokens that GitHub Apps were given earlier.
    pub app_tokens: AppTokens,
}

impl RepositoryHosts {
    /// An authenticated client for a repository.
    ///
    /// # Errors
    /// If the repository is not configured, or no token can be obtained.
    pub async fn for_repository(
        &self,
        repository: &str,
    ) -> Result<Arc<dyn RepositoryHost>, RepositoryError> {
        if let Some(app) = self.app(&self.https, repository) {
            app.token().await?;
        }
        self.through(self.https.clone(), repository).await
    }

    /// Like [`RepositoryHosts::through`], but the client repeats reads that fail for a transient
    /// reason, and waits for rate limits. It waits for at most `seconds` in total, and then reports
    /// the failure.
    ///
    /// # Errors
    /// If the repository is not configured, or no token can be obtained.
    pub async fn retrying(
        &self,
        repository: &str,
        seconds: i64,
    ) -> Result<Arc<dyn RepositoryHost>, RepositoryError> {
        let https = RateLimitedHttps::new(self.https.clone(), self.clock.clone(), seconds);
        self.through(Arc::new(https), repository).await
    }

    /// Like [`RepositoryHosts::for_repository`], with another client. An app's token is requested
    /// only when it is needed.
    pub async fn through(
        &self,
        https: Arc<dyn Https>,
        repository: &str,
    ) -> Result<Arc<dyn RepositoryHost>, RepositoryError> {
        let unknown = || RepositoryError::Unknown(repository.to_owned());
        let table: &RepositoryTable =
            self.deployment.repositories.get(repository).ok_or_else(unknown)?;
        let api = table.api.as_deref();
        if let Some(app) = self.app(&https, repository) {
            return Ok(Arc::new(app.into_client()));
        }
        let token = match &table.token {
            Some(name) => Some(self.secrets.read(name).await?),
            None => None,
        };
        Ok(match table.host_kind(repository) {
            HostKind::GitHub => Arc::new(GitHub::new(https, repository, api, token)),
            HostKind::GitLab => Arc::new(GitLab::new(https, repository, api, token)),
            HostKind::Gitea => Arc::new(Gitea::new(https, repository, api, token)),
        })
    }

    /// The events that the webhook of a repository's GitHub App lacks. Empty if the repository has
    /// no app.
    ///
    /// # Errors
    /// If the app's installation cannot be read.
    pub async fn app_gaps(&self, repository: &str) -> Result<Vec<AccessGap>, RepositoryError> {
        let Some(app) = self.app(&self.https, repository) else { return Ok(Vec::new()) };
        let app = app.own_client().await?;
        Ok(access::gaps_of_app(&app.installation().await.map_err(RepositoryError::App)?.events))
    }

    /// The GitHub App of a repository that has no token.
    fn app(&self, https: &Arc<dyn Https>, repository: &str) -> Option<App> {
        let settings = self.deployment.repositories.get(repository)?;
        if settings.token.is_some() {
            return None;
        }
        let table = settings.app.clone()?;
        Some(App {
            cached: self.app_tokens.for_installation((
                repository.to_owned(),
                settings.api.clone(),
                table.id,
            )),
            table,
            repository: repository.to_owned(),
            api: settings.api.clone(),
            secrets: self.secrets.clone(),
            https: https.clone(),
            clock: self.clock.clone(),
        })
    }
}

#[async_trait]
impl Repositories for RepositoryHosts {
    async fn open(&self, repository: &str) -> Result<Arc<dyn Repository>, RepositoryError> {
        Ok(self.retrying(repository, STEP_WAIT).await?)
    }
}
