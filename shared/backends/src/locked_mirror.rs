//! Mirrors that are Terraform's own state, and are therefore written under its backend's locks.

use crate::state_mirror::{MirrorError, MirrorPlace};
use crate::terraform::{BackendError, Held, S3State, StateBackend, retry_while_locked};
use async_trait::async_trait;
use bytes::Bytes;
use std::sync::atomic::{AtomicBool, Ordering};

/// Tracks a backend's lock, so that it can be released after an update was cancelled.
#[derive(Default)]
struct Lock {
    may_be_held: AtomicBool,
}

impl Lock {
    async fn take(&self, state: &dyn StateBackend) -> Result<(), BackendError> {
        let attempt = || async move {
            self.may_be_held.store(true, Ordering::Relaxed);
            let outcome = state.lock().await;
            self.may_be_held.store(outcome.is_ok(), Ordering::Relaxed);
            outcome
        };
        retry_while_locked(attempt).await
    }

    async fn release(&self, state: &dyn StateBackend) -> Result<(), MirrorError> {
        if self.may_be_held.load(Ordering::Relaxed) {
            state.unlock().await?;
            self.may_be_held.store(false, Ordering::Relaxed);
        }
        Ok(())
    }
}

/// The state in any backend, written with that backend's credentials.
pub(crate) struct BackendMirror {
    state: Box<dyn StateBackend>,
    lock: Lock,
}

impl BackendMirror {
    pub(crate) fn new(state: Box<dyn StateBackend>) -> BackendMirror {
        BackendMirror { state, lock: Lock::default() }
    }
}

#[async_trait]
impl MirrorPlace for BackendMirror {
    fn name(&self) -> String {
        self.state.place()
    }

    async fn read(&self) -> Result<Option<Held>, MirrorError> {
        Ok(self.state.read().await?)
    }

    async fn write(&self, content: Bytes, over: Option<Held>) -> Result<bool, MirrorError> {
        self.lock.take(&*self.state).await?;
        let written = self.state.write(content, over).await;
        self.release().await?;
        Ok(written?)
    }

    async fn release(&self) -> Result<(), MirrorError> {
        self.lock.release(&*self.state).await
    }
}

/// An object in S3 that is also the state of the `s3` backend.
pub(crate) struct LockedMirror {
    /// Writes the object, with the mirror's own credentials.
    mirror: Box<dyn MirrorPlace>,
    state: S3State,
    lock: Lock,
}

impl LockedMirror {
    pub(crate) fn new(mirror: Box<dyn MirrorPlace>, state: S3State) -> LockedMirror {
        LockedMirror { mirror, state, lock: Lock::default() }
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
        self.lock.take(&self.state).await?;
        let written = self.write_locked(content, over).await;
        self.release().await?;
        written
    }

    async fn release(&self) -> Result<(), MirrorError> {
        self.lock.release(&self.state).await
    }
}
