//! The values that a create was sent with, and their form in a claim.

use super::write_only;
use crate::object::change::without_write_only;
use crate::record::body::IntendedValues;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use providers::TypedSchema;
use values::Value;
use values::msgpack::{from_msgpack, to_msgpack};

/// The most bytes of one value that a claim stores. Claims are written on the path of every create.
const MAX_STORED: usize = 128 * 1024;

pub(crate) struct PlannedObject {
    pub(crate) config: Value,
    /// The provider's plan for the create. It has the defaults, and is unknown where the remote system decides.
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
            (bytes.len() <= MAX_STORED).then(|| STANDARD.encode(bytes))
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
        (stored.schema_version == schema.version).then_some(PlannedObject {
            config: decode(&stored.config)?,
            planned: decode(&stored.planned)?,
            missing_write_only: stored.write_only.clone(),
        })
    }
}
