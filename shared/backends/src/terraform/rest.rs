//! Requests to the HTTP APIs of backends and of their identity providers. An error is a message
//! without secrets.

use super::environment::Access;
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_LENGTH, CONTENT_TYPE, USER_AGENT};
use http::request::Builder;
use http::{HeaderValue, Method, Request, Response};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use project_settings::secrets::Secret;
use providers::https::{AnsweredFrom, retrying};
use retries::{Idempotent, advice, server_of};
use serde_json::Value as Json;
use url::form_urlencoded::Serializer;

/// The maximum size of a response, in bytes.
const MAX_RESPONSE_BYTES: u64 = 1 << 30;
/// The maximum length of a server's message in an error, in characters.
const MESSAGE: usize = 300;
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Escapes one segment of a path, or one value of a query.
pub(super) fn escape(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

pub(super) fn query(pairs: &[(&str, &str)]) -> String {
    pairs
        .iter()
        .map(|(name, value)| format!("{}={}", escape(name), escape(value)))
        .collect::<Vec<_>>()
        .join("&")
}

pub(super) fn bearer(request: Builder, token: &Secret) -> Builder {
    request.header(AUTHORIZATION, format!("Bearer {}", token.expose()))
}

pub(super) fn build(request: Builder, body: Bytes) -> Result<Request<Bytes>, String> {
    let request = request.header(USER_AGENT, concat!("Plumbline/", env!("CARGO_PKG_VERSION")));
    let mut request = request.body(body).map_err(|error| format!("invalid request: {error}"))?;
    // Google and Azure require the length of an empty body too.
    if matches!(*request.method(), Method::PUT | Method::POST) {
        let length = HeaderValue::from(request.body().len());
        request.headers_mut().insert(CONTENT_LENGTH, length);
    }
    Ok(request)
}

pub(super) fn json(response: &Response<Bytes>) -> Json {
    let text = language::encoding::decode(response.body()).unwrap_or_default();
    serde_json::from_str(&text).unwrap_or_default()
}

pub(super) fn header<'r>(response: &'r Response<Bytes>, name: &str) -> Option<&'r str> {
    response.headers().get(name)?.to_str().ok()
}

/// Describes an error response of Google, Azure, HCP Terraform or an OAuth server.
pub(super) fn refusal(response: &Response<Bytes>) -> String {
    let body = json(response);
    let fields = [
        &body["error"]["message"],
        &body["errors"][0]["detail"],
        &body["errors"][0]["title"],
        &body["error_description"],
        &body["error"],
    ];
    let message = fields.into_iter().find_map(Json::as_str).or(header(response, "x-ms-error-code"));
    returned(response, message)
}

/// Names the server and the status of an error response, and advises trying again if that may help.
pub(super) fn returned(response: &Response<Bytes>, message: Option<&str>) -> String {
    let from = response.extensions().get::<AnsweredFrom>();
    let server = from.map(|from| format!(" at {}", server_of(from.0.as_str()))).unwrap_or_default();
    let message = message.map(|message| format!(" ({})", line(message))).unwrap_or_default();
    let status = response.status();
    format!("the server{server} returned {status}{message}{}", advice(status.as_u16()))
}

/// The start of another program's message, safe to print.
pub(super) fn line(message: &str) -> String {
    let first = message.trim().lines().next().unwrap_or_default();
    first.chars().filter(|character| !character.is_control()).take(MESSAGE).collect()
}

/// Turns an error status into an error.
pub(super) fn success(response: Response<Bytes>) -> Result<Response<Bytes>, String> {
    if response.status().is_success() { Ok(response) } else { Err(refusal(&response)) }
}

impl Access {
    /// Sends a request, with retries.
    pub(super) async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, String> {
        retrying::send(&*self.https, request, MAX_RESPONSE_BYTES)
            .await
            .map_err(|error| error.to_string())
    }

    /// The JSON of a successful response to a request that changes nothing, whatever its method.
    pub(super) async fn fetch(&self, request: Builder, body: Bytes) -> Result<Json, String> {
        Ok(json(&success(self.send(build(request.extension(Idempotent), body)?).await?)?))
    }

    /// Requests an access token from an OAuth token endpoint.
    pub(super) async fn grant(&self, url: &str, form: &[(&str, &str)]) -> Result<Secret, String> {
        let body = Serializer::new(String::new()).extend_pairs(form).finish();
        let request = Request::post(url).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let granted = self.fetch(request, body.into()).await;
        token(
            &granted.map_err(|problem| format!("the token request failed: {problem}"))?,
            "access_token",
        )
    }
}

/// The token in a field of a response.
pub(super) fn token(response: &Json, field: &str) -> Result<Secret, String> {
    let token = response[field].as_str().filter(|token| !token.is_empty());
    token
        .map(Secret::new)
        .ok_or_else(|| format!("the response to the token request has no {field}"))
}
