//! Checks the identity's permissions in the namespace.

use super::permission::{self, APPLIER, PLANNER, Permission};
use super::unanswered;
use crate::contract::{Access, Finding, Setting};
use crate::kubernetes::KubernetesStore;
use crate::kubernetes::access::{AccessRequest, review};
use crate::kubernetes::response::Failure;

/// The verbs that the store uses on Secrets, each with the lowest access level that needs it.
const VERBS: [(&str, Access); 5] = [
    ("get", Access::Read),
    ("list", Access::Read),
    ("create", Access::Write),
    ("update", Access::Write),
    ("delete", Access::Write),
];

/// The authorizer's decision for one verb on the namespace's Secrets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VerbAccess {
    /// The verb, as in a Role.
    pub verb: &'static str,
    /// Whether the identity is allowed to use the verb.
    pub allowed: bool,
    /// Whether the run needs it.
    pub required: bool,
    /// The authorizer's reason, which may be empty.
    pub reason: String,
}

impl KubernetesStore {
    /// Checks every verb that the store uses.
    pub(super) async fn verb_access(&self, access: Access) -> Result<Vec<VerbAccess>, Failure> {
        let mut verbs = Vec::with_capacity(VERBS.len());
        for (verb, needed_from) in VERBS {
            let request = AccessRequest {
                verb,
                group: "",
                resource: "secrets",
                name: "",
                namespace: &self.requests.place.namespace,
            };
            let review = review(&self.requests.cluster, request, self.requests.time_out).await?;
            let required = needed_from <= access;
            verbs.push(VerbAccess {
                verb,
                allowed: review.allowed,
                required,
                reason: review.reason,
            });
        }
        Ok(verbs)
    }
}

pub(super) async fn finding(store: &KubernetesStore, access: Access) -> Finding {
    let setting = Setting::NamespaceAccess;
    let place = &store.requests.place;
    let verbs = match store.verb_access(access).await {
        Ok(verbs) => verbs,
        Err(failure) => {
            let remedy = permission::grant_access_reviews(place);
            return unanswered(setting, "its permissions in the namespace", failure, remedy);
        }
    };
    let descriptions: Vec<_> = verbs.iter().map(describe).collect();
    let message = format!("Secrets in {place}: {}.", descriptions.join(", "));
    let missing: Vec<_> =
        verbs.iter().filter(|verb| verb.required && !verb.allowed).map(|verb| verb.verb).collect();
    if missing.is_empty() {
        return Finding::passed(setting, message);
    }
    let remedy = Permission {
        purpose: "Create a Role with the missing verbs, and bind it to the identity (examples/kubernetes).",
        role: if access >= Access::Write { APPLIER } else { PLANNER },
        verbs: &missing.join(","),
        resources: "secrets",
    };
    // The store cannot work without these verbs, so a waiver would not help.
    Finding::failed(setting, message, remedy.in_namespace(store).await).never_waived()
}

fn describe(verb: &VerbAccess) -> String {
    let VerbAccess { verb, allowed, required, reason } = verb;
    let reason = if reason.is_empty() { String::new() } else { format!(" ({reason})") };
    match (allowed, required) {
        (true, _) => format!("{verb} allowed"),
        (false, true) => format!("{verb} denied{reason} and required"),
        (false, false) => format!("{verb} denied{reason} and not required"),
    }
}
