//! Locks and writes a state in an `azurerm` backend. The lock is an infinite lease on the blob,
//! described in the blob's metadata.

use super::{Container, blob_name};
use crate::terraform::state::locked;
use crate::terraform::{BackendError, Held, LockHolder, StateBackend, rest};
use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::header::{CONTENT_TYPE, ETAG, IF_MATCH, IF_NONE_MATCH};
use http::request::Builder;
use http::{Method, Response, StatusCode};
use md5::{Digest, Md5};
use std::sync::atomic::{AtomicBool, Ordering};

const METADATA: &str = "x-ms-meta-";
/// The metadata entry that holds the lock's description, in base64.
const LOCK_INFO: &str = "x-ms-meta-terraformlockid";
const LEASE_ID: &str = "x-ms-lease-id";
const LEASE_ACTION: &str = "x-ms-lease-action";

pub(super) struct AzureState {
    container: Container,
    blob: String,
    holder: LockHolder,
    /// Whether this process created an empty blob in order to lease it.
    created: AtomicBool,
}

/// Adds the blob's metadata except the lock's description. A write replaces all metadata.
fn with_metadata(request: Builder, blob: &Response<Bytes>) -> Builder {
    let kept = blob
        .headers()
        .iter()
        .filter(|(name, _)| name.as_str().starts_with(METADATA) && *name != LOCK_INFO);
    kept.fold(request, |request, (name, value)| request.header(name, value))
}

impl AzureState {
    pub(super) fn new(container: Container, workspace: &str, holder: LockHolder) -> AzureState {
        let blob = blob_name(&container.key, workspace);
        AzureState { container, blob, holder, created: AtomicBool::new(false) }
    }

    fn request(&self, method: Method, query: &[(&str, &str)]) -> Builder {
        self.container.request(method, Some(&self.blob), query)
    }

    /// A request that fails unless this process holds the lease.
    fn leased(&self, method: Method, query: &[(&str, &str)]) -> Builder {
        self.request(method, query).header(LEASE_ID, &self.holder.id)
    }

    async fn send(&self, request: Builder) -> Result<Response<Bytes>, String> {
        self.container.send(request, Bytes::new()).await
    }

    fn lock_info(&self) -> String {
        STANDARD.encode(self.holder.to_json(&format!("{}/{}", self.container.name, self.blob)))
    }

    fn unwritable(&self, problem: String) -> BackendError {
        BackendError::Unwritable { place: self.place(), problem }
    }

    /// The error for the lease on the blob, if it has one.
    async fn other_lease(&self) -> Option<BackendError> {
        let blob = self.container.find(Method::HEAD, &self.blob).await.ok()??;
        let info = rest::header(&blob, LOCK_INFO).and_then(|info| STANDARD.decode(info).ok());
        let is_leased = rest::header(&blob, "x-ms-lease-status") == Some("locked");
        is_leased.then(|| locked(self.place(), &info.unwrap_or_default()))
    }

    /// Only a blob that exists can be leased.
    async fn create_if_absent(&self) -> Result<(), String> {
        if self.container.find(Method::HEAD, &self.blob).await?.is_some() {
            return Ok(());
        }
        let request = self.request(Method::PUT, &[]).header(IF_NONE_MATCH, "*");
        let response = self.send(block_blob(request)).await?;
        if !matches!(response.status(), StatusCode::CONFLICT | StatusCode::PRECONDITION_FAILED) {
            rest::success(response)?;
            self.created.store(true, Ordering::Relaxed);
        }
        Ok(())
    }

    async fn describe_lock(&self) -> Result<(), String> {
        let blob = rest::success(self.send(self.leased(Method::HEAD, &[])).await?)?;
        let request = with_metadata(self.leased(Method::PUT, &[("comp", "metadata")]), &blob);
        rest::success(self.send(request.header(LOCK_INFO, self.lock_info())).await?).map(drop)
    }

    /// Releases the lease on the blob. Does nothing unless this process holds it.
    async fn release(&self) -> Result<(), String> {
        let blob = self.send(self.leased(Method::HEAD, &[])).await?;
        if matches!(blob.status(), StatusCode::PRECONDITION_FAILED | StatusCode::NOT_FOUND) {
            return Ok(());
        }
        let blob = rest::success(blob)?;
        // An empty blob would be listed as a workspace. If it may not be deleted, it still counts
        // as no state.
        if self.created.swap(false, Ordering::Relaxed)
            && rest::header(&blob, "content-length") == Some("0")
            && self.send(self.leased(Method::DELETE, &[])).await.and_then(rest::success).is_ok()
        {
            return Ok(());
        }
        // Remove the lock's description. A failure is ignored: releasing the lease matters more,
        // and the next lock overwrites the description.
        let request = with_metadata(self.leased(Method::PUT, &[("comp", "metadata")]), &blob);
        if let Err(error) = self.send(request).await {
            tracing::warn!(%error, "cannot remove the description of the lock");
        }
        let request =
            self.leased(Method::PUT, &[("comp", "lease")]).header(LEASE_ACTION, "release");
        let problem = match self.send(request.extension(retries::Idempotent)).await {
            // A conflict means that the lease is no longer this process's.
            Ok(response)
                if response.status().is_success() || response.status() == StatusCode::CONFLICT =>
            {
                return Ok(());
            }
            Ok(response) => rest::refusal(&response),
            Err(problem) => problem,
        };
        // `terraform force-unlock` needs the description.
        if let Err(error) = self.describe_lock().await {
            tracing::warn!(%error, "cannot restore the description of the lock");
        }
        Err(problem)
    }

    async fn replace(&self, content: Bytes, over: Option<Held>) -> Result<bool, String> {
        // Locking changes the ETag, and `over` may have been read before that, so compare the
        // content.
        let blob = rest::success(self.send(self.leased(Method::GET, &[])).await?)?;
        if *blob.body() != over.map(|held| held.content).unwrap_or_default() {
            return Ok(false);
        }
        if self.container.snapshot && !blob.body().is_empty() {
            rest::success(self.send(self.leased(Method::PUT, &[("comp", "snapshot")])).await?)?;
        }
        let tag = blob.headers().get(ETAG).ok_or("the server did not send the blob's ETag")?;
        let request = with_metadata(block_blob(self.leased(Method::PUT, &[])), &blob)
            .header(LOCK_INFO, self.lock_info())
            .header(IF_MATCH, tag)
            .header("content-md5", STANDARD.encode(Md5::digest(&content)));
        let response = self.container.send(request, content).await?;
        match rest::header(&response, "x-ms-error-code") {
            Some("ConditionNotMet") => Ok(false),
            _ => rest::success(response).map(|_| true),
        }
    }
}

fn block_blob(request: Builder) -> Builder {
    request.header("x-ms-blob-type", "BlockBlob").header(CONTENT_TYPE, "application/json")
}

#[async_trait]
impl StateBackend for AzureState {
    fn place(&self) -> String {
        self.container.place(&self.blob)
    }

    async fn lock(&self) -> Result<(), BackendError> {
        if let Err(problem) = self.create_if_absent().await {
            return Err(self.other_lease().await.unwrap_or_else(|| self.unwritable(problem)));
        }
        let request = self
            .request(Method::PUT, &[("comp", "lease")])
            .header(LEASE_ACTION, "acquire")
            .header("x-ms-lease-duration", "-1")
            .header("x-ms-proposed-lease-id", &self.holder.id);
        let problem = match self.send(request).await {
            Ok(response) if response.status() == StatusCode::CONFLICT => {
                return Err(self.other_lease().await.unwrap_or_else(|| locked(self.place(), &[])));
            }
            Ok(response) if response.status().is_client_error() => {
                let refused = self.unwritable(rest::refusal(&response));
                return Err(self.other_lease().await.unwrap_or(refused));
            }
            response => match response.and_then(rest::success) {
                Ok(_) => match self.describe_lock().await {
                    Ok(()) => return Ok(()),
                    Err(problem) => problem,
                },
                Err(problem) => problem,
            },
        };
        // The lease may have been granted although its response was lost.
        self.unlock().await?;
        Err(self.other_lease().await.unwrap_or_else(|| self.unwritable(problem)))
    }

    async fn unlock(&self) -> Result<(), BackendError> {
        self.release().await.map_err(|problem| self.holder.not_released(self.place(), problem))
    }

    async fn read(&self) -> Result<Option<Held>, BackendError> {
        let blob = self
            .container
            .find(Method::GET, &self.blob)
            .await
            .map_err(|problem| BackendError::Refused { place: self.place(), problem })?;
        let content = blob.map(Response::into_body).filter(|content| !content.is_empty());
        Ok(content.map(|content| Held { content, version: None }))
    }

    async fn write(&self, content: Bytes, over: Option<Held>) -> Result<bool, BackendError> {
        self.replace(content, over).await.map_err(|problem| self.unwritable(problem))
    }

    async fn delete(&self, _: Held) -> Result<(), BackendError> {
        let request = self.leased(Method::DELETE, &[]).header("x-ms-delete-snapshots", "include");
        let deleted = self.send(request).await.and_then(rest::success);
        deleted.map(drop).map_err(|problem| self.unwritable(problem))
    }
}
