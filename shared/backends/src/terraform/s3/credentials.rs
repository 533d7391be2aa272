//! Credentials for the `s3` backend: the process's own, a profile or explicit keys, optionally used
//! to assume a role.

use super::variables;
use crate::aws::assumed_role::with_credentials;
use crate::aws::retrying::{self, SdkFailure};
use crate::terraform::{BackendError, BackendSettings};
use aws_config::identity::IdentityCache;
use aws_config::retry::RetryConfig;
use aws_config::{Region, SdkConfig};
use aws_credential_types::Credentials;
use aws_credential_types::provider::error::CredentialsError;
use aws_credential_types::provider::{ProvideCredentials, SharedCredentialsProvider, future};
use aws_sdk_sts::Client;
use aws_sdk_sts::types::{PolicyDescriptorType, Tag};
use retries::Retries;
use std::fmt;
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

/// The settings of the backend that are read here.
pub(super) const USED: [&str; 7] =
    ["profile", "access_key", "secret_key", "token", "assume_role", "sts_endpoint", "sts_region"];
const USED_OF_ROLE: [&str; 7] =
    ["role_arn", "session_name", "external_id", "source_identity", "policy", "policy_arns", "tags"];
/// Settings of `assume_role` that are ignored, because sessions are renewed as needed and never
/// assume another role.
const IGNORED_OF_ROLE: [&str; 2] = ["duration", "transitive_tag_keys"];
/// The length of a session in seconds: the longest that every role allows.
const SESSION: i32 = 60 * 60;

/// The top-level settings with which Terraform 1.5 and OpenTofu assume a role, and their names in
/// `assume_role`.
const TOP_LEVEL_ROLE: [(&str, &str); 8] = [
    ("role_arn", "role_arn"),
    ("session_name", "session_name"),
    ("external_id", "external_id"),
    ("assume_role_policy", "policy"),
    ("assume_role_policy_arns", "policy_arns"),
    ("assume_role_tags", "tags"),
    ("assume_role_duration_seconds", "duration"),
    ("assume_role_transitive_tag_keys", "transitive_tag_keys"),
];

/// The settings that name files of profiles, and the default of each in the home directory.
const PROFILE_FILES: [(&str, &str); 3] = [
    ("shared_config_files", ".aws/config"),
    ("shared_credentials_file", ".aws/credentials"),
    ("shared_credentials_files", ".aws/credentials"),
];

/// Removes the settings that only name AWS's default files.
pub(super) fn without_default_files(mut settings: BackendSettings) -> BackendSettings {
    for (name, default) in PROFILE_FILES {
        let is_default = |path: &serde_json::Value| {
            let parts = path.as_str().and_then(|path| path.split_once('/'));
            parts.is_some_and(|(home, rest)| ["~", "$HOME"].contains(&home) && rest == default)
        };
        let names_default = match settings.settings.get(name) {
            Some(serde_json::Value::Array(paths)) => paths.iter().all(is_default),
            other => other.is_some_and(is_default),
        };
        if names_default {
            settings.settings.remove(name);
        }
    }
    settings
}

/// Moves the top-level settings of a role into `assume_role`, unless that is set.
pub(super) fn with_nested_role(settings: &BackendSettings) -> BackendSettings {
    let mut nested = settings.clone();
    let role: serde_json::Map<_, _> = TOP_LEVEL_ROLE
        .into_iter()
        .filter_map(|(outer, inner)| Some((inner.to_owned(), nested.settings.remove(outer)?)))
        .collect();
    if settings.string("role_arn").is_some() {
        nested.settings.entry("assume_role").or_insert(role.into());
    }
    nested
}

/// The AWS configuration with the backend's credentials.
pub(super) async fn resolve(
    settings: &BackendSettings,
    mut sdk: SdkConfig,
) -> Result<SdkConfig, BackendError> {
    if settings.text("access_key")?.or(settings.text("secret_key")?).is_some() {
        let key = settings.required("access_key")?;
        let secret = settings.required("secret_key")?;
        let token = settings.text("token")?.map(str::to_owned);
        sdk = with_credentials(sdk, Credentials::new(key, secret, token, None, "backend"));
    }
    let Some(role) = settings.object("assume_role")? else { return Ok(sdk) };
    let sts = sts_client(settings, &sdk)?;
    let first = Mutex::new(Some(assume(&sts, &role).await?));
    let sessions = SharedCredentialsProvider::new(RoleSessions { sts, role, first });
    // The cache requests a new session when the current one is about to expire.
    let sdk = sdk.into_builder().credentials_provider(sessions);
    Ok(sdk.identity_cache(IdentityCache::lazy().build()).build())
}

/// Enforces `allowed_account_ids` and `forbidden_account_ids`. Sends no request if neither is set.
pub(super) async fn check_account(
    settings: &BackendSettings,
    sdk: &SdkConfig,
) -> Result<(), BackendError> {
    let allowed = settings.list("allowed_account_ids")?;
    let forbidden = settings.list("forbidden_account_ids")?;
    if allowed.is_empty() && forbidden.is_empty() {
        return Ok(());
    }
    let sts = sts_client(settings, sdk)?;
    let identity = retrying::send(Retries::for_idempotent_request(), || async {
        Ok(sts.get_caller_identity().send().await?)
    });
    let identity = identity.await.map_err(|cause| {
        BackendError::Account(format!(
            "the backend restricts the AWS account, but sts:GetCallerIdentity failed: {cause}"
        ))
        .transient_if(cause.transient.is_some())
    })?;
    let account = identity.account().unwrap_or_default();
    let problem = if forbidden.contains(&account) {
        "is in the backend's forbidden_account_ids"
    } else if !allowed.is_empty() && !allowed.contains(&account) {
        "is not in the backend's allowed_account_ids"
    } else {
        return Ok(());
    };
    Err(BackendError::Account(format!(
        "the AWS account {account} {problem}; use the credentials of another account"
    )))
}

fn sts_client(settings: &BackendSettings, sdk: &SdkConfig) -> Result<Client, BackendError> {
    let mut sts = aws_sdk_sts::config::Builder::from(sdk).retry_config(RetryConfig::disabled());
    if let Some(region) = settings.text("sts_region")?.or(settings.text("region")?) {
        sts = sts.region(Region::new(region.to_owned()));
    }
    if let Some(endpoint) = variables::endpoint(settings, "sts", "sts_endpoint")? {
        sts = sts.endpoint_url(endpoint).use_fips(false).use_dual_stack(false);
    }
    Ok(Client::from_conf(sts.build()))
}

/// Sessions of the backend's role. An apply that writes records next to the state may outlast one.
struct RoleSessions {
    sts: Client,
    role: BackendSettings,
    /// The session created to check that the role can be assumed. The first request reuses it.
    first: Mutex<Option<Credentials>>,
}

impl fmt::Debug for RoleSessions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RoleSessions").finish_non_exhaustive()
    }
}

impl ProvideCredentials for RoleSessions {
    fn provide_credentials<'a>(&'a self) -> future::ProvideCredentials<'a>
    where
        Self: 'a,
    {
        let first = self.first.lock().unwrap_or_else(PoisonError::into_inner).take();
        future::ProvideCredentials::new(async move {
            match first {
                Some(session) => Ok(session),
                None => assume(&self.sts, &self.role)
                    .await
                    .map_err(|error| CredentialsError::provider_error(error.to_string())),
            }
        })
    }
}

async fn assume(sts: &Client, role: &BackendSettings) -> Result<Credentials, BackendError> {
    role.check(&USED_OF_ROLE, &IGNORED_OF_ROLE)?;
    let arn = role.required("role_arn")?;
    let refused = |problem: String| BackendError::Role { role: arn.to_owned(), problem };
    let optional = |name| role.text(name).map(|text| text.map(str::to_owned));
    let mut request = sts
        .assume_role()
        .role_arn(arn)
        .role_session_name(role.text("session_name")?.unwrap_or("plumbline"))
        .duration_seconds(SESSION)
        .set_external_id(optional("external_id")?)
        .set_source_identity(optional("source_identity")?)
        .set_policy(optional("policy")?);
    for policy in role.list("policy_arns")? {
        request = request.policy_arns(PolicyDescriptorType::builder().arn(policy).build());
    }
    for (key, value) in role.texts("tags")? {
        let tag = Tag::builder().key(key).value(value).build();
        request = request.tags(tag.map_err(|error| refused(error.to_string()))?);
    }
    let answer = retrying::send(Retries::for_idempotent_request(), || async {
        Ok(request.clone().send().await?)
    });
    let answer = answer.await.map_err(|failure: SdkFailure| match &failure.code {
        Some(code) if failure.transient.is_none() => refused(format!(
            "STS returned {code}; check that the role's trust policy allows your identity"
        )),
        _ => refused(failure.to_string()).transient_if(failure.transient.is_some()),
    })?;
    let credentials =
        answer.credentials.ok_or_else(|| refused("STS returned no credentials".to_owned()))?;
    let key = credentials.access_key_id;
    let secret = credentials.secret_access_key;
    let token = credentials.session_token;
    let expires = SystemTime::try_from(credentials.expiration).ok();
    Ok(Credentials::new(key, secret, Some(token), expires, "AssumeRole"))
}
