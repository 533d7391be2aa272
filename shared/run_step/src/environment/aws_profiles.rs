//! The named AWS profiles of an estate in one step.
//!
//! Its programs get an environment like that of a laptop: a configuration file, and neither keys
//! nor a region in variables, which the SDKs would prefer to a profile's. Whatever names no profile
//! gets the step's default identity from the credential endpoint, which comes last in their search.

use async_trait::async_trait;
use aws_config::{Region, SdkConfig};
use backends::StoreEnvironment;
use backends::aws::profile_files::{AssumedProfile, ProfileFiles};
use backends::directories::Directories;
use project_settings::secrets::Secret;
use records::kubernetes::{ClusterAccess, ManagedCluster};
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

pub(super) struct AwsProfiles {
    by_name: BTreeMap<String, AssumedProfile>,
    files: ProfileFiles,
}

impl AwsProfiles {
    /// Writes the files of the profiles below `scratch`. Whatever names no profile gets
    /// `default_region`.
    pub(super) fn write(
        by_name: BTreeMap<String, AssumedProfile>,
        default_region: Option<&str>,
        scratch: &Path,
    ) -> io::Result<AwsProfiles> {
        let files = ProfileFiles::write(&by_name, default_region, scratch)?;
        Ok(AwsProfiles { by_name, files })
    }

    /// The variables that lead programs to these profiles, and to no others.
    pub(super) fn variables(&self) -> [(&'static str, String); 3] {
        [
            ("AWS_CONFIG_FILE", self.files.config().display().to_string()),
            ("AWS_SHARED_CREDENTIALS_FILE", "/dev/null".to_owned()),
            // Without it, the older SDKs for Go and JavaScript ignore the configuration file.
            ("AWS_SDK_LOAD_CONFIG", "1".to_owned()),
        ]
    }

    pub(super) fn has_region(&self, name: &str) -> bool {
        self.by_name.get(name).is_some_and(|profile| profile.region.is_some())
    }

    pub(super) fn secrets(&self) -> impl Iterator<Item = Secret> {
        self.by_name.values().flat_map(|profile| profile.role.secrets())
    }

    /// Lets backends use the profiles. `selected` is the one for settings that name none, and
    /// `fallback` serves every name that is not among the profiles.
    pub(super) fn stores(
        &self,
        selected: &str,
        fallback: Arc<dyn StoreEnvironment>,
    ) -> Arc<dyn StoreEnvironment> {
        let by_name = self.by_name.clone();
        Arc::new(ProfileStores { by_name, selected: selected.to_owned(), fallback })
    }
}

struct ProfileStores {
    by_name: BTreeMap<String, AssumedProfile>,
    selected: String,
    fallback: Arc<dyn StoreEnvironment>,
}

#[async_trait]
impl StoreEnvironment for ProfileStores {
    async fn aws(&self, name: Option<&str>) -> SdkConfig {
        let Some(profile) = self.by_name.get(name.unwrap_or(&self.selected)) else {
            return self.fallback.aws(name).await;
        };
        let sdk = profile.role.aws(None).await;
        match profile.region.clone() {
            Some(region) => sdk.into_builder().region(Region::new(region)).build(),
            None => sdk,
        }
    }

    fn cluster(&self, context: Option<&str>) -> ClusterAccess {
        self.fallback.cluster(context)
    }

    fn signs_in_to_eks(&self) -> bool {
        self.fallback.signs_in_to_eks()
    }

    fn variable(&self, name: &str) -> Option<String> {
        self.fallback.variable(name)
    }

    fn directories(&self) -> &dyn Directories {
        self.fallback.directories()
    }

    fn provider_token(&self, cluster: &ManagedCluster) -> Option<String> {
        self.fallback.provider_token(cluster)
    }
}
