//! The parser of `jsondecode`. Types are inferred from the JSON, and numbers do not pass through
//! floating point.
//!
//! Unlike [`values::json::decode`], which reads stored values, it follows Terraform's rules for
//! duplicate properties and trailing data, and limits the digits of numbers.

use crate::functions::failure::Failure;
use crate::functions::limits::check_digits;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::json::reader::{Reader, Start};
use values::quote::quoted_char;
use values::{Number, Type, Value};

/// The nesting limit inside the outermost array or object, which is also Terraform's.
const MAX_DEPTH: usize = 10_000;

/// Infers the result type for an unknown string from its known prefix.
pub(super) fn type_of_prefix(text: &Value) -> Result<Type, Failure> {
    let prefix = text
        .refinement()
        .and_then(|refinement| refinement.string_prefix.as_deref())
        .unwrap_or_default();
    match prefix.trim().chars().next() {
        None | Some('{' | '[' | 'n') => Ok(Type::Dynamic),
        Some('"') => Ok(Type::String),
        Some('t' | 'f') => Ok(Type::Bool),
        Some('-' | '.' | '0'..='9') => Ok(Type::Number),
        Some(c) => {
            let c = quoted_char(c);
            let message = format!("a JSON document cannot begin with the character {c}");
            Err(Failure::argument(0, message))
        }
    }
}

pub(super) fn decode(text: &str) -> Result<Value, Failure> {
    let mut reader = Reader::with_max_depth(text.as_bytes(), MAX_DEPTH + 1);
    let value = read_value(&mut reader)?;
    match reader.skip_whitespace() {
        // Terraform ignores everything from a stray closing bracket on.
        None | Some(b']' | b'}') => Ok(value),
        Some(_) => Err(Failure::other("extraneous data after JSON object")),
    }
}

fn read_value(reader: &mut Reader<'_>) -> Result<Value, Failure> {
    match reader.start()? {
        Start::Null => {
            reader.null()?;
            Ok(Value::dynamic_null())
        }
        Start::Bool => Ok(Value::bool(reader.bool()?)),
        Start::Number => read_number(reader),
        Start::String => Ok(Value::string(reader.string()?)),
        Start::Array => read_tuple(reader),
        Start::Object => read_object(reader),
    }
}

fn read_number(reader: &mut Reader<'_>) -> Result<Value, Failure> {
    let digits = reader.number()?;
    let Some(number) = Number::parse(digits) else {
        check_digits(digits)?;
        return Err(Failure::other(format!("invalid number {digits}")));
    };
    Ok(Value::number(number))
}

fn read_tuple(reader: &mut Reader<'_>) -> Result<Value, Failure> {
    let mut items = Vec::new();
    reader.array(|reader, _| -> Result<(), Failure> {
        items.push(read_value(reader)?);
        Ok(())
    })?;
    Ok(Value::tuple(items))
}

fn read_object(reader: &mut Reader<'_>) -> Result<Value, Failure> {
    let mut items: BTreeMap<Arc<str>, Value> = BTreeMap::new();
    reader.object(|reader, name| {
        let normalized = Value::string(name);
        let key = normalized.as_str().unwrap_or_default();
        let value = read_value(reader)?;
        // As in Terraform, the last of two properties with one name wins only if their types are
        // equal.
        if items.get(key).is_some_and(|first| first.ty() != value.ty()) {
            return Err(Failure::other(format!("duplicate {key:?} property in JSON object")));
        }
        items.insert(key.into(), value);
        Ok(())
    })?;
    Ok(Value::object(items))
}
