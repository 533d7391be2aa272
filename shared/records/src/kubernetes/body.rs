//! How a body is stored: compressed if that makes it smaller, and split into parts only if it would
//! otherwise be lost.

use std::io::{Read, Write};

use bytes::Bytes;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use sha2::{Digest, Sha256};

/// The API server's limit on the total size of a Secret's values, in bytes. With names, labels and
/// annotations, such a Secret still stays below etcd's request limit of 1.5 MiB.
pub const MAX_STORED_SIZE: usize = 1024 * 1024;

/// The maximum stored size of a record before an apply changes its resource. A quarter of the limit
/// is reserved, so that the resulting state still fits.
pub const MAX_CLAIMED_SIZE: usize = MAX_STORED_SIZE / 4 * 3;

/// The maximum number of Secrets that one body is split over.
pub(super) const MAX_PARTS: usize = 32;

/// The limit on a decompressed body. This store's own bodies are far smaller, so a larger one is a
/// decompression bomb.
const MAX_UNPACKED_SIZE: u64 = 256 * 1024 * 1024;

/// The name of the Secret value that holds a compressed body.
const COMPRESSED: &str = "body.gz";
/// The name of the Secret value that holds an uncompressed body.
const PLAIN: &str = "body";

/// A body in its stored form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Packed {
    /// The name of the Secret value: `COMPRESSED` or `PLAIN`.
    pub(super) name: &'static str,
    pub(super) content: Vec<u8>,
}

impl Packed {
    /// Compresses a body if that makes it smaller. The same body always gives the same bytes.
    pub(super) fn new(body: &[u8]) -> Self {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        // A body that could not be decompressed again stays plain, and is refused for its size.
        let is_readable = body.len() as u64 <= MAX_UNPACKED_SIZE;
        match encoder.write_all(body).and_then(|()| encoder.finish()) {
            Ok(content) if is_readable && content.len() < body.len() => {
                Self { name: COMPRESSED, content }
            }
            _ => Self { name: PLAIN, content: body.to_vec() },
        }
    }

    pub(super) fn digest(&self) -> String {
        hex::encode(Sha256::digest(&self.content))
    }
}

/// Finds the name and bytes of the value that holds a record's body. Returns `None` unless there is
/// exactly one.
pub(super) fn stored_value<'v>(
    values: impl IntoIterator<Item = (&'v str, &'v [u8])>,
) -> Option<(&'static str, &'v [u8])> {
    let mut found = None;
    for (name, content) in values {
        let name = match name {
            COMPRESSED => COMPRESSED,
            PLAIN => PLAIN,
            // Ignore values that other tools have added.
            _ => continue,
        };
        if found.replace((name, content)).is_some() {
            return None;
        }
    }
    found
}

/// Reverses [`Packed::new`].
///
/// # Errors
/// Returns the problem as a clause for an error message.
pub(super) fn unpack(name: &str, content: Vec<u8>) -> Result<Bytes, &'static str> {
    if name == PLAIN {
        return Ok(Bytes::from(content));
    }
    let mut body = Vec::new();
    let mut decoder = GzDecoder::new(content.as_slice()).take(MAX_UNPACKED_SIZE + 1);
    match decoder.read_to_end(&mut body) {
        Err(_) => Err("its body cannot be decompressed"),
        Ok(_) if body.len() as u64 > MAX_UNPACKED_SIZE => {
            Err("its body decompresses to more than 256 MiB")
        }
        Ok(_) => Ok(Bytes::from(body)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn packing_is_reversible(body in proptest::collection::vec(any::<u8>(), 0..2000), times in 1_usize..20) {
            let body = body.repeat(times);
            let packed = Packed::new(&body);
            prop_assert!(packed.content.len() <= body.len());
            prop_assert_eq!(unpack(packed.name, packed.content), Ok(Bytes::from(body)));
        }
    }

    #[test]
    fn a_body_above_the_limit_is_neither_unpacked_nor_stored() {
        let body = vec![0; 257 * 1024 * 1024];
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(&body).unwrap();
        let bomb = encoder.finish().unwrap();
        assert!(bomb.len() < MAX_STORED_SIZE);
        assert_eq!(unpack(COMPRESSED, bomb), Err("its body decompresses to more than 256 MiB"));
        assert!(Packed::new(&body).content.len() > MAX_PARTS * MAX_STORED_SIZE);
    }

    #[test]
    fn a_value_that_is_there_twice_is_none() {
        let a: &[u8] = b"a";
        let b: &[u8] = b"b";
        assert_eq!(stored_value([("body", a), ("note", b)]), Some(("body", a)));
        assert_eq!(stored_value([("body", a), ("body.gz", b)]), None);
        assert_eq!(stored_value([("note", b)]), None);
    }
}
