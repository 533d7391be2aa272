//! Reads one record for each of many estates with a few requests.
//!
//! A cache holds a copy of every record with its version. One listing shows which copies are
//! outdated, and only those are read. `read_some` does all of this.

use crate::document::{self, Document, IfDamaged};
use crate::json_record::encode;
use crate::states::{RunStateError, RunStates};
use futures::future::try_join;
use futures::stream::{StreamExt, TryStreamExt, iter};
use records::{Key, RecordStore, StoreError, Version};
use run_model::reference::EstateReference;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The number of records that are read at once.
pub const AT_ONCE: usize = 16;
/// A cache is large, so it is written only if that saves the next reader this many requests.
pub(crate) const WORTH_SAVING: usize = 8;

/// The version of each record below a prefix.
pub(crate) async fn versions(
    store: &dyn RecordStore,
    prefix: &str,
) -> Result<BTreeMap<Key, Version>, StoreError> {
    Ok(store.list(prefix).await?.into_iter().map(|entry| (entry.key, entry.version)).collect())
}

/// A cache, and the records that it follows: one for each estate.
pub(crate) struct Source {
    pub(crate) cache: Key,
    pub(crate) prefix: String,
    pub(crate) key: fn(&EstateReference) -> Result<Key, StoreError>,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Cache<T>(BTreeMap<EstateReference, (Version, T)>);

impl<T: Clone + PartialEq + Serialize + DeserializeOwned> Document for Cache<T> {
    const IF_DAMAGED: IfDamaged = IfDamaged::Replace;
}

/// Returns each estate's value from the cache if its record is unchanged, and from `read`
/// otherwise. The value must change only when the record does. Costs two requests, plus those of
/// `read` and one to save the cache.
///
/// The second argument of `read` says whether the record exists. `read` can leave an estate out: it
/// returns `None` if there is nothing to read, and its future returns `None` if it gives up.
pub(crate) async fn read_some<'e, T, F>(
    states: &RunStates,
    source: Source,
    estates: &'e [EstateReference],
    mut read: impl FnMut(&'e EstateReference, bool) -> Option<F>,
) -> Result<BTreeMap<EstateReference, T>, RunStateError>
where
    T: Clone + PartialEq + Serialize + DeserializeOwned,
    F: Future<Output = Result<Option<T>, RunStateError>>,
{
    let store = states.store();
    let listing = async { Ok(versions(store, &source.prefix).await?) };
    let ((cache, cache_version), versions) =
        try_join(document::read::<Cache<T>>(store, &source.cache), listing).await?;
    let mut cache = cache.map(|cache| cache.0).unwrap_or_default();
    let mut reads = Vec::new();
    for estate in estates {
        let version = versions.get(&(source.key)(estate)?).cloned().unwrap_or_else(Version::absent);
        if cache.get(estate).is_none_or(|(cached_version, _)| *cached_version != version) {
            cache.remove(estate);
            let Some(value) = read(estate, !version.is_absent()) else { continue };
            reads.push(async move {
                value.await.map(|value| value.map(|value| (estate.clone(), (version, value))))
            });
        }
    }
    let fresh: Vec<_> = iter(reads).buffer_unordered(AT_ONCE).try_collect().await?;
    let is_worth_saving = fresh.len() >= WORTH_SAVING;
    cache.extend(fresh.into_iter().flatten());
    if is_worth_saving {
        // If another reader has written first, its copies are as good.
        if let Err(error) =
            store.put_if_version(&source.cache, encode(&cache), &cache_version).await
            && !error.is_conflict()
        {
            tracing::warn!(%error, "cannot write a cache");
        }
    }
    let entries = estates.iter().filter_map(|estate| cache.remove_entry(estate));
    Ok(entries.map(|(estate, (_, value))| (estate, value)).collect())
}
