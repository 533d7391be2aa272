//! Records in Kubernetes. Each is a Secret, changed by compare-and-swap on its `resourceVersion`.
//!
//! - [`Cluster`] is the connection, made from a kubeconfig or a pod's service account.
//! - [`KubernetesStore`] is the [`RecordStore`](crate::RecordStore) of one estate in one namespace.
//! - [`ClusterContract`] checks that a cluster is safe enough to hold records.
//!
//! Plans, source archives and journals are never stored in Secrets. They need a separate artifact
//! store.

mod access;
mod attribution;
mod body;
mod client;
mod cluster;
mod contract;
mod kubeconfig;
mod labels;
mod listing;
mod names;
mod objects;
mod place;
mod refusal;
mod requests;
mod response;
mod secret;
mod store;
mod version;

pub use body::{MAX_CLAIMED_SIZE, MAX_STORED_SIZE};
pub use cluster::{Cluster, ClusterAccess, ClusterError, ExecPlugin, TokenSource};
#[cfg(feature = "s3")]
pub use contract::AwsCredentials;
pub use contract::{
    BINDING_NAME, BearerToken, ClusterContract, ManagedCluster, ManagedClusterAddress, POLICY_NAME,
    ProviderAnswer, ProviderApi, ProviderCredentials, ProviderFailure, ProviderHttps,
    UnknownManagedCluster, VerbAccess,
};
pub use labels::{DIGEST, ESTATE, KEY, MANAGED_BY, PART_TYPE, PARTS, PLUMBLINE, RECORD_TYPE};
pub use objects::{ClusterObject, ObjectError, ObjectKind};
pub use place::Place;
pub use refusal::{ListingProblem, Refusal};
pub use store::{KubernetesOptions, KubernetesStore};
