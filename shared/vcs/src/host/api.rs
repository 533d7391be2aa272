//! Requests to a host's REST API.

use super::rate_limit::PacedWrite;
use async_trait::async_trait;
use bytes::Bytes;
use http::header::{CONTENT_TYPE, LOCATION, USER_AGENT};
use http::{HeaderName, HeaderValue, Method, Request, Response, StatusCode};
use modules::rate_limit::is_rate_limited;
use project_settings::secrets::Secret;
use providers::https::{Https, HttpsError};
use run_model::host_error::HostError;
use run_model::host_error::HostErrorKind::{self, Absent, Forbidden, Permanent, Transient};
use serde::de::DeserializeOwned;
use std::sync::Arc;
use url::Url;
use values::remedy::Remedy;

/// The size limit of a response other than an archive, in bytes.
pub(super) const MAX_RESPONSE_BYTES: u64 = 8 << 20;
/// The most redirects that a write follows.
const MAX_REDIRECTS: usize = 3;

/// The conventions of one host's API.
pub(super) struct Dialect {
    /// The headers that select the format and version of responses.
    pub headers: &'static [(&'static str, &'static str)],
    pub paging: Paging,
    /// Whether the host asks for pauses between many writes.
    pub paces_writes: bool,
}

/// How a host shows where a list ends.
#[derive(Clone, Copy)]
pub(super) enum Paging {
    /// Every page but the last has the size `per_page`.
    FullPages,
    /// The header `X-Next-Page` is empty on the last page. Any page may be short, because the
    /// server hides items after it has divided the list.
    NextPageHeader,
    /// The header `X-Total-Count` has the length. The server may lower or ignore `limit`, and may
    /// count items that it hides.
    TotalHeader,
}

/// The value of an authentication header, which is obtained when a request needs it.
#[async_trait]
pub(super) trait Credential: Send + Sync {
    async fn value(&self) -> Result<Secret, HostError>;
}

#[async_trait]
impl Credential for Secret {
    async fn value(&self) -> Result<Secret, HostError> {
        Ok(self.clone())
    }
}

/// A client for a host's API.
#[derive(Clone)]
pub(super) struct Api {
    pub https: Arc<dyn Https>,
    /// The base URL, without a trailing slash.
    pub root: String,
    /// The name and value of the authentication header.
    pub token: Option<(HeaderName, Arc<dyn Credential>)>,
    pub dialect: &'static Dialect,
}

impl Api {
    pub(super) async fn get<A: DeserializeOwned>(&self, path: &str) -> Result<A, HostError> {
        let answer = self.send(Method::GET, path, Bytes::new(), MAX_RESPONSE_BYTES).await?;
        self.parse_response(path, &answer)
    }

    pub(super) async fn post<A: DeserializeOwned>(
        &self,
        path: &str,
        body: &serde_json::Value,
    ) -> Result<A, HostError> {
        let answer =
            self.send(Method::POST, path, body.to_string().into(), MAX_RESPONSE_BYTES).await?;
        self.parse_response(path, &answer)
    }

    pub(super) fn parse_response<A: DeserializeOwned>(
        &self,
        path: &str,
        answer: &[u8],
    ) -> Result<A, HostError> {
        serde_json::from_slice(answer).map_err(|error| {
            self.failed(format!("returned an unexpected response for {path}: {error}"), Permanent)
        })
    }

    pub(super) async fn get_bytes(&self, path: &str, limit: u64) -> Result<Bytes, HostError> {
        self.send(Method::GET, path, Bytes::new(), limit).await
    }

    pub(super) async fn write(
        &self,
        method: Method,
        path: &str,
        body: &serde_json::Value,
    ) -> Result<(), HostError> {
        self.send(method, path, body.to_string().into(), MAX_RESPONSE_BYTES).await.map(drop)
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
        limit: u64,
    ) -> Result<Bytes, HostError> {
        let response = self.exchange(&method, path, body, limit).await?;
        self.successful(&method, path, response)
    }

    /// The response to a request, whatever its status.
    pub(super) async fn exchange(
        &self,
        method: &Method,
        path: &str,
        body: Bytes,
        limit: u64,
    ) -> Result<Response<Bytes>, HostError> {
        let mut url = format!("{}{path}", self.root);
        // The HTTP client follows only the redirects of reads.
        for _ in 0..MAX_REDIRECTS {
            let response = self.request(method, &url, body.clone(), limit).await?;
            let Some(next) = moved_to(&url, &response) else { return Ok(response) };
            url = next.into();
        }
        self.request(method, &url, body, limit).await
    }

    async fn request(
        &self,
        method: &Method,
        url: &str,
        body: Bytes,
        limit: u64,
    ) -> Result<Response<Bytes>, HostError> {
        let mut request =
            Request::builder().method(method.clone()).uri(url).header(USER_AGENT, "plumbline");
        for (name, value) in self.dialect.headers {
            request = request.header(*name, *value);
        }
        if let Some((name, token)) = &self.token {
            let token = token.value().await?;
            let mut value = HeaderValue::from_str(token.expose()).map_err(|_| {
                self.failed(
                    "cannot be called: the token contains characters that are not allowed in an \
                     HTTP header"
                        .into(),
                    Permanent,
                )
            })?;
            value.set_sensitive(true);
            request = request.header(name, value);
        }
        if self.dialect.paces_writes && method != Method::GET {
            request = request.extension(PacedWrite);
        }
        if !body.is_empty() {
            request = request.header(CONTENT_TYPE, "application/json");
        }
        let request = request
            .body(body)
            .map_err(|error| self.failed(format!("is not a valid API URL: {error}"), Permanent))?;
        self.https.send(request, limit).await.map_err(|error| {
            let kind = if error.is_retryable() { Transient } else { Permanent };
            let is_too_large = matches!(error, HttpsError::TooLarge(..));
            let problem = if is_too_large { "sent too much" } else { "did not respond" };
            self.failed(format!("{problem}: {error}"), kind)
        })
    }

    /// The body of a successful response, or the error that its status stands for.
    pub(super) fn successful(
        &self,
        method: &Method,
        path: &str,
        answer: Response<Bytes>,
    ) -> Result<Bytes, HostError> {
        let status = answer.status();
        if status.is_success() {
            return Ok(answer.into_body());
        }
        let (hint, kind) = match status {
            StatusCode::UNAUTHORIZED => ("; the token is invalid or expired", Permanent),
            _ if is_rate_limited(&answer) => ("; the rate limit is exceeded", Transient),
            StatusCode::FORBIDDEN => ("; the token lacks the required permission", Forbidden),
            StatusCode::NOT_FOUND => {
                ("; it does not exist, or the token has no access to it", Absent)
            }
            _ if status.is_redirection() => (
                "; if the repository has moved, update its name and `api` in deployment.toml",
                Permanent,
            ),
            _ if status.is_server_error() => ("", Transient),
            _ => ("", Permanent),
        };
        Err(self.failed(format!("returned {status} for {method} {path}{hint}"), kind))
    }

    pub(super) fn too_many_files(&self, sha: &str) -> HostError {
        let problem = format!(
            "cannot list all files of commit {sha}, so its archive cannot be checked; move the \
             configuration to a smaller repository, or upload it with `{} -bundle`",
            Remedy::Submit
        );
        self.failed(problem, Permanent)
    }

    pub(super) fn failed(&self, problem: String, kind: HostErrorKind) -> HostError {
        HostError { host: self.root.clone(), problem, kind }
    }
}

/// Where to repeat a request, as after a repository was renamed. `None` for another origin, which
/// must get neither the token nor the content.
fn moved_to(url: &str, response: &Response<Bytes>) -> Option<Url> {
    let status = response.status();
    if !status.is_redirection() || status == StatusCode::SEE_OTHER {
        return None;
    }
    let location = response.headers().get(LOCATION)?.to_str().ok()?;
    let url = Url::parse(url).ok()?;
    url.join(location).ok().filter(|next| next.origin() == url.origin())
}
