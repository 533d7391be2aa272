//! Errors of the Kubernetes store. Each says what was found, why it is refused, and how to fix it.

use std::fmt;
use std::sync::Arc;

use thiserror::Error;

use super::Place;
use super::labels::{ESTATE, KEY, MANAGED_BY, PLUMBLINE};
use crate::Key;

/// Something in a cluster that would make records ambiguous, or lose them.
///
/// Unlike after a timeout, it is certain that nothing was written.
#[derive(Debug, Error)]
#[allow(missing_docs, reason = "some names need no comment")]
pub enum Refusal {
    /// Two Secrets hold the same key.
    #[error(
        "the Secrets {right} and {other} in {place} both hold the record {key}, so a write to one \
         would leave the other out of date. The correct name is {right}; compare the two and \
         delete the copy: {} delete secret {other}",
        place.kubectl()
    )]
    DuplicateKey {
        key: Key,
        /// The Secret that has the correct name for the key, or the first of several copies.
        right: String,
        /// The other Secret that holds the key.
        other: String,
        place: Arc<Place>,
    },

    /// A Secret's name is not the one that is derived from the key that it holds.
    #[error(
        "the Secret {secret} in {place} holds the record {key}, which belongs in the Secret \
         {expected}. Reads would miss it, and a create would duplicate it. If it is a copy, delete \
         it: {} delete secret {secret}",
        place.kubectl()
    )]
    Misnamed {
        secret: String,
        /// The key that it holds.
        key: Key,
        /// The Secret name that is derived from the key.
        expected: String,
        place: Arc<Place>,
    },

    /// A Secret of another estate holds a key of this one.
    #[error(
        "the Secret {secret} in {place} holds the record {key} of estate {ours}, but is labelled \
         with estate {found:?}. Both estates would write to it. If it belongs to this estate, run: \
         {} label --overwrite secret {secret} {ESTATE}={ours}",
        place.kubectl()
    )]
    ForeignEstate {
        secret: String,
        /// The key that it holds.
        key: Key,
        /// The estate that its label names.
        found: String,
        /// This store's estate.
        ours: String,
        place: Arc<Place>,
    },

    /// A label that identifies a record is missing or has the wrong value.
    #[error(
        "the Secret {secret} in {place} is a record, but {}. Admission policies identify records \
         by their labels, so Plumbline does not repair them automatically. If the record belongs \
         to this estate, run: {} label --overwrite secret {secret} {MANAGED_BY}={PLUMBLINE} \
         {ESTATE}={estate}",
        found_label(label, found.as_deref()), place.kubectl()
    )]
    Unlabelled {
        secret: String,
        /// The label that is missing or wrong.
        label: &'static str,
        /// Its value, if it has one.
        found: Option<String>,
        /// This store's estate.
        estate: String,
        place: Arc<Place>,
    },

    /// A record's key annotation is missing or invalid.
    #[error(
        "the Secret {secret} in {place} is a record, but its annotation {KEY} is {}. The record \
         cannot be identified without it. Restore it if you know the key ({} annotate --overwrite \
         secret {secret} {KEY}=KEY); otherwise, restore the Secret from a backup",
        found.as_ref().map_or_else(|| "missing".to_owned(), |found| format!("not a valid key: {found:?}")),
        place.kubectl()
    )]
    Unannotated {
        secret: String,
        /// The annotation's text, if it is present but not a valid key.
        found: Option<String>,
        place: Arc<Place>,
    },

    /// A Secret has the name of one key, but is annotated with another.
    #[error(
        "the Secret {secret} in {place} belongs to the record {key}, but is annotated as {found}. \
         It was edited or copied. If the annotation is wrong, run: {} annotate --overwrite secret \
         {secret} {KEY}={key}",
        place.kubectl()
    )]
    KeyCollision {
        secret: String,
        /// The key that the Secret's name belongs to.
        key: Key,
        /// The key in its annotation.
        found: Key,
        place: Arc<Place>,
    },

    /// A key does not belong to the store's estate.
    #[error(
        "the key {key} is outside {root}, the prefix of estate {estate}, so it was not read or \
         written. Open the store for the estate that the key belongs to{}",
        secret.as_ref().map_or_else(String::new, |secret| format!("; the Secret {secret} holds it"))
    )]
    KeyOutsideEstate {
        key: Key,
        /// The prefix of the estate's keys.
        root: String,
        estate: String,
        /// The Secret that holds the key under this estate's label, if there is one.
        secret: Option<String>,
    },

    /// A record is being deleted, and will be gone once its finalizers finish.
    #[error(
        "the Secret {secret} in {place}, which holds the record {key}, is being deleted and is \
         blocked by the finalizers {finalizers:?}; anything written to it would be lost. To finish \
         the deletion, run: {} patch secret {secret} --type=merge -p \
         '{{\"metadata\":{{\"finalizers\":null}}}}'",
        place.kubectl()
    )]
    BeingDeleted {
        secret: String,
        /// The key that it holds.
        key: Key,
        /// The finalizers that block the deletion.
        finalizers: Vec<String>,
        place: Arc<Place>,
    },

    /// The namespace is being deleted, with everything in it.
    #[error(
        "the {place} is being deleted, along with every record in it. Copy the remaining records \
         ({} get secrets -l {MANAGED_BY}={PLUMBLINE} -o yaml), and use another namespace",
        place.kubectl()
    )]
    NamespaceTerminating { place: Arc<Place> },

    /// The authorizer denied the request.
    #[error(
        "this identity is not allowed to {verb} {resource} in {place}{}. Create a role: {} create \
         role plumbline-{verb} --verb={verb} --resource={resource}, and bind it to the identity",
        authorizer_reason(reason), place.kubectl()
    )]
    NotAuthorized {
        /// The verb, as in a Role.
        verb: &'static str,
        /// The resource, as in a Role.
        resource: &'static str,
        /// The authorizer's reason, which may be empty.
        reason: String,
        /// The namespace of the request.
        place: Arc<Place>,
    },

    /// The authorizer allows the request, but admission control denied it.
    #[error(
        "the identity is allowed to {verb} secrets in {place}, but admission control denied the request: {answer}. \
         Records cannot be stored there until the quota, webhook or policy responsible is changed. To find it, \
         run: {} get resourcequotas,limitranges; {} get \
         validatingadmissionpolicybindings,validatingwebhookconfigurations",
        place.kubectl(), place.kubectl_of_cluster()
    )]
    AdmissionDenied {
        /// The verb, as in a Role.
        verb: &'static str,
        /// The API server's message.
        answer: String,
        /// The namespace of the request.
        place: Arc<Place>,
    },

    /// The credentials are not accepted.
    #[error(
        "{server} rejected the credentials: {answer}. Renew them, then check your identity: {kubectl} auth whoami"
    )]
    Unauthenticated {
        server: String,
        /// The API server's message.
        answer: String,
        /// The start of a `kubectl` command for this cluster.
        kubectl: String,
    },

    /// The name of an estate cannot be the value of a label.
    #[error(
        "estate {estate:?} cannot be stored in Kubernetes: its name is used as a label, which must \
         have 1 to 63 letters, digits, \"-\", \"_\" and \".\" and start and end with a letter or \
         digit. Rename the estate"
    )]
    EstateNotALabel { estate: String },

    /// The namespace's name is invalid.
    #[error(
        "invalid namespace {namespace:?}: the name must have 1 to 63 characters from a-z, 0-9 and \
         \"-\", and must not start or end with \"-\". To list namespaces, run: kubectl get \
         namespaces"
    )]
    NamespaceName { namespace: String },

    /// A listing is incomplete or does not end.
    #[error(
        "the list of Secrets in {place} is unreliable: {problem}. Resources whose records are not \
         listed would be created again. A proxy may be altering the API server's responses; \
         compare with: {} get secrets --chunk-size=500 --no-headers | wc -l",
        place.kubectl()
    )]
    ListingWithoutEnd {
        problem: ListingProblem,
        /// The namespace that was listed.
        place: Arc<Place>,
    },
}

impl Refusal {
    /// Whether the authorizer denied the request, as it does for a read-only identity. A plan may
    /// continue without the denied operation. A denial by admission control is different, and stops
    /// every run.
    #[must_use]
    pub fn is_authorizers_denial(&self) -> bool {
        matches!(self, Self::NotAuthorized { .. })
    }
}

/// How a listing violated the pagination protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "some names need no comment")]
pub enum ListingProblem {
    /// The remaining count did not decrease from one page to the next.
    RemainderStays { remaining: i64 },
    /// The last page says that more remain.
    EndsEarly { remaining: i64 },
    /// A page is empty but points to another.
    EmptyPage,
    /// A page points to itself.
    SameToken,
    /// The pages have different resource versions.
    VersionMoves,
    /// Every attempt expired with 410 Gone.
    AlwaysGone {
        /// The number of attempts.
        starts: u32,
    },
}

impl fmt::Display for ListingProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RemainderStays { remaining } => {
                write!(
                    f,
                    "the number of remaining items ({remaining}) did not decrease after a page"
                )
            }
            Self::EndsEarly { remaining } => {
                write!(f, "it ended with {remaining} items remaining")
            }
            Self::EmptyPage => f.write_str("an empty page points to another page"),
            Self::SameToken => f.write_str("a page points to itself"),
            Self::VersionMoves => f.write_str("its pages have different resource versions"),
            Self::AlwaysGone { starts } => {
                write!(f, "it expired before the last page in all {starts} attempts")
            }
        }
    }
}

fn found_label(label: &str, value: Option<&str>) -> String {
    match value {
        None => format!("its label {label} is missing"),
        Some(value) => format!("its label {label} is {value:?}"),
    }
}

fn authorizer_reason(reason: &str) -> String {
    if reason.is_empty() { String::new() } else { format!(" ({reason})") }
}
