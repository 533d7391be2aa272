//! Caches facts about a provider package that are costly to compute: its schema, and the checksum
//! of its files.
//!
//! Every entry carries a checksum over its key and content. One that is damaged, or was written for
//! another key or in another format, counts as absent and is written again.

mod directory;

pub use directory::CacheDirectory;

use async_trait::async_trait;
use aws_lc_rs::digest::{Context, SHA256, SHA256_OUTPUT_LEN};
use bytes::Bytes;
use std::sync::Arc;

/// Part of every cache key. Increment the last number when the format of an entry changes, for
/// example if the protocol's messages do.
const FORMAT: &str = "plumbline 0.1.0 cache 2\n";

/// Storage for cache entries. Anyone who can write to it can forge a package's cached schema or
/// checksum.
#[async_trait]
pub trait CacheStore: Send + Sync {
    /// The entry with this name, which is a plain file name. `None` if it is absent or cannot be
    /// read.
    async fn get(&self, name: &str) -> Option<Bytes>;

    /// Replaces an entry. A failure only costs time later, so it is not reported.
    async fn put(&self, name: &str, content: Bytes);
}

/// One entry of a store.
#[derive(Clone)]
pub(crate) struct CacheEntry {
    store: Arc<dyn CacheStore>,
    key: String,
    name: String,
}

impl CacheEntry {
    /// `key` must name everything that the content depends on.
    pub(crate) fn new(store: Arc<dyn CacheStore>, kind: &str, key: &str) -> CacheEntry {
        let key = format!("{FORMAT}{kind}\n{key}");
        let name = format!("{kind}-{}", hex::encode(checksum(&key, &[])));
        CacheEntry { store, key, name }
    }

    pub(crate) async fn read(&self) -> Option<Bytes> {
        let stored = self.store.get(&self.name).await?;
        let is_intact = stored
            .split_at_checked(SHA256_OUTPUT_LEN)
            .is_some_and(|(expected, content)| expected == checksum(&self.key, content));
        if !is_intact {
            tracing::warn!(name = self.name, "a provider cache entry is damaged and is rebuilt");
        }
        is_intact.then(|| stored.slice(SHA256_OUTPUT_LEN..))
    }

    pub(crate) async fn write(&self, content: &[u8]) {
        let stored = [&checksum(&self.key, content), content].concat();
        self.store.put(&self.name, stored.into()).await;
    }
}

impl std::fmt::Debug for CacheEntry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.name)
    }
}

fn checksum(key: &str, content: &[u8]) -> Vec<u8> {
    let mut digest = Context::new(&SHA256);
    digest.update(&(key.len() as u64).to_be_bytes());
    digest.update(key.as_bytes());
    digest.update(content);
    digest.finish().as_ref().to_vec()
}
