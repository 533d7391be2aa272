use super::{HostName, RequestError, Services};
use crate::https::{self, AnsweredFrom, HttpsError, retrying};
use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HeaderMap, USER_AGENT};
use http::{HeaderValue, Request, Response, StatusCode};
use language::version::COMPATIBLE_TERRAFORM_VERSION;
use tokio::io::AsyncWrite;
use url::Url;

/// An HTTP response.
#[derive(Clone, Debug)]
pub struct Answer<B> {
    pub status: StatusCode,
    pub headers: HeaderMap,
    /// The final URL, after all redirects.
    pub url: Url,
    /// The body, or its length if it was streamed elsewhere.
    pub body: B,
}

impl<B> Answer<B> {
    /// Whether the content type is JSON.
    pub fn is_json(&self) -> bool {
        let kind = self.headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
        let kind = kind.and_then(|kind| kind.split(';').next());
        kind.is_some_and(|kind| kind.trim().eq_ignore_ascii_case("application/json"))
    }
    /// Whether the status is 401 or 403.
    pub fn is_unauthorized(&self) -> bool {
        matches!(self.status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN)
    }
}

fn request(url: &Url, token: Option<HeaderValue>) -> Result<Request<Bytes>, HttpsError> {
    let mut request = Request::get(without_user(url).as_str())
        .header(USER_AGENT, concat!("Plumbline/", env!("CARGO_PKG_VERSION")))
        .header("x-terraform-version", COMPATIBLE_TERRAFORM_VERSION)
        .header(ACCEPT, "application/json, */*;q=0.5");
    if let Some(authorization) = token.or_else(|| https::basic(url)) {
        request = request.header(AUTHORIZATION, authorization);
    }
    let host = || url.host_str().unwrap_or_default().to_owned();
    request.body(Bytes::new()).map_err(|_| HttpsError::Redirection(host()))
}

impl Services {
    /// Sends a GET request with the token of `host`, if it has one, even if the service's URL is on
    /// another host. A transient failure is retried.
    ///
    /// # Errors
    /// If no response arrived, or the token cannot be obtained. An HTTP error status is not an
    /// error here.
    pub async fn get(
        &self,
        url: &Url,
        host: Option<&HostName>,
        limit: u64,
    ) -> Result<Answer<Bytes>, RequestError> {
        let token = match host {
            Some(host) => self.bearer(host).await?,
            None => None,
        };
        let request = request(url, token)?;
        let response = retrying::send_with(self.retries(), &**self.https(), request, limit).await?;
        Ok(answer(url, response))
    }

    /// The `Authorization` header for a host's token, if it has one.
    ///
    /// # Errors
    /// If the token cannot be obtained, or is not a valid header value.
    pub async fn bearer(&self, host: &HostName) -> Result<Option<HeaderValue>, RequestError> {
        let token = self
            .token(host)
            .await
            .map_err(|source| RequestError::Credentials { host: host.clone(), source })?;
        let Some(token) = token else { return Ok(None) };
        let mut value = HeaderValue::from_str(&format!("Bearer {}", token.reveal()))
            .map_err(|_| RequestError::Unsendable { host: host.clone() })?;
        value.set_sensitive(true);
        Ok(Some(value))
    }

    /// Downloads a URL to `into`. It sends no token, only the host's credentials from `.netrc`. It
    /// does not retry, because the caller must first discard any partial output.
    ///
    /// # Errors
    /// If no response arrived, it was interrupted, or writing fails. An HTTP error status is not an
    /// error here.
    pub async fn download(
        &self,
        url: &Url,
        limit: u64,
        into: &mut (dyn AsyncWrite + Send + Unpin),
    ) -> Result<Answer<u64>, HttpsError> {
        let netrc_credentials =
            if url.username().is_empty() { self.netrc.credentials(url) } else { None };
        let authorization =
            netrc_credentials.and_then(|(user, password)| https::basic_of(&user, &password));
        Ok(answer(url, self.https().download(request(url, authorization)?, limit, into).await?))
    }
}

fn answer<B>(url: &Url, response: Response<B>) -> Answer<B> {
    let (head, body) = response.into_parts();
    let from = head.extensions.get::<AnsweredFrom>();
    let url = from.map_or_else(|| url.clone(), |from| from.0.clone());
    Answer { status: head.status, headers: head.headers, url, body }
}

/// Removes the user name and password from a URL.
fn without_user(url: &Url) -> Url {
    let mut url = url.clone();
    // This cannot fail for a URL with a host.
    let _ = url.set_username("");
    let _ = url.set_password(None);
    url
}
