use super::reader::{Reader, Start};
use super::writer::{write_items, write_string};
use super::{Result, error};
use crate::stack::with_stack;
use crate::{Kind, Number, Type, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Writes a known value as `jsonencode` does: compactly and without types. Marks are dropped.
///
/// # Errors
/// Fails if the value contains an unknown or an infinite number.
pub fn encode(value: &Value) -> Result<String> {
    let mut out = String::new();
    write_plain(&mut out, value)?;
    Ok(out)
}

pub(super) fn write_plain(out: &mut String, value: &Value) -> Result<()> {
    with_stack(|| match value.kind() {
        Kind::Unknown(..) => error("value is not known"),
        Kind::Null(_) => {
            out.push_str("null");
            Ok(())
        }
        Kind::Bool(b) => {
            out.push_str(if *b { "true" } else { "false" });
            Ok(())
        }
        Kind::Number(n) if n.is_infinite() => error("cannot serialize infinity as JSON"),
        Kind::Number(n) => {
            out.push_str(&n.to_string());
            Ok(())
        }
        Kind::String(s) => {
            write_string(out, s);
            Ok(())
        }
        Kind::List(_, e) | Kind::Set(_, e) | Kind::Tuple(e) => {
            write_items(out, ['[', ']'], e.iter(), write_plain)
        }
        Kind::Map(_, e) | Kind::Object(e) => {
            write_items(out, ['{', '}'], e.iter(), |out, (name, v)| {
                write_string(out, name);
                out.push(':');
                write_plain(out, v)
            })
        }
    })
}

/// Reads JSON without a type: objects become objects, arrays tuples.
///
/// # Errors
/// Fails with Terraform's message if the text is not JSON.
pub fn decode(text: &[u8]) -> Result<Value> {
    let mut reader = Reader::new(text);
    let value = read_plain(&mut reader)?;
    reader.end("extraneous data after JSON object")?;
    Ok(value)
}

/// Returns the type of the value that [`decode`] would return.
///
/// # Errors
/// The same as for [`decode`].
pub fn implied_type(text: &[u8]) -> Result<Type> {
    decode(text).map(|value| value.ty())
}

pub(super) fn read_number(digits: &str) -> Result<Value> {
    match Number::parse_stored(digits) {
        Some(n) => Ok(Value::number(n)),
        None => error("a number is required"),
    }
}

/// Normalizes an attribute name or map key to Unicode NFC.
pub(super) fn key(name: &str) -> Arc<str> {
    match Value::string(name).kind() {
        Kind::String(s) => s.clone(),
        _ => Arc::from(name),
    }
}

fn read_plain(r: &mut Reader<'_>) -> Result<Value> {
    Ok(match r.start()? {
        Start::Null => {
            r.null()?;
            Value::dynamic_null()
        }
        Start::Bool => Value::bool(r.bool()?),
        Start::Number => read_number(r.number()?)?,
        Start::String => Value::string(r.string()?),
        Start::Array => {
            let mut items = Vec::new();
            r.array(|reader, _| -> Result<()> {
                items.push(read_plain(reader)?);
                Ok(())
            })?;
            Value::tuple(items)
        }
        Start::Object => {
            let mut items = BTreeMap::new();
            r.object(|reader, name| -> Result<()> {
                items.insert(key(&name), read_plain(reader)?);
                Ok(())
            })?;
            Value::object(items)
        }
    })
}
