//! The properties of a bucket's objects that a [`RecordStore`](crate::RecordStore) does not show.

use std::fmt;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};

use crate::{Key, Record, StoreError};

/// How a new object is encrypted.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Encryption {
    /// The write sends no header.
    #[default]
    BucketDefault,
    /// With keys that S3 manages.
    S3Managed,
    /// With the KMS key of this ARN, ID or alias.
    Kms(String),
}

impl fmt::Display for Encryption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Encryption::BucketDefault => f.write_str("the bucket's default key"),
            Encryption::S3Managed => f.write_str("S3 managed keys"),
            Encryption::Kms(key) => write!(f, "the KMS key {key}"),
        }
    }
}

/// Writes the objects of a store in a bucket. Each keeps the encryption and the tags that it was
/// written with.
#[async_trait]
pub trait ObjectWriter: Send + Sync {
    /// The encryption that a write requests now.
    ///
    /// # Errors
    ///
    /// If the store has to be read, and that fails.
    async fn encryption(&self) -> Result<Encryption, StoreError>;

    /// Whether this process has written an object without its tag, because that was refused.
    fn has_omitted_tags(&self) -> bool;

    /// Writes a record again with the same body, unless it has changed since it was read. Its
    /// version may change.
    ///
    /// # Errors
    ///
    /// If the record may still be the object that was read.
    async fn rewrite(&self, key: &Key, record: &Record) -> Result<(), StoreError>;
}
