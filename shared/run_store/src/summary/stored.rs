//! The encoding of summary records.

use crate::json_record::{encode, read_if_intact};
use records::{Key, RecordStore, StoreError, Version};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

const FORMAT: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Body<T> {
    format: u32,
    content: T,
}

/// A record's content and version. A record that cannot be decoded has no content, so that it is
/// rebuilt.
pub(crate) async fn read<T: DeserializeOwned>(
    store: &dyn RecordStore,
    key: &Key,
) -> Result<(Option<T>, Version), StoreError> {
    let (body, version) = read_if_intact::<Body<T>>(store, key).await?;
    Ok((body.filter(|body| body.format == FORMAT).map(|body| body.content), version))
}

/// Writes a record if it still has the version `expected`.
pub(crate) async fn write<T: Serialize + Sync>(
    store: &dyn RecordStore,
    key: &Key,
    content: &T,
    expected: &Version,
) -> Result<Version, StoreError> {
    store.put_if_version(key, encode(&Body { format: FORMAT, content }), expected).await
}
