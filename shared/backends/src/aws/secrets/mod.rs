//! Reads secrets from Secrets Manager and Parameter Store.

mod manager;
mod parameters;

pub use manager::SecretsManager;
pub use parameters::read_parameter;

use crate::aws::request::is_retryable;
use project_settings::secrets::SecretError;
use project_settings::secrets::SecretErrorKind::{Denied, Permanent, Transient};

const MISSING: &str =
    "it does not exist in this account and region; create it, or correct deployment.toml";
const DENIED: &str = "the function's role is not allowed to read it; add its ARN to the matching stack parameter: WebhookSecretArns, TokenSecretArns, EstateSecretArns or ApplySecretArns (for a protected estate, ProtectedEstateSecretArns or ProtectedApplySecretArns)";

/// The region in an ARN. `None` for a plain name.
fn region_of(name: &str) -> Option<&str> {
    name.strip_prefix("arn:")?.split(':').nth(2).filter(|region| !region.is_empty())
}

/// Converts an AWS error status and code into an error with a remedy.
fn refusal(name: &str, status: u16, code: &str) -> SecretError {
    let (problem, kind) = match code {
        "ResourceNotFoundException" | "ParameterNotFound" => (MISSING.to_owned(), Permanent),
        "AccessDeniedException" | "AccessDenied" => (DENIED.to_owned(), Denied),
        code => {
            let kind = if is_retryable(status, code) { Transient } else { Permanent };
            (format!("the service returned {status} {code}"), kind)
        }
    };
    SecretError { name: name.to_owned(), problem, kind }
}
