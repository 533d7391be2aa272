//! Access to a deployment's repositories, through their hosts or local clones.

use super::deployment::Deployment;
use async_trait::async_trait;
use engine::environment::clock::Clock;
use operations::aws::secrets::Secrets;
use providers::https::Https;
use run_model::host_error::RepositoryError;
use std::ffi::OsString;
use std::sync::Arc;
use vcs::host::RepositoryHost;
use vcs::repository::{Repositories, Repository};

/// Creates clients for a deployment's repositories.
#[derive(Clone)]
pub struct RepositoryHosts {
    /// The settings that define the repositories.
    pub deployment: Deployment,
    /// The source of tokens and app keys.
    pub secrets: Arc<dyn Secrets>,
    /// The HTTP client.
    pub https: Arc<dyn Https>,
    /// The clock for app JWTs and rate limits.
    pub clock: Arc<dyn Clock>,
}

impl RepositoryHosts {
    /// An authenticated client for a repository.
    pub async fn of(&self, repository: &str) -> Result<Arc<dyn RepositoryHost>, RepositoryError> {
        self.working().for_repository(repository).await
    }

    pub(super) fn working(&self) -> vcs::host::RepositoryHosts {
        vcs::host::RepositoryHosts {
            app_tokens: vcs::host::AppTokens::default(),
            deployment: self.deployment.working().into(),
            secrets: self.secrets.clone(),
            https: self.https.clone(),
            clock: self.clock.clone(),
        }
    }
}

#[async_trait]
impl Repositories for RepositoryHosts {
    async fn open(&self, repository: &str) -> Result<Arc<dyn Repository>, RepositoryError> {
        self.working().open(repository).await
    }
}

/// Reads repositories whose `api` is a folder, such as `file:///home/ada/infrastructure`, with git.
pub struct Clones<'a> {
    /// The settings that list the repositories.
    pub deployment: &'a Deployment,
    /// The environment that git inherits.
    pub environment: Vec<(OsString, OsString)>,
    /// The hosts of all other repositories.
    pub hosts: &'a dyn Repositories,
}

#[async_trait]
impl Repositories for Clones<'_> {
    async fn open(&self, repository: &str) -> Result<Arc<dyn Repository>, RepositoryError> {
        let deployment = &self.deployment.working();
        let environment = self.environment.clone();
        vcs::clones::Clones { deployment, environment, hosts: self.hosts }.open(repository).await
    }
}
