//! Collects and validates the pages of a listing.

use aws_sdk_s3::operation::list_objects_v2::ListObjectsV2Output;
use aws_sdk_s3::types::EncodingType;

use super::answer::unquoted;
use super::connection::S3Connection;
use super::probe_keys::is_probe;
use crate::key::segment_fault;
use crate::{Key, MAX_KEY_LENGTH, StoreError, Version};
use values::quote::percent_decoded;

/// The most keys that S3 returns in one page.
pub(super) const PAGE_SIZE: i32 = 1000;

/// One entry in a listing.
#[derive(Debug)]
pub(super) struct Listed {
    pub(super) key: Key,
    pub(super) version: Version,
    pub(super) size: u64,
}

/// Collects the pages of one list.
pub(super) struct Pages<'a> {
    connection: &'a S3Connection,
    token: Option<String>,
    listed: Vec<Listed>,
}

impl<'a> Pages<'a> {
    pub(super) fn new(connection: &'a S3Connection) -> Self {
        Self { connection, token: None, listed: Vec::new() }
    }

    /// Adds a page, and returns the continuation token if another follows.
    pub(super) fn add(&mut self, page: &ListObjectsV2Output) -> Result<Option<String>, StoreError> {
        let decodes = page.encoding_type() == Some(&EncodingType::Url);
        for object in page.contents() {
            let name = object.key().unwrap_or_default();
            let name = if decodes {
                decoded(name).ok_or_else(|| {
                    self.corrupt("its listing contains a key that is not valid text")
                })?
            } else {
                name.to_owned()
            };
            let Some(text) = name.strip_prefix(self.connection.settings().prefix.as_str()) else {
                return Err(self.corrupt("its listing contains a key outside the requested prefix"));
            };
            // Skip objects that no store writes, such as the empty folder markers of other tools.
            let Ok(key) = Key::new(text) else { continue };
            if is_probe(&key) {
                continue;
            }
            let etag = unquoted(object.e_tag().unwrap_or_default());
            if etag.is_empty() {
                return Err(
                    self.corrupt("its listing has no ETags, so record versions are unknown")
                );
            }
            let size = u64::try_from(object.size().unwrap_or_default()).unwrap_or_default();
            self.listed.push(Listed { key, version: Version::new(etag), size });
        }
        if page.is_truncated() != Some(true) {
            return Ok(None);
        }
        let next = page.next_continuation_token().map(str::to_owned);
        if next.is_none() || next == self.token {
            return Err(self.corrupt("its listing is truncated"));
        }
        self.token.clone_from(&next);
        Ok(next)
    }

    /// The number of keys so far.
    pub(super) fn count(&self) -> usize {
        self.listed.len()
    }

    /// Returns the entries, sorted by key and without duplicates.
    pub(super) fn finish(self) -> Vec<Listed> {
        let mut listed = self.listed;
        // S3 lists in this order; other servers may not.
        if !listed.is_sorted_by(|left, right| left.key < right.key) {
            listed.sort_by(|left, right| left.key.cmp(&right.key));
            listed.dedup_by(|later, earlier| later.key == earlier.key);
        }
        listed
    }

    fn corrupt(&self, problem: &str) -> StoreError {
        let problem = format!(
            "{problem}. The server, or a proxy in front of it, returns invalid responses: use AWS, \
             another server, or a newer version of this one"
        );
        StoreError::Corrupt { location: self.connection.location(), problem }
    }
}

/// Whether a valid key can start with this text.
pub(super) fn may_begin_a_key(prefix: &str) -> bool {
    let mut segments = prefix.split('/');
    // The last segment may be incomplete.
    let last = segments.next_back().unwrap_or_default();
    prefix.len() <= MAX_KEY_LENGTH
        && !last.contains('\0')
        && segments.all(|segment| segment_fault(segment).is_none())
}

/// Decodes URL-encoded text in which `+` is a space. Returns `None` for an invalid escape or
/// invalid UTF-8.
fn decoded(text: &str) -> Option<String> {
    percent_decoded(&text.replace('+', " "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_decoded() {
        assert_eq!(decoded("a/b+c%2Bd%2f%C3%A9").as_deref(), Some("a/b c+d/\u{e9}"));
        for text in ["%", "%4", "%zz", "%ff"] {
            assert_eq!(decoded(text), None, "{text}");
        }
    }

    #[test]
    fn prefixes_that_begin_a_key() {
        for prefix in ["", "a", "a/", "a/b", ".", "..", ".h", "a/..", "a/.b/"] {
            assert!(may_begin_a_key(prefix), "{prefix:?}");
        }
        for prefix in ["/", "/a", "a//", "a//b", "./", "../", "a/../b", "a\0", "\0/"] {
            assert!(!may_begin_a_key(prefix), "{prefix:?}");
        }
    }
}
