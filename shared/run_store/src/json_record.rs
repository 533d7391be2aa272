//! Records whose body is JSON.

use bytes::Bytes;
use records::{Key, RecordStore, StoreError, Version};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The body of a JSON record.
pub fn encode(content: &impl Serialize) -> Bytes {
    // Records hold only strings, numbers and maps with string keys, which always have a JSON form.
    serde_json::to_vec(content).unwrap_or_default().into()
}

/// Reads a record that can be rebuilt, and its version. One that cannot be decoded counts as
/// missing, so that the next write replaces it.
pub async fn read_if_intact<T: DeserializeOwned>(
    store: &dyn RecordStore,
    key: &Key,
) -> Result<(Option<T>, Version), StoreError> {
    let Some(record) = store.get(key).await? else { return Ok((None, Version::absent())) };
    Ok((serde_json::from_slice(&record.body).ok(), record.version))
}
