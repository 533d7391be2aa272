//! The keys of a plan's new objects, in a form that can be compared with any record.

use crate::object::StoredObject;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

/// The keys of objects that have the same type, provider configuration and attributes in the key.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ObjectKeys {
    pub provider: String,
    /// JSON pointers to the attributes.
    pub attributes: Vec<String>,
    /// The address of each object, by the [digest](key_digest) of those attributes.
    pub instances: BTreeMap<String, String>,
}

impl ObjectKeys {
    /// The planned instance that has the key of a recorded object of the same type.
    pub fn instance_like(&self, object: &StoredObject) -> Option<&String> {
        self.instances.get(&self.digest(object)?)
    }

    /// The digest of a recorded object's key. `None` under another provider configuration.
    pub fn digest(&self, object: &StoredObject) -> Option<String> {
        if object.provider.to_string() != self.provider {
            return None;
        }
        let json = crate::stored_json::parse(&object.attributes).ok()?;
        let parts = self.attributes.iter().filter_map(|at| Some((at.as_str(), json.pointer(at)?)));
        Some(key_digest(parts))
    }
}

/// A digest of named values. Null and empty ones count as absent.
pub fn key_digest<'a>(parts: impl IntoIterator<Item = (&'a str, &'a Json)>) -> String {
    let set = parts.into_iter().filter(|(_, value)| !value.is_null() && value.as_str() != Some(""));
    let text = serde_json::json!(BTreeMap::from_iter(set)).to_string();
    hex::encode(&Sha256::digest(text.as_bytes())[..16])
}
