//! The keys of this module's documents in the store of runs.

use engine::record::key::encode;
use records::{Key, StoreError};
use run_model::reference::EstateReference;

pub(super) fn directory_key() -> Result<Key, StoreError> {
    Key::new("~events/directory")
}

pub(super) fn index_key(estate: &EstateReference) -> Result<Key, StoreError> {
    estate_key("index", estate)
}

pub fn marks_key(estate: &EstateReference) -> Result<Key, StoreError> {
    estate_key("marks", estate)
}

/// The key of an estate's record. Its suffix keeps an estate named `state` out of the IAM pattern for run states.
fn estate_key(folder: &str, estate: &EstateReference) -> Result<Key, StoreError> {
    Key::new(format!("~events/{folder}/{}.json", encode(estate.0.as_str())))
}
