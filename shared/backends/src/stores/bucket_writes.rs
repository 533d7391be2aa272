//! Chooses the encryption and the ACL of an estate's objects in a bucket.
//!
//! The first of these gives the KMS key: a setting, the setting that the header has recorded, the
//! bucket's own key, and the key of Terraform's state. So a checkout that lacks a setting never
//! removes a key.

use async_trait::async_trait;
use engine_model::record_format::body::fields::RecordsKey;
use engine_model::record_format::body::{EstateBody, decode};
use engine_transaction::estate::{ChosenEncryption, ObjectWriter, StoredWrites};
use project_settings::S3Table;
use records::contract::{Access, Finding, Setting, StoreContract};
use records::s3::contract::BucketContract;
use records::s3::{DefaultKey, S3Connection, S3Store, WriteOptions, WriteOptionsSource};
use records::{Encryption, Key, Record, RecordStore, StoreError};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

const EDIT_TABLE: &str =
    "Set encrypt, kms_key_id or acl in the store's table in plumb.toml, as in an s3 backend.";
const EDIT_BACKEND: &str = "Set encrypt, kms_key_id or acl in the backend's settings.";
const OPT_IN: &str = "To use the backend's encrypt, kms_key_id and acl for these records too, set encrypt_like_state = true under [backend_store] in plumb.toml.";
const REPLACE_KEY: &str = "The records keep their former key, or inherit that of Terraform's state. Name another with kms_key_id in the store's table in plumb.toml, or choose the bucket's default with encrypt = false.";
const DROP_KEY: &str = "The records keep their former key, or inherit that of Terraform's state. Name another with kms_key_id in the backend's settings, or choose the bucket's default with encrypt_like_state = false under [backend_store] in plumb.toml.";

/// The settings that apply to a store.
pub(super) enum WriteSettings {
    Table {
        options: WriteOptions,
        declines_key: bool,
        has_fixed_key: bool,
    },
    /// The store is next to a state. `like_state` is the setting `encrypt_like_state`.
    Backend {
        options: WriteOptions,
        like_state: Option<bool>,
    },
}

impl WriteSettings {
    pub(super) fn from_table(table: &S3Table) -> WriteSettings {
        WriteSettings::Table {
            options: super::write_options(table),
            declines_key: table.encrypt == Some(false) || table.has_fixed_key,
            has_fixed_key: table.has_fixed_key,
        }
    }
}

/// The part of an estate that is stored in a bucket.
pub(super) enum BucketContent {
    /// Its records, and so the header with this key.
    Records(Key),
    /// Only its artifacts. They inherit a key like the records, if those are in a bucket too.
    Artifacts(Option<Arc<BucketWrites>>),
}

/// The options of one estate's writes to one bucket.
pub(super) struct BucketWrites {
    settings: WriteSettings,
    /// For reading only, because its writes would have no options.
    bucket: S3Connection,
    content: BucketContent,
    stored: Mutex<Option<StoredWrites>>,
    state_key: Arc<OnceLock<String>>,
}

impl BucketWrites {
    /// `state_key` is shared by the estate's records and artifacts.
    pub(super) fn new(
        settings: WriteSettings,
        bucket: S3Connection,
        content: BucketContent,
        state_key: Arc<OnceLock<String>>,
    ) -> Arc<BucketWrites> {
        Arc::new(BucketWrites { settings, bucket, content, stored: Mutex::default(), state_key })
    }

    async fn choose(&self) -> Result<(WriteOptions, RecordsKey), StoreError> {
        let (options, declines_key) = self.requested().await?;
        if let Some(key) = options.kms_key() {
            let key = RecordsKey::Set(key.to_owned());
            return Ok((options, key));
        }
        let key = if declines_key { RecordsKey::None } else { self.kept_key(&options).await? };
        let encryption = key.id().map_or(options.encryption, |key| Encryption::Kms(key.to_owned()));
        Ok((WriteOptions { encryption, acl: options.acl }, key))
    }

    /// The options that the settings ask for, and whether they rule out any other KMS key.
    async fn requested(&self) -> Result<(WriteOptions, bool), StoreError> {
        match &self.settings {
            WriteSettings::Table { options, declines_key, .. } => {
                Ok((options.clone(), *declines_key))
            }
            WriteSettings::Backend { options, like_state } => {
                let declines_key = *like_state == Some(false);
                let mut options = if self.ignores_backend().await? {
                    WriteOptions::default()
                } else {
                    options.clone()
                };
                if declines_key && options.kms_key().is_some() {
                    options.encryption = Encryption::BucketDefault;
                }
                Ok((options, declines_key))
            }
        }
    }

    /// The key if the settings name none.
    async fn kept_key(&self, options: &WriteOptions) -> Result<RecordsKey, StoreError> {
        let stored = self.stored().await?;
        let inherited = match (stored.key, &self.content) {
            (key @ RecordsKey::Set(_), _) => return Ok(key),
            (RecordsKey::Inherited(key), _) => Some(key),
            (RecordsKey::None, BucketContent::Artifacts(Some(records))) => {
                match records.stored().await?.key {
                    RecordsKey::Inherited(key) => Some(key),
                    RecordsKey::Set(_) | RecordsKey::None => None,
                }
            }
            (RecordsKey::None, _) => None,
        };
        let Some(key) = self.state_key.get().cloned().or(inherited) else {
            return Ok(RecordsKey::None);
        };
        let gets_own_key = options.encryption == Encryption::BucketDefault
            && match self.bucket.default_key().await {
                DefaultKey::Kms(_) => true,
                DefaultKey::None => false,
                DefaultKey::Unknown => stored.had_default_key,
            };
        Ok(if gets_own_key { RecordsKey::None } else { RecordsKey::Inherited(key) })
    }

    /// Whether the store is next to a state, and was created without that state's options. Its
    /// writers may lack the permission to set an ACL.
    async fn ignores_backend(&self) -> Result<bool, StoreError> {
        match &self.settings {
            WriteSettings::Backend { like_state: None | Some(false), .. } => {
                Ok(!self.stored().await?.is_like_state)
            }
            _ => Ok(false),
        }
    }

    fn known(&self) -> MutexGuard<'_, Option<StoredWrites>> {
        self.stored.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// What the header says. Usually the estate has read it already.
    async fn stored(&self) -> Result<StoredWrites, StoreError> {
        if let Some(stored) = self.known().clone() {
            return Ok(stored);
        }
        let stored = self.read_header().await?;
        Ok(self.known().get_or_insert(stored).clone())
    }

    async fn read_header(&self) -> Result<StoredWrites, StoreError> {
        let BucketContent::Records(key) = &self.content else { return Ok(StoredWrites::NEW) };
        let Some(record) = S3Store::new(self.bucket.clone())?.get(key).await? else {
            return Ok(StoredWrites::NEW);
        };
        Ok(match decode::<EstateBody>(key, &record.body) {
            Ok(header) => StoredWrites::from_fields(&header.unknown),
            // The write may be the one that repairs the header.
            Err(error) => {
                tracing::warn!(%error, "cannot read the header, so writes follow the settings");
                StoredWrites::NEW
            }
        })
    }
}

#[async_trait]
impl WriteOptionsSource for BucketWrites {
    async fn options(&self) -> Result<WriteOptions, StoreError> {
        Ok(self.choose().await?.0)
    }

    async fn advice(&self) -> &'static str {
        let is_unnamed =
            self.requested().await.is_ok_and(|(options, _)| options.kms_key().is_none());
        let is_kept = is_unnamed && self.options().await.is_ok_and(|used| used.kms_key().is_some());
        match self.settings {
            WriteSettings::Table { .. } if is_kept => REPLACE_KEY,
            WriteSettings::Table { .. } => EDIT_TABLE,
            WriteSettings::Backend { .. } if matches!(self.ignores_backend().await, Ok(true)) => {
                OPT_IN
            }
            WriteSettings::Backend { .. } if is_kept => DROP_KEY,
            WriteSettings::Backend { .. } => EDIT_BACKEND,
        }
    }
}

/// An estate's records, with the options that they are written with.
pub(super) struct RecordsWriter {
    pub(super) records: Arc<S3Store>,
    pub(super) writes: Arc<BucketWrites>,
}

#[async_trait]
impl ObjectWriter for RecordsWriter {
    fn note_stored(&self, stored: StoredWrites) {
        *self.writes.known() = Some(stored);
    }

    async fn encryption(&self) -> Result<ChosenEncryption, StoreError> {
        let (options, key) = self.writes.choose().await?;
        Ok(ChosenEncryption { encryption: options.encryption, key })
    }

    async fn default_encryption(&self) -> Option<Encryption> {
        if matches!(self.writes.settings, WriteSettings::Table { has_fixed_key: true, .. }) {
            return None;
        }
        match self.writes.bucket.default_key().await {
            DefaultKey::Kms(key) => Some(Encryption::Kms(key)),
            DefaultKey::None => Some(Encryption::S3Managed),
            DefaultKey::Unknown => None,
        }
    }

    fn has_omitted_tags(&self) -> bool {
        self.writes.bucket.refuses_tags()
    }

    async fn rewrite(&self, key: &Key, record: &Record) -> Result<(), StoreError> {
        self.records.rewrite(key, record).await
    }
}

/// The contract of a store next to a state, whose lifecycle rules select objects by their tag.
pub(super) struct TaggedContract {
    pub(super) bucket: BucketContract,
    pub(super) writes: Arc<BucketWrites>,
}

#[async_trait]
impl StoreContract for TaggedContract {
    fn location(&self) -> String {
        self.bucket.location()
    }

    fn settings(&self) -> Vec<Setting> {
        self.bucket.settings()
    }

    async fn check(&self, access: Access) -> Vec<Finding> {
        let stored = self.writes.stored().await.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read the header, so all objects count as tagged");
            StoredWrites::NEW
        });
        self.bucket.clone().with_untagged_objects(stored.has_untagged_objects).check(access).await
    }
}
