//! The stores of a dry run, in which `plumb doctor` runs the first steps of a run without changing the deployment.

use async_trait::async_trait;
use backends::stores::Stores;
use bytes::Bytes;
use engine_transaction::estate::Journals;
use records::{
    ArtifactStore, BulkRead, Entry, Key, MemoryStore, Record, RecordStore, StoreError, Version,
};
use std::sync::Arc;

/// Stores that read the deployment's records, if it has any yet, and write only to `artifacts`.
pub fn stores(records: Option<Arc<dyn RecordStore>>, artifacts: Arc<dyn ArtifactStore>) -> Stores {
    let records = Arc::new(ReadOnly(records.unwrap_or_else(|| Arc::new(MemoryStore::new()))));
    Stores { records, artifacts, journals: Journals::Records, contract: None }
}

struct ReadOnly(Arc<dyn RecordStore>);

impl ReadOnly {
    fn refusal(&self, key: &Key) -> StoreError {
        let problem = format!("a dry run may not write {key}");
        StoreError::Unsuitable { location: self.location(), problem }
    }
}

#[async_trait]
impl RecordStore for ReadOnly {
    async fn get(&self, key: &Key) -> Result<Option<Record>, StoreError> {
        self.0.get(key).await
    }

    async fn put_if_version(
        &self,
        key: &Key,
        _body: Bytes,
        _expected: &Version,
    ) -> Result<Version, StoreError> {
        Err(self.refusal(key))
    }

    async fn put_if_absent(&self, key: &Key, _body: Bytes) -> Result<Version, StoreError> {
        Err(self.refusal(key))
    }

    async fn delete(&self, key: &Key, _expected: &Version) -> Result<(), StoreError> {
        Err(self.refusal(key))
    }

    async fn list(&self, prefix: &str) -> Result<Vec<Entry>, StoreError> {
        self.0.list(prefix).await
    }

    async fn list_first(&self, prefix: &str, limit: usize) -> Result<Vec<Entry>, StoreError> {
        self.0.list_first(prefix, limit).await
    }

    async fn get_all(&self, prefix: &str) -> Result<Vec<(Key, Record)>, StoreError> {
        self.0.get_all(prefix).await
    }

    fn location(&self) -> String {
        self.0.location()
    }

    fn bulk_read(&self) -> BulkRead {
        self.0.bulk_read()
    }

    fn max_body_size(&self) -> Option<u64> {
        self.0.max_body_size()
    }
}
