//! The key by which the object of a create can be found, as a claim stores it.

use providers::TypedSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use values::Value;

/// Stored as the key of a create's intent. No identity attribute starts with `$`, so the forms
/// cannot be confused.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Locator {
    /// The id for an import.
    #[serde(rename = "$import_id")]
    ImportId(String),
    /// The arguments by which a data source finds the object.
    #[serde(rename = "$data_source")]
    DataSource(BTreeMap<String, String>),
    /// The object cannot be found, but its create can be sent again.
    #[serde(rename = "$repeat")]
    Repeat(()),
    /// The resource identity.
    #[serde(skip)]
    Identity(serde_json::Value),
}

impl Locator {
    pub(super) fn from_claim(json: &serde_json::Value) -> Locator {
        Locator::deserialize(json).unwrap_or_else(|_| Locator::Identity(json.clone()))
    }

    pub(super) fn into_claim(self) -> Option<serde_json::Value> {
        match self {
            Locator::Identity(json) => Some(json),
            tagged => serde_json::to_value(tagged).ok(),
        }
    }

    /// The identity of an object that does not exist yet, if the configuration sets every attribute
    /// that an import requires.
    pub(super) fn identity(schema: &TypedSchema, config: &Value) -> Option<Locator> {
        let identity =
            schema.identity().filter(|i| i.attributes.values().any(|a| a.required_for_import))?;
        let mut attributes = serde_json::Map::new();
        for (name, attribute) in &identity.attributes {
            let schema_attribute = schema.block.attributes.get(name);
            let is_usable = schema_attribute.is_some_and(|in_schema| {
                in_schema.implied_type() == attribute.ty && !in_schema.sensitive
            });
            let configured = if is_usable { config.attribute(name) } else { None };
            let configured = configured.filter(|value| {
                value.is_wholly_known() && !value.is_null() && !value.deep_marks().is_sensitive()
            });
            match configured {
                Some(value) => {
                    let json = values::json::to_json(&value.unmark_deep(), &attribute.ty).ok()?;
                    attributes.insert(name.to_string(), serde_json::from_str(&json).ok()?);
                }
                None if attribute.required_for_import => return None,
                None => {
                    attributes.insert(name.to_string(), serde_json::Value::Null);
                }
            }
        }
        Some(Locator::Identity(serde_json::Value::Object(attributes)))
    }
}
