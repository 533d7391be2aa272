//! Conditional writes whose response may be lost.
//!
//! A condition makes a request safe to repeat, but the second response can mislead: retrying a
//! write that succeeded reports a failed condition. So after every failed condition or lost
//! response, the object is read back and compared with what was sent. Bodies are unique, so a match
//! proves that the write succeeded.

use super::answer::{Failure, Meaning};
use super::objects::{Condition, Objects};
use super::pacing::Retries;
use super::payload::Payload;
use crate::{Key, StoreError, Version};

const PUT: &str = "PutObject";
const DELETE: &str = "DeleteObject";

/// The state of a key after a write that was refused or got no response.
enum KeyState {
    /// The key still has the expected version, so the write has not happened yet.
    Expected,
    /// The key has another version.
    Other(Version),
}

/// Writes a body if the condition holds, and returns its version.
pub(super) async fn put<'a>(
    objects: &Objects,
    key: &Key,
    body: impl Into<Payload<'a>>,
    condition: &Condition,
) -> Result<Version, StoreError> {
    let name = objects.name(key)?;
    let body = body.into();
    let mut attempts = Attempts::new(objects);
    loop {
        let failure = match objects.put_once(&name, body, Some(condition)).await {
            Ok(version) => return Ok(version),
            Err(failure) => failure,
        };
        attempts.record_failure(&failure);
        if !needs_read_back(failure.meaning) {
            return Err(attempts.final_error(objects, PUT, key, failure));
        }
        match objects.read_back(&name, Some(body)).await {
            Ok((version, true)) => return Ok(version),
            Ok((actual, false)) => {
                attempts
                    .retry_or_fail(
                        objects,
                        PUT,
                        key,
                        condition,
                        classify_version(actual, condition),
                        failure,
                    )
                    .await?;
            }
            Err(read_failure) => {
                attempts.retry_after_failed_read(objects, PUT, key, read_failure, failure).await?
            }
        }
    }
}

/// Writes an object's own body again, if it still has this version. Reading it back would prove
/// nothing, so only S3's response counts.
pub(super) async fn put_again<'a>(
    objects: &Objects,
    key: &Key,
    body: impl Into<Payload<'a>>,
    version: &Version,
) -> Result<(), StoreError> {
    let name = objects.name(key)?;
    let body = body.into();
    let condition = Condition::from_version(version);
    let mut attempts = Attempts::new(objects);
    loop {
        let Err(failure) = objects.put_once(&name, body, Some(&condition)).await else {
            return Ok(());
        };
        // An earlier attempt or another writer has replaced the object.
        if matches!(failure.meaning, Meaning::Precondition | Meaning::NoSuchKey) {
            return Ok(());
        }
        attempts.wait(objects, PUT, key, failure).await?;
    }
}

/// Removes the object if it has the version `expected`.
pub(super) async fn delete(
    objects: &Objects,
    key: &Key,
    expected: &Version,
) -> Result<(), StoreError> {
    let name = objects.name(key)?;
    let condition = Condition::from_version(expected);
    if let Condition::Absent = condition {
        return match objects.get(key).await? {
            None => Ok(()),
            Some(present) => Err(conflict(key, &condition, present.version)),
        };
    }
    let mut attempts = Attempts::new(objects);
    loop {
        let failure = match objects.delete_once(&name, Some(expected)).await {
            Ok(()) => return Ok(()),
            Err(failure) => failure,
        };
        attempts.record_failure(&failure);
        if !needs_read_back(failure.meaning) {
            return Err(attempts.final_error(objects, DELETE, key, failure));
        }
        match objects.read_back(&name, None).await {
            Ok((actual, _)) => {
                let key_state = classify_version(actual, &condition);
                attempts
                    .retry_or_fail(objects, DELETE, key, &condition, key_state, failure)
                    .await?;
            }
            Err(read_failure) => {
                attempts
                    .retry_after_failed_read(objects, DELETE, key, read_failure, failure)
                    .await?
            }
        }
    }
}

fn needs_read_back(meaning: Meaning) -> bool {
    // If the key is missing or has a delete marker, S3 may respond with either 412 or 404.
    matches!(meaning, Meaning::Precondition | Meaning::NoSuchKey) || meaning.is_retryable()
}

fn classify_version(actual: Version, condition: &Condition) -> KeyState {
    if actual == condition.version() { KeyState::Expected } else { KeyState::Other(actual) }
}

fn conflict(key: &Key, condition: &Condition, actual: Version) -> StoreError {
    StoreError::Conflict { key: key.clone(), expected: condition.version(), actual }
}

/// The state of one write across its attempts.
#[derive(Debug)]
struct Attempts {
    /// Whether an attempt may have succeeded without confirming it.
    doubt: bool,
    retries: Retries,
    /// How often S3 reported a failed condition although the key had the expected version when it
    /// was read back. That happens if another write is made and undone in between.
    spurious_conflicts: u32,
}

/// How many such spurious conflicts are retried before the service is considered faulty.
const MAX_SPURIOUS_CONFLICTS: u32 = 10;

impl Attempts {
    fn new(objects: &Objects) -> Self {
        Self { doubt: false, retries: objects.retries(), spurious_conflicts: 0 }
    }

    fn record_failure(&mut self, failure: &Failure) {
        self.doubt |= failure.meaning.leaves_doubt();
    }

    /// Decides from the key's current state whether to retry. `Ok` means that the caller should.
    async fn retry_or_fail(
        &mut self,
        objects: &Objects,
        operation: &'static str,
        key: &Key,
        condition: &Condition,
        key_state: KeyState,
        failure: Failure,
    ) -> Result<(), StoreError> {
        match key_state {
            // Our write may have succeeded and then been overwritten.
            KeyState::Other(_) if self.doubt => {
                Err(self.unanswered(objects, operation, key, failure))
            }
            KeyState::Other(actual) => Err(conflict(key, condition, actual)),
            KeyState::Expected => self.wait(objects, operation, key, failure).await,
        }
    }

    /// Decides whether to retry after the read-back has also failed.
    async fn retry_after_failed_read(
        &mut self,
        objects: &Objects,
        operation: &'static str,
        key: &Key,
        read_failure: Failure,
        failure: Failure,
    ) -> Result<(), StoreError> {
        // A failed condition cannot be confirmed as a conflict without the read, so use the read's
        // failure instead.
        let to_retry = if failure.meaning.is_retryable() { failure } else { read_failure };
        self.wait(objects, operation, key, to_retry).await
    }

    async fn wait(
        &mut self,
        objects: &Objects,
        operation: &'static str,
        key: &Key,
        failure: Failure,
    ) -> Result<(), StoreError> {
        let meaning = match failure.meaning {
            Meaning::Precondition | Meaning::NoSuchKey
                if self.spurious_conflicts < MAX_SPURIOUS_CONFLICTS =>
            {
                self.spurious_conflicts += 1;
                Meaning::ConcurrentRequest
            }
            meaning => meaning,
        };
        if self.retries.again(meaning, &failure).await {
            Ok(())
        } else {
            Err(self.final_error(objects, operation, key, failure))
        }
    }

    /// Builds the error for a write that will not be retried.
    fn final_error(
        &self,
        objects: &Objects,
        operation: &'static str,
        key: &Key,
        failure: Failure,
    ) -> StoreError {
        // An earlier attempt may have succeeded, whatever happened to the last one.
        if self.doubt {
            self.unanswered(objects, operation, key, failure)
        } else {
            objects.error(operation, Some(key), true, failure)
        }
    }

    fn unanswered(
        &self,
        objects: &Objects,
        operation: &'static str,
        key: &Key,
        failure: Failure,
    ) -> StoreError {
        match objects.error(operation, Some(key), true, failure) {
            error @ StoreError::Unanswered { .. } => error,
            error => unanswered(key, error),
        }
    }
}

fn unanswered(key: &Key, error: StoreError) -> StoreError {
    StoreError::Unanswered { key: key.clone(), source: Some(Box::new(error)) }
}
