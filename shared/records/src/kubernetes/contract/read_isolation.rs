//! Checks who can read the records, and which other Secrets this identity can read.

use std::collections::BTreeSet;

use k8s_openapi::api::authorization::v1::{
    LocalSubjectAccessReview, ResourceAttributes, SubjectAccessReviewSpec,
};
use kube::Api;
use kube::api::PostParams;

use super::permission::{self, PLANNER, Permission};
use super::unanswered;
use crate::StoreError;
use crate::contract::{Finding, Remedy, Setting};
use crate::kubernetes::KubernetesStore;
use crate::kubernetes::access::{AccessRequest, review};
use crate::kubernetes::response::{Failure, answer};

/// Groups that should never have access to Secrets: all users, authenticated or not, and all pods.
const EVERYBODY: [&str; 3] =
    ["system:authenticated", "system:unauthenticated", "system:serviceaccounts"];

pub(super) async fn finding(store: &KubernetesStore) -> Finding {
    let setting = Setting::ReadIsolation;
    let place = &store.requests.place;
    let mut others_seen = true;
    for group in EVERYBODY {
        match group_may_read(store, group).await {
            Ok(false) => {}
            Ok(true) => {
                let message = format!(
                    "The group {group}, which includes everyone, can list the Secrets in {place}."
                );
                let remedy = Remedy::command(
                    "Find the binding that names the group, and delete it.",
                    format!(
                        "{} get rolebindings,clusterrolebindings -A -o wide | grep {group}",
                        place.kubectl_of_cluster()
                    ),
                );
                return Finding::failed(setting, message, remedy);
            }
            Err(_) => {
                others_seen = false;
                break;
            }
        }
    }
    let request =
        AccessRequest { verb: "list", group: "", resource: "secrets", name: "", namespace: "" };
    match review(&store.requests.cluster, request, store.requests.time_out).await {
        Ok(review) if review.allowed => {
            let message = format!(
                "This identity can list the Secrets of every namespace of {}, not only those of {}.",
                place.server, place.namespace
            );
            let remedy = Remedy::command(
                "Bind it to a Role in the namespace instead of a ClusterRole (examples/kubernetes).",
                format!("{} get clusterrolebindings -o wide", place.kubectl_of_cluster()),
            );
            return Finding::warned(setting, message, remedy);
        }
        Ok(_) => {}
        Err(failure) => {
            let remedy = permission::grant_access_reviews(&store.requests.place);
            return unanswered(setting, "which namespaces' Secrets it can read", failure, remedy);
        }
    }
    match store.survey().await {
        Ok(survey) => {
            let foreign: BTreeSet<String> = survey
                .foreign
                .into_iter()
                .map(
                    |estate| {
                        if estate.is_empty() { "an unlabelled one".to_owned() } else { estate }
                    },
                )
                .collect();
            if foreign.is_empty() {
                let beyond =
                    if others_seen { "" } else { " Could not check who else can read it." };
                let message = format!("{place} holds the records of only one estate.{beyond}");
                return Finding::passed(setting, capitalised(&message));
            }
            let names: Vec<_> = foreign.into_iter().collect();
            let message = format!(
                "{place} also holds records of other estates ({}): anyone who can read one estate can read them all.",
                names.join(", ")
            );
            let remedy = Remedy::command(
                "Use separate namespaces for estates that have different readers.",
                format!("{} create namespace NAMESPACE", place.kubectl_of_cluster()),
            );
            Finding::warned(setting, capitalised(&message), remedy)
        }
        Err(StoreError::Kubernetes(refusal)) if refusal.is_authorizers_denial() => {
            let remedy = Permission {
                purpose: "Allow the identity to list the namespace's Secrets.",
                role: PLANNER,
                verbs: "get,list",
                resources: "secrets",
            };
            let message = format!("The Secrets could not be listed: {refusal}.");
            Finding::unreadable(setting, message, remedy.in_namespace(store).await)
        }
        Err(error) => {
            let message = format!("The Secrets could not be listed: {error}.");
            Finding::not_checked(setting, message)
        }
    }
}

/// Whether a group may list the namespace's Secrets. This check itself needs a permission that not
/// every identity has.
async fn group_may_read(store: &KubernetesStore, group: &str) -> Result<bool, Failure> {
    let namespace = &store.requests.place.namespace;
    let review = LocalSubjectAccessReview {
        metadata: kube::api::ObjectMeta {
            namespace: Some(namespace.clone()),
            ..Default::default()
        },
        spec: SubjectAccessReviewSpec {
            groups: Some(vec![group.to_owned()]),
            resource_attributes: Some(ResourceAttributes {
                namespace: Some(namespace.clone()),
                verb: Some("list".to_owned()),
                resource: Some("secrets".to_owned()),
                ..Default::default()
            }),
            ..Default::default()
        },
        ..Default::default()
    };
    let api: Api<LocalSubjectAccessReview> =
        Api::namespaced(store.requests.cluster.client.clone(), namespace);
    let params = PostParams::default();
    let answered = answer(store.requests.time_out, api.create(&params, &review)).await?;
    Ok(answered.status.is_some_and(|status| status.allowed))
}

fn capitalised(sentence: &str) -> String {
    let mut characters = sentence.chars();
    characters
        .next()
        .map_or_else(String::new, |first| first.to_uppercase().chain(characters).collect())
}
