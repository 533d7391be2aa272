//! The functions that OpenTofu has and Terraform does not, or that accept more in OpenTofu.

use super::FunctionContext;
use super::arguments::text;
use super::call::{Function, Parameter, ParameterType};
use super::encoding::{YAMLDECODE, decode_base64, yaml};
use super::failure::Failure;
use super::limits::{MAX_STRING_BYTES, check_length};
use super::network::{CIDRSUBNETS, cidrcontains, cidrsubnets};
use crate::Dialect;
use flate2::read::MultiGzDecoder;
use percent_encoding::percent_decode_str;
use std::io::Read as _;
use values::quote::has_valid_escapes;
use values::{Type, Value};

const STR: Parameter = Parameter::string("str");

pub(super) static FUNCTIONS: &[Function] = &[
    Function::new(
        "base64gunzip",
        "Decodes Base64 and decompresses the result with gzip.",
        &[STR],
        ParameterType::String,
        base64gunzip,
    ),
    Function::new(
        "cidrcontains",
        "Whether an address or an address range lies within another range.",
        &[Parameter::string("containing_prefix"), Parameter::string("contained_ip_or_prefix")],
        ParameterType::Bool,
        cidrcontains,
    ),
    CIDRSUBNETS.implemented_by(|_, a, _| cidrsubnets(a, Dialect::OpenTofu)),
    Function::new(
        "urldecode",
        "Removes the escaping from the query of a URL.",
        &[STR],
        ParameterType::String,
        urldecode,
    ),
    YAMLDECODE.implemented_by(|_, a, _| yaml::decode(text(a, 0), Dialect::OpenTofu)),
];

fn base64gunzip(_: &FunctionContext<'_>, a: &[Value], _: &Type) -> Result<Value, Failure> {
    let compressed = decode_base64(text(a, 0)).map_err(|offset| {
        Failure::other(format!("failed to decode base64 data at offset {offset}"))
    })?;
    let mut bytes = Vec::new();
    MultiGzDecoder::new(compressed.as_slice())
        .take(MAX_STRING_BYTES as u64 + 1)
        .read_to_end(&mut bytes)
        .map_err(|error| Failure::other(format!("failed to gunzip the data: {error}")))?;
    check_length(bytes.len())?;
    string(bytes)
}

fn urldecode(_: &FunctionContext<'_>, a: &[Value], _: &Type) -> Result<Value, Failure> {
    let encoded = text(a, 0).replace('+', " ");
    if !has_valid_escapes(&encoded) {
        return Err(Failure::other("a percent sign must be followed by two hexadecimal digits"));
    }
    string(percent_decode_str(&encoded).collect())
}

fn string(bytes: Vec<u8>) -> Result<Value, Failure> {
    let text = String::from_utf8(bytes);
    // OpenTofu returns the invalid bytes as a string.
    text.map(Value::string).map_err(|_| Failure::limit("the result is not valid UTF-8"))
}
