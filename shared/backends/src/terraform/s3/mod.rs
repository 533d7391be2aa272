//! The `s3` backend: one object for each workspace.

mod credentials;
mod lock_table;
mod store_table;
mod variables;
mod writing;

pub use writing::S3State;

use super::BackendReader;
use super::LockHolder;
use super::StateBackend;
use super::backend::{Absence, Backend, Server};
use super::{BackendError, BackendSettings, BackendState};
use crate::StoreEnvironment;
use crate::aws::retrying::{self, SdkFailure};
use crate::aws::transport::Transport;
use crate::terraform::{Held, NEXT_TO_STATE};
use async_trait::async_trait;
use aws_config::SdkConfig;
use aws_sdk_sts::error::ProvideErrorMetadata;
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use records::s3::{S3Connection, S3Settings, S3Store, WriteOptions};
use records::{RecordStore, StoreError};
use retries::Retries;
use std::collections::BTreeSet;
use std::path::Path;

const USED: [&str; 13] = [
    "acl",
    "encrypt",
    "kms_key_id",
    "bucket",
    "key",
    "region",
    "endpoint",
    "endpoints",
    "use_path_style",
    "force_path_style",
    "workspace_key_prefix",
    "allowed_account_ids",
    "forbidden_account_ids",
];
/// Settings that only locking uses, and checks that are not made here.
const IGNORED: [&str; 11] = [
    "dynamodb_table",
    "dynamodb_endpoint",
    "use_lockfile",
    "max_retries",
    "retry_mode",
    "skip_credentials_validation",
    "skip_metadata_api_check",
    "skip_region_validation",
    "skip_requesting_account_id",
    "skip_s3_checksum",
    "ec2_metadata_service_endpoint_mode",
];

pub(super) struct S3;

#[async_trait]
impl Backend for S3 {
    fn required_settings(&self) -> &'static [&'static str] {
        &["bucket", "key"]
    }

    fn state_id(&self, settings: &BackendSettings, workspace: &str) -> Option<String> {
        Some(StateObjects::of(settings)?.url(workspace))
    }

    fn server(&self, settings: &BackendSettings, _: &Path) -> Server {
        let endpoint = variables::endpoint(settings, "s3", "endpoint").ok().flatten();
        match endpoint.as_deref().map(|url| url.trim_end_matches('/')) {
            Some(endpoint) if !endpoint.ends_with(".amazonaws.com") => {
                Server::Named(endpoint.to_owned())
            }
            _ => Server::Usual,
        }
    }

    fn may_be_partial(&self, settings: &BackendSettings) -> bool {
        self.state_id(settings, DEFAULT_WORKSPACE).is_none()
    }

    async fn read(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
        workspace: &str,
    ) -> Result<BackendState, BackendError> {
        S3Backend::connect(settings, &*reader.store_environment).await?.read(workspace).await
    }

    /// S3 returns `NoSuchKey` only if the bucket exists and the caller may list it.
    async fn confirm_absence(
        &self,
        _: &BackendReader,
        _: &BackendSettings,
    ) -> Result<Absence, BackendError> {
        Ok(Absence::Proven)
    }

    async fn workspaces(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
    ) -> Result<BTreeSet<String>, BackendError> {
        if self.state_id(settings, DEFAULT_WORKSPACE).is_none() {
            return Ok(BTreeSet::new());
        }
        Ok(S3Backend::connect(settings, &*reader.store_environment).await?.workspaces().await?)
    }

    async fn open(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
        workspace: &str,
        holder: LockHolder,
    ) -> Result<Box<dyn StateBackend>, BackendError> {
        Ok(Box::new(reader.open_s3(settings, workspace, holder).await?))
    }
}

impl BackendReader {
    /// Like [`BackendReader::open`], for an `s3` backend.
    pub async fn open_s3(
        &self,
        settings: &BackendSettings,
        workspace: &str,
        holder: LockHolder,
    ) -> Result<S3State, BackendError> {
        let bucket = S3Backend::connect(settings, &*self.store_environment).await?;
        let settings = variables::complete(settings, &*self.store_environment)?;
        S3State::new(bucket, &settings, workspace, self, holder)
    }
}

/// The objects in which an `s3` backend keeps its states.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateObjects {
    pub(crate) bucket: String,
    pub(crate) key: String,
    pub(crate) workspace_prefix: String,
}

impl StateObjects {
    /// The default of `workspace_key_prefix`.
    pub(crate) const WORKSPACE_PREFIX: &str = "env:";

    /// `None` if the backend is not `s3`, or lacks its bucket or key.
    pub fn of(settings: &BackendSettings) -> Option<StateObjects> {
        // Unlike other settings, this one has a meaning when it is empty.
        let prefix = settings.settings.get("workspace_key_prefix").and_then(|json| json.as_str());
        if settings.kind != "s3" {
            return None;
        }
        Some(StateObjects {
            bucket: settings.string("bucket")?.to_owned(),
            key: settings.string("key")?.to_owned(),
            workspace_prefix: prefix.unwrap_or(StateObjects::WORKSPACE_PREFIX).to_owned(),
        })
    }

    fn key(&self, workspace: &str) -> String {
        match (workspace, &*self.workspace_prefix) {
            (DEFAULT_WORKSPACE, _) => self.key.clone(),
            (workspace, "") => format!("{workspace}/{}", self.key),
            (workspace, prefix) => format!("{prefix}/{workspace}/{}", self.key),
        }
    }

    /// The `s3://` URL of a workspace's state.
    pub fn url(&self, workspace: &str) -> String {
        format!("s3://{}/{}", self.bucket, self.key(workspace))
    }
}

/// A connection to the bucket of an `s3` backend, with the backend's credentials.
#[derive(Clone, Debug)]
pub struct S3Backend {
    connection: S3Connection,
    objects: StateObjects,
    sdk: SdkConfig,
    write_options: WriteOptions,
}

impl S3Backend {
    /// Completes the settings from the environment. Assumes the backend's role and checks the
    /// account, if the settings ask for that.
    ///
    /// # Errors
    /// If a setting or variable cannot be used, the role cannot be assumed, or the account is not
    /// allowed.
    pub async fn connect(
        settings: &BackendSettings,
        environment: &dyn StoreEnvironment,
    ) -> Result<S3Backend, BackendError> {
        let settings = &credentials::without_default_files(credentials::with_nested_role(settings));
        settings.check(&[&USED[..], &credentials::USED].concat(), &IGNORED)?;
        let settings = &variables::complete(settings, environment)?;
        let bucket = settings.required("bucket")?;
        let objects =
            StateObjects::of(settings).ok_or_else(|| settings.wrong("key", "is not set"))?;
        let s3 = S3Settings {
            region: settings.text("region")?.map(str::to_owned),
            endpoint: variables::endpoint(settings, "s3", "endpoint")?,
            path_style: settings.switch("use_path_style")?
                || settings.switch("force_path_style")?,
            ..S3Settings::new(bucket)
        };
        let mut sdk = environment.aws(settings.text("profile")?).await.into_builder();
        if let Some(transport) = Transport::configured(|name| environment.variable(name)) {
            sdk = sdk.http_client(transport);
        }
        if settings.settings.contains_key("use_fips_endpoint") {
            sdk = sdk.use_fips(settings.switch("use_fips_endpoint")?);
        }
        if settings.settings.contains_key("use_dualstack_endpoint") {
            sdk = sdk.use_dual_stack(settings.switch("use_dualstack_endpoint")?);
        }
        let sdk = credentials::resolve(settings, sdk.build()).await?;
        credentials::check_account(settings, &sdk).await?;
        // As in Terraform, a custom endpoint takes precedence over the variants of AWS's own. The
        // SDK would refuse the combination.
        let bucket_sdk = match s3.endpoint {
            Some(_) => sdk.to_builder().use_fips(false).use_dual_stack(false).build(),
            None => sdk.clone(),
        };
        let connection = S3Connection::new(s3, &bucket_sdk)?;
        Ok(S3Backend { connection, objects, sdk, write_options: settings.write_options()? })
    }

    /// The encryption and the ACL of the backend's states.
    pub(crate) fn write_options(&self) -> &WriteOptions {
        &self.write_options
    }

    pub(crate) async fn read(&self, workspace: &str) -> Result<BackendState, BackendError> {
        let state = self.read_state(&self.objects.key(workspace)).await?;
        let file = state.map(|(held, _)| held.content);
        Ok(BackendState { place: self.objects.url(workspace), file })
    }

    /// The KMS key of a workspace's state, which may be its bucket's default.
    ///
    /// # Errors
    /// If the state cannot be read.
    pub async fn kms_key_of(&self, workspace: &str) -> Result<Option<String>, BackendError> {
        let state = self.read_state(&self.objects.key(workspace)).await?;
        Ok(state.and_then(|(_, kms_key)| kms_key))
    }

    /// The state with this object key, and its KMS key.
    async fn read_state(&self, key: &str) -> Result<Option<(Held, Option<String>)>, BackendError> {
        let bucket = &self.objects.bucket;
        let place = format!("s3://{bucket}/{key}");
        match read_with_kms_key(&self.connection, bucket, key, None).await {
            Ok(state) => Ok(state),
            Err(failure) if failure.has_code("NoSuchBucket") => {
                Err(BackendError::NoBucket { place, problem: failure.to_string() })
            }
            Err(failure) => Err(BackendError::Refused { place, problem: failure.to_string() }
                .transient_if(failure.transient.is_some())),
        }
    }

    /// An object of the bucket, or why it could not be read.
    async fn get(&self, key: &str) -> Result<Option<Held>, SdkFailure> {
        read_object(&self.connection, &self.objects.bucket, key, None).await
    }

    /// The connection for the records or the artifacts of the store that is next to a workspace's
    /// state.
    pub(crate) fn store_part(
        &self,
        workspace: &str,
        part: &str,
    ) -> Result<S3Connection, StoreError> {
        let key = self.objects.key(workspace);
        // S3 allows these segments in the key of a state, but a store does not.
        let key = key
            .split('/')
            .map(|segment| match segment {
                "" => "%2F",
                "." => "%2E",
                ".." => "%2E%2E",
                segment => segment,
            })
            .collect::<Vec<_>>()
            .join("/");
        self.connection.at_prefix(format!("{key}{NEXT_TO_STATE}/{part}/"))
    }

    /// The workspaces other than the default one that have a Terraform state.
    ///
    /// # Errors
    /// If the bucket cannot be listed.
    pub async fn workspaces(&self) -> Result<BTreeSet<String>, StoreError> {
        let folder = self.connection.at_prefix(&*self.objects.workspace_prefix)?;
        let entries = S3Store::new(folder)?.list("").await?;
        let states = entries
            .iter()
            .filter_map(|entry| entry.key.as_str().split_once('/'))
            .filter(|(_, key)| *key == self.objects.key);
        Ok(states.map(|(workspace, _)| workspace.to_owned()).collect())
    }
}

/// Reads an object, with retries. `None` if it does not exist. `owner` is the account that must own
/// the bucket.
pub(crate) async fn read_object(
    connection: &S3Connection,
    bucket: &str,
    key: &str,
    owner: Option<String>,
) -> Result<Option<Held>, SdkFailure> {
    Ok(read_with_kms_key(connection, bucket, key, owner).await?.map(|(held, _)| held))
}

async fn read_with_kms_key(
    connection: &S3Connection,
    bucket: &str,
    key: &str,
    owner: Option<String>,
) -> Result<Option<(Held, Option<String>)>, SdkFailure> {
    let request =
        connection.s3().get_object().bucket(bucket).key(key).set_expected_bucket_owner(owner);
    let read = retrying::send(Retries::for_idempotent_request(), || async {
        let object = request.clone().send().await.inspect_err(|error| {
            if error.code() != Some("NoSuchKey") {
                retrying::log_failure("s3:GetObject", &format!("s3://{bucket}/{key}"), error);
            }
        })?;
        let version = object.e_tag().map(str::to_owned);
        let kms_key = object.ssekms_key_id().map(str::to_owned);
        let body = object.body.collect().await.map_err(|error| SdkFailure::interrupted(&error))?;
        Ok((Held { content: body.into_bytes(), version }, kms_key))
    });
    match read.await {
        Ok(held) => Ok(Some(held)),
        Err(failure) if failure.has_code("NoSuchKey") => Ok(None),
        Err(failure) => Err(failure),
    }
}
