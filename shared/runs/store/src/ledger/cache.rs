//! Reads one record for each of many estates with a few requests.
//!
//! A cache holds a copy of every record with its version. One listing shows which copies are outdated, and only those are read.

use super::{FOLDER, key};
use crate::document::{self, Document, IfDamaged};
use crate::states::{RunStateError, RunStates};
use futures::future::try_join;
use futures::stream::{StreamExt, TryStreamExt, iter};
use records::{Key, Version};
use run_model::reference::EstateReference;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The number of records that are read at once.
const AT_ONCE: usize = 16;
/// A cache is large, so it is written only if that saves the next reader this many requests.
const WORTH_SAVING: usize = 8;

#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Cache<T>(BTreeMap<EstateReference, (Version, T)>);

impl<T: Clone + PartialEq + Serialize + DeserializeOwned> Document for Cache<T> {
    const IF_DAMAGED: IfDamaged = IfDamaged::Replace;
}

/// Calls `read` for each estate, or takes the result from the cache if the estate's record in `folder` is unchanged. `read` is told
/// whether that record exists, and its result must change only when the record does. Each kind of result needs its own `cache` name.
pub(super) async fn read_all<'e, T, F>(
    states: &RunStates,
    (folder, cache): (&str, &str),
    estates: &'e [EstateReference],
    read: impl Fn(&'e EstateReference, bool) -> F,
) -> Result<BTreeMap<EstateReference, T>, RunStateError>
where
    T: Clone + PartialEq + Serialize + DeserializeOwned,
    F: Future<Output = Result<T, RunStateError>>,
{
    let (store, cache_key) = (states.store(), key("caches", cache)?);
    let listing = async { Ok(store.list(&format!("{FOLDER}/{folder}/")).await?) };
    let ((cache, cache_version), listed) =
        try_join(document::read::<Cache<T>>(store, &cache_key), listing).await?;
    let versions: BTreeMap<Key, Version> =
        listed.into_iter().map(|entry| (entry.key, entry.version)).collect();
    let mut cache = cache.unwrap_or_else(|| Cache(BTreeMap::new()));
    let mut reads = Vec::new();
    for estate in estates {
        let version = versions.get(&key(folder, estate.0.as_str())?);
        let version = version.cloned().unwrap_or_else(Version::absent);
        if cache.0.get(estate).is_none_or(|(known, _)| *known != version) {
            let content = read(estate, !version.is_absent());
            reads.push(async move { content.await.map(|it| (estate.clone(), (version, it))) });
        }
    }
    let fresh: Vec<_> = iter(reads).buffer_unordered(AT_ONCE).try_collect().await?;
    let is_worth_saving = fresh.len() >= WORTH_SAVING;
    cache.0.extend(fresh);
    if is_worth_saving {
        // Strings and numbers always have a JSON form. If another reader has written first, its copies are as good.
        let body = serde_json::to_vec(&cache).unwrap_or_default();
        let _ = store.put_if_version(&cache_key, body.into(), &cache_version).await;
    }
    let found = estates.iter().filter_map(|estate| cache.0.remove_entry(estate));
    Ok(found.map(|(estate, (_, content))| (estate, content)).collect())
}
