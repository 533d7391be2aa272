//! The data sources that report who reads them, and the settings that select that caller.

use super::CALLER_IDENTITY;
use run_model::deployment::{ACCESS_KEY, DeployedEstate};

pub(super) const AWS: CallerSource = CallerSource {
    ty: CALLER_IDENTITY,
    attributes: &["arn", "user_id", "issuer_arn", "issuer_id", "issuer_name"],
    variables: &[ACCESS_KEY, "AWS_ROLE_ARN", "AWS_PROFILE"],
    arguments: &["access_key", "profile", "assume_role", "assume_role_with_web_identity"],
};
const AZURE: CallerSource = CallerSource {
    ty: "azurerm_client_config",
    attributes: &["client_id", "object_id"],
    variables: &["ARM_CLIENT_ID", "ARM_CLIENT_ID_FILE_PATH"],
    arguments: &["client_id", "client_id_file_path"],
};
const GOOGLE: CallerSource = CallerSource {
    ty: "google_client_openid_userinfo",
    attributes: &["email"],
    variables: &[
        "GOOGLE_IMPERSONATE_SERVICE_ACCOUNT",
        "GOOGLE_OAUTH_ACCESS_TOKEN",
        "GOOGLE_CREDENTIALS",
        "GOOGLE_CLOUD_KEYFILE_JSON",
        "GCLOUD_KEYFILE_JSON",
        "GOOGLE_APPLICATION_CREDENTIALS",
    ],
    arguments: &["impersonate_service_account", "access_token", "credentials"],
};
pub(super) const CALLER_SOURCES: [CallerSource; 4] =
    [AWS, AZURE, CallerSource { ty: "azuread_client_config", ..AZURE }, GOOGLE];

/// A data source that reports who reads it.
pub(super) struct CallerSource {
    pub(super) ty: &'static str,
    /// The attributes that differ between two callers in one account. For AWS, also those of the
    /// caller's session context.
    pub(super) attributes: &'static [&'static str],
    /// The environment variables that select the caller, in order of precedence.
    variables: &'static [&'static str],
    /// The provider arguments that select the caller instead of the variables.
    pub(super) arguments: &'static [&'static str],
}

impl CallerSource {
    /// The environment variable that selects the caller, if the estate gives it another value in
    /// the apply.
    pub(super) fn differing_variable(&self, estate: &DeployedEstate) -> Option<&'static str> {
        let values = self.variables.iter().map(|name| {
            let value = |step_value| Option::or(step_value, estate.environment.get(*name));
            let planning = value(estate.plan.environment.get(*name));
            (*name, planning, value(estate.apply.environment.get(*name)))
        });
        let mut set = values.filter(|(_, planning, applying)| planning.or(*applying).is_some());
        let (name, planning, applying) = set.next()?;
        (planning != applying).then_some(name)
    }
}
