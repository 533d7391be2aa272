//! Keys, the names under which stores keep bodies.

use std::borrow::Borrow;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::StoreError;

/// The maximum length of a key in UTF-8 bytes. This is S3's limit.
pub const MAX_KEY_LENGTH: usize = 1024;

/// The validated name of a record or an artifact: segments of Unicode text, separated by `/`.
///
/// A key must not be empty or longer than [`MAX_KEY_LENGTH`] bytes. It must not contain NUL, an
/// empty segment (so no leading or trailing `/`), or the segment `.` or `..`. S3 accepts empty
/// segments, but a file system cannot distinguish `a//b` from `a/b`. Any other text is a valid key,
/// and two keys are equal only if their bytes are. A key may be a prefix of others: `a` and `a/b`
/// can both exist.
///
/// Keys sort bytewise, as in listings. Clones are cheap.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Key(Arc<str>);

/// Why a key is invalid, in general or for a particular store.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[allow(missing_docs, reason = "some names need no comment")]
pub enum KeyFault {
    #[error("it is empty")]
    Empty,
    #[error("it is {length} bytes long, but the limit is {limit}")]
    TooLong {
        /// The text's length in bytes.
        length: usize,
        /// The maximum length in bytes.
        limit: usize,
    },
    /// The text contains NUL.
    #[error("it contains a NUL character")]
    Nul,
    /// The text starts with `/`.
    #[error("it starts with \"/\"; keys are relative to their store")]
    LeadingSlash,
    /// Two `/` in a row, or one at the end.
    #[error("it has an empty segment (\"//\", or \"/\" at its end)")]
    EmptySegment,
    /// A segment is `.` or `..`.
    #[error("it contains the segment \".\" or \"..\"")]
    DotSegment,
    /// A file system cannot hold a name of this length.
    #[error(
        "the segment {segment:?} needs a file name of {length} bytes, but the file system's limit is {limit}"
    )]
    SegmentTooLong {
        /// The segment as written in the key.
        segment: String,
        /// The length of the encoded file name in bytes.
        length: usize,
        /// The maximum length of a file name in bytes.
        limit: usize,
    },
    /// The file system refused the whole path as too long.
    #[error("its path is too long for the file system")]
    PathTooLong,
}

impl Key {
    /// Validates `text` as a key.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidKey`] with the rule that the text breaks.
    pub fn new(text: impl Into<Arc<str>>) -> Result<Self, StoreError> {
        let text = text.into();
        match fault_of(&text) {
            None => Ok(Self(text)),
            Some(fault) => Err(StoreError::InvalidKey { key: text.to_string(), fault }),
        }
    }

    /// Appends `/` and `rest`, which may itself have several segments.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidKey`] if the result is not a valid key.
    pub fn join(&self, rest: &str) -> Result<Self, StoreError> {
        Self::new(format!("{self}/{rest}"))
    }

    /// The key as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The segments between the slashes, in order. There is always at least one.
    pub fn segments(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.0.split('/')
    }
}

fn fault_of(text: &str) -> Option<KeyFault> {
    if text.is_empty() {
        return Some(KeyFault::Empty);
    }
    if text.len() > MAX_KEY_LENGTH {
        return Some(KeyFault::TooLong { length: text.len(), limit: MAX_KEY_LENGTH });
    }
    if text.starts_with('/') {
        return Some(KeyFault::LeadingSlash);
    }
    if text.contains('\0') {
        return Some(KeyFault::Nul);
    }
    text.split('/').find_map(segment_fault)
}

/// Why `segment` is not a valid key segment, if it is not. The length is not checked.
pub(crate) fn segment_fault(segment: &str) -> Option<KeyFault> {
    match segment {
        "" => Some(KeyFault::EmptySegment),
        "." | ".." => Some(KeyFault::DotSegment),
        _ if segment.contains('\0') => Some(KeyFault::Nul),
        _ => None,
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

impl AsRef<str> for Key {
    fn as_ref(&self) -> &str {
        &self.0
    }
}

impl Borrow<str> for Key {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl FromStr for Key {
    type Err = StoreError;

    fn from_str(text: &str) -> Result<Self, StoreError> {
        Self::new(text)
    }
}

impl TryFrom<&str> for Key {
    type Error = StoreError;

    fn try_from(text: &str) -> Result<Self, StoreError> {
        Self::new(text)
    }
}

impl TryFrom<String> for Key {
    type Error = StoreError;

    fn try_from(text: String) -> Result<Self, StoreError> {
        Self::new(text)
    }
}

impl From<Key> for String {
    fn from(key: Key) -> Self {
        key.0.as_ref().to_owned()
    }
}
