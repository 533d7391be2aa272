//! Gives a scalar its value, from its tag or else from its text, with YAML 1.1's booleans.

use super::scalars::{Scalar, Style};
use super::tags::STANDARD;
use crate::functions::dates;
use crate::functions::encoding::base64;
use crate::functions::failure::Failure;
use crate::functions::limits::check_digits;
use values::convert::convert;
use values::quote::quoted;
use values::{Number, Type, Value};

#[derive(Clone, Copy, PartialEq)]
enum Tag {
    None,
    String,
    Binary,
    Bool,
    Number,
    Null,
    Timestamp,
}

/// Resolves a scalar. `name` is the full name of its tag.
pub(super) fn resolve(scalar: &Scalar, name: Option<&str>) -> Result<Value, Failure> {
    let text = scalar.text.as_str();
    let shown = name.unwrap_or("a number");
    let tag = match name.map(|name| name.strip_prefix(STANDARD).unwrap_or_default()) {
        None => Tag::None,
        Some("str") => Tag::String,
        Some("binary") => Tag::Binary,
        Some("bool") => Tag::Bool,
        Some("int" | "float") => Tag::Number,
        Some("null") => Tag::Null,
        Some("timestamp") => Tag::Timestamp,
        Some(_) => return Err(Failure::other(format!("unsupported tag {}", quoted(shown)))),
    };
    let value = tagged(scalar, tag)?
        .ok_or_else(|| Failure::other(format!("cannot parse {} as {shown}", quoted(text))))?;
    // Terraform resolves a block scalar like a plain one, and converts the result back to a string.
    if tag == Tag::None && scalar.style == Style::Block { to_string(&value) } else { Ok(value) }
}

pub(super) fn to_string(scalar: &Value) -> Result<Value, Failure> {
    convert(scalar, &Type::String).map_err(Failure::from)
}

/// Returns `None` if the text is not valid for the tag.
fn tagged(Scalar { text, style }: &Scalar, tag: Tag) -> Result<Option<Value>, Failure> {
    let as_text = || Some(Value::string(text));
    Ok(match (tag, Appearance::classify(text, *style)) {
        (Tag::Binary, _) => base64::decode(text).is_ok().then(|| Value::string(text)),
        (Tag::String, _) | (_, Appearance::QuotedValue) => as_text(),
        (_, Appearance::Keyword(value)) => Some(value),
        (_, Appearance::Number) | (Tag::Number, _) => {
            number(&text.replace('_', ""))?.map(Value::number)
        }
        (Tag::None, Appearance::NotANumber) => {
            return Err(Failure::other("floating point NaN is not supported"));
        }
        (Tag::None, _) => timestamp(text).map(Value::string).or_else(as_text),
        (Tag::Timestamp, _) => timestamp(text).map(Value::string),
        (Tag::Null, _) => Some(Value::dynamic_null()),
        (Tag::Bool, _) => None,
    })
}

/// The kind of value that a scalar looks like. In Terraform, this overrides most tags.
enum Appearance {
    Keyword(Value),
    Number,
    NotANumber,
    /// Quoted text that begins as a number or a keyword can, such as `"1.10"` or `"north"`.
    QuotedValue,
    Other,
}

impl Appearance {
    fn classify(text: &str, style: Style) -> Appearance {
        let begins_value =
            |c: char| c.is_ascii_digit() || "+-.~fnoty".contains(c.to_ascii_lowercase());
        match style {
            Style::Quoted if text.chars().next().is_none_or(begins_value) => {
                Appearance::QuotedValue
            }
            Style::Quoted => Appearance::Other,
            _ if matches!(text, ".nan" | ".NaN" | ".NAN") => Appearance::NotANumber,
            _ => match keyword(text) {
                Some(value) => Appearance::Keyword(value),
                None if looks_like_number(text) => Appearance::Number,
                None => Appearance::Other,
            },
        }
    }
}

fn keyword(text: &str) -> Option<Value> {
    Some(match text {
        "" | "~" | "null" | "Null" | "NULL" => Value::dynamic_null(),
        "true" | "True" | "TRUE" | "y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" => {
            Value::bool(true)
        }
        "false" | "False" | "FALSE" | "n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF" => {
            Value::bool(false)
        }
        ".inf" | ".Inf" | ".INF" | "+.inf" | "+.Inf" | "+.INF" => {
            Value::number(Number::infinity(false))
        }
        "-.inf" | "-.Inf" | "-.INF" => Value::number(Number::infinity(true)),
        _ => return None,
    })
}

fn is_digits(text: &str, radix: u32) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_digit(radix))
}

fn unsigned(text: &str) -> &str {
    text.strip_prefix(['-', '+']).unwrap_or(text)
}

fn looks_like_number(text: &str) -> bool {
    match text.split_at_checked(2) {
        Some(("0x", digits)) => is_digits(digits, 16),
        Some(("0o", digits)) => is_digits(digits, 8),
        _ if text.starts_with('.') => Number::parse(text).is_some() || Number::is_too_long(text),
        _ => {
            let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
            is_digits(&unsigned(mantissa).replacen('.', "", 1), 10)
                && is_digits(unsigned(exponent), 10)
        }
    }
}

fn number(text: &str) -> Result<Option<Number>, Failure> {
    let number = Number::parse_wide(text).or_else(|| prefixed_integer(text));
    if number.is_none() {
        let advice = |problem| format!("{problem}; if it is meant as text, put it in quotes");
        check_digits(text).map_err(|failure| failure.reworded(advice))?;
    }
    Ok(number)
}

/// Parses a binary, octal or hexadecimal integer that fits in 64 bits.
fn prefixed_integer(text: &str) -> Option<Number> {
    let (radix, digits) = match unsigned(text).split_at_checked(2)? {
        ("0b" | "0B", digits) => (2, digits),
        ("0o" | "0O", digits) => (8, digits),
        ("0x" | "0X", digits) => (16, digits),
        _ => return None,
    };
    if !is_digits(digits, radix) {
        return None;
    }
    let size = u64::from_str_radix(digits, radix).ok()?;
    Some(Number::from_integer(match text.chars().next() {
        Some('-') => 0i64.checked_sub_unsigned(size)?.into(),
        Some('+') => i64::try_from(size).ok()?.into(),
        _ => size.into(),
    }))
}

/// Converts a YAML date or timestamp to RFC 3339, without fractions of a second.
fn timestamp(text: &str) -> Option<String> {
    let (date, time) = match text.find(['T', 't', ' ']) {
        Some(at) => (text.get(..at)?, Some(text.get(at..)?)),
        None => (text, None),
    };
    let [year, month, day] = numbers(date, '-')?;
    if year.len() != 4 {
        return None;
    }
    let (clock, zone) = match time {
        None => ("0:0:0", "Z"),
        Some(time) => match (time.strip_prefix(' '), time.get(1..)?) {
            (Some(clock), _) => (clock.trim_start_matches(' '), "Z"),
            (None, rest) => rest.split_at_checked(rest.find(['Z', '+', '-'])?)?,
        },
    };
    let (clock, fraction) = clock.split_once(['.', ',']).unwrap_or((clock, "0"));
    let [hour, minute, second] = numbers(clock, ':')?;
    if !is_digits(fraction, 10) {
        return None;
    }
    dates::normal(&format!(
        "{year}-{month:0>2}-{day:0>2}T{hour:0>2}:{minute:0>2}:{second:0>2}{zone}"
    ))
}

/// Splits a text into three numbers. The second and third may have at most two digits.
fn numbers(text: &str, separator: char) -> Option<[&str; 3]> {
    let mut parts = text.split(separator);
    let numbers = [parts.next()?, parts.next()?, parts.next()?];
    let [_, second, third] = numbers;
    let valid =
        numbers.iter().all(|part| is_digits(part, 10)) && second.len() <= 2 && third.len() <= 2;
    (valid && parts.next().is_none()).then_some(numbers)
}
