use super::fields::{CONCEALED, Declaration, unreadable_in_output};
use super::{Body, BodyError, UnknownFields, WrittenBy};
use crate::environment::identifiers::WriteId;
use records::Key;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use values::json::{from_json, to_json};
use values::{Marks, Type, Value};

/// The record of one root output.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OutputBody {
    /// Format of this body.
    pub format: u32,
    pub name: String,
    /// Random for each write, so that a writer can recognise its own.
    pub write_id: WriteId,
    /// Who wrote it.
    pub written_by: WrittenBy,
    pub value: Box<RawValue>,
    /// The type of the value, as in Terraform's state.
    #[serde(rename = "type")]
    pub ty: Box<RawValue>,
    /// Whether it must not be shown.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sensitive: bool,
    /// Fields that the struct does not name. Undeclared ones are dropped when the output is
    /// written again.
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

/// A value with its type, as [`to_json`] writes it for [`Type::Dynamic`].
#[derive(Serialize, Deserialize)]
struct Typed {
    value: Box<RawValue>,
    #[serde(rename = "type")]
    ty: Box<RawValue>,
}

impl Body for OutputBody {
    fn format(&self) -> u32 {
        self.format
    }

    fn unreadable_fields(&self) -> Vec<Declaration> {
        unreadable_in_output(&self.unknown)
    }
}

impl OutputBody {
    /// Encodes a value and its type as JSON.
    ///
    /// # Errors
    /// If the value is ephemeral or unknown.
    pub fn value_and_type(
        key: &Key,
        value: &Value,
    ) -> Result<(Box<RawValue>, Box<RawValue>), BodyError> {
        if value.deep_marks().is_ephemeral() {
            return Err(BodyError::unwritable(key, "its value is ephemeral and cannot be stored"));
        }
        let text = match value.ty() {
            // `to_json` writes an untyped null as a bare `null`, without the value and type pair.
            Type::Dynamic if value.is_null() => r#"{"value":null,"type":"dynamic"}"#.to_owned(),
            _ => to_json(value, &Type::Dynamic)
                .map_err(|_| BodyError::unwritable(key, "its value is not known"))?,
        };
        let typed: Typed = serde_json::from_str(&text)
            .map_err(|_| BodyError::unwritable(key, "its value has no type"))?;
        Ok((typed.value, typed.ty))
    }
    /// The fields for [`OutputBody::unknown`] that describe a value.
    pub fn added_fields(value: &Value) -> UnknownFields {
        let is_concealed = value.deep_marks().contains(Marks::CONCEALED);
        let mut fields = UnknownFields::new();
        CONCEALED.write(&mut fields, is_concealed.then_some(&true));
        fields
    }
    /// Decodes the value, with its marks.
    ///
    /// # Errors
    /// If the value does not match the type.
    pub fn read_value(&self, key: &Key) -> Result<Value, BodyError> {
        let typed = Typed { value: self.value.clone(), ty: self.ty.clone() };
        let value = serde_json::to_vec(&typed)
            .ok()
            .and_then(|text| from_json(&text, &Type::Dynamic).ok())
            .ok_or_else(|| BodyError::damaged(key, "its value does not match its type"))?;
        let is_concealed = CONCEALED.read(&self.unknown).unwrap_or(false);
        let value = if is_concealed { value.with_marks(Marks::CONCEALED) } else { value };
        Ok(if self.sensitive { value.sensitive() } else { value })
    }
}
