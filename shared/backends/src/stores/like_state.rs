//! Gives the records next to a state the encryption and the ACL of that state.
//!
//! A store whose header lacks `WRITES_LIKE_STATE` has the bucket's defaults, and its readers may
//! lack the backend's key. It therefore keeps those defaults until `plumb.toml` says otherwise.

use async_trait::async_trait;
use engine_model::record_format::body::fields::{UNTAGGED_WRITES, WRITES_LIKE_STATE};
use engine_model::record_format::body::{EstateBody, decode};
use records::contract::{Access, Finding, Outcome, Remedy, Setting, StoreContract};
use records::s3::contract::BucketContract;
use records::s3::{S3Store, WriteOptions, WriteOptionsSource};
use records::{Key, RecordStore, StoreError};
use std::sync::Arc;
use tokio::sync::OnceCell;

const OPT_IN: &str = "To use the backend's encrypt, kms_key_id and acl for these records too, set encrypt_like_state = true under [backend_store] in plumb.toml. All readers of the records then need access to that key.";
const EDIT_BACKEND: &str = "Set encrypt, kms_key_id or acl in the backend's settings.";

/// The write options of a store next to a state.
pub(super) struct LikeState {
    backend_options: WriteOptions,
    records: S3Store,
    header_key: Key,
    /// Whether the store uses the backend's options. Read before the first write.
    follows_backend: OnceCell<bool>,
}

impl LikeState {
    /// `is_opted_in` is the setting `encrypt_like_state`.
    pub(super) fn new(
        backend_options: WriteOptions,
        records: S3Store,
        header_key: Key,
        is_opted_in: bool,
    ) -> LikeState {
        let is_decided = is_opted_in || backend_options == WriteOptions::default();
        let follows_backend = OnceCell::new_with(is_decided.then_some(true));
        LikeState { backend_options, records, header_key, follows_backend }
    }

    async fn follows_backend(&self) -> Result<bool, StoreError> {
        self.follows_backend.get_or_try_init(|| self.read_header()).await.copied()
    }

    async fn read_header(&self) -> Result<bool, StoreError> {
        let Some(record) = self.records.get(&self.header_key).await? else { return Ok(true) };
        Ok(match decode::<EstateBody>(&self.header_key, &record.body) {
            Ok(header) => WRITES_LIKE_STATE.read(&header.unknown) == Some(true),
            // The write may be the one that repairs the header.
            Err(error) => {
                tracing::warn!(%error, "cannot read the header, so writes use the backend's options");
                true
            }
        })
    }

    /// Whether the store is known to have objects without a tag, as every store does whose header
    /// lacks `WRITES_LIKE_STATE`.
    async fn has_untagged_objects(&self) -> bool {
        let record = self.records.get(&self.header_key).await.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read the header, so all objects count as tagged");
            None
        });
        let Some(record) = record else { return false };
        decode::<EstateBody>(&self.header_key, &record.body).is_ok_and(|header| {
            UNTAGGED_WRITES.read(&header.unknown) == Some(true)
                || WRITES_LIKE_STATE.read(&header.unknown) != Some(true)
        })
    }

    /// Whether the store is known to ignore options that the backend has.
    async fn ignores_backend(&self) -> bool {
        matches!(self.follows_backend().await, Ok(false))
    }
}

#[async_trait]
impl WriteOptionsSource for LikeState {
    async fn options(&self) -> Result<WriteOptions, StoreError> {
        let follows_backend = self.follows_backend().await?;
        Ok(if follows_backend { self.backend_options.clone() } else { WriteOptions::default() })
    }

    async fn advice(&self) -> &'static str {
        if self.ignores_backend().await { OPT_IN } else { EDIT_BACKEND }
    }
}

/// The bucket's contract, with a warning if the store ignores the backend's options.
pub(super) struct LikeStateContract {
    pub(super) bucket: BucketContract,
    pub(super) options: Arc<LikeState>,
}

#[async_trait]
impl StoreContract for LikeStateContract {
    fn location(&self) -> String {
        self.bucket.location()
    }

    fn settings(&self) -> Vec<Setting> {
        self.bucket.settings()
    }

    async fn check(&self, access: Access) -> Vec<Finding> {
        let has_untagged_objects = self.options.has_untagged_objects().await;
        let bucket = self.bucket.clone().with_untagged_objects(has_untagged_objects);
        let mut findings = bucket.check(access).await;
        // `encrypt` alone adds nothing to a bucket's default, and would replace its KMS key.
        let wanted = &self.options.backend_options;
        let adds_something = wanted.kms_key().is_some() || wanted.acl.is_some();
        if !adds_something || !self.options.ignores_backend().await {
            return findings;
        }
        for finding in &mut findings {
            let is_failure = matches!(finding.outcome, Outcome::Failed | Outcome::Unreadable);
            if finding.setting == Setting::EncryptionKey && !is_failure {
                let message = "The records have the bucket's default encryption and ACL, but the backend sets others for its state.";
                *finding = Finding::warned(Setting::EncryptionKey, message, Remedy::advice(OPT_IN));
            }
        }
        findings
    }
}
