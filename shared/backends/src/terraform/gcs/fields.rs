//! Reads the fields of a credentials file.

use serde_json::Value as Json;

/// A required string of a credentials file.
pub(super) fn field<'f>(file: &'f Json, name: &str) -> Result<&'f str, String> {
    optional(file, name).ok_or_else(|| format!("the credentials have no {name}"))
}

pub(super) fn optional<'f>(file: &'f Json, name: &str) -> Option<&'f str> {
    file[name].as_str().filter(|text| !text.is_empty())
}
