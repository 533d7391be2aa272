use std::error::Error;
use std::fmt::Write;
use std::io;

/// No acceptable response arrived.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum HttpsError {
    /// The URL does not use HTTPS.
    #[error(
        "refusing to connect to {0} without HTTPS, because tokens and reports could be read in transit; use an https:// URL"
    )]
    Insecure(String),
    /// The proxy setting for this URL is invalid.
    #[error("{0}")]
    Proxy(String),
    /// There were too many redirects, or one to an invalid URL.
    #[error("{0} redirected too many times, or to an invalid URL")]
    Redirection(String),
    /// The response exceeds the size limit.
    #[error("the response from {0} exceeds the size limit of {1} bytes")]
    TooLarge(String, u64),
    /// The request timed out.
    #[error("{0} did not respond within {1} seconds")]
    TimedOut(String, u64),
    /// The connection failed.
    #[error("cannot connect to {0}: {cause}", cause = causes(&**.1))]
    Unreachable(String, #[source] Box<dyn Error + Send + Sync>),
    /// The response was interrupted.
    #[error("the response from {0} was interrupted: {cause}", cause = causes(&**.1))]
    BrokenOff(String, #[source] Box<dyn Error + Send + Sync>),
    /// The root certificates could not be loaded.
    #[error(
        "cannot load the system's root certificates, which are needed to verify servers: {0}. Install the \
         ca-certificates package, or set SSL_CERT_FILE to a certificate bundle"
    )]
    NoRoots(String),
    /// The response could not be saved.
    #[error("cannot save the response: {0}")]
    Write(#[source] io::Error),
}

impl HttpsError {
    /// Whether the same request may succeed in a moment.
    pub fn may_pass(&self) -> bool {
        matches!(
            self,
            HttpsError::TimedOut(..) | HttpsError::Unreachable(..) | HttpsError::BrokenOff(..)
        )
    }
}

/// Formats an error with its causes, because the client's outermost error says only that the
/// request failed.
fn causes(error: &(dyn Error + 'static)) -> String {
    let mut text = error.to_string();
    let mut next = error.source();
    while let Some(cause) = next {
        let words = cause.to_string();
        if !text.ends_with(&words) {
            let _ = write!(text, ": {words}");
        }
        next = cause.source();
    }
    text
}
