//! The environment variables that Terraform's `s3` backend reads. Each is in one of these groups:
//!
//! - It supplies a setting: [`VARIABLES`] and [`KEYS`].
//! - It is refused: [`UNSUPPORTED`].
//! - `aws::transport` reads it: `AWS_CA_BUNDLE` and the proxy variables.
//! - It selects the process's credentials, in `aws::configuration`: `AWS_PROFILE`,
//!   `AWS_DEFAULT_PROFILE`, `AWS_CONFIG_FILE`, `AWS_SHARED_CREDENTIALS_FILE`,
//!   `AWS_ENDPOINT_URL_SSO`, and those of web identities, containers and instance metadata. If an
//!   estate has other values in a run, `aws::estate_identity` reads or refuses them.
//! - It concerns requests that Plumbline does not send, or retries, which have one policy:
//!   `AWS_ENDPOINT_URL_IAM`, `AWS_IAM_ENDPOINT`, `AWS_RETRY_MODE` and `AWS_MAX_ATTEMPTS`.

use crate::StoreEnvironment;
use crate::terraform::{BackendError, BackendSettings};

const ANY_ENDPOINT: &str = "AWS_ENDPOINT_URL";

/// Settings, each with the variables that supply it if it is not configured.
const VARIABLES: [(&str, &[&str]); 6] = [
    ("region", &["AWS_REGION", "AWS_DEFAULT_REGION"]),
    ("endpoint", &["AWS_ENDPOINT_URL_S3", "AWS_S3_ENDPOINT", ANY_ENDPOINT]),
    ("sts_endpoint", &["AWS_ENDPOINT_URL_STS", "AWS_STS_ENDPOINT", ANY_ENDPOINT]),
    ("dynamodb_endpoint", &["AWS_ENDPOINT_URL_DYNAMODB", "AWS_DYNAMODB_ENDPOINT", ANY_ENDPOINT]),
    ("use_fips_endpoint", &["AWS_USE_FIPS_ENDPOINT"]),
    ("use_dualstack_endpoint", &["AWS_USE_DUALSTACK_ENDPOINT"]),
];

/// Like [`VARIABLES`], but used only together, and only if the settings name neither keys nor a
/// profile.
const KEYS: [(&str, &[&str]); 3] = [
    ("access_key", &["AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY"]),
    ("secret_key", &["AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY"]),
    ("token", &["AWS_SESSION_TOKEN"]),
];

/// When an unsupported variable would change what Terraform does.
enum Effect {
    /// If the setting `encrypt` is true.
    OnEncryption,
    /// If there are no keys, unless this variable, which the SDK reads instead, has the same value.
    OnCredentials(&'static str),
}

const UNSUPPORTED: [(&str, Effect, &str); 3] = [
    (
        "AWS_SSE_CUSTOMER_KEY",
        Effect::OnEncryption,
        "is set in the environment, but customer-provided encryption keys are not supported. Unset it if this state does not use one, or download the state with \"terraform state pull\"",
    ),
    (
        "AWS_SHARED_CONFIG_FILE",
        Effect::OnCredentials("AWS_CONFIG_FILE"),
        "is set in the environment, but is not supported. Set AWS_CONFIG_FILE to the same value",
    ),
    (
        "AWS_METADATA_URL",
        Effect::OnCredentials("AWS_EC2_METADATA_SERVICE_ENDPOINT"),
        "is set in the environment, but is not supported. Unset it, and set AWS_EC2_METADATA_SERVICE_ENDPOINT instead",
    ),
];

/// Completes the settings from the environment.
///
/// # Errors
/// If a variable is set that Terraform would use, and Plumbline cannot.
pub(super) fn complete(
    settings: &BackendSettings,
    environment: &dyn StoreEnvironment,
) -> Result<BackendSettings, BackendError> {
    let ignores_endpoint = non_empty_variable(environment, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS")
        .is_some_and(|value| value.eq_ignore_ascii_case("true"));
    let variable = |name: &str| {
        if ignores_endpoint && name == ANY_ENDPOINT {
            None
        } else {
            non_empty_variable(environment, name)
        }
    };
    let mut complete = settings.completed(&VARIABLES, variable);

    let with_keys = complete.completed(&KEYS, variable);
    if !["profile", "access_key", "secret_key"].iter().any(|name| has(settings, name))
        && has(&with_keys, "access_key")
        && has(&with_keys, "secret_key")
    {
        complete = with_keys;
    }

    for (name, effect, problem) in UNSUPPORTED {
        let Some(value) = variable(name) else { continue };
        let has_effect = match effect {
            Effect::OnEncryption => complete.switch("encrypt")?,
            Effect::OnCredentials(other) => {
                !has(&complete, "access_key") && variable(other) != Some(value)
            }
        };
        if has_effect {
            return Err(settings.wrong(name, problem));
        }
    }
    Ok(complete)
}

fn non_empty_variable(environment: &dyn StoreEnvironment, name: &str) -> Option<String> {
    environment.variable(name).filter(|value| !value.is_empty())
}

fn has(settings: &BackendSettings, name: &str) -> bool {
    settings.string(name).is_some()
}

/// The URL of a service, from `endpoints` or else from the older setting. That may lack its scheme.
pub(super) fn endpoint(
    settings: &BackendSettings,
    service: &str,
    older: &str,
) -> Result<Option<String>, BackendError> {
    Ok(settings.endpoint(service, older)?.map(|endpoint| {
        if endpoint.contains("://") { endpoint.to_owned() } else { format!("https://{endpoint}") }
    }))
}
