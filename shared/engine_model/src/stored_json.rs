//! Parses the JSON of stored values, which may be nested deeper than `serde_json` allows.

use crate::stack::deep;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value as Json;
use serde_json::value::RawValue;
use std::collections::BTreeMap;

/// Enough for the most deeply nested value that a record can hold. Its type takes two JSON levels
/// for each level of the value.
const LEVELS: usize = 512;

/// Parses the attributes of an object, the value or type of an output, or a document with them.
///
/// # Errors
/// If the text is not JSON, or is nested deeper than any stored value.
pub fn parse(text: &str) -> serde_json::Result<Json> {
    tree(text.trim_ascii_start(), LEVELS)
}

/// Whether two texts are the same JSON, apart from the order of keys and other formatting.
pub fn is_same(a: &str, b: &str) -> bool {
    a == b || parse(a).is_ok_and(|a| parse(b).is_ok_and(|b| a == b))
}

/// `serde_json` parses at most 128 levels at once. Up to `levels` more are parsed one at a time.
fn tree(text: &str, levels: usize) -> serde_json::Result<Json> {
    let whole = serde_json::from_str(text);
    let below = |raw: &RawValue| deep(|| tree(raw.get(), levels - 1));
    match text.as_bytes().first() {
        _ if whole.is_ok() || levels == 0 => whole,
        Some(b'[') => {
            serde_json::from_str::<Vec<&RawValue>>(text)?.into_iter().map(below).collect()
        }
        Some(b'{') => {
            let members: BTreeMap<String, &RawValue> = serde_json::from_str(text)?;
            members.into_iter().map(|(name, raw)| Ok((name, below(raw)?))).collect()
        }
        _ => whole,
    }
}

/// A field of a JSON document that is read with [`parse`].
#[derive(Serialize)]
pub struct StoredJson(pub Json);

impl<'de> Deserialize<'de> for StoredJson {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let raw = Box::<RawValue>::deserialize(deserializer)?;
        parse(raw.get()).map(StoredJson).map_err(D::Error::custom)
    }
}
