//! The keys of the objects that test a server's conditional writes.

use crate::Key;

/// The prefix of probe objects, and the key of the marker that says that the server passed.
pub(super) const FOLDER: &str = "~probe/";
pub(super) const PASSED: &str = "~probe/passed";

/// Whether a key belongs to a probe, and is therefore not a record.
pub(super) fn is_probe(key: &Key) -> bool {
    key.as_str().starts_with(FOLDER)
}
