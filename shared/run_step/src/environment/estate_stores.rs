//! Lets an estate's `s3` backends read the variables that its providers get.

use async_trait::async_trait;
use aws_config::SdkConfig;
use backends::StoreEnvironment;
use backends::aws::estate_identity::EstateIdentity;
use backends::directories::Directories;
use providers::https::Proxies;
use records::kubernetes::{ClusterAccess, ManagedCluster};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::sync::Arc;

/// A [`StoreEnvironment`] whose AWS and proxy variables are an estate's. Its other variables are
/// left out, because they hold credentials that a commit's `terraform_remote_state` may not use
/// with every host.
pub(super) struct EstateStores {
    inner: Arc<dyn StoreEnvironment>,
    variables: BTreeMap<String, String>,
    identity: EstateIdentity,
}

impl EstateStores {
    pub(super) fn new(
        inner: Arc<dyn StoreEnvironment>,
        mut variables: BTreeMap<String, String>,
    ) -> EstateStores {
        variables.retain(|name, _| is_of_estate(name));
        EstateStores { inner, variables, identity: EstateIdentity::default() }
    }

    /// Also lets the variables select the identity, if they differ from those of the process.
    pub(super) fn with_identity(self, process: &[(OsString, OsString)]) -> EstateStores {
        let identity = EstateIdentity::new(
            |name| self.variables.get(name).map(String::as_str),
            |name| {
                process.iter().find(|(key, _)| key == name).and_then(|(_, value)| value.to_str())
            },
        );
        EstateStores { identity, ..self }
    }
}

fn is_of_estate(name: &str) -> bool {
    name.starts_with("AWS_") || Proxies::VARIABLES.contains(&name)
}

#[async_trait]
impl StoreEnvironment for EstateStores {
    async fn aws(&self, profile: Option<&str>) -> SdkConfig {
        self.identity.aws(&*self.inner, profile).await
    }

    fn cluster(&self, context: Option<&str>) -> ClusterAccess {
        self.inner.cluster(context)
    }

    fn signs_in_to_eks(&self) -> bool {
        self.inner.signs_in_to_eks()
    }

    fn variable(&self, name: &str) -> Option<String> {
        if is_of_estate(name) {
            self.variables.get(name).cloned()
        } else {
            self.inner.variable(name)
        }
    }

    fn directories(&self) -> &dyn Directories {
        self.inner.directories()
    }

    fn provider_token(&self, cluster: &ManagedCluster) -> Option<String> {
        self.inner.provider_token(cluster)
    }
}
