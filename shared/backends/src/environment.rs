//! The credentials and variables with which a process reaches stores.

use crate::directories::{Directories, OnDisk};
use async_trait::async_trait;
use aws_config::SdkConfig;
use records::kubernetes::{ClusterAccess, ManagedCluster};

/// Supplies stores with credentials and settings from the process's environment. Each method is
/// called only if a store needs it.
#[async_trait]
pub trait StoreEnvironment: Send + Sync {
    /// The AWS region and credentials, from the named profile if there is one.
    async fn aws(&self, profile: Option<&str>) -> SdkConfig;
    /// How to reach a cluster if the settings name no kubeconfig.
    fn cluster(&self, context: Option<&str>) -> ClusterAccess;
    /// Whether to authenticate to an EKS cluster with the AWS credentials instead of a kubeconfig.
    fn signs_in_to_eks(&self) -> bool {
        false
    }
    /// An environment variable, such as those that Terraform's backends read. By default, none is
    /// set.
    fn variable(&self, _name: &str) -> Option<String> {
        None
    }
    /// The stores that are configured as directories. By default, they are on the local disk.
    fn directories(&self) -> &dyn Directories {
        &OnDisk
    }
    /// A bearer token for the cloud API of a managed cluster, if one is available.
    fn provider_token(&self, cluster: &ManagedCluster) -> Option<String>;
}
