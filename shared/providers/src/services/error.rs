use super::{HelperError, HostName};
use crate::https::HttpsError;
use http::StatusCode;
use retries::advice;

/// A request was not sent or got no response.
#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    /// No acceptable response arrived.
    #[error(transparent)]
    Https(#[from] HttpsError),
    /// The credentials helper failed.
    #[error("failed to retrieve credentials for {host}: {source}")]
    Credentials { host: HostName, source: HelperError },
    /// The token is not a valid HTTP header value.
    #[error(
        "the token for {host} contains characters that are not allowed in an HTTP header, such as \
         a newline; remove them"
    )]
    Unsendable { host: HostName },
}

impl RequestError {
    /// Whether the same request may succeed in a moment.
    pub fn is_retryable(&self) -> bool {
        matches!(self, RequestError::Https(error) if error.is_retryable())
    }
}

/// A host requires credentials, or rejected the given ones.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", unauthorized(.host, *.given, .helper.as_deref()))]
pub struct Unauthorized {
    pub host: HostName,
    /// Whether a token was sent.
    pub given: bool,
    /// Why the credentials helper supplied no token, if one is configured.
    pub helper: Option<String>,
}

fn unauthorized(host: &HostName, token_sent: bool, helper: Option<&str>) -> String {
    let variable = host.as_str().replace('-', "__").replace('.', "_");
    let problem = if token_sent {
        format!("host {host} rejected the given authentication credentials")
    } else {
        format!("host {host} requires authentication credentials")
    };
    let helper = helper.map(|helper| format!(" ({helper})")).unwrap_or_default();
    // A port cannot be part of a variable's name.
    let variable = if variable.contains(':') {
        String::new()
    } else {
        format!("the environment variable TF_TOKEN_{variable} or ")
    };
    format!(
        "{problem}{helper}: set a token in {variable}a credentials block of the CLI configuration"
    )
}

/// The URL of a host's service could not be discovered.
#[derive(Debug, thiserror::Error)]
pub enum DiscoveryError {
    /// The host did not respond.
    #[error("could not connect to {host}: failed to request discovery document: {source}")]
    Unreachable { host: HostName, source: RequestError },
    /// The host returned an error status.
    #[error("could not connect to {host}: failed to request discovery document: {status}{}", advice(.status.as_u16()))]
    Refused { host: HostName, status: StatusCode },
    /// The host's discovery document is invalid.
    #[error("could not connect to {host}: its discovery document cannot be used: {detail}")]
    Unusable { host: HostName, detail: String },
    /// The host offers no such service.
    #[error("host {host} does not offer the service {service}")]
    NotOffered { host: HostName, service: &'static str },
    /// The host offers the service in another version of its protocol.
    #[error("host {host} offers {offered}, but only {service} is supported")]
    OtherVersion {
        host: HostName,
        service: &'static str,
        /// What the host offers.
        offered: String,
    },
}
