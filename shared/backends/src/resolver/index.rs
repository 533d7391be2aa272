//! The stored index of owners: one record that summarizes the header of each estate in a store.
//!
//! It is only a cache. A reader adds the estates that the store lists and the index lacks, so it
//! is complete even if an estate has not registered itself, and it can be deleted at any time.

use crate::repository::Repository;
use crate::stores::WholeStore;
use engine_model::state::backend_location::BackendLocation;
use engine_transaction::estate::EstateOrigin;
use records::{Key, RecordStore, StoreError, Version};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// No estate's folder starts with `~`.
const FOLDER: &str = "~owners";
const KEY: &str = "~owners/index-1";
/// The estate that a cluster's admission policy sees.
const LABEL: &str = "plumbline-owners";

/// The part of an estate's header by which it is looked up. It is empty if there is no header.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Summary {
    pub(super) backend: Option<BackendLocation>,
    /// `None` if the estate is [unregistered](super::upgrade).
    pub(super) server: Option<String>,
    /// From the top of the repository.
    pub(super) directory: Option<String>,
    /// Without its commits, which change too often.
    pub(super) repository: Repository,
    pub(super) environment: Option<String>,
    pub(super) handover: Option<String>,
    pub(super) lineage: String,
    pub(super) migrated_serial: Option<u64>,
}

impl Summary {
    pub(super) fn has_header(&self) -> bool {
        !self.lineage.is_empty()
    }

    pub(super) fn from_origin(origin: &EstateOrigin) -> Summary {
        let details = origin.owner_details();
        Summary {
            backend: origin.backend.clone(),
            server: details.map(|details| details.server.clone()),
            directory: origin.recorded_owner().directory,
            repository: Repository {
                commits: Vec::new(),
                ..details.map(|details| details.repository.clone()).unwrap_or_default()
            },
            environment: details.and_then(|details| details.environment.clone()),
            handover: origin.handover.clone(),
            lineage: origin.lineage.0.to_string(),
            migrated_serial: origin.migrated_serial,
        }
    }
}

pub(super) struct Index {
    /// By the estate's name, with its workspace.
    pub(super) estates: BTreeMap<String, Summary>,
    records: Arc<dyn RecordStore>,
    version: Version,
}

impl Index {
    /// An index that is missing, damaged, closed to this identity or encrypted with a key that is
    /// no longer usable is empty.
    pub(super) async fn read(store: &WholeStore) -> Result<Index, StoreError> {
        let records = store.records_below(FOLDER, LABEL)?;
        let record = match records.get(&Key::new(KEY)?).await {
            Err(error) if error.is_denial() => None,
            Err(error) if error.is_key_unusable() => {
                tracing::warn!(%error, "cannot decrypt the index of owners, so it is rebuilt");
                let entry = records.list(KEY).await?.pop();
                let version = entry.map_or_else(Version::absent, |entry| entry.version);
                return Ok(Index { estates: BTreeMap::new(), records, version });
            }
            record => record?,
        };
        let estates = record.as_ref().and_then(|record| serde_json::from_slice(&record.body).ok());
        let version = record.map_or_else(Version::absent, |record| record.version);
        Ok(Index { estates: estates.unwrap_or_default(), records, version })
    }

    /// Stores the index, unless it has changed since it was read.
    pub(super) async fn write(&mut self) -> Result<(), StoreError> {
        let body = serde_json::json!(self.estates).to_string();
        self.version =
            self.records.put_if_version(&Key::new(KEY)?, body.into(), &self.version).await?;
        Ok(())
    }
}
