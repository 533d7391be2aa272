//! The properties of a bucket's objects that a record store does not show.

mod upgrade;

use async_trait::async_trait;
use engine_model::record_format::body::UnknownFields;
use engine_model::record_format::body::fields::{
    DEFAULT_KEY, RECORDS_KEY, RecordsKey, UNTAGGED_WRITES, WRITES_LIKE_STATE,
};
use records::{Encryption, Key, Record, StoreError};

/// What an estate's header says about how its objects are written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredWrites {
    pub key: RecordsKey,
    /// Whether a store next to a state has that state's encryption and ACL.
    pub is_like_state: bool,
    pub has_untagged_objects: bool,
    /// Whether the bucket had a default KMS key when that was last read.
    pub had_default_key: bool,
}

impl StoredWrites {
    /// The facts of an estate without a header.
    pub const NEW: StoredWrites = StoredWrites {
        key: RecordsKey::None,
        is_like_state: true,
        has_untagged_objects: false,
        had_default_key: false,
    };

    pub fn from_fields(fields: &UnknownFields) -> StoredWrites {
        let is_like_state = WRITES_LIKE_STATE.read(fields) == Some(true);
        StoredWrites {
            key: RECORDS_KEY.read(fields).unwrap_or_else(|| upgrade::key_in_use(fields)),
            is_like_state,
            has_untagged_objects: UNTAGGED_WRITES.read(fields) == Some(true) || !is_like_state,
            had_default_key: DEFAULT_KEY.read(fields).is_some(),
        }
    }
}

/// How a write is encrypted.
pub struct ChosenEncryption {
    pub encryption: Encryption,
    /// The same choice, as the header stores it.
    pub key: RecordsKey,
}

/// Writes the objects of an estate in a bucket. Each keeps the encryption and the tags that it was
/// written with.
#[async_trait]
pub trait ObjectWriter: Send + Sync {
    /// Passes on what a header says, which saves the writer from reading it.
    fn note_stored(&self, stored: StoredWrites);

    /// The encryption that a write requests now.
    ///
    /// # Errors
    /// If the header has to be read, and that fails.
    async fn encryption(&self) -> Result<ChosenEncryption, StoreError>;

    /// The encryption that the bucket gives to a write that requests none: a KMS key, or else
    /// [`Encryption::S3Managed`]. `None` if it is unknown, or cannot change.
    async fn default_encryption(&self) -> Option<Encryption>;

    /// Whether this process has written an object without its tag, because that was refused.
    fn has_omitted_tags(&self) -> bool;

    /// Writes a record again with the same body, unless it has changed since it was read. Its
    /// version may change.
    ///
    /// # Errors
    /// If the record may still be the object that was read.
    async fn rewrite(&self, key: &Key, record: &Record) -> Result<(), StoreError>;
}
