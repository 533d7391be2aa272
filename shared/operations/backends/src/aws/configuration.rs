//! Loads the AWS configuration of the process.

use super::transport::Transport;
use aws_config::default_provider::region::DefaultRegionChain;
use aws_config::profile::ProfileFileCredentialsProvider;
use aws_config::provider_config::ProviderConfig;
use aws_config::{BehaviorVersion, Region, SdkConfig};

/// Finds the region and credentials as the AWS CLI does. `variable` reads the process's
/// environment, most of which the SDK reads itself.
///
/// As in Terraform, a named `profile` takes precedence over keys in the environment, which may
/// belong to another account.
pub async fn load(
    variable: &(dyn Fn(&str) -> Option<String> + Sync),
    profile: Option<&str>,
    region: Option<&str>,
) -> SdkConfig {
    let transport = Transport::new(variable);
    let mut loader = aws_config::defaults(BehaviorVersion::latest()).http_client(transport.clone());
    let mut region = region.map(|region| Region::new(region.to_owned()));
    let set = |name: &str| variable(name).filter(|value| !value.is_empty());
    if let Some(profile) = profile {
        if region.is_none() {
            region = DefaultRegionChain::builder().profile_name(profile).build().region().await;
        }
        let providers =
            ProviderConfig::default().with_http_client(transport).with_region(region.clone());
        let credentials =
            ProfileFileCredentialsProvider::builder().configure(&providers).profile_name(profile);
        loader = loader.profile_name(profile).credentials_provider(credentials.build());
    } else if let (None, Some(profile)) = (set("AWS_PROFILE"), set("AWS_DEFAULT_PROFILE")) {
        // Terraform reads this older name, but the SDK does not.
        loader = loader.profile_name(profile);
    }
    if profile.is_some() || region.is_some() {
        loader = loader.region(region);
    }
    loader.load().await
}
