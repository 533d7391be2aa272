use super::{AnsweredFrom, Https, HttpsError, Proxies};
use async_trait::async_trait;
use bytes::Bytes;
use connections::{Trust, system_roots};
use http::header::{ACCEPT, HeaderMap, HeaderName, LOCATION, USER_AGENT};
use http::{Method, Request, Response};
use http_body_util::BodyExt;
use reqwest::{Body, Client, redirect};
use rustls::RootCertStore;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::io::{AsyncWrite, AsyncWriteExt};
use url::Url;

/// The number of consecutive redirects at which a request fails, as in Terraform.
const MAX_REDIRECTS: usize = 10;

/// A client that verifies servers against the system's root certificates, or against given ones.
#[derive(Clone, Debug)]
pub struct HttpsClient {
    /// The client, or why it cannot be built. It is built on first use, so offline work needs no
    /// root certificates.
    client: Arc<OnceLock<Result<Client, String>>>,
    /// The servers to trust, instead of those that the system trusts.
    trust: Option<Trust>,
    identity: Option<Arc<CertifiedKey>>,
    proxies: Proxies,
    patience: Duration,
    plain: Plain,
    first_pause: Duration,
}

/// An extension of a request, which overrides how the client connects for it.
#[derive(Clone, Debug)]
pub struct ConnectionSettings {
    /// The servers to trust, instead of those that the client trusts.
    pub trust: Option<Trust>,
    /// The client's certificate for mutual TLS.
    pub identity: Option<Arc<CertifiedKey>>,
    /// Whether the request's own URL may use plain HTTP, even with credentials.
    pub allows_plain_http: bool,
}

/// Which hosts may be reached over plain HTTP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Plain {
    /// No host.
    Nowhere,
    /// Only this machine.
    Loopback,
    /// This machine, and any other host if the request carries no credentials.
    WithoutSecrets,
    /// Every host.
    Anywhere,
}

impl HttpsClient {
    /// `patience` is the timeout for each response's headers, and again for its body. For a
    /// download, it applies to each part of the body instead of the whole.
    pub fn new(patience: Duration) -> HttpsClient {
        HttpsClient {
            client: Arc::default(),
            trust: None,
            identity: None,
            proxies: Proxies::default(),
            patience,
            plain: Plain::Loopback,
            first_pause: retries::FIRST_PAUSE,
        }
    }

    /// Trusts only these root certificates.
    #[must_use]
    pub fn with_roots(self, roots: RootCertStore) -> HttpsClient {
        HttpsClient { client: Arc::default(), trust: Some(Trust::Roots(Arc::new(roots))), ..self }
    }

    /// Reaches hosts through proxies.
    #[must_use]
    pub fn with_proxies(self, proxies: Proxies) -> HttpsClient {
        HttpsClient { client: Arc::default(), proxies, ..self }
    }

    /// Also allows plain HTTP for requests without credentials. Use it for content whose checksum
    /// is known, or that its owner publishes over HTTP.
    #[must_use]
    pub fn with_plain_http(self) -> HttpsClient {
        HttpsClient { plain: Plain::WithoutSecrets, ..self }
    }

    /// Forbids plain HTTP, even to this machine. Use it for URLs that others choose, so that a
    /// redirect cannot reach a local service.
    #[must_use]
    pub fn https_only(self) -> HttpsClient {
        HttpsClient { plain: Plain::Nowhere, ..self }
    }

    /// Sets the pause before the first retry of a request.
    #[must_use]
    pub fn with_first_pause(self, first_pause: Duration) -> HttpsClient {
        HttpsClient { first_pause, ..self }
    }

    /// This client, with the request's [`ConnectionSettings`].
    fn adapted_to(&self, request: &Request<Bytes>) -> HttpsClient {
        let mut adapted = self.clone();
        let Some(settings) = request.extensions().get::<ConnectionSettings>().cloned() else {
            return adapted;
        };
        if settings.allows_plain_http && request.uri().scheme_str() == Some("http") {
            adapted.plain = Plain::Anywhere;
        }
        if settings.trust.is_some() || settings.identity.is_some() {
            // Other requests must not reuse these connections.
            adapted.client = Arc::default();
            adapted.trust = settings.trust.or(adapted.trust);
            adapted.identity = settings.identity;
        }
        adapted
    }

    fn client(&self) -> Result<&Client, HttpsError> {
        let make_client = || self.make().map_err(|error| error.to_string());
        self.client
            .get_or_init(make_client)
            .as_ref()
            .map_err(|error| HttpsError::NoRoots(error.clone()))
    }

    fn make(&self) -> io::Result<Client> {
        let trust = match &self.trust {
            Some(trust) => trust.clone(),
            None => Trust::Roots(system_roots().map_err(io::Error::other)?),
        };
        let mut config = trust.client_config().map_err(io::Error::other)?;
        if let Some(identity) = &self.identity {
            config.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(identity.clone()));
        }
        // Redirects are followed in `head`, which drops every header that could hold a secret.
        // reqwest drops only a few.
        let builder =
            Client::builder().tls_backend_preconfigured(config).redirect(redirect::Policy::none());
        self.proxies.configure(builder).build().map_err(io::Error::other)
    }

    fn admits(&self, request: &Request<Bytes>) -> bool {
        if request.uri().scheme_str() == Some("https") {
            return true;
        }
        let loopback = matches!(request.uri().host(), Some("127.0.0.1" | "localhost" | "[::1]"));
        match self.plain {
            Plain::Nowhere => false,
            Plain::Loopback => loopback,
            Plain::WithoutSecrets => loopback || request.headers().keys().all(is_harmless),
            Plain::Anywhere => true,
        }
    }

    /// Sends one request without following redirects, and returns once the headers arrive.
    async fn send_once(&self, request: Request<Bytes>) -> Result<Response<Body>, HttpsError> {
        let host = host_of(&request);
        if !self.admits(&request) {
            return Err(HttpsError::Insecure(host));
        }
        let proxy = self
            .proxies
            .for_url(request.uri())
            .map_err(|reason| HttpsError::Proxy(reason.to_owned()))?;
        let unreachable = |error: reqwest::Error| {
            let through = proxy.map(|proxy| format!(" through proxy {}", proxy.address));
            let target = format!("{host}{}", through.unwrap_or_default());
            // The path and query may hold secrets.
            HttpsError::Unreachable(target, error.without_url().into())
        };
        let answer = self.client()?.execute(request.try_into().map_err(unreachable)?);
        match tokio::time::timeout(self.patience, answer).await {
            Ok(answer) => answer.map(Response::from).map_err(unreachable),
            Err(_) => Err(self.timed_out(&host)),
        }
    }

    /// Follows redirects, and returns the final response, with its body unread, and its host.
    async fn head(&self, request: Request<Bytes>) -> Result<(Response<Body>, String), HttpsError> {
        let first = host_of(&request);
        let lost = || HttpsError::Redirection(first.clone());
        let mut at: Url = request.uri().to_string().parse().map_err(|_| lost())?;
        let mut headers = request.headers().clone();
        let followed = *request.method() == Method::GET;
        let mut host = host_of(&request);
        let mut answer = self.send_once(request).await?;
        for _ in 0..MAX_REDIRECTS {
            let is_redirect = followed && answer.status().is_redirection();
            let location = if is_redirect { answer.headers().get(LOCATION) } else { None };
            let Some(location) = location else {
                answer.extensions_mut().insert(AnsweredFrom(at));
                return Ok((answer, host));
            };
            let next =
                location.to_str().ok().and_then(|text| at.join(text).ok()).ok_or_else(lost)?;
            if next.origin() != at.origin() {
                headers = harmless_headers(&headers);
            }
            let mut request = Request::get(next.as_str()).body(Bytes::new()).map_err(|_| lost())?;
            *request.headers_mut() = headers.clone();
            at = next;
            host = host_of(&request);
            answer = self.send_once(request).await?;
        }
        Err(lost())
    }

    /// Streams a response's body to `into`.
    async fn copy(
        &self,
        host: &str,
        mut body: Body,
        limit: u64,
        into: &mut (dyn AsyncWrite + Send + Unpin),
    ) -> Result<u64, HttpsError> {
        let mut length = 0;
        loop {
            let Some(part) = tokio::time::timeout(self.patience, body.frame())
                .await
                .map_err(|_| self.timed_out(host))?
            else {
                break;
            };
            let part =
                part.map_err(|e| HttpsError::BrokenOff(host.to_owned(), e.without_url().into()))?;
            let Ok(data) = part.into_data() else { continue };
            length += data.len() as u64;
            if length > limit {
                return Err(HttpsError::TooLarge(host.to_owned(), limit));
            }
            into.write_all(&data).await.map_err(HttpsError::Write)?;
        }
        into.flush().await.map_err(HttpsError::Write)?;
        Ok(length)
    }

    fn timed_out(&self, host: &str) -> HttpsError {
        HttpsError::TimedOut(host.to_owned(), self.patience.as_secs())
    }
}

/// Whether a header may be sent to another host or over plain HTTP. Any other header could hold
/// credentials.
fn is_harmless(name: &HeaderName) -> bool {
    *name == ACCEPT || *name == USER_AGENT
}

fn harmless_headers(headers: &HeaderMap) -> HeaderMap {
    headers
        .iter()
        .filter(|(name, _)| is_harmless(name))
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect()
}

/// The request's host and port, for messages. The rest of the URL may hold secrets.
fn host_of(request: &Request<Bytes>) -> String {
    let authority = request.uri().authority().map_or("", |authority| authority.as_str());
    authority.rsplit('@').next().unwrap_or_default().to_owned()
}

#[async_trait]
impl Https for HttpsClient {
    async fn send(
        &self,
        request: Request<Bytes>,
        limit: u64,
    ) -> Result<Response<Bytes>, HttpsError> {
        let (answer, host) = self.adapted_to(&request).head(request).await?;
        let (head, body) = answer.into_parts();
        let mut content = Vec::new();
        let copied = self.copy(&host, body, limit, &mut content);
        let copied = tokio::time::timeout(self.patience, copied).await;
        copied.unwrap_or_else(|_| Err(self.timed_out(&host)))?;
        Ok(Response::from_parts(head, content.into()))
    }

    async fn download(
        &self,
        request: Request<Bytes>,
        limit: u64,
        into: &mut (dyn AsyncWrite + Send + Unpin),
    ) -> Result<Response<u64>, HttpsError> {
        let (answer, host) = self.adapted_to(&request).head(request).await?;
        let (head, body) = answer.into_parts();
        let length =
            if head.status.is_success() { self.copy(&host, body, limit, into).await? } else { 0 };
        Ok(Response::from_parts(head, length))
    }

    fn first_pause(&self) -> Duration {
        self.first_pause
    }
}
