//! The encryption and the ACL that a write requests.

use async_trait::async_trait;
use aws_sdk_s3::operation::put_object::builders::PutObjectFluentBuilder;

use crate::{Encryption, StoreError};

/// The canned ACLs that S3 accepts for an object.
const ACLS: [&str; 7] = [
    "private",
    "public-read",
    "public-read-write",
    "authenticated-read",
    "aws-exec-read",
    "bucket-owner-read",
    "bucket-owner-full-control",
];

/// The options of every write to a store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WriteOptions {
    /// The server-side encryption.
    pub encryption: Encryption,
    /// A canned ACL, such as `bucket-owner-full-control`.
    pub acl: Option<String>,
}

/// A request header that the options control.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Header {
    Encryption,
    KmsKey,
    Acl,
}

impl Header {
    pub(super) const ALL: [Header; 3] = [Header::Encryption, Header::KmsKey, Header::Acl];

    pub(super) fn name(self) -> &'static str {
        match self {
            Header::Encryption => "x-amz-server-side-encryption",
            Header::KmsKey => "x-amz-server-side-encryption-aws-kms-key-id",
            Header::Acl => "x-amz-acl",
        }
    }
}

impl WriteOptions {
    /// The KMS key, if the options name one.
    #[must_use]
    pub fn kms_key(&self) -> Option<&str> {
        match &self.encryption {
            Encryption::Kms(key) => Some(key),
            Encryption::BucketDefault | Encryption::S3Managed => None,
        }
    }

    /// Why S3 would refuse every write with this ACL, as the end of a sentence about the setting.
    #[must_use]
    pub fn acl_problem(&self) -> Option<String> {
        let acl = self.acl.as_deref().filter(|acl| !ACLS.contains(acl))?;
        Some(format!("is {acl:?}, which is not a canned ACL of S3. Use one of {}", ACLS.join(", ")))
    }

    /// Adds the options to a request.
    #[must_use]
    pub fn apply(&self, request: PutObjectFluentBuilder) -> PutObjectFluentBuilder {
        request
            .set_server_side_encryption(self.value(Header::Encryption).map(Into::into))
            .set_ssekms_key_id(self.value(Header::KmsKey).map(Into::into))
            .set_acl(self.value(Header::Acl).map(Into::into))
    }

    /// The value that a write sends in a header.
    pub(super) fn value(&self, header: Header) -> Option<&str> {
        match (header, &self.encryption) {
            (Header::Encryption, Encryption::BucketDefault) => None,
            (Header::Encryption, Encryption::S3Managed) => Some("AES256"),
            (Header::Encryption, Encryption::Kms(_)) => Some("aws:kms"),
            (Header::KmsKey, _) => self.kms_key(),
            (Header::Acl, _) => self.acl.as_deref(),
        }
    }
}

/// Supplies a store's options, which may depend on what the store holds.
#[async_trait]
pub trait WriteOptionsSource: Send + Sync {
    /// Called before every write.
    ///
    /// # Errors
    ///
    /// If the store has to be read, and that fails.
    async fn options(&self) -> Result<WriteOptions, StoreError>;

    /// A sentence that says where the user sets the options.
    async fn advice(&self) -> &'static str;
}

#[async_trait]
impl WriteOptionsSource for WriteOptions {
    async fn options(&self) -> Result<WriteOptions, StoreError> {
        Ok(self.clone())
    }

    async fn advice(&self) -> &'static str {
        "Set encrypt, kms_key_id or acl in the store's table in plumb.toml, as in an s3 backend."
    }
}
