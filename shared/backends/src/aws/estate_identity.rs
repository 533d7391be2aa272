//! The AWS identity that an estate's variables select in a run. The SDK cannot find it, because it
//! reads only the process's variables.

use crate::StoreEnvironment;
use aws_config::SdkConfig;
use aws_config::identity::IdentityCache;
use aws_credential_types::credential_fn::provide_credentials_fn;
use aws_credential_types::provider::SharedCredentialsProvider;
use aws_credential_types::provider::error::CredentialsError;

const PROFILES: [&str; 2] = ["AWS_PROFILE", "AWS_DEFAULT_PROFILE"];
const TOKEN_FILE: &str = "AWS_WEB_IDENTITY_TOKEN_FILE";
/// Variables that change the meaning of any profile.
const OF_PROFILES: [&str; 3] =
    ["AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE", "AWS_ENDPOINT_URL_SSO"];
/// Variables that select credentials, unless the settings name a profile.
const OTHER_SOURCES: [&str; 4] = [
    TOKEN_FILE,
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_EC2_METADATA_SERVICE_ENDPOINT",
];

/// How an estate's identity differs from the process's. By default, it does not.
///
/// Only a profile is followed. The other variables name files, programs and servers, and a commit's
/// Terragrunt unit may set them.
#[derive(Default)]
pub struct EstateIdentity {
    profile: Option<String>,
    /// The first of [`OF_PROFILES`] that differs.
    of_profiles: Option<&'static str>,
    /// The first variable of another source of credentials that differs.
    other_source: Option<&'static str>,
}

impl EstateIdentity {
    /// Compares the variables of an estate's providers with those of the process.
    pub fn new<'a>(
        estate: impl Fn(&str) -> Option<&'a str>,
        process: impl Fn(&str) -> Option<&'a str>,
    ) -> EstateIdentity {
        let set = |name: &str| estate(name).filter(|value| !value.is_empty());
        let differs = |name: &str| set(name).is_some_and(|value| process(name) != Some(value));
        // As in Terraform, keys come first, then a web identity, and then the profile.
        if set("AWS_ACCESS_KEY_ID").or(set("AWS_ACCESS_KEY")).is_some() {
            return EstateIdentity::default();
        }
        let has_web_identity = set(TOKEN_FILE).is_some();
        let profile = PROFILES
            .into_iter()
            .find(|name| set(name).is_some())
            .filter(|name| differs(name) && !has_web_identity)
            .and_then(set);
        let mut others =
            OTHER_SOURCES.into_iter().chain(has_web_identity.then_some("AWS_ROLE_ARN"));
        EstateIdentity {
            profile: profile.map(str::to_owned),
            of_profiles: OF_PROFILES.into_iter().find(|name| differs(name)),
            other_source: others.find(|name| differs(name)),
        }
    }

    /// Like [`StoreEnvironment::aws`]. If a variable cannot be followed, the credentials fail with
    /// its name, so that settings with keys of their own still work.
    pub async fn aws(&self, process: &dyn StoreEnvironment, profile: Option<&str>) -> SdkConfig {
        let sdk = process.aws(profile.or(self.profile.as_deref())).await;
        let other_source = if profile.is_none() { self.other_source } else { None };
        let refused = self.of_profiles.or(other_source);
        let Some(name) = refused else { return sdk };
        let refusal = provide_credentials_fn(move || async move {
            Err(CredentialsError::invalid_configuration(format!(
                "{name} is set in the estate's environment, but backends do not support it in a \
                 run. Set plan.role and apply.role in deployment.toml instead, or give plumb serve \
                 itself the same value"
            )))
        });
        let sdk = sdk.into_builder().credentials_provider(SharedCredentialsProvider::new(refusal));
        sdk.identity_cache(IdentityCache::no_cache()).build()
    }
}
