//! Locks and writes a state in an `s3` backend.

use super::lock_table::LockTable;
use crate::aws::retrying::{self, SdkFailure};
use crate::terraform::state::{LockHolder, StateBackend, locked};
use crate::terraform::{BackendError, BackendReader, BackendSettings, Held, S3Backend};
use async_trait::async_trait;
use bytes::Bytes;
use records::Encryption;
use records::s3::{DefaultKey, WriteOptions};
use retries::{Cause, Retries};
use std::sync::{Mutex, OnceLock, PoisonError};

/// One workspace's state, with its lock file and its items in the lock table.
pub struct S3State {
    bucket: S3Backend,
    key: String,
    lock_file: Option<String>,
    table: Option<LockTable>,
    holder: LockHolder,
    /// The lock info, in the JSON form that is stored.
    info: String,
    /// The info of a lock with this holder's id that was already in the table.
    found_info: OnceLock<String>,
    /// The KMS key that the state had when it was last read.
    kms_key: Mutex<Option<String>>,
}

impl S3State {
    pub(super) fn new(
        bucket: S3Backend,
        settings: &BackendSettings,
        workspace: &str,
        reader: &BackendReader,
        holder: LockHolder,
    ) -> Result<S3State, BackendError> {
        let key = bucket.objects.key(workspace);
        let path = format!("{}/{key}", bucket.objects.bucket);
        Ok(S3State {
            lock_file: settings.switch("use_lockfile")?.then(|| format!("{key}.tflock")),
            info: holder.to_json(&path),
            found_info: OnceLock::new(),
            kms_key: Mutex::default(),
            table: LockTable::from_settings(settings, path, &bucket.sdk, reader)?,
            holder,
            bucket,
            key,
        })
    }

    /// Removes the state's digest from the lock table. Call it before the state changes, so that a
    /// process that dies cannot leave a digest that does not match.
    pub(crate) async fn remove_digest(&self) -> Result<(), BackendError> {
        let Some(table) = &self.table else { return Ok(()) };
        table.remove_digest().await.map_err(|problem| self.unwritable(problem))
    }

    /// Writes the state's digest to the lock table. A failure is ignored, because the state is
    /// readable without a digest and Terraform's next write restores it.
    pub(crate) async fn restore_digest(&self, state: &[u8]) {
        if let Some(table) = &self.table
            && let Err(error) = table.set_digest(state).await
        {
            tracing::warn!(%error, "cannot write the state's digest to the lock table");
        }
    }

    fn unwritable(&self, problem: String) -> BackendError {
        BackendError::Unwritable { place: self.place(), problem }
    }

    /// The backend's options. If they name no key, as in a checkout that lacks a `-backend-config`
    /// option, the state keeps the one that it has, unless the bucket gives it its own.
    async fn write_options(&self) -> WriteOptions {
        let options = self.bucket.write_options.clone();
        let present = self.kms_key.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let (Some(key), None) = (present, options.kms_key()) else { return options };
        if options.encryption == Encryption::BucketDefault
            && matches!(self.bucket.connection.default_key().await, DefaultKey::Kms(_))
        {
            return options;
        }
        WriteOptions { encryption: Encryption::Kms(key), ..options }
    }

    /// Checks that the state may be written, with a write whose condition fails because the state
    /// exists. S3 checks the permission first.
    pub(crate) async fn check_write(&self) -> Result<(), BackendError> {
        let Some(held) = self.read().await? else { return Ok(()) };
        let written = self.put(&self.key, held.content, None).await;
        written.map(drop).map_err(|problem| self.unwritable(problem))
    }

    /// Overwrites the object if its ETag is `over`, or creates it if `over` is `None`. Returns
    /// false if that condition fails.
    async fn put(&self, key: &str, content: Bytes, over: Option<String>) -> Result<bool, String> {
        let options = self.write_options().await;
        let written = retrying::send(Retries::for_write(), || async {
            let request = options.apply(self.bucket.connection.s3().put_object());
            let request = match &over {
                Some(tag) => request.if_match(tag),
                None => request.if_none_match("*"),
            };
            let request = request
                .bucket(&self.bucket.objects.bucket)
                .key(key)
                .content_type("application/json");
            request.body(content.clone().into()).send().await?;
            Ok(())
        });
        match written.await {
            Ok(()) => Ok(true),
            Err(SdkFailure { status: Some(409 | 412), .. }) => Ok(false),
            Err(failure) => Err(format!("s3:PutObject on {key} failed: {failure}")),
        }
    }

    /// The request has no condition, so a second one could delete what another process has written
    /// since the first.
    async fn delete_object(&self, key: &str) -> Result<(), SdkFailure> {
        retrying::send(Retries::for_write(), || async {
            let request = self.bucket.connection.s3().delete_object();
            request.bucket(&self.bucket.objects.bucket).key(key).send().await?;
            Ok(())
        })
        .await
    }

    /// Decides the outcome of a failed attempt to lock from the lock that exists now. The attempt
    /// may have succeeded although its response was lost.
    fn judge(&self, info: Option<&[u8]>, problem: String) -> Result<(), BackendError> {
        match info {
            Some(info) if self.holder.wrote(info) => Ok(()),
            Some(info) => Err(locked(self.place(), info)),
            None => Err(self.unwritable(problem)),
        }
    }

    async fn take_lock_file(&self) -> Result<(), BackendError> {
        let Some(key) = &self.lock_file else { return Ok(()) };
        let attempt = self.put(key, self.info.clone().into(), None).await;
        if attempt == Ok(true) {
            return Ok(());
        }
        let info = self.bucket.get(key).await.ok().flatten().map(|held| held.content);
        match attempt {
            Err(problem) => self.judge(info.as_deref(), problem),
            Ok(_) => self.judge(Some(&info.unwrap_or_default()[..]), String::new()),
        }
    }

    async fn take_table_lock(&self) -> Result<(), BackendError> {
        let Some(table) = &self.table else { return Ok(()) };
        let Err(problem) = table.lock(&self.info).await else { return Ok(()) };
        let info = table.holder().await.ok().flatten();
        self.judge(info.as_deref().map(str::as_bytes), problem)?;
        self.found_info.get_or_init(|| info.unwrap_or_default());
        Ok(())
    }

    async fn release_lock_file(&self) -> Result<(), String> {
        let Some(key) = &self.lock_file else { return Ok(()) };
        // Each attempt first checks that the lock is still this process's.
        let mut retries = Retries::for_idempotent_request();
        while let Some(held) = self.bucket.get(key).await.map_err(|error| error.to_string())?
            && self.holder.wrote(&held.content)
        {
            let Err(failure) = self.delete_object(key).await else { break };
            let transient =
                failure.transient.filter(|transient| transient.cause != Cause::Throttled);
            if !retries.again(transient, "the release of a state's lock").await {
                return Err(not_deleted(key, &failure));
            }
        }
        Ok(())
    }
}

fn not_deleted(key: &str, failure: &SdkFailure) -> String {
    format!("s3:DeleteObject on {key} failed: {failure}")
}

#[async_trait]
impl StateBackend for S3State {
    fn place(&self) -> String {
        format!("s3://{}/{}", self.bucket.objects.bucket, self.key)
    }

    async fn lock(&self) -> Result<(), BackendError> {
        self.take_lock_file().await?;
        let Err(error) = self.take_table_lock().await else { return Ok(()) };
        self.release_lock_file()
            .await
            .map_err(|problem| self.holder.not_released(self.place(), problem))?;
        Err(error)
    }

    async fn unlock(&self) -> Result<(), BackendError> {
        let table = match &self.table {
            Some(table) => table.unlock(self.found_info.get().unwrap_or(&self.info)).await,
            None => Ok(()),
        };
        self.release_lock_file()
            .await
            .and(table)
            .map_err(|problem| self.holder.not_released(self.place(), problem))
    }

    async fn read(&self) -> Result<Option<Held>, BackendError> {
        let (held, kms_key) = self.bucket.read_state(&self.key).await?.unzip();
        *self.kms_key.lock().unwrap_or_else(PoisonError::into_inner) = kms_key.flatten();
        Ok(held)
    }

    async fn verify(&self, content: &[u8]) -> Result<(), BackendError> {
        let Some(table) = &self.table else { return Ok(()) };
        let problem = match table.contradicts(content).await {
            Ok(false) => return Ok(()),
            Ok(true) => "it does not match the digest in dynamodb_table, so it may be an older version. Run `terraform plan`, which explains how to repair the state or its digest".to_owned(),
            Err(problem) => problem,
        };
        Err(BackendError::Refused { place: self.place(), problem })
    }

    async fn write(&self, content: Bytes, over: Option<Held>) -> Result<bool, BackendError> {
        self.remove_digest().await?;
        let written = self
            .put(&self.key, content.clone(), over.and_then(|held| held.version))
            .await
            .map_err(|problem| self.unwritable(problem))?;
        if written {
            self.restore_digest(&content).await;
        }
        Ok(written)
    }

    async fn delete(&self, _: Held) -> Result<(), BackendError> {
        self.remove_digest().await?;
        self.delete_object(&self.key)
            .await
            .map_err(|failure| self.unwritable(not_deleted(&self.key, &failure)))
    }
}
