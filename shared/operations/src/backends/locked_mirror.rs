//! A mirror that is Terraform's own state in an `s3` backend, and is therefore written under that backend's locks.

use super::state_mirror::{Held, MirrorError, MirrorPlace};
use super::terraform::{BackendError, S3State, StateBackend};
use async_trait::async_trait;
use bytes::Bytes;
use std::time::Duration;

/// Other runs hold the lock only for one write, so a short wait is enough for them. Terraform is not waited for.
const LOCK_RETRIES: u32 = 8;
const RETRY_AFTER: Duration = Duration::from_millis(250);

pub(super) struct LockedMirror {
    /// Writes the object, with the mirror's own credentials.
    pub(super) mirror: Box<dyn MirrorPlace>,
    pub(super) state: S3State,
}

impl LockedMirror {
    async fn lock(&self) -> Result<(), BackendError> {
        for _ in 0..LOCK_RETRIES {
            match self.state.lock().await {
                Err(BackendError::Locked { .. }) => tokio::time::sleep(RETRY_AFTER).await,
                outcome => return outcome,
            }
        }
        self.state.lock().await
    }

    async fn write_locked(&self, content: Bytes, over: Option<Held>) -> Result<bool, MirrorError> {
        self.state.remove_digest().await?;
        let written = self.mirror.write(content.clone(), over).await?;
        if written {
            self.state.restore_digest(&content).await;
        }
        Ok(written)
    }
}

#[async_trait]
impl MirrorPlace for LockedMirror {
    fn name(&self) -> String {
        self.mirror.name()
    }

    async fn read(&self) -> Result<Option<Held>, MirrorError> {
        self.mirror.read().await
    }

    async fn write(&self, content: Bytes, over: Option<Held>) -> Result<bool, MirrorError> {
        self.lock().await?;
        let written = self.write_locked(content, over).await;
        self.state.unlock().await?;
        written
    }
}
