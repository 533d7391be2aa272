use retries::{ADVICE, Transient, causes};
use std::error::Error;
use std::io;

/// No acceptable response arrived.
#[derive(Debug, thiserror::Error)]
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
    #[error("{0} did not respond within {1} seconds{ADVICE}")]
    TimedOut(String, u64),
    /// The connection failed.
    #[error("cannot connect to {0}: {cause}{advice}", cause = causes(&**.1), advice = advice(&**.1))]
    Unreachable(String, #[source] Box<dyn Error + Send + Sync>),
    /// The response was interrupted.
    #[error("the response from {0} was interrupted: {cause}{ADVICE}", cause = causes(&**.1))]
    BrokenOff(String, #[source] Box<dyn Error + Send + Sync>),
    /// The root certificates could not be loaded.
    #[error(
        "cannot load the system's root certificates, which are needed to verify servers: {0}. \
         Install the ca-certificates package, or set SSL_CERT_FILE to a certificate bundle"
    )]
    NoRoots(String),
    /// The response could not be saved.
    #[error("cannot save the response: {0}")]
    Write(#[source] io::Error),
}

impl HttpsError {
    /// Whether the same request may succeed in a moment.
    pub fn is_retryable(&self) -> bool {
        matches!(
            self,
            HttpsError::TimedOut(..) | HttpsError::Unreachable(..) | HttpsError::BrokenOff(..)
        )
    }

    /// The failure, if the request is worth repeating at once.
    pub fn transient(&self) -> Option<Transient> {
        let is_lasting =
            matches!(self, HttpsError::Unreachable(_, cause) if is_untrusted(&**cause));
        (self.is_retryable() && !is_lasting).then_some(Transient::NO_RESPONSE)
    }
}

fn advice(cause: &(dyn Error + 'static)) -> &'static str {
    if is_untrusted(cause) {
        " (if a private authority signs its certificate, set SSL_CERT_FILE to a bundle that includes it)"
    } else {
        ADVICE
    }
}

/// Whether the server's certificate was rejected.
fn is_untrusted(error: &(dyn Error + 'static)) -> bool {
    if let Some(error) = error.downcast_ref::<rustls::Error>() {
        return matches!(error, rustls::Error::InvalidCertificate(_));
    }
    // The source of an I/O error skips the error that it wraps.
    match error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
        Some(wrapped) => is_untrusted(wrapped),
        None => error.source().is_some_and(is_untrusted),
    }
}
