//! Reuses the installation tokens of GitHub Apps. A new one costs a read of the app's key and two
//! requests.

use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response, StatusCode};
use project_settings::secrets::Secret;
use providers::https::{Https, HttpsError};
use run_model::host_error::RepositoryError;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// How long a token is handed out, in seconds. It lasts an hour, and a step may use it for 15
/// minutes.
const REUSED_FOR: i64 = 40 * 60;

/// The tokens of one process. They stay in its memory, and clones share them.
#[derive(Clone, Default)]
pub struct AppTokens(Arc<Mutex<BTreeMap<Installation, CachedToken>>>);

/// The repository, its API's address and the app's ID.
pub(super) type Installation = (String, Option<String>, u64);

/// A token, and when it was requested.
#[derive(Clone, Default)]
pub(super) struct CachedToken(Arc<tokio::sync::Mutex<Option<(Secret, i64)>>>);

impl AppTokens {
    pub(super) fn for_installation(&self, installation: Installation) -> CachedToken {
        let mut tokens = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        tokens.entry(installation).or_default().clone()
    }
}

impl CachedToken {
    /// The cached token, or else the result of `request`. Concurrent callers share one request.
    pub(super) async fn get(
        &self,
        now: i64,
        request: impl Future<Output = Result<Secret, RepositoryError>>,
    ) -> Result<Secret, RepositoryError> {
        let mut cached = self.0.lock().await;
        if let Some((token, _)) = cached.as_ref().filter(|(_, since)| now - since < REUSED_FOR) {
            return Ok(token.clone());
        }
        Ok(cached.insert((request.await?, now)).0.clone())
    }

    /// A client that drops the token if the host refuses it. It may have been revoked, or predate a
    /// new permission of the app.
    pub(super) fn dropped_if_refused(self, https: Arc<dyn Https>) -> Arc<dyn Https> {
        Arc::new(TokenClient { https, token: self })
    }
}

struct TokenClient {
    https: Arc<dyn Https>,
    token: CachedToken,
}

#[async_trait]
impl Https for TokenClient {
    async fn send(
        &self,
        request: Request<Bytes>,
        limit: u64,
    ) -> Result<Response<Bytes>, HttpsError> {
        let response = self.https.send(request, limit).await?;
        if matches!(response.status(), StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN)
            && !modules::rate_limit::is_rate_limited(&response)
        {
            *self.token.0.lock().await = None;
        }
        Ok(response)
    }
}
