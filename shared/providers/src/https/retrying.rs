//! Applies the retry policy to the requests of an [`Https`] client.

use super::{Https, HttpsError};
use bytes::Bytes;
use http::{HeaderMap, Request, Response, StatusCode};
use retries::{Idempotent, Retries, Transient};

/// The retries that a request gets: all of them only if its method is safe, or it has the extension
/// [`Idempotent`].
pub fn retries_of(https: &dyn Https, request: &Request<Bytes>) -> Retries {
    let is_idempotent =
        request.method().is_safe() || request.extensions().get::<Idempotent>().is_some();
    let retries =
        if is_idempotent { Retries::for_idempotent_request() } else { Retries::for_write() };
    retries.with_first_pause(https.first_pause())
}

/// The transient failure that a response reports, if any. `code` is the error code of an AWS
/// service.
pub fn failure_of(
    status: StatusCode,
    code: Option<&str>,
    headers: &HeaderMap,
) -> Option<Transient> {
    Transient::from_response(status.as_u16(), code, |name| headers.get(name)?.to_str().ok())
}

fn transient<B>(outcome: &Result<Response<B>, HttpsError>) -> Option<Transient> {
    match outcome {
        Ok(response) => failure_of(response.status(), None, response.headers()),
        Err(error) => error.transient(),
    }
}

/// Like [`Https::send`], with retries. Returns the outcome of the last attempt.
///
/// # Errors
/// As [`Https::send`].
pub async fn send(
    https: &dyn Https,
    request: Request<Bytes>,
    limit: u64,
) -> Result<Response<Bytes>, HttpsError> {
    send_with(retries_of(https, &request), https, request, limit).await
}

pub(crate) async fn send_with(
    mut retries: Retries,
    https: &dyn Https,
    request: Request<Bytes>,
    limit: u64,
) -> Result<Response<Bytes>, HttpsError> {
    loop {
        let outcome = https.send(request.clone(), limit).await;
        if !retries.again(transient(&outcome), request.uri().host().unwrap_or_default()).await {
            return outcome;
        }
    }
}

/// Like [`Https::download`], into memory and with retries.
///
/// # Errors
/// As [`Https::download`].
pub async fn download(
    https: &dyn Https,
    request: Request<Bytes>,
    limit: u64,
) -> Result<Response<Bytes>, HttpsError> {
    let mut retries = retries_of(https, &request);
    loop {
        let mut content = Vec::new();
        let outcome = https.download(request.clone(), limit, &mut content).await;
        if !retries.again(transient(&outcome), request.uri().host().unwrap_or_default()).await {
            return Ok(outcome?.map(|_| content.into()));
        }
    }
}
