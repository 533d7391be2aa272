use crate::ProviderSchema;
use crate::cache::CacheEntry;
use crate::protocol::stored_schema;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// The schema of one package of one provider, shared by all its instances.
#[derive(Debug, Default)]
pub struct SharedSchema {
    schema: OnceLock<Arc<ProviderSchema>>,
    /// The cache entry to write the schema to, if it was not found there.
    missing_from: Mutex<Option<CacheEntry>>,
}

impl SharedSchema {
    /// The schema, if it has been fetched or loaded.
    pub fn get(&self) -> Option<Arc<ProviderSchema>> {
        self.schema.get().cloned()
    }
    /// Stores a schema unless one is already set, and returns the stored one.
    pub fn set(&self, schema: Arc<ProviderSchema>) -> Arc<ProviderSchema> {
        self.schema.get_or_init(|| schema).clone()
    }

    /// Loads the schema from a cache entry. If the entry is missing, remembers it, so that the
    /// schema is written there once it has been fetched.
    pub(crate) async fn load(&self, entry: CacheEntry) {
        if self.get().is_some() {
            return;
        }
        match entry.read().await.and_then(stored_schema::decode) {
            Some(schema) => {
                self.set(Arc::new(schema));
            }
            None => *self.missing_from.lock().unwrap_or_else(PoisonError::into_inner) = Some(entry),
        }
    }

    /// The cache entry that the caller should write, if there is one.
    pub(crate) fn take_missing_entry(&self) -> Option<CacheEntry> {
        self.missing_from.lock().unwrap_or_else(PoisonError::into_inner).take()
    }
}

/// Schemas by provider package. The cache can outlive a run, so that a warm process does not fetch
/// them again.
#[derive(Debug, Default)]
pub struct SchemaCache(Mutex<HashMap<String, Arc<SharedSchema>>>);

impl SchemaCache {
    /// The slot for a package's schema. `key` must identify the package, for example by its hash.
    pub fn entry(&self, key: &str) -> Arc<SharedSchema> {
        let mut entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match entries.get(key) {
            Some(entry) => entry.clone(),
            None => entries.entry(key.to_owned()).or_default().clone(),
        }
    }
}
