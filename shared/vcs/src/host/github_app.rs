//! Authentication as a GitHub App.

use super::api::Credential;
use super::app_tokens::CachedToken;
use super::github::{GitHub, bearer};
use async_trait::async_trait;
use engine_model::environment::clock::Clock;
use project_settings::secrets::{Secret, Secrets};
use providers::https::Https;
use run_model::deployment::GitHubAppTable;
use run_model::host_error::{HostError, HostErrorKind, RepositoryError};
use serde_json::json;
use std::sync::Arc;

/// Seconds by which GitHub's clock may be behind ours.
const SKEW: i64 = 60;
/// A JWT's lifetime in seconds. GitHub allows at most ten minutes.
const LIFETIME: i64 = 5 * 60;

/// The app of one repository.
pub(super) struct App {
    pub(super) table: GitHubAppTable,
    pub(super) repository: String,
    pub(super) api: Option<String>,
    pub(super) cached: CachedToken,
    pub(super) secrets: Arc<dyn Secrets>,
    pub(super) https: Arc<dyn Https>,
    pub(super) clock: Arc<dyn Clock>,
}

impl App {
    /// A client that authenticates as the app itself.
    pub(super) async fn own_client(&self) -> Result<GitHub, RepositoryError> {
        let name = &self.table.private_key;
        let key = self.secrets.read(name).await?;
        let now = self.clock.seconds();
        let claims = json!({"iss": self.table.id, "iat": now - SKEW, "exp": now + LIFETIME});
        let proof = backends::web_token::sign(&claims, key.expose(), None)
            .ok_or_else(|| RepositoryError::AppKey(name.clone()))?;
        Ok(GitHub::new(self.https.clone(), &self.repository, self.api.as_deref(), Some(proof)))
    }

    /// A client that gets an installation token only for its first request. The runs of a large
    /// commit start hundreds of processes, and most of those find every response in the store.
    pub(super) fn into_client(self) -> GitHub {
        let https = self.cached.clone().dropped_if_refused(self.https.clone());
        let client = GitHub::new(https, &self.repository, self.api.as_deref(), None);
        client.authorized_by(Arc::new(self))
    }

    pub(super) async fn token(&self) -> Result<Secret, RepositoryError> {
        let request = async {
            self.own_client().await?.installation_token().await.map_err(RepositoryError::App)
        };
        self.cached.get(self.clock.seconds(), request).await
    }
}

#[async_trait]
impl Credential for App {
    async fn value(&self) -> Result<Secret, HostError> {
        self.token().await.map(|token| bearer(&token)).map_err(|error| {
            // The other kinds would be taken for statements about the requested object.
            let kind = if error.is_retryable() {
                HostErrorKind::Transient
            } else {
                HostErrorKind::Forbidden
            };
            let problem = format!("cannot be called: {error}");
            HostError { host: self.repository.clone(), problem, kind }
        })
    }
}
