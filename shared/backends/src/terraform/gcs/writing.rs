//! Locks and writes a state in a `gcs` backend. The lock is the object `WORKSPACE.tflock`, and its
//! id is that object's generation.

use super::{Bucket, Encryption};
use crate::terraform::state::{holder_of, shown_id};
use crate::terraform::{BackendError, Held, LockHolder, StateBackend, rest};
use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{Request, StatusCode};
use md5::{Digest, Md5};

/// As a precondition, this generation means that the object does not exist.
const ABSENT: &str = "0";

pub(super) struct GcsState {
    bucket: Bucket,
    workspace: String,
    holder: LockHolder,
}

impl GcsState {
    pub(super) fn new(bucket: Bucket, workspace: &str, holder: LockHolder) -> GcsState {
        GcsState { bucket, workspace: workspace.to_owned(), holder }
    }

    fn lock_object(&self) -> String {
        format!("{}{}.tflock", self.bucket.folder, self.workspace)
    }

    async fn current_lock(&self) -> Result<Option<Held>, String> {
        self.bucket.get(&self.lock_object(), &Encryption::BucketDefault).await
    }

    /// Writes an object if its generation is `over`. Returns false if it is not.
    async fn put(
        &self,
        object: &str,
        content: Bytes,
        over: &str,
        encryption: &Encryption,
    ) -> Result<bool, String> {
        let mut query =
            vec![("uploadType", "media"), ("name", object), ("ifGenerationMatch", over)];
        if let Encryption::Kms(name) = encryption {
            query.push(("kmsKeyName", name));
        }
        let mut url = self.bucket.endpoint.clone();
        url.set_path(&format!("/upload/storage/v1/b/{}/o", rest::escape(&self.bucket.name)));
        url.set_query(Some(&rest::query(&query)));
        let request = Request::post(url.as_str())
            .header(CONTENT_TYPE, "application/json")
            .header("x-goog-hash", format!("md5={}", STANDARD.encode(Md5::digest(&content))));
        let response = self.bucket.send(encryption.add_headers(request), content).await?;
        match response.status() {
            StatusCode::PRECONDITION_FAILED => Ok(false),
            _ => rest::success(response).map(|_| true),
        }
    }

    async fn delete_object(&self, object: &str, generation: &str) -> Result<(), String> {
        let objects = self.bucket.objects_url();
        let object = rest::escape(object);
        let query = rest::query(&[("ifGenerationMatch", generation)]);
        let request =
            Request::delete(format!("{objects}/{object}?{query}")).extension(retries::Idempotent);
        let response = self.bucket.send(request, Bytes::new()).await?;
        match response.status() {
            StatusCode::NOT_FOUND | StatusCode::PRECONDITION_FAILED => Ok(()),
            _ => rest::success(response).map(drop),
        }
    }

    fn not_released(&self, problem: String, generation: Option<&str>) -> BackendError {
        BackendError::NotUnlocked { place: self.place(), problem, id: shown_id(generation) }
    }
}

#[async_trait]
impl StateBackend for GcsState {
    fn place(&self) -> String {
        self.bucket.place(&self.workspace)
    }

    async fn lock(&self) -> Result<(), BackendError> {
        let object = self.lock_object();
        let info = self.holder.to_json(&self.bucket.url_of(&object));
        let attempt = self.put(&object, info.into(), ABSENT, &Encryption::BucketDefault).await;
        if attempt == Ok(true) {
            return Ok(());
        }
        let locked = |info: &[u8], generation| BackendError::Locked {
            place: self.place(),
            holder: holder_of(info),
            id: shown_id(generation),
        };
        // The attempt may have succeeded although its response was lost.
        match (self.current_lock().await.ok().flatten(), attempt) {
            (Some(lock), _) if self.holder.wrote(&lock.content) => Ok(()),
            (Some(lock), _) => Err(locked(&lock.content, lock.version.as_deref())),
            (None, Ok(_)) => Err(locked(&[], None)),
            (None, Err(problem)) => Err(BackendError::Unwritable { place: self.place(), problem }),
        }
    }

    async fn unlock(&self) -> Result<(), BackendError> {
        let lock = self.current_lock().await.map_err(|problem| self.not_released(problem, None))?;
        let Some(lock) = lock.filter(|lock| self.holder.wrote(&lock.content)) else {
            return Ok(());
        };
        let released = match &lock.version {
            Some(generation) => self.delete_object(&self.lock_object(), generation).await,
            None => Err(NO_GENERATION.to_owned()),
        };
        released.map_err(|problem| self.not_released(problem, lock.version.as_deref()))
    }

    async fn read(&self) -> Result<Option<Held>, BackendError> {
        self.bucket.state(&self.workspace).await
    }

    async fn write(&self, content: Bytes, over: Option<Held>) -> Result<bool, BackendError> {
        let unwritable = |problem| BackendError::Unwritable { place: self.place(), problem };
        let over = over
            .map_or(Some(ABSENT.to_owned()), |held| held.version)
            .ok_or_else(|| unwritable(NO_GENERATION.to_owned()))?;
        let object = self.bucket.object(&self.workspace);
        self.put(&object, content, &over, &self.bucket.encryption).await.map_err(unwritable)
    }

    async fn delete(&self, held: Held) -> Result<(), BackendError> {
        let unwritable = |problem| BackendError::Unwritable { place: self.place(), problem };
        let generation = held.version.ok_or_else(|| unwritable(NO_GENERATION.to_owned()))?;
        let object = self.bucket.object(&self.workspace);
        self.delete_object(&object, &generation).await.map_err(unwritable)
    }
}

const NO_GENERATION: &str = "the server did not send the object's generation";
