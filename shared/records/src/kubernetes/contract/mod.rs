//! The contract checks for a Kubernetes cluster.

#[cfg(feature = "s3")]
mod aws;
mod boundary;
mod encryption;
mod managed;
mod namespace_access;
mod permission;
mod provider_https;
mod read_isolation;

use std::sync::Arc;

use async_trait::async_trait;
use kube::core::Status;

use super::KubernetesStore;
use super::response::Failure;
use crate::RecordStore;
use crate::contract::{Access, Finding, Remedy, Setting, StoreContract, StoreKind};

#[cfg(feature = "s3")]
pub use aws::AwsCredentials;
pub use boundary::{BINDING_NAME, POLICY_NAME};
pub use managed::{
    ManagedCluster, ManagedClusterAddress, ProviderAnswer, ProviderApi, ProviderFailure,
    UnknownManagedCluster,
};
pub use namespace_access::VerbAccess;
pub use provider_https::{BearerToken, ProviderCredentials, ProviderHttps};

/// Checks the cluster and namespace of one store.
pub struct ClusterContract {
    store: Arc<KubernetesStore>,
    managed: Option<ManagedCluster>,
    provider: Option<Arc<dyn ProviderApi>>,
}

impl ClusterContract {
    /// Creates the contract for the store's namespace.
    #[must_use]
    pub fn new(store: Arc<KubernetesStore>) -> Self {
        Self { store, managed: None, provider: None }
    }

    /// Names the managed cluster. Otherwise it is inferred from the kubeconfig's credential
    /// command, if possible.
    #[must_use]
    pub fn managed_as(mut self, cluster: ManagedCluster) -> Self {
        self.managed = Some(cluster);
        self
    }

    /// Sets the client for the cloud provider's API. Without one, a managed cluster's encryption is
    /// not checked.
    #[must_use]
    pub fn asking(mut self, provider: Arc<dyn ProviderApi>) -> Self {
        self.provider = Some(provider);
        self
    }

    fn tls_verification(&self) -> Finding {
        let setting = Setting::TlsVerification;
        let place = &self.store.requests.place;
        let server = &place.server;
        if self.store.requests.cluster.verifies_tls {
            let message = format!("The certificate of {server} is verified.");
            return Finding::passed(setting, message);
        }
        let kubectl = place.kubectl_of_cluster();
        if !server.starts_with("https://") {
            let remedy = Remedy::command(
                "Use an https server address in the kubeconfig, and set its certificate authority.",
                format!("{kubectl} config view --minify"),
            );
            return Finding::failed(
                setting,
                format!("The connection to {server} does not use TLS."),
                remedy,
            );
        }
        let remedy = Remedy::command(
            "Remove insecure-skip-tls-verify from the kubeconfig's cluster, and set its \
             certificate authority instead.",
            format!("{kubectl} config view --minify"),
        );
        Finding::failed(setting, format!("The certificate of {server} is not verified."), remedy)
    }
}

#[async_trait]
impl StoreContract for ClusterContract {
    fn location(&self) -> String {
        self.store.location()
    }

    fn settings(&self) -> Vec<Setting> {
        StoreKind::Kubernetes.settings()
    }

    async fn check(&self, access: Access) -> Vec<Finding> {
        vec![
            self.tls_verification(),
            namespace_access::finding(&self.store, access).await,
            read_isolation::finding(&self.store).await,
            encryption::finding(&self.store, self.managed.as_ref(), self.provider.as_deref()).await,
            boundary::finding(&self.store, access).await,
        ]
    }
}

/// Converts a failed request to a finding. `question` says what was being checked.
fn unanswered(setting: Setting, question: &str, failure: Failure, remedy: Remedy) -> Finding {
    match failure {
        Failure::Status(status) if is_denial(&status) => {
            let message =
                format!("This identity is not allowed to check {question}: {}.", status.message);
            Finding::unreadable(setting, message, remedy)
        }
        Failure::Status(status) => {
            let message = format!(
                "The API server returned an error when checking {question}: {}.",
                status.message
            );
            Finding::not_checked(setting, message)
        }
        Failure::Credentials(cause) => Finding::not_checked(
            setting,
            format!("Could not send the request to check {question}: {cause}."),
        ),
        Failure::NoAnswer(cause) => Finding::not_checked(
            setting,
            format!("Got no response when checking {question}: {cause}."),
        ),
    }
}

fn is_denial(status: &Status) -> bool {
    matches!(status.code, 401 | 403)
}
