//! Checks whether Secrets are encrypted at rest.

use std::sync::LazyLock;

use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::ListParams;

use super::managed::{self, ManagedCluster, ProviderApi};
use crate::contract::{Finding, Remedy, Setting};
use crate::kubernetes::KubernetesStore;
use crate::kubernetes::response::{Failure, answer};

/// The API server flag that configures encryption.
const OPTION: &str = "--encryption-provider-config";

/// Selects API server Pods, by the label that kubeadm and tools built on it set.
static API_SERVERS: LazyLock<ListParams> =
    LazyLock::new(|| ListParams::default().labels("component=kube-apiserver"));

pub(super) async fn finding(
    store: &KubernetesStore,
    managed_cluster: Option<&ManagedCluster>,
    provider: Option<&dyn ProviderApi>,
) -> Finding {
    let setting = Setting::EncryptionAtRest;
    let pods: Api<Pod> = Api::namespaced(store.requests.cluster.client.clone(), "kube-system");
    // An explicitly configured cluster takes precedence over detection.
    if let Some(managed_cluster) = managed_cluster {
        return managed::finding(store, managed_cluster, true, provider).await;
    }
    let listed = answer(store.requests.time_out, pods.list(&API_SERVERS)).await;
    match &listed {
        Ok(pods) if !pods.items.is_empty() => return judge_pods(store, &pods.items),
        _ => {}
    }
    let exec = store.requests.cluster.exec_plugin();
    if let Some(inferred) = exec.and_then(ManagedCluster::infer) {
        return managed::finding(store, &inferred, false, provider).await;
    }
    let reason = match listed {
        Ok(_) => "kube-system has no API server Pod".to_owned(),
        Err(Failure::Status(status)) => format!("the API server's Pods: {}", status.message),
        Err(Failure::Credentials(cause)) => cause,
        Err(Failure::NoAnswer(cause)) => cause.to_string(),
    };
    let message = format!(
        "Could not determine whether Secrets are encrypted at rest ({reason}). For a managed cluster, set \
         managed_cluster = \"eks:REGION/CLUSTER\", \"gke:PROJECT/LOCATION/CLUSTER\" or \
         \"aks:SUBSCRIPTION/RESOURCE_GROUP/CLUSTER\"."
    );
    Finding::not_checked(setting, message)
}

fn judge_pods(store: &KubernetesStore, pods: &[Pod]) -> Finding {
    let setting = Setting::EncryptionAtRest;
    let unencrypted: Vec<_> = pods.iter().filter(|pod| !encrypts(pod)).collect();
    if unencrypted.is_empty() {
        let message = format!(
            "All {} API servers run with {OPTION}; check in that file that it covers Secrets.",
            pods.len()
        );
        return Finding::passed(setting, message);
    }
    let name = |pod: &&Pod| pod.metadata.name.clone().unwrap_or_default();
    let names: Vec<_> = unencrypted.iter().map(name).collect();
    let message = format!(
        "These API servers run without {OPTION}: {}. Secrets are stored unencrypted in etcd.",
        names.join(", ")
    );
    let kubectl = store.requests.place.kubectl_of_cluster();
    let remedy = Remedy::command(
        "Write an EncryptionConfiguration for secrets with a kms or aescbc provider first, start \
         each API server with it, and rewrite every Secret.",
        format!("{kubectl} get secrets -A -o json | {kubectl} replace -f -"),
    );
    Finding::failed(setting, message, remedy)
}

fn encrypts(pod: &Pod) -> bool {
    let mut words = pod
        .spec
        .iter()
        .flat_map(|spec| &spec.containers)
        .flat_map(|container| container.command.iter().chain(&container.args))
        .flatten();
    // With `sh -c`, a single argument can hold the whole command line.
    words.any(|word| {
        word.split_whitespace().any(|word| {
            word.strip_prefix(OPTION).is_some_and(|rest| rest.is_empty() || rest.starts_with('='))
        })
    })
}
