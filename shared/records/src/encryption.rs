//! The encryption of the objects in a bucket.

use std::fmt;

use serde::{Deserialize, Serialize};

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
