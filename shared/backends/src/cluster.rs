//! Connects to a Kubernetes cluster with the proxy settings of the environment.

use crate::StoreEnvironment;
use providers::https::Proxies;
use records::kubernetes::{Cluster, ClusterAccess, ClusterError};

pub(crate) async fn connect(
    access: &ClusterAccess,
    environment: &dyn StoreEnvironment,
) -> Result<Cluster, ClusterError> {
    let proxies = Proxies::of_environment(|name| environment.variable(name));
    Cluster::connect_through(access, |server| proxies.url_for(server)).await
}
