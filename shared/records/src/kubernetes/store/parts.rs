//! Bodies that are split over several Secrets.
//!
//! This is a last resort, as oversized records are refused before a change begins. But an object
//! that a provider has created must not be lost because its state is large. The first part is the
//! record's own Secret, so a single conditional write still commits the body. The other parts are
//! written before it, under names that are unique to the body.

use std::collections::{BTreeMap, HashMap, HashSet};

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::api::ObjectMeta;

use super::survey::Survey;
use crate::kubernetes::body::{MAX_PARTS, MAX_STORED_SIZE, Packed};
use crate::kubernetes::labels::{DIGEST, PART_TYPE, PARTS};
use crate::kubernetes::names::{part_name, secret_name};
use crate::kubernetes::requests::{ATTEMPTS, Requests, WriteFailure, back_off};
use crate::kubernetes::version::{PartsOf, SecretVersion};
use crate::kubernetes::{KubernetesStore, Place};
use crate::{Key, StoreError};

/// The name of the Secret value that holds a part.
const PART: &str = "part";

/// Reads the part count and digest from a record's annotations. Returns `None` if the body is not
/// split.
///
/// # Errors
/// Returns the problem as a clause for an error message.
pub(super) fn from_annotations(secret: &Secret) -> Result<Option<PartsOf>, &'static str> {
    let annotations = secret.metadata.annotations.as_ref();
    let annotation = |name| annotations.and_then(|annotations| annotations.get(name));
    match (annotation(PARTS), annotation(DIGEST)) {
        (None, None) => Ok(None),
        (Some(count), Some(digest)) => match count.parse() {
            Ok(count) if (2..=MAX_PARTS).contains(&count) => {
                Ok(Some(PartsOf { digest: digest.clone(), count }))
            }
            _ => Err("its part count is missing"),
        },
        _ => Err("it has a part count or a digest, but not both"),
    }
}

/// Builds the error for a corrupt Secret.
pub(super) fn corrupt(place: &Place, secret: &Secret, problem: &str) -> StoreError {
    let name = secret.metadata.name.as_deref().unwrap_or_default();
    StoreError::Corrupt {
        location: format!("the Secret {name} in {place}"),
        problem: format!(
            "{problem}. It was edited, or a part was deleted; restore it from a backup. To inspect \
             it, run: {} get secret {name} -o yaml",
            place.kubectl()
        ),
    }
}

/// Reads a record's extra parts, one request at a time.
pub(super) async fn read(
    requests: &Requests,
    record: &Secret,
    spread: &PartsOf,
) -> Result<Vec<Vec<u8>>, StoreError> {
    let name = record.metadata.name.as_deref().unwrap_or_default();
    let mut values = Vec::with_capacity(spread.count);
    for part in names(name, spread) {
        let missing = || corrupt(&requests.place, record, &format!("its part {part} is missing"));
        let secret = requests.get(&part).await?;
        values.push(secret.and_then(value).ok_or_else(missing)?);
    }
    Ok(values)
}

/// Takes a record's extra parts from a listing.
///
/// # Errors
/// Returns the problem as a clause for an error message.
pub(super) fn take(
    record: &Secret,
    spread: &PartsOf,
    listed: &HashMap<String, Secret>,
) -> Result<Vec<Vec<u8>>, &'static str> {
    let name = record.metadata.name.as_deref().unwrap_or_default();
    let part = |part: String| listed.get(&part).cloned().and_then(value);
    let parts: Option<_> = names(name, spread).map(part).collect();
    parts.ok_or("one of its parts is missing")
}

/// The listed parts that no listed record refers to, with their creation times in seconds since the
/// Unix epoch.
pub(super) fn leftovers(survey: &Survey) -> BTreeMap<String, i64> {
    let mut referenced = HashSet::new();
    for (_, record) in &survey.records {
        let name = record.metadata.name.as_deref().unwrap_or_default();
        match from_annotations(record) {
            Ok(spread) => referenced.extend(spread.iter().flat_map(|spread| names(name, spread))),
            // Any part could belong to this unreadable record, so none counts as left over.
            Err(_) => return BTreeMap::new(),
        }
    }
    let unnamed = survey.parts.iter().filter(|(name, _)| !referenced.contains(*name));
    let created_at =
        |part: &Secret| part.metadata.creation_timestamp.as_ref().map(|at| at.0.as_second());
    unnamed.filter_map(|(name, part)| Some((name.clone(), created_at(part)?))).collect()
}

/// Writes all parts but the first. Returns the first part, and the digest and count for the
/// record's annotations.
pub(super) async fn write(
    store: &KubernetesStore,
    key: &Key,
    packed: Packed,
    owner: Option<&SecretVersion>,
) -> Result<(Vec<u8>, PartsOf), StoreError> {
    let digest = packed.digest();
    let mut chunks = packed.content.chunks(MAX_STORED_SIZE).map(<[u8]>::to_vec);
    let first = chunks.next().unwrap_or_default();
    let chunks: Vec<_> = chunks.collect();
    let spread = PartsOf { digest, count: chunks.len() + 1 };
    let record = secret_name(key);
    for (name, chunk) in names(&record, &spread).zip(chunks) {
        // The owner reference makes Kubernetes delete the part with its record, even if our own
        // cleanup is interrupted.
        let owner = owner.map(|owner| OwnerReference {
            api_version: "v1".to_owned(),
            kind: "Secret".to_owned(),
            name: record.clone(),
            uid: owner.uid.clone(),
            ..Default::default()
        });
        let secret = Secret {
            metadata: ObjectMeta {
                name: Some(name),
                namespace: Some(store.requests.place.namespace.clone()),
                labels: Some(store.labels()),
                owner_references: owner.map(|owner| vec![owner]),
                ..Default::default()
            },
            data: Some(BTreeMap::from([(PART.to_owned(), ByteString(chunk))])),
            type_: Some(PART_TYPE.to_owned()),
            ..Default::default()
        };
        create(&store.requests, key, &secret).await?;
    }
    Ok((first, spread))
}

/// Creates one part. Its name is derived from its content, so a part that already exists is from an
/// earlier attempt.
async fn create(requests: &Requests, key: &Key, part: &Secret) -> Result<(), StoreError> {
    let mut doubt = None;
    for attempt in 1..=ATTEMPTS {
        match requests.create(part).await {
            Ok(_) | Err(WriteFailure::Lost) => return Ok(()),
            Err(WriteFailure::Refused(error)) => return Err(error),
            Err(WriteFailure::Throttled(pause)) => tokio::time::sleep(pause).await,
            Err(WriteFailure::Doubt(cause)) => {
                doubt = Some(cause);
                tokio::time::sleep(back_off(attempt)).await;
            }
        }
    }
    Err(match doubt {
        Some(_) => StoreError::Unanswered { key: key.clone(), source: doubt },
        None => requests.throttled_error("create"),
    })
}

/// Removes a body's extra parts, and only logs failures. The record does not depend on this, and a
/// remaining part is deleted with its owner.
pub(super) async fn remove(requests: &Requests, key: &Key, spread: &PartsOf) {
    for name in names(&secret_name(key), spread) {
        if let Err(error) = requests.delete_part(&name).await {
            tracing::warn!("the Secret {name} in {} was not removed: {error}", requests.place);
        }
    }
}

/// The names of all parts but the first.
fn names<'a>(record: &'a str, spread: &'a PartsOf) -> impl Iterator<Item = String> + 'a {
    (2..=spread.count).map(move |number| part_name(record, &spread.digest, number))
}

fn value(mut part: Secret) -> Option<Vec<u8>> {
    part.data.as_mut()?.remove(PART).map(|value| value.0)
}
