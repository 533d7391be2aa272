//! Calls a cloud provider's API over HTTPS, with the same client library that is used for clusters.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use http::{Request, Uri};
use kube::Config;

use super::managed::{ManagedClusterAddress, ProviderAnswer, ProviderApi, ProviderFailure};
use crate::kubernetes::client;
use crate::kubernetes::response::{Failure, answer};

/// Authenticates requests to a cloud provider.
#[async_trait]
pub trait ProviderCredentials: Send + Sync {
    /// Returns the authentication headers for a GET request to this address, without a body.
    async fn headers(
        &self,
        address: &ManagedClusterAddress,
    ) -> Result<Vec<(String, String)>, ProviderFailure>;
}

/// A bearer token, for Google Cloud or Azure.
pub struct BearerToken(String);

impl BearerToken {
    /// Wraps a token. It needs the scope or audience of the provider's API, which a cluster's own
    /// token often lacks.
    #[must_use]
    pub fn new(token: String) -> Self {
        Self(token)
    }
}

#[async_trait]
impl ProviderCredentials for BearerToken {
    async fn headers(
        &self,
        address: &ManagedClusterAddress,
    ) -> Result<Vec<(String, String)>, ProviderFailure> {
        match &address.signing_region {
            None => Ok(vec![("authorization".to_owned(), format!("Bearer {}", self.0))]),
            Some(_) => Err(ProviderFailure("AWS does not accept bearer tokens".to_owned())),
        }
    }
}

/// Chooses the proxy for an address, or says why its setting is invalid.
type ProxyFor = dyn Fn(&Uri) -> Result<Option<Uri>, String> + Send + Sync;

/// A [`ProviderApi`] over HTTPS.
pub struct ProviderHttps {
    credentials: Arc<dyn ProviderCredentials>,
    time_out: Duration,
    proxy_for: Box<ProxyFor>,
}

impl ProviderHttps {
    /// Creates a client with these credentials and this request timeout.
    #[must_use]
    pub fn new(credentials: Arc<dyn ProviderCredentials>, time_out: Duration) -> Self {
        Self { credentials, time_out, proxy_for: Box::new(|_| Ok(None)) }
    }

    /// Reaches the API through the proxy that `proxy_for` chooses for its address.
    #[must_use]
    pub fn through(
        self,
        proxy_for: impl Fn(&Uri) -> Result<Option<Uri>, String> + Send + Sync + 'static,
    ) -> Self {
        Self { proxy_for: Box::new(proxy_for), ..self }
    }
}

#[async_trait]
impl ProviderApi for ProviderHttps {
    async fn get(
        &self,
        address: &ManagedClusterAddress,
    ) -> Result<ProviderAnswer, ProviderFailure> {
        let failed = |error: &dyn std::error::Error| ProviderFailure(error.to_string());
        let mut request = Request::get(&address.url);
        for (name, value) in self.credentials.headers(address).await? {
            request = request.header(name, value);
        }
        let request = request.body(Vec::new()).map_err(|error| failed(&error))?;
        let mut config = Config::new(request.uri().clone());
        config.proxy_url = (self.proxy_for)(request.uri()).map_err(ProviderFailure)?;
        let client =
            client::build(&without_path(config), self.time_out).map_err(|error| failed(&error))?;
        match answer(self.time_out, client.request_text(request)).await {
            Ok(body) => Ok(ProviderAnswer { status: 200, body: body.into_bytes() }),
            // Error bodies differ between providers, so callers use only the status code.
            Err(Failure::Status(status)) => {
                Ok(ProviderAnswer { status: status.code, body: status.message.into_bytes() })
            }
            Err(Failure::Credentials(cause)) => Err(ProviderFailure(cause)),
            Err(Failure::NoAnswer(cause)) => Err(ProviderFailure(retries::causes(&*cause))),
        }
    }
}

/// Removes the path from the base URL, because the client appends each request's path to it.
fn without_path(mut config: Config) -> Config {
    let mut parts = config.cluster_url.into_parts();
    parts.path_and_query = Some(http::uri::PathAndQuery::from_static("/"));
    config.cluster_url = http::Uri::from_parts(parts).unwrap_or_default();
    config
}
