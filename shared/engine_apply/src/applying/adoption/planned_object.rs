//! The values that a create was sent with, and their form in a claim.

use super::write_only;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use engine_evaluate::change_rules::without_write_only;
use engine_model::record_format::body::IntendedValues;
use providers::TypedSchema;
use values::Value;
use values::msgpack::{from_msgpack, to_msgpack};

/// The most bytes of one value that a claim stores. Claims are written on the path of every create.
const MAX_STORED_BYTES: usize = 128 * 1024;

pub(crate) struct PlannedObject {
    pub(crate) config: Value,
    /// The provider's plan for the create. It has the defaults, and is unknown where the remote
    /// system decides.
    pub(crate) planned: Value,
    /// The write-only arguments that were set, if `config` does not have their values.
    pub(super) missing_write_only: Vec<String>,
}

impl PlannedObject {
    pub(crate) fn new(config: &Value, planned: &Value) -> PlannedObject {
        PlannedObject {
            config: config.unmark_deep(),
            planned: planned.unmark_deep(),
            missing_write_only: Vec::new(),
        }
    }

    /// The form for a claim, which has no write-only or ephemeral value. `None` if it is too large.
    pub(crate) fn store(
        schema: &TypedSchema,
        config: &Value,
        planned: &Value,
    ) -> Option<IntendedValues> {
        let encode = |value: &Value| {
            let value = without_write_only(&schema.block, value);
            if value.deep_marks().is_ephemeral() {
                return None;
            }
            let bytes = to_msgpack(&value.unmark_deep(), schema.ty()).ok()?;
            (bytes.len() <= MAX_STORED_BYTES).then(|| STANDARD.encode(bytes))
        };
        Some(IntendedValues {
            schema_version: schema.version,
            config: encode(config)?,
            planned: encode(planned)?,
            write_only: write_only::configured_names(&config.unmark_deep(), schema),
        })
    }

    /// `None` if the provider's schema has changed since.
    pub(crate) fn load(schema: &TypedSchema, stored: &IntendedValues) -> Option<PlannedObject> {
        let decode = |text: &str| from_msgpack(&STANDARD.decode(text).ok()?, schema.ty()).ok();
        if stored.schema_version != schema.version {
            return None;
        }
        Some(PlannedObject {
            config: decode(&stored.config)?,
            planned: decode(&stored.planned)?,
            missing_write_only: stored.write_only.clone(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::write_only::{conceal, contradictions};
    use super::*;
    use values::Type;
    use values::schema::{Attribute, Block, Schema};

    #[test]
    fn a_write_only_value_is_in_no_claim_and_no_found_object() {
        let text = || Attribute::plain(Type::String).optional();
        let attributes = [
            ("value_wo", Attribute { write_only: true, ..text() }),
            ("value", text().computed()),
            ("url", text().computed()),
            ("has_value_wo", Attribute::plain(Type::Bool).computed()),
        ];
        let attributes = attributes.into_iter().map(|(name, a)| (name.into(), a)).collect();
        let block = Block { attributes, ..Block::default() };
        let schema = TypedSchema::from(Schema { version: 0, block });
        let object = |texts: [Option<&str>; 3], flag: Value| {
            let texts = texts.map(|text| text.map_or(Value::null(Type::String), Value::string));
            let texts = ["value_wo", "value", "url"].into_iter().zip(texts);
            Value::object(texts.chain([("has_value_wo", flag)]))
        };
        let unset = || Value::null(Type::Bool);
        let config = object([Some("planted-7f"), None, None], unset());
        let remote_object =
            object([None, Some("planted-7f"), Some("db://planted-7f@host")], unset());
        assert_eq!(conceal(&config, &remote_object, &schema), object([None; 3], Value::from(true)));
        assert!(contradictions(&config, &remote_object, &schema).is_empty());
        let foreign = object([None, Some("theirs"), None], unset());
        assert_eq!(contradictions(&config, &foreign, &schema), ["value_wo".into()]);

        let stored = PlannedObject::store(&schema, &config, &object([None; 3], unset())).unwrap();
        let loaded = PlannedObject::load(&schema, &stored).unwrap();
        assert_eq!(loaded.config, object([None; 3], unset()));
    }
}
