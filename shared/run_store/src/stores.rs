//! The stores of a deployment that belong to no estate: states of runs, settings, provider
//! packages.
//!
//! Each has its own prefix next to `records/` and `artifacts/`, so that a role can be given access
//! to one and not another, and so that the expiry of artifacts affects none of them. On S3 they are
//! in the artifacts bucket. With a directory store they are folders in the project.

use crate::stack_release::StackRelease;
use aws_sdk_s3::error::{DisplayErrorContext, ProvideErrorMetadata};
use aws_sdk_s3::presigning::PresigningConfig;
use backends::StoreEnvironment;
use backends::aws::retrying::log_failure;
use backends::stores::{ARTIFACTS, StoresError, connect, prefix_of};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use project_settings::{ArtifactsTable, Project, S3Table, StoreTable};
use records::s3::{S3Artifacts, S3Store};
use records::{ArtifactStore, Key, Opening, RecordStore, StoreError};
use run_model::protection::ProtectedEstates;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

/// The prefix of the states of runs.
const RUNS: &str = "runs";
/// The prefix of the settings that administrators upload.
const SETTINGS: &str = "settings";
/// The prefix of provider packages, laid out as a filesystem mirror.
const PROVIDERS: &str = "providers";
/// For how long a presigned request can be begun. S3 lets it finish afterwards.
const PRESIGNED_FOR: Duration = Duration::from_mins(15);

/// A PUT request with this function's permissions. Anyone can send it, but only with these headers.
pub struct PresignedPut {
    pub url: String,
    pub headers: BTreeMap<String, String>,
}

/// Where a deployment's own stores are.
pub struct DeploymentStores<'a> {
    /// The project that defines the deployment's stores.
    pub project: &'a Project,
    /// Their parent folder, if the store is a directory.
    pub root: &'a Path,
    /// The cloud clients of the process.
    pub store_environment: &'a dyn StoreEnvironment,
}

impl<'a> DeploymentStores<'a> {
    /// The stores of a `plumb serve` whose folder is `root`. Run states stay in that folder even if
    /// the records are in S3: another server, or a stack, may use the same bucket, and cannot
    /// continue them.
    pub fn for_server(
        project: &'a Project,
        root: &'a Path,
        store_environment: &'a dyn StoreEnvironment,
    ) -> DeploymentStores<'a> {
        static IN_FOLDER: LazyLock<Project> = LazyLock::new(Project::default);
        let project = if matches!(project.store, StoreTable::S3(_)) { &IN_FOLDER } else { project };
        DeploymentStores { project, root, store_environment }
    }

    fn bucket(&self) -> Option<&S3Table> {
        match (&self.project.artifacts, &self.project.store) {
            (Some(ArtifactsTable::S3(table)), _) | (None, StoreTable::S3(table)) => Some(table),
            _ => None,
        }
    }

    /// The states of runs, with the approvals.
    ///
    /// # Errors
    /// If the store cannot be opened.
    pub async fn runs(&self) -> Result<Arc<dyn RecordStore>, StoresError> {
        self.open_runs(Opening::Create).await
    }

    /// Like [`DeploymentStores::runs`], but a directory that does not exist is an error.
    pub(crate) async fn existing_runs(&self) -> Result<Arc<dyn RecordStore>, StoresError> {
        self.open_runs(Opening::Existing).await
    }

    async fn open_runs(&self, opening: Opening) -> Result<Arc<dyn RecordStore>, StoresError> {
        Ok(match self.bucket() {
            Some(table) => {
                let connection = connect(table, RUNS, self.store_environment).await?;
                Arc::new(S3Store::new(connection)?)
            }
            None => {
                self.store_environment.directories().records(self.root.join(RUNS), opening).await?
            }
        })
    }

    /// The location of a key in the store of runs: its full key in the bucket, if there is one.
    pub fn runs_location(&self, key: &Key) -> String {
        match self.bucket() {
            Some(table) => format!("{}{key}", prefix_of(table, RUNS)),
            None => key.to_string(),
        }
    }

    /// The settings of the deployment.
    ///
    /// # Errors
    /// If the store cannot be opened.
    pub async fn settings(&self) -> Result<Arc<dyn ArtifactStore>, StoresError> {
        self.contents(SETTINGS).await
    }

    /// The same settings with their versions, for conditional writes. `None` without a bucket.
    ///
    /// # Errors
    /// If the bucket's settings are invalid.
    pub async fn settings_in_bucket(&self) -> Result<Option<S3Store>, StoresError> {
        let Some(table) = self.bucket() else { return Ok(None) };
        Ok(Some(S3Store::new(connect(table, SETTINGS, self.store_environment).await?)?))
    }

    /// Packages of providers.
    ///
    /// # Errors
    /// If the store cannot be opened.
    pub async fn providers(&self) -> Result<Arc<dyn ArtifactStore>, StoresError> {
        self.contents(PROVIDERS).await
    }

    /// The protected estates, as the bucket's policy enforces them. `None` if it cannot be read.
    pub async fn protected_estates(&self) -> Option<ProtectedEstates> {
        if self.bucket().is_none() {
            return Some(ProtectedEstates::default());
        }
        match self.bucket_policy().await {
            Ok(policy) => policy.as_ref().map(ProtectedEstates::from_bucket_policy),
            Err(error) => {
                tracing::warn!(%error, "cannot find the protected estates");
                None
            }
        }
    }

    /// The release of the stack that reads the settings in the bucket.
    ///
    /// # Errors
    /// If the bucket's policy cannot be read.
    pub async fn stack_release(&self) -> Result<StackRelease, BucketPolicyError> {
        let policy = self.bucket_policy().await?;
        Ok(policy.as_ref().map_or(StackRelease::NoStack, StackRelease::from_bucket_policy))
    }

    /// `None` if there is no bucket, or it has no policy.
    async fn bucket_policy(&self) -> Result<Option<Value>, BucketPolicyError> {
        let Some(table) = self.bucket() else { return Ok(None) };
        let connection = connect(table, SETTINGS, self.store_environment).await?;
        let unreadable =
            |cause: String| BucketPolicyError::Unreadable { bucket: table.bucket.clone(), cause };
        match connection.s3().get_bucket_policy().bucket(&table.bucket).send().await {
            Ok(response) => serde_json::from_str(response.policy().unwrap_or_default())
                .map_err(|error| unreadable(error.to_string())),
            Err(error) if error.code() == Some("NoSuchBucketPolicy") => Ok(None),
            Err(error) => {
                log_failure("s3:GetBucketPolicy", &table.bucket, &error);
                Err(unreadable(match error.code() {
                    Some(code) => code.to_owned(),
                    None => error.to_string(),
                }))
            }
        }
    }

    /// Signs a request that writes one artifact. The signature covers the key, the size and the
    /// checksum, so S3 refuses any other content. `None` unless these stores are in a bucket.
    ///
    /// # Errors
    /// If the bucket's settings are invalid, or there are no credentials.
    pub async fn presign_artifact(
        &self,
        key: &Key,
        size: u32,
        sha256: &[u8; 32],
    ) -> Result<Option<PresignedPut>, StoresError> {
        let Some(table) = self.bucket() else { return Ok(None) };
        let connection = connect(table, ARTIFACTS, self.store_environment).await?;
        let unsigned = |error: &dyn std::error::Error| StoreError::Unsuitable {
            location: connection.location(),
            problem: format!("cannot sign an upload: {}", DisplayErrorContext(error)),
        };
        let lifetime =
            PresigningConfig::expires_in(PRESIGNED_FOR).map_err(|error| unsigned(&error))?;
        let request = connection
            .s3()
            .put_object()
            .bucket(&table.bucket)
            .key(format!("{}{key}", prefix_of(table, ARTIFACTS)))
            .content_length(size.into())
            .checksum_sha256(STANDARD.encode(sha256))
            .set_expected_bucket_owner(connection.expected_bucket_owner());
        let signed = request.presigned(lifetime).await.map_err(|error| unsigned(&error))?;
        let headers = signed.headers().map(|(name, value)| (name.to_owned(), value.to_owned()));
        Ok(Some(PresignedPut { url: signed.uri().to_owned(), headers: headers.collect() }))
    }

    async fn contents(&self, part: &str) -> Result<Arc<dyn ArtifactStore>, StoresError> {
        Ok(match self.bucket() {
            Some(table) => {
                let connection = connect(table, part, self.store_environment).await?;
                Arc::new(S3Artifacts::new(connection)?)
            }
            None => {
                let directories = self.store_environment.directories();
                directories.artifacts(self.root.join(part), Opening::Create).await?
            }
        })
    }
}

/// A bucket's policy cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum BucketPolicyError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(
        "cannot read the policy of the bucket {bucket}: {cause}. Check that you have the \
         s3:GetBucketPolicy permission"
    )]
    Unreadable { bucket: String, cause: String },
}
