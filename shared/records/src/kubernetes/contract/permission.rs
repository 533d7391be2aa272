//! Builds the commands that grant an identity the permissions that the contract requires. They add
//! to existing roles and bindings, so they are safe to run twice, or together with the shipped
//! manifests.

use k8s_openapi::api::authentication::v1::SelfSubjectReview;
use kube::Api;
use kube::api::PostParams;
use serde_json::json;

use crate::contract::Remedy;
use crate::kubernetes::response::answer;
use crate::kubernetes::{KubernetesStore, Place};

/// The Roles of the shipped manifests.
pub(super) const PLANNER: &str = "plumbline-planner";
pub(super) const APPLIER: &str = "plumbline-applier";
/// The ClusterRole of the shipped manifests.
pub(super) const CONTRACT: &str = "plumbline-contract";

/// The placeholder in commands if the cluster does not report the user's name.
const IDENTITY_PLACEHOLDER: &str = "IDENTITY";

/// A permission to grant.
pub(super) struct Permission<'a> {
    /// What it is for, as a sentence.
    pub(super) purpose: &'a str,
    /// The role to add it to.
    pub(super) role: &'a str,
    /// Verbs and resources in the syntax of `kubectl create role`.
    pub(super) verbs: &'a str,
    pub(super) resources: &'a str,
}

impl Permission<'_> {
    /// The commands that allow it in the store's namespace.
    pub(super) async fn in_namespace(&self, store: &KubernetesStore) -> Remedy {
        let Self { purpose, role, verbs, resources } = self;
        let kubectl = store.requests.place.kubectl();
        let allow = format!("create role {role} --verb={verbs} --resource={resources}");
        Remedy::command(*purpose, reconcile_command(&kubectl, &allow))
            .and(binding_command(store, role).await)
    }

    /// The commands that allow it in the whole cluster.
    pub(super) async fn in_cluster(&self, store: &KubernetesStore) -> Remedy {
        let Self { purpose, role, verbs, resources } = self;
        let kubectl = store.requests.place.kubectl_of_cluster();
        let allow = format!("create clusterrole {role} --verb={verbs} --resource={resources}");
        let user = identity(store).await;
        let bind = format!("create clusterrolebinding {role} --clusterrole={role} --user={user}");
        Remedy::command(*purpose, reconcile_command(&kubectl, &allow))
            .and(reconcile_command(&kubectl, &bind))
    }
}

/// The commands that let the identity use the store's estate. They pass a manifest, because
/// `kubectl create role` accepts only resources that the API server serves, and this one need not
/// be served.
pub(super) async fn grant_estate_access(
    store: &KubernetesStore,
    (group, resource, verb): (&str, &str, &str),
) -> Remedy {
    let place = &store.requests.place;
    let role = json!({
        "apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "Role",
        "metadata": { "name": APPLIER, "namespace": place.namespace },
        "rules": [{
            "apiGroups": [group],
            "resources": [resource],
            "resourceNames": [store.estate.label.as_str()],
            "verbs": [verb],
        }],
    });
    Remedy::command(
        "Grant the identity the `use` verb on the estate (examples/kubernetes/applier.yaml).",
        format!("echo '{role}' | {} auth reconcile -f -", place.kubectl()),
    )
    .and(binding_command(store, APPLIER).await)
}

/// The remedy for an identity that cannot review its own permissions, which clusters allow everyone
/// by default.
pub(super) fn grant_access_reviews(place: &Place) -> Remedy {
    Remedy::command(
        "Allow the identity to create SelfSubjectAccessReviews, as the ClusterRole system:basic-user does.",
        format!("{} get clusterrolebinding system:basic-user -o yaml", place.kubectl_of_cluster()),
    )
}

async fn binding_command(store: &KubernetesStore, role: &str) -> String {
    let user = identity(store).await;
    let bind = format!("create rolebinding {role} --role={role} --user={user}");
    reconcile_command(&store.requests.place.kubectl(), &bind)
}

/// Wraps a `kubectl create` command so that it adds to an existing object instead of failing.
fn reconcile_command(kubectl: &str, create: &str) -> String {
    format!("{kubectl} {create} --dry-run=client -o yaml | {kubectl} auth reconcile -f -")
}

/// The current user's name in RBAC, quoted for a shell.
async fn identity(store: &KubernetesStore) -> String {
    let api: Api<SelfSubjectReview> = Api::all(store.requests.cluster.client.clone());
    let review = SelfSubjectReview::default();
    let answered =
        answer(store.requests.time_out, api.create(&PostParams::default(), &review)).await;
    let user = answered.ok().and_then(|review| review.status?.user_info?.username);
    user.map_or_else(|| IDENTITY_PLACEHOLDER.to_owned(), |user| Place::word(&user))
}
