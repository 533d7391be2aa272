//! Artifacts: immutable blobs that steps pass by reference. Each read verifies the digest.

use bytes::Bytes;
use records::{ArtifactStore, Key, PutMode, StoreError};
use run_model::artifact::{ArtifactReference, digest};

/// An artifact cannot be stored, read or verified.
#[derive(Debug, thiserror::Error)]
pub enum ArtifactError {
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The artifact does not exist.
    #[error(
        "artifact {key} was not found in {location}: it expired or was deleted; start a new run"
    )]
    Absent {
        key: String,
        /// The store's location.
        location: String,
    },
    /// The artifact does not match its digest.
    #[error(
        "artifact {key} in {location} was modified: its digest is {found}, expected {expected}. \
         Check who has write access there, and start a new run"
    )]
    Altered {
        key: String,
        /// The store's location.
        location: String,
        /// The digest in the reference.
        expected: String,
        /// The digest of the stored bytes.
        found: String,
    },
}

/// Stores an artifact under a key that must not hold other content.
///
/// # Errors
/// If the store fails, or the key already holds different content.
pub async fn put(
    store: &dyn ArtifactStore,
    key: &str,
    content: Bytes,
) -> Result<ArtifactReference, ArtifactError> {
    let reference = ArtifactReference { key: key.to_owned(), digest: digest(&content) };
    store.put(&Key::new(key)?, content, PutMode::Create).await?;
    Ok(reference)
}

/// Stores an artifact in `folder`, with its digest as the name.
///
/// # Errors
/// If the store fails.
pub async fn put_by_digest(
    store: &dyn ArtifactStore,
    folder: &str,
    content: Bytes,
) -> Result<ArtifactReference, ArtifactError> {
    let digest = digest(&content);
    let key = format!("{folder}/{digest}");
    // Overwrite, because an existing copy may be about to expire.
    store.put(&Key::new(key.as_str())?, content, PutMode::Overwrite).await?;
    Ok(ArtifactReference { key, digest })
}

/// Reads an artifact and verifies its digest.
///
/// # Errors
/// If it is missing or modified, or the store fails.
pub async fn get(
    store: &dyn ArtifactStore,
    reference: &ArtifactReference,
) -> Result<Bytes, ArtifactError> {
    let ArtifactReference { key, digest: expected } = reference;
    let absent = || ArtifactError::Absent { key: key.clone(), location: store.location() };
    let content = store.get(&Key::new(key.as_str())?).await?.ok_or_else(absent)?;
    match digest(&content) {
        actual if actual == *expected => Ok(content),
        actual => Err(ArtifactError::Altered {
            key: key.clone(),
            location: store.location(),
            expected: expected.clone(),
            found: actual,
        }),
    }
}
