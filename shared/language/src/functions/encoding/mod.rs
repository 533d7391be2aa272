//! Encoding and decoding functions.

mod base64;
mod csv;
mod gzip;
mod json;
mod text;
pub(super) mod yaml;

pub(super) use base64::decode as decode_base64;

use super::FunctionContext;
use super::arguments::{quoted_unless_marked, text as text_of};
use super::call::{Function, Parameter, ParameterType};
use super::failure::Failure;
use crate::Dialect;
use ::base64::Engine as _;
use ::base64::engine::general_purpose::STANDARD;
use values::quote::{query_encoded, quoted};
use values::{Refinement, Type, Value};

const STR: Parameter = Parameter::string("str");

pub(super) static FUNCTIONS: &[Function] = &[
    Function::new(
        "base64decode",
        "Decodes Base64 into a string.",
        &[STR.marked_even_unknown()],
        ParameterType::String,
        base64decode,
    ),
    Function::new(
        "base64encode",
        "Encodes a string in Base64.",
        &[STR],
        ParameterType::String,
        |_, a, _| Ok(Value::string(STANDARD.encode(text_of(a, 0)))),
    ),
    Function::new(
        "base64gzip",
        "Compresses a string with gzip and encodes the result in Base64.",
        &[STR],
        ParameterType::String,
        |_, a, _| Ok(Value::string(STANDARD.encode(gzip::compress(text_of(a, 0).as_bytes())))),
    ),
    Function::new(
        "csvdecode",
        "Parses CSV with a header line into a list of objects.",
        &[STR],
        ParameterType::Any,
        |_, a, _| csv::rows(text_of(a, 0)),
    )
    .typed_by(|a| match a.first().and_then(Value::as_str) {
        Some(s) => csv::row_type(s).map(Type::list),
        None => Ok(Type::Dynamic),
    }),
    Function::new("jsondecode", "Parses a JSON string.", &[STR], ParameterType::Any, |_, a, _| {
        json::decode(text_of(a, 0))
    })
    .maybe_null()
    .typed_by(|a| match a.first() {
        Some(s) if !s.is_known() => json::type_of_prefix(s),
        // Return a dynamic type for a known string. Inferring the type here would mean parsing the
        // string twice.
        _ => Ok(Type::Dynamic),
    }),
    Function::new(
        "jsonencode",
        "Writes a value as JSON.",
        &[Parameter::any("val").null().unknown().dynamic()],
        ParameterType::String,
        jsonencode,
    ),
    Function::new(
        "textdecodebase64",
        "Decodes Base64 into a string, using the given character encoding.",
        &[Parameter::string("source"), Parameter::string("encoding")],
        ParameterType::String,
        textdecodebase64,
    ),
    Function::new(
        "textencodebase64",
        "Encodes a string in Base64, using the given character encoding.",
        &[Parameter::string("string"), Parameter::string("encoding")],
        ParameterType::String,
        textencodebase64,
    ),
    Function::new(
        "urlencode",
        "Escapes a string for the query of a URL.",
        &[STR],
        ParameterType::String,
        |_, a, _| Ok(Value::string(query_encoded(text_of(a, 0)))),
    ),
    YAMLDECODE,
    Function::new(
        "yamlencode",
        "Writes a value as a YAML document in block style.",
        &[Parameter::any("value").null().unknown().dynamic()],
        ParameterType::String,
        |_, a, ty| match a.first() {
            Some(value) if value.is_wholly_known() => yaml::encode(value).map(Value::string),
            _ => Ok(Value::unknown(ty.clone())),
        },
    ),
];

pub(super) const YAMLDECODE: Function = Function::new(
    "yamldecode",
    "Reads a YAML document.",
    &[Parameter::string("src")],
    ParameterType::Any,
    |_, a, _| yaml::decode(text_of(a, 0), Dialect::Terraform),
)
.maybe_null()
.typed_by(|_| Ok(Type::Dynamic));

fn base64decode(_: &FunctionContext<'_>, a: &[Value], _: &Type) -> Result<Value, Failure> {
    let marks = a.first().map(Value::marks).unwrap_or_default();
    let bytes = base64::decode(text_of(a, 0)).map_err(|_| {
        let shown = quoted_unless_marked(text_of(a, 0), marks);
        Failure::other(format!("failed to decode base64 data {shown}"))
    })?;
    let decoded = String::from_utf8(bytes).map_err(|_| {
        Failure::other("the result of decoding the provided string is not valid UTF-8")
    })?;
    Ok(Value::string(decoded).with_marks(marks))
}

fn jsonencode(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    let Some(value) = a.first() else { return Ok(Value::unknown(ty.clone())) };
    if value.is_wholly_known() {
        let json = values::json::to_json(value, &value.ty());
        return json.map(Value::string).map_err(|e| Failure::other(e.to_string()));
    }
    // The type determines the first character, unless the value may be null.
    let first = match value.ty() {
        _ if !value.is_definitely_not_null() => None,
        Type::String => Some("\""),
        Type::Object(_) | Type::Map(_) => Some("{"),
        Type::Tuple(_) | Type::List(_) | Type::Set(_) => Some("["),
        _ => None,
    };
    Ok(Value::unknown_refined(
        ty.clone(),
        Refinement {
            not_null: true,
            string_prefix: first.map(Into::into),
            ..Refinement::default()
        },
    ))
}

fn encoding_named(a: &[Value]) -> Result<text::Encoding, Failure> {
    let name = text_of(a, 1).trim();
    if text::is_unsupported(name) {
        let message =
            "Plumbline does not support this encoding; convert the text with iconv instead";
        return Err(Failure::limit(message).at(1));
    }
    text::Encoding::from_name(name).ok_or_else(|| {
        Failure::argument(
            1,
            format!(
                "{} is not a supported IANA encoding name or alias in this Terraform version",
                quoted(name)
            ),
        )
    })
}

fn textencodebase64(_: &FunctionContext<'_>, a: &[Value], _: &Type) -> Result<Value, Failure> {
    let encoding = encoding_named(a)?;
    let encoded = encoding.encode(text_of(a, 0)).ok_or_else(|| {
        Failure::argument(
            0,
            format!(
                "the given string contains characters that cannot be represented in {}",
                encoding.name()
            ),
        )
    })?;
    Ok(Value::string(STANDARD.encode(encoded)))
}

fn textdecodebase64(_: &FunctionContext<'_>, a: &[Value], _: &Type) -> Result<Value, Failure> {
    let encoding = encoding_named(a)?;
    let bytes = base64::decode(text_of(a, 0)).map_err(|offset| {
        let message = format!("the given value is has an invalid base64 symbol at offset {offset}");
        Failure::argument(0, message)
    })?;
    let decoded = encoding.decode(&bytes).ok_or_else(|| {
        Failure::argument(
            0,
            format!(
                "the given string contains symbols that are not defined for {}",
                encoding.name()
            ),
        )
    })?;
    Ok(Value::string(decoded))
}
