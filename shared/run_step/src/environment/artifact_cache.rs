//! Keeps entries of the provider cache in a store of artifacts.

use async_trait::async_trait;
use bytes::Bytes;
use providers::cache::CacheStore;
use records::{ArtifactStore, Key, MemoryArtifacts, PutMode};
use std::sync::{Arc, LazyLock};

/// Checksums by file identity, which is valid across the whole machine. They stay in memory, where
/// no provider can write.
static CHECKSUMS: LazyLock<Arc<MemoryArtifacts>> = LazyLock::new(Arc::default);

/// The checksums of the packages that this process has unpacked or hashed.
pub(super) fn checksum_store() -> Arc<dyn CacheStore> {
    Arc::new(ArtifactCache { store: CHECKSUMS.clone(), prefix: String::new(), is_writable: true })
}

pub(super) struct ArtifactCache {
    pub(super) store: Arc<dyn ArtifactStore>,
    pub(super) prefix: String,
    pub(super) is_writable: bool,
}

impl ArtifactCache {
    fn key(&self, name: &str) -> Option<Key> {
        Key::new(format!("{}{name}", self.prefix)).ok()
    }
}

#[async_trait]
impl CacheStore for ArtifactCache {
    async fn get(&self, name: &str) -> Option<Bytes> {
        self.store
            .get(&self.key(name)?)
            .await
            .inspect_err(
                |error| tracing::warn!(%error, "cannot read the cache of providers' schemas"),
            )
            .ok()?
    }

    async fn put(&self, name: &str, content: Bytes) {
        if self.is_writable
            && let Some(key) = self.key(name)
        {
            // Without the cache entry, the next step asks the provider again.
            if let Err(error) = self.store.put(&key, content, PutMode::Overwrite).await {
                tracing::warn!(%error, "cannot write the cache of providers' schemas");
            }
        }
    }
}
