//! The provider cache of a deployment: schemas in the mirror, and checksums in this process's memory.

use super::function::{FunctionEnvironment, FunctionEnvironmentError};
use crate::run::reference::Mode;
use async_trait::async_trait;
use bytes::Bytes;
use providers::InstalledProviders;
use providers::cache::CacheStore;
use records::{ArtifactStore, Key, MemoryArtifacts, PutMode};
use std::sync::{Arc, LazyLock};

/// No registry has this name.
const SCHEMAS: &str = "~schemas/";

/// Checksums by file identity, which holds for the whole machine. They stay in memory, where no provider can write.
static CHECKSUMS: LazyLock<Arc<MemoryArtifacts>> = LazyLock::new(Arc::default);

/// The purpose for which a step runs providers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProviderUse {
    /// Planning or validating in a run of this mode. The code may not be approved, so it must not
    /// write schemas that other runs trust.
    Planning(Mode),
    /// Applying, which can write the records themselves.
    Applying,
}

impl ProviderUse {
    /// The mode whose packages may be used.
    pub(super) fn mode(self) -> Mode {
        match self {
            ProviderUse::Planning(mode) => mode,
            ProviderUse::Applying => Mode::Deploy,
        }
    }
}

impl FunctionEnvironment {
    pub(super) async fn with_provider_cache(
        &self,
        providers: InstalledProviders,
        used_for: ProviderUse,
    ) -> Result<InstalledProviders, FunctionEnvironmentError> {
        let schemas = ArtifactCache {
            store: self.provider_mirror(Mode::Deploy).await?,
            prefix: SCHEMAS,
            is_writable: used_for == ProviderUse::Applying,
        };
        let providers = providers.with_schema_store(Arc::new(schemas));
        Ok(providers.with_checksum_store(checksum_store(), self.clock.now()))
    }
}

/// The checksums of the packages that this process has unpacked or hashed.
pub(super) fn checksum_store() -> Arc<dyn CacheStore> {
    Arc::new(ArtifactCache { store: CHECKSUMS.clone(), prefix: "", is_writable: true })
}

struct ArtifactCache {
    store: Arc<dyn ArtifactStore>,
    prefix: &'static str,
    is_writable: bool,
}

impl ArtifactCache {
    fn key(&self, name: &str) -> Option<Key> {
        Key::new(format!("{}{name}", self.prefix)).ok()
    }
}

#[async_trait]
impl CacheStore for ArtifactCache {
    async fn get(&self, name: &str) -> Option<Bytes> {
        self.store.get(&self.key(name)?).await.ok()?
    }

    async fn put(&self, name: &str, content: Bytes) {
        if let Some(key) = self.key(name).filter(|_| self.is_writable) {
            // Without the entry, the next step asks the provider.
            let _ = self.store.put(&key, content, PutMode::Overwrite).await;
        }
    }
}
