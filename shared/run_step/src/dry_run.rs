//! The stores and results of a dry run, in which `plumb doctor` makes the first checks of a run
//! without changing the deployment.

use crate::environment::function::OpenBundle;
use crate::run_settings::RunSettings;
use async_trait::async_trait;
use backends::stores::Stores;
use bytes::Bytes;
use engine_model::source::Source;
use engine_transaction::estate::Journals;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::files::Memory;
use language::source::Sources;
use records::{
    ArtifactStore, BulkRead, Entry, Key, MemoryStore, Record, RecordStore, StoreError, Version,
};
use redaction::Redactor;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::Mutex;

/// An estate in a commit that all estates of the dry run share.
pub struct Fetched {
    pub bundle: OpenBundle,
    pub settings: RunSettings,
    pub source: Source,
    pub loaded: Loaded,
    /// The files of the root module that a Terragrunt unit pins, if it has been fetched.
    pub pinned_module: Option<Memory>,
    /// The estate's `paths` that are not in the commit.
    pub missing_paths: Vec<String>,
}

/// How much of a configuration was loaded without errors.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Loaded {
    Nothing,
    /// A module could not be installed, or a program has yet to complete the configuration.
    RootModule,
    Everything,
}

/// An error or warning with its secrets redacted, for a reader that groups them instead of showing
/// the text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    pub is_error: bool,
    pub summary: String,
    pub detail: String,
    /// `FILE:LINE`.
    pub place: Option<String>,
}

impl Problem {
    pub fn all(diagnostics: &Diagnostics, sources: &Sources, redactor: &Redactor) -> Vec<Problem> {
        let problem = |diagnostic: Diagnostic| {
            let range = diagnostic.subject.map(|span| sources.range(span));
            Problem {
                is_error: diagnostic.is_error(),
                summary: diagnostic.summary,
                detail: diagnostic.detail,
                place: range.map(|range| format!("{}:{}", range.filename, range.start.line)),
            }
        };
        redactor.conceal_diagnostics(diagnostics).into_iter().map(problem).collect()
    }
}

/// Stores that read the deployment's records, if it has any yet, and write only to `artifacts`.
pub fn stores(records: Option<Arc<dyn RecordStore>>, artifacts: Arc<dyn ArtifactStore>) -> Stores {
    let records = records.unwrap_or_else(|| Arc::new(MemoryStore::new()));
    let records = Arc::new(ReadOnly { store: records, known: Mutex::default() });
    Stores {
        records,
        artifacts,
        journals: Journals::Records,
        contract: None,
        object_writer: None,
        state_key: Arc::default(),
    }
}

struct ReadOnly {
    store: Arc<dyn RecordStore>,
    /// The records that were read, because several checks read an estate's header.
    known: Mutex<BTreeMap<Key, Option<Record>>>,
}

impl ReadOnly {
    fn refusal(&self, key: &Key) -> StoreError {
        let problem = format!("a dry run may not write {key}");
        StoreError::Unsuitable { location: self.location(), problem }
    }
}

#[async_trait]
impl RecordStore for ReadOnly {
    async fn get(&self, key: &Key) -> Result<Option<Record>, StoreError> {
        if let Some(record) = self.known.lock().await.get(key) {
            return Ok(record.clone());
        }
        let record = self.store.get(key).await?;
        Ok(self.known.lock().await.entry(key.clone()).or_insert(record).clone())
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
        self.store.list(prefix).await
    }

    async fn list_first(&self, prefix: &str, limit: usize) -> Result<Vec<Entry>, StoreError> {
        self.store.list_first(prefix, limit).await
    }

    async fn get_all(&self, prefix: &str) -> Result<Vec<(Key, Record)>, StoreError> {
        self.store.get_all(prefix).await
    }

    fn location(&self) -> String {
        self.store.location()
    }

    fn bulk_read(&self) -> BulkRead {
        self.store.bulk_read()
    }

    fn max_body_size(&self) -> Option<u64> {
        self.store.max_body_size()
    }
}
