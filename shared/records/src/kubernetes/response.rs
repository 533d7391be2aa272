//! Awaits a response of the API server, and classifies its failure.

use kube::Error;
use kube::client::AuthError;
use kube::core::Status;
use std::error::Error as StdError;
use std::future::Future;
use std::time::Duration;
use thiserror::Error as ThisError;

pub(super) type Cause = Box<dyn StdError + Send + Sync>;

/// Why a request failed.
#[derive(Debug)]
pub(super) enum Failure {
    /// The API server returned an error status.
    Status(Box<Status>),
    /// The request was not sent, because no credentials could be obtained.
    Credentials(String),
    /// No usable response arrived, so the request may have taken effect.
    NoAnswer(Cause),
}

#[derive(Debug, ThisError)]
#[error("no response within {} seconds", .0.as_secs_f32())]
struct TimedOut(Duration);

/// Awaits one response with a timeout, and classifies any error.
pub(super) async fn answer<T>(
    time_out: Duration,
    request: impl Future<Output = Result<T, Error>>,
) -> Result<T, Failure> {
    match tokio::time::timeout(time_out, request).await {
        Err(_) => Err(Failure::NoAnswer(TimedOut(time_out).into())),
        Ok(Ok(answered)) => Ok(answered),
        Ok(Err(Error::Api(status))) => Err(Failure::Status(status)),
        Ok(Err(Error::Auth(error))) => Err(Failure::Credentials(without_output(&error))),
        Ok(Err(Error::Service(cause))) => match cause.downcast_ref::<AuthError>() {
            Some(error) => Err(Failure::Credentials(without_output(error))),
            None => Err(Failure::NoAnswer(cause)),
        },
        Ok(Err(error)) => Err(Failure::NoAnswer(error.into())),
    }
}

/// Describes an authentication error without the credential command's output or arguments, which
/// may contain credentials.
pub(super) fn without_output(error: &AuthError) -> String {
    match error {
        AuthError::AuthExecRun { out, .. } => {
            format!("the credential command failed with {}", out.status)
        }
        AuthError::AuthExecStart(cause) => {
            format!("the credential command could not be started: {cause}")
        }
        AuthError::AuthExecParse(_) => "the credential command's output is not JSON".to_owned(),
        other => other.to_string(),
    }
}
