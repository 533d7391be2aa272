//! Applies the retry policy to the requests of an SDK client whose own retries are disabled, and
//! describes their failures.

use super::transport::Server;
use aws_sdk_sts::error::{ProvideErrorMetadata, SdkError};
use aws_sdk_sts::operation::RequestId;
use retries::{ADVICE, AwsFailure, Retries, Transient, causes};
use std::error::Error;
use std::fmt;

/// A failed request. The message names its cause and server, but not the request, which contains
/// its signature.
#[derive(Debug)]
pub struct SdkFailure {
    /// The status of the response, if one arrived.
    pub status: Option<u16>,
    /// The service's error code, such as `NoSuchKey`.
    pub code: Option<String>,
    pub transient: Option<Transient>,
    message: String,
}

impl SdkFailure {
    /// The body of a response could not be read to its end.
    pub fn interrupted(error: &(dyn Error + 'static)) -> SdkFailure {
        let message = format!("the response was interrupted: {}", causes(error));
        SdkFailure { status: None, code: None, transient: Some(Transient::NO_RESPONSE), message }
    }

    pub fn has_code(&self, code: &str) -> bool {
        self.code.as_deref() == Some(code)
    }
}

impl fmt::Display for SdkFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.message, if self.transient.is_some() { ADVICE } else { "" })
    }
}

impl<E: ProvideErrorMetadata + Error + 'static> From<SdkError<E>> for SdkFailure {
    fn from(error: SdkError<E>) -> SdkFailure {
        let response = error.raw_response().filter(|response| !response.status().is_success());
        let Some(response) = response else { return without_response(&error) };
        let status = response.status().as_u16();
        let code = error.code();
        let server = response.extension::<Server>().map_or("the server", |server| &*server.0);
        let message = match (code, error.message()) {
            (Some(code), Some(text)) => format!("{code}: {text} (status {status} from {server})"),
            (Some(code), None) => format!("{code} (status {status} from {server})"),
            (None, _) => format!("{server} returned {status}"),
        };
        let transient = Transient::from_response(status, code, |name| response.headers().get(name));
        SdkFailure { status: Some(status), code: code.map(str::to_owned), transient, message }
    }
}

fn without_response<E: Error + 'static>(error: &SdkError<E>) -> SdkFailure {
    let (is_transient, cause) = match error {
        SdkError::ConstructionFailure(_) => (false, None),
        // Missing credentials and an invalid endpoint are dispatch failures too.
        SdkError::DispatchFailure(failure) => (
            failure.is_io() || failure.is_timeout() || failure.as_other().is_some(),
            failure.as_connector_error().and_then(Error::source),
        ),
        _ => (true, None),
    };
    let transient = is_transient.then_some(Transient::NO_RESPONSE);
    SdkFailure { status: None, code: None, transient, message: causes(cause.unwrap_or(error)) }
}

/// Logs the failed request of any SDK client.
pub fn log_failure<E: ProvideErrorMetadata>(action: &str, resource: &str, error: &SdkError<E>) {
    let resource = Some(resource);
    AwsFailure { action, resource, code: error.code(), request_id: error.request_id() }.log();
}

/// Makes attempts until one succeeds or `retries` gives up.
pub async fn send<T, F>(mut retries: Retries, attempt: impl Fn() -> F) -> Result<T, SdkFailure>
where
    F: Future<Output = Result<T, SdkFailure>>,
{
    loop {
        let failure = match attempt().await {
            Ok(output) => return Ok(output),
            Err(failure) => failure,
        };
        if !retries.again(failure.transient, &failure.message).await {
            return Err(failure);
        }
    }
}
