//! Finds AWS credentials and Kubernetes access for stores in the process's environment.

use crate::environment::ProcessEnvironment;
use async_trait::async_trait;
use aws_config::SdkConfig;
use aws_config::identity::IdentityCache;
use backends::StoreEnvironment;
use records::kubernetes::{ClusterAccess, ManagedCluster};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;

/// The time allowed for getting credentials. A `credential_process` may wait for an MFA code.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(120);

/// Reads the same variables and files as the AWS CLI and kubectl.
pub(crate) struct ProcessStoreEnvironment(pub(crate) Arc<ProcessEnvironment>);

#[async_trait]
impl StoreEnvironment for ProcessStoreEnvironment {
    async fn aws(&self, profile: Option<&str>) -> SdkConfig {
        backends::aws::configuration::load(&|name: &str| self.variable(name), profile, None).await
    }

    /// Finds the kubeconfig file as kubectl does. If there is none, assumes that this runs in a
    /// Pod.
    fn cluster(&self, context: Option<&str>) -> ClusterAccess {
        let first_path = self
            .0
            .get("KUBECONFIG")
            .and_then(|paths| paths.split(':').find(|path| !path.is_empty()));
        let usual =
            || self.0.home().map(|home| home.join(".kube/config")).filter(|path| path.exists());
        match first_path.map(PathBuf::from).or_else(usual) {
            Some(path) => ClusterAccess::Kubeconfig { path, context: context.map(str::to_owned) },
            None => ClusterAccess::in_pod(|name| self.variable(name)),
        }
    }

    fn variable(&self, name: &str) -> Option<String> {
        self.0.get(name).map(str::to_owned)
    }

    /// A ready-made access token, from the variables that the cloud provider's own tools read.
    fn provider_token(&self, cluster: &ManagedCluster) -> Option<String> {
        let names: &[&str] = match cluster {
            ManagedCluster::Gke { .. } => {
                &["CLOUDSDK_AUTH_ACCESS_TOKEN", "GOOGLE_OAUTH_ACCESS_TOKEN"]
            }
            ManagedCluster::Aks { .. } => &["AZURE_ACCESS_TOKEN"],
            _ => &[],
        };
        names.iter().find_map(|name| self.0.get(name)).map(str::to_owned)
    }
}

/// Loads each AWS profile once, so that all its clients share their credentials and connections.
/// A `credential_process` then asks its questions once.
pub(crate) struct RememberedProfiles {
    process: ProcessStoreEnvironment,
    loaded: Mutex<BTreeMap<Option<String>, SdkConfig>>,
}

impl RememberedProfiles {
    pub(crate) fn new(process: ProcessStoreEnvironment) -> RememberedProfiles {
        RememberedProfiles { process, loaded: Mutex::default() }
    }
}

#[async_trait]
impl StoreEnvironment for RememberedProfiles {
    async fn aws(&self, profile: Option<&str>) -> SdkConfig {
        let mut loaded = self.loaded.lock().await;
        let key = profile.map(str::to_owned);
        if let Some(cached) = loaded.get(&key) {
            return cached.clone();
        }
        let cache = IdentityCache::lazy().load_timeout(LOGIN_TIMEOUT).build();
        let sdk = self.process.aws(profile).await.into_builder().identity_cache(cache).build();
        loaded.entry(key).or_insert(sdk).clone()
    }

    fn cluster(&self, context: Option<&str>) -> ClusterAccess {
        self.process.cluster(context)
    }

    fn variable(&self, name: &str) -> Option<String> {
        self.process.variable(name)
    }

    fn provider_token(&self, cluster: &ManagedCluster) -> Option<String> {
        self.process.provider_token(cluster)
    }
}
