//! The HTTPS client for registries, mirrors, repository hosts and webhooks.

mod client;
mod error;
mod netrc;
mod proxies;
pub mod retrying;

pub use client::{ConnectionSettings, HttpsClient};
pub use error::HttpsError;
pub use netrc::Netrc;
pub use proxies::Proxies;

use async_trait::async_trait;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::{HeaderValue, Request, Response};
use percent_encoding::percent_decode_str;
use std::time::Duration;
use tokio::io::{AsyncWrite, AsyncWriteExt};
use url::Url;

/// Sends requests.
#[async_trait]
pub trait Https: Send + Sync {
    /// Sends a request and returns a response of at most `limit` bytes. Redirects of GET requests
    /// are followed, but headers that could hold credentials go only to the first host. The
    /// response's extensions include [`AnsweredFrom`] if it is known.
    ///
    /// # Errors
    /// If no acceptable response arrived. An HTTP error status is not an error here.
    async fn send(
        &self,
        request: Request<Bytes>,
        limit: u64,
    ) -> Result<Response<Bytes>, HttpsError>;

    /// Like [`Https::send`], but streams a successful response's body to `into` and returns its
    /// length. After an error, discard whatever was written.
    ///
    /// # Errors
    /// The same as for [`Https::send`], and if writing fails.
    async fn download(
        &self,
        request: Request<Bytes>,
        limit: u64,
        into: &mut (dyn AsyncWrite + Send + Unpin),
    ) -> Result<Response<u64>, HttpsError> {
        let (head, body) = self.send(request, limit).await?.into_parts();
        if head.status.is_success() {
            into.write_all(&body).await.map_err(HttpsError::Write)?;
            into.flush().await.map_err(HttpsError::Write)?;
        }
        Ok(Response::from_parts(head, body.len() as u64))
    }

    /// The pause before the first retry of a request.
    fn first_pause(&self) -> Duration {
        retries::FIRST_PAUSE
    }
}

/// Formats a URL for display, without its user name, password and query, any of which may be
/// secret.
pub fn shown(url: &Url) -> String {
    let mut url = url.clone();
    // This fails only for URLs that cannot have credentials.
    let _ = url.set_username("");
    let _ = url.set_password(None);
    url.set_query(None);
    url.to_string()
}

/// Builds a Basic `Authorization` header from the user name and password in a URL.
pub fn basic(url: &Url) -> Option<HeaderValue> {
    if url.username().is_empty() && url.password().is_none() {
        return None;
    }
    let decoded = |text| percent_decode_str(text).collect::<Vec<u8>>();
    basic_of(decoded(url.username()), decoded(url.password().unwrap_or_default()))
}

/// Builds a Basic `Authorization` header.
pub fn basic_of(user: impl AsRef<[u8]>, password: impl AsRef<[u8]>) -> Option<HeaderValue> {
    let credentials = [user.as_ref(), b":", password.as_ref()].concat();
    let mut value =
        HeaderValue::from_str(&format!("Basic {}", STANDARD.encode(credentials))).ok()?;
    value.set_sensitive(true);
    Some(value)
}

/// A response's final URL after all redirects. Relative URLs in the response resolve against it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AnsweredFrom(pub Url);
