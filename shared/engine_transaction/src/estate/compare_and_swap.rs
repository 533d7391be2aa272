use bytes::Bytes;
use records::{Key, Record, RecordStore, StoreError, Version};

/// How many times a write is sent if it gets no response and leaves the record unchanged.
const ATTEMPTS: u32 = 3;

/// The outcome of a conditional write.
pub(crate) enum Swapped {
    /// The body is in the store, at this version.
    Written(Version),
    /// Another writer was first; this is what the key holds now.
    Lost(Option<Record>),
}

/// Writes `body` if the key has the version `expected`.
///
/// If the write gets no response, or a conflict that its own earlier attempt may have caused, the
/// key is read back. Every body is unique, so equal bytes mean that the write succeeded.
pub(crate) async fn swap(
    store: &dyn RecordStore,
    key: &Key,
    body: Bytes,
    expected: &Version,
) -> Result<Swapped, StoreError> {
    swap_by(store, key, body, expected, false).await
}

/// Like [`swap`], for a body that must not be lost. If it is too large, it is split into parts in
/// stores that support that.
pub(crate) async fn swap_instance(
    store: &dyn RecordStore,
    key: &Key,
    body: Bytes,
    expected: &Version,
) -> Result<Swapped, StoreError> {
    swap_by(store, key, body, expected, true).await
}

async fn swap_by(
    store: &dyn RecordStore,
    key: &Key,
    body: Bytes,
    expected: &Version,
    in_parts: bool,
) -> Result<Swapped, StoreError> {
    let mut attempt = 1;
    loop {
        let put = if in_parts {
            store.put_in_parts(key, body.clone(), expected).await
        } else {
            store.put_if_version(key, body.clone(), expected).await
        };
        let error = match put {
            Ok(version) => return Ok(Swapped::Written(version)),
            Err(error) if error.is_conflict() || error.leaves_doubt() => error,
            Err(error) => return Err(error),
        };
        let Ok(stored) = store.get(key).await else { return Err(error) };
        match stored {
            Some(record) if record.body == body => return Ok(Swapped::Written(record.version)),
            stored if error.is_conflict() => return Ok(Swapped::Lost(stored)),
            stored => {
                let present =
                    stored.as_ref().map_or_else(Version::absent, |record| record.version.clone());
                if present != *expected {
                    return Ok(Swapped::Lost(stored));
                }
            }
        }
        if attempt == ATTEMPTS {
            return Err(error);
        }
        attempt += 1;
    }
}
