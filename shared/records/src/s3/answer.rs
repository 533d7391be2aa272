//! Classifies failed requests, independently of the operation.

use std::error::Error as StdError;
use std::time::Duration;

use aws_sdk_s3::error::{ProvideErrorMetadata, SdkError};
use aws_sdk_s3::operation::RequestId;
use retries::Transient;

/// A failed request: the service's error response, or the reason why there was none.
///
/// It never contains an object's body.
#[derive(Debug)]
pub(crate) struct Failure {
    /// What the failure means for the caller.
    pub(crate) meaning: Meaning,
    /// The status of the HTTP response, if one came.
    pub(crate) status: Option<u16>,
    /// The service's error code, such as `NoSuchBucket`.
    pub(crate) code: Option<String>,
    /// The service's error message.
    pub(crate) message: Option<String>,
    /// The request ID, which AWS support asks for.
    pub(crate) request_id: Option<String>,
    /// How long the service asks the client to wait.
    pub(crate) retry_after: Option<Duration>,
    pub(crate) source: Box<dyn StdError + Send + Sync>,
}

impl Failure {
    /// Whether the service returned this error code.
    pub(crate) fn has_code(&self, code: &str) -> bool {
        self.code.as_deref() == Some(code)
    }
}

/// What a failure means for the caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Meaning {
    /// The request's condition does not hold: 412.
    Precondition,
    /// There is no such object: 404, but not because of the bucket.
    NoSuchKey,
    /// Another conditional request for the key was in progress: 409. The request can be retried.
    ConcurrentRequest,
    /// The service is throttling requests. S3 does that before acting, but a 503 can also come from
    /// elsewhere, so a write may still have happened.
    Throttled,
    /// No response arrived, or the service reported an internal error. A write may have happened.
    Unanswered,
    /// The request was never sent.
    NotSent,
    /// The service refused the request, and would refuse a retry too.
    Refused,
}

impl Meaning {
    /// Whether a write that failed this way may still have happened.
    pub(crate) fn leaves_doubt(self) -> bool {
        matches!(self, Self::Throttled | Self::Unanswered)
    }

    /// Whether the same request may succeed a moment later.
    pub(crate) fn is_retryable(self) -> bool {
        matches!(self, Self::Throttled | Self::Unanswered | Self::ConcurrentRequest)
    }
}

impl Failure {
    /// The failure for a response that arrived but could not be read.
    pub(crate) fn unreadable(error: impl StdError + Send + Sync + 'static) -> Self {
        Self {
            meaning: Meaning::Unanswered,
            status: None,
            code: None,
            message: None,
            request_id: None,
            retry_after: None,
            source: Box::new(error),
        }
    }

    /// The failure of a request that could not be prepared.
    pub(crate) fn not_sent(error: impl StdError + Send + Sync + 'static) -> Self {
        Self { meaning: Meaning::NotSent, ..Self::unreadable(error) }
    }
}

impl<E> From<SdkError<E>> for Failure
where
    E: ProvideErrorMetadata + StdError + Send + Sync + 'static,
{
    fn from(error: SdkError<E>) -> Self {
        let status = error.raw_response().map(|response| response.status().as_u16());
        let code = error.code().map(str::to_owned);
        let transient = error.raw_response().and_then(|response| {
            let header = |name: &str| response.headers().get(name);
            Transient::from_response(response.status().as_u16(), code.as_deref(), header)
        });
        Self {
            retry_after: transient.and_then(|transient| transient.retry_after),
            meaning: meaning_of(&error, status, code.as_deref()),
            status,
            code,
            message: error.message().map(str::to_owned),
            request_id: error.meta().request_id().map(str::to_owned),
            source: error.into_source().unwrap_or_else(Into::into),
        }
    }
}

fn meaning_of<E>(error: &SdkError<E>, status: Option<u16>, code: Option<&str>) -> Meaning {
    match error {
        SdkError::ConstructionFailure(_) => return Meaning::NotSent,
        SdkError::DispatchFailure(failure) if failure.is_user() => return Meaning::NotSent,
        SdkError::TimeoutError(_) | SdkError::DispatchFailure(_) => return Meaning::Unanswered,
        _ => {}
    }
    match (status, code) {
        // A missing bucket must not be mistaken for a missing key.
        (_, Some("NoSuchBucket")) => Meaning::Refused,
        (_, Some("SlowDown" | "ThrottlingException" | "Throttling" | "RequestLimitExceeded"))
        | (Some(429), _) => Meaning::Throttled,
        (_, Some("RequestTimeout" | "InternalError")) => Meaning::Unanswered,
        (Some(412), _) => Meaning::Precondition,
        (Some(404), None | Some("NoSuchKey" | "NotFound" | "NoSuchVersion")) => Meaning::NoSuchKey,
        (Some(409), Some("ConditionalRequestConflict" | "OperationAborted")) => {
            Meaning::ConcurrentRequest
        }
        (Some(503), _) => Meaning::Throttled,
        (Some(status), _) if status >= 500 => Meaning::Unanswered,
        // A response that the client could not read.
        (Some(200..=299) | None, _) => Meaning::Unanswered,
        _ => Meaning::Refused,
    }
}

pub(super) fn unquoted(etag: &str) -> &str {
    etag.trim_start_matches("W/").trim_matches('"')
}
