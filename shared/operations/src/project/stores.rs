//! The released forms of the tables of stores, which have no settings for encryption.

use super::{DirectoryTable, KubernetesTable, ProjectError};
use project_settings as working;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::num::NonZeroUsize;

/// The store for records: exactly one of the tables `store.dir`, `store.s3` and `store.kubernetes`.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum StoreTable {
    /// A directory.
    Dir(DirectoryTable),
    /// A bucket of S3 or of an S3-compatible server.
    S3(S3Table),
    /// Secrets in a namespace.
    Kubernetes(KubernetesTable),
}

impl Default for StoreTable {
    fn default() -> StoreTable {
        StoreTable::Dir(DirectoryTable::default())
    }
}

/// The store for plans and source archives: exactly one of the tables `artifacts.dir`
/// and `artifacts.s3`.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ArtifactsTable {
    /// A directory.
    Dir(DirectoryTable),
    /// A bucket.
    S3(S3Table),
}

/// Settings of the store next to a Terraform state in S3. The backend supplies all others.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct BackendStoreTable {
    /// The requirements on the store to waive.
    pub allow_insecure: Vec<String>,
}

/// A store in a bucket of S3 or of an S3-compatible server.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct S3Table {
    /// The bucket's name.
    pub bucket: String,
    /// A prefix before `records/` and `artifacts/`.
    #[serde(default)]
    pub prefix: String,
    /// The bucket's region. Defaults to that of the AWS configuration.
    pub region: Option<String>,
    /// The profile of the AWS configuration to use.
    pub profile: Option<String>,
    /// The AWS account that must own the bucket.
    pub bucket_owner: Option<String>,
    /// The URL of an S3-compatible server to use instead of AWS.
    pub endpoint: Option<String>,
    /// Whether requests name the bucket in the path instead of the host name.
    #[serde(default)]
    pub path_style: bool,
    /// The maximum number of concurrent requests. Defaults to 8 for each core.
    pub parallelism: Option<NonZeroUsize>,
    /// Tags to set on every object.
    #[serde(default)]
    pub tags: BTreeMap<String, String>,
    /// The requirements on the store to waive.
    #[serde(default)]
    pub allow_insecure: Vec<String>,
}

/// Dropping these settings would write records with another encryption than the file asks for.
fn unsupported(settings: &str) -> ProjectError {
    ProjectError::Invalid(serde::de::Error::custom(format!(
        "this library's Project cannot hold {settings}; remove that from plumb.toml, or use the plumb command"
    )))
}

impl TryFrom<working::S3Table> for S3Table {
    type Error = ProjectError;

    fn try_from(table: working::S3Table) -> Result<S3Table, ProjectError> {
        if table.encrypt || table.kms_key_id.is_some() || table.acl.is_some() {
            return Err(unsupported("a store's encrypt, kms_key_id or acl"));
        }
        Ok(S3Table {
            bucket: table.bucket,
            prefix: table.prefix,
            region: table.region,
            profile: table.profile,
            bucket_owner: table.bucket_owner,
            endpoint: table.endpoint,
            path_style: table.path_style,
            parallelism: table.parallelism,
            tags: table.tags,
            allow_insecure: table.allow_insecure,
        })
    }
}

impl From<S3Table> for working::S3Table {
    fn from(table: S3Table) -> working::S3Table {
        working::S3Table {
            bucket: table.bucket,
            prefix: table.prefix,
            region: table.region,
            profile: table.profile,
            bucket_owner: table.bucket_owner,
            endpoint: table.endpoint,
            path_style: table.path_style,
            parallelism: table.parallelism,
            tags: table.tags,
            encrypt: false,
            kms_key_id: None,
            acl: None,
            allow_insecure: table.allow_insecure,
        }
    }
}

impl TryFrom<working::StoreTable> for StoreTable {
    type Error = ProjectError;

    fn try_from(table: working::StoreTable) -> Result<StoreTable, ProjectError> {
        Ok(match table {
            working::StoreTable::Dir(table) => StoreTable::Dir(table),
            working::StoreTable::S3(table) => StoreTable::S3(table.try_into()?),
            working::StoreTable::Kubernetes(table) => StoreTable::Kubernetes(table),
        })
    }
}

impl From<StoreTable> for working::StoreTable {
    fn from(table: StoreTable) -> working::StoreTable {
        match table {
            StoreTable::Dir(table) => working::StoreTable::Dir(table),
            StoreTable::S3(table) => working::StoreTable::S3(table.into()),
            StoreTable::Kubernetes(table) => working::StoreTable::Kubernetes(table),
        }
    }
}

impl TryFrom<working::ArtifactsTable> for ArtifactsTable {
    type Error = ProjectError;

    fn try_from(table: working::ArtifactsTable) -> Result<ArtifactsTable, ProjectError> {
        Ok(match table {
            working::ArtifactsTable::Dir(table) => ArtifactsTable::Dir(table),
            working::ArtifactsTable::S3(table) => ArtifactsTable::S3(table.try_into()?),
        })
    }
}

impl From<ArtifactsTable> for working::ArtifactsTable {
    fn from(table: ArtifactsTable) -> working::ArtifactsTable {
        match table {
            ArtifactsTable::Dir(table) => working::ArtifactsTable::Dir(table),
            ArtifactsTable::S3(table) => working::ArtifactsTable::S3(table.into()),
        }
    }
}

impl TryFrom<working::BackendStoreTable> for BackendStoreTable {
    type Error = ProjectError;

    fn try_from(table: working::BackendStoreTable) -> Result<BackendStoreTable, ProjectError> {
        if table.encrypt_like_state {
            return Err(unsupported("encrypt_like_state"));
        }
        Ok(BackendStoreTable { allow_insecure: table.allow_insecure })
    }
}

impl From<BackendStoreTable> for working::BackendStoreTable {
    fn from(table: BackendStoreTable) -> working::BackendStoreTable {
        working::BackendStoreTable {
            encrypt_like_state: false,
            allow_insecure: table.allow_insecure,
        }
    }
}
