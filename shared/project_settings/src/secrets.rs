//! Settings give secrets by name or ARN. Only the step that uses a secret reads it.

use async_trait::async_trait;
use std::fmt;

/// A string that must not be shown. It does not implement `Display`, and `Debug` hides it.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Wraps a string as a secret.
    pub fn new(text: impl Into<String>) -> Secret {
        Secret(text.into())
    }
    /// Returns the plain text. The caller must not log or show it.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

/// A secret cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("the secret {name} cannot be read: {problem}")]
pub struct SecretError {
    /// The secret's name or ARN.
    pub name: String,
    /// The cause and its remedy.
    pub problem: String,
    pub kind: SecretErrorKind,
}

impl SecretError {
    pub fn is_retryable(&self) -> bool {
        self.kind == SecretErrorKind::Transient
    }
}

/// Why a secret cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SecretErrorKind {
    /// The identity may not read it.
    Denied,
    /// A retry may succeed.
    Transient,
    /// It is missing or unusable.
    Permanent,
}

/// Reads secrets.
#[async_trait]
pub trait Secrets: Send + Sync {
    /// The secret with this name or ARN.
    ///
    /// # Errors
    /// If it does not exist, is empty, or access is denied.
    async fn read(&self, name: &str) -> Result<Secret, SecretError>;
}
