//! Lets the CLI read the responses of a newer deployment.
//!
//! Responses reuse stored types, which refuse unknown fields and values. That must stay so for
//! records and requests, where an unknown field may be a restriction. Only responses are read with
//! this module.

use run_model::options::RunOptions;
use run_store::journal::JournalEntry;
use serde::de::{DeserializeOwned, Error, Visitor};
use serde::{Deserialize, Deserializer, Serialize, forward_to_deserialize_any};
use serde_json::{Map, Value};

/// A value of an enum to which later releases may add.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Open<T> {
    Known(T),
    Newer(String),
}

impl<T: PartialEq> PartialEq<T> for Open<T> {
    fn eq(&self, other: &T) -> bool {
        matches!(self, Open::Known(known) if known == other)
    }
}

/// Reads a field that a reader can do without. A struct's unknown fields are ignored, and a value
/// that still cannot be read counts as absent.
pub(super) fn optional<'de, D: Deserializer<'de>, T: DeserializeOwned + Default>(
    deserializer: D,
) -> Result<T, D::Error> {
    Ok(T::deserialize(KnownFields(Value::deserialize(deserializer)?)).unwrap_or_default())
}

pub(super) fn journal_entries<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Vec<JournalEntry>, D::Error> {
    let read = |mut fields: Map<String, Value>| {
        let options: RunOptions = optional(fields.remove("options").unwrap_or_default())?;
        Ok(JournalEntry { options, ..serde_json::from_value(fields.into())? })
    };
    let entries: serde_json::Result<_> =
        Vec::deserialize(deserializer)?.into_iter().map(read).collect();
    entries.map_err(D::Error::custom)
}

/// A value that shows a struct only the fields that it declares.
struct KnownFields(Value);

impl<'de> Deserializer<'de> for KnownFields {
    type Error = serde_json::Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> serde_json::Result<V::Value> {
        self.0.deserialize_any(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> serde_json::Result<V::Value> {
        if self.0.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        mut self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> serde_json::Result<V::Value> {
        if let Some(object) = self.0.as_object_mut() {
            object.retain(|name, _| fields.contains(&name.as_str()));
        }
        self.0.deserialize_struct(name, fields, visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> serde_json::Result<V::Value> {
        self.0.deserialize_enum(name, variants, visitor)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf unit unit_struct
        newtype_struct seq tuple tuple_struct map identifier ignored_any
    }
}
