//! Functions that convert a value's type, or that deal with its sensitive and ephemeral marks.

use super::call::{Function, Parameter, ParameterType};
use super::failure::Failure;
use super::limits::conversion_failure;
use values::convert::{Safety, conversion_exists, convert};
use values::quote::quoted;
use values::{Kind, Marks, Type, Value};

const VALUE: Parameter = Parameter::any("value").null().unknown().dynamic().marked();
const V: &[Parameter] = &[Parameter::any("v").null().dynamic().marked_even_unknown()];

macro_rules! conversion {
    ($name:literal, $description:literal, $ty:expr) => {
        Function::new($name, $description, V, $ty, |_, a, ty| to(a, ty)).maybe_null().typed_by(
            |a| match a.first() {
                Some(value) => convertible(value, $ty.ty()),
                None => Ok($ty.ty()),
            },
        )
    };
}

pub(super) static FUNCTIONS: &[Function] = &[
    Function::new(
        "ephemeralasnull",
        "The given value with its ephemeral parts replaced by null.",
        &[VALUE],
        ParameterType::Any,
        |_, a, ty| Ok(a.first().map_or_else(|| Value::null(ty.clone()), without_ephemeral)),
    )
    .maybe_null()
    .typed_by(same_type),
    Function::new(
        "issensitive",
        "Whether a value is sensitive.",
        &[VALUE],
        ParameterType::Bool,
        |_, a, ty| {
            Ok(match a.first() {
                Some(v) if v.marks().is_sensitive() => Value::bool(true),
                Some(v) if !v.is_known() => Value::unknown(ty.clone()),
                _ => Value::bool(false),
            })
        },
    ),
    Function::new(
        "nonsensitive",
        "The same value, no longer sensitive.",
        &[VALUE],
        ParameterType::Any,
        |_, a, ty| {
            let value = a.first().cloned().unwrap_or_else(|| Value::null(ty.clone()));
            Ok(value.unmark().with_marks(value.marks().intersection(Marks::EPHEMERAL)))
        },
    )
    .maybe_null()
    .typed_by(same_type),
    Function::new(
        "sensitive",
        "The given value, marked as sensitive.",
        &[VALUE],
        ParameterType::Any,
        |_, a, ty| Ok(a.first().cloned().unwrap_or_else(|| Value::null(ty.clone())).sensitive()),
    )
    .maybe_null()
    .typed_by(same_type),
    conversion!("tobool", "Converts a value to a bool.", ParameterType::Bool),
    conversion!("tolist", "Converts a value to a list.", ParameterType::List),
    conversion!("tomap", "Converts a value to a map.", ParameterType::Map),
    conversion!("tonumber", "Converts a value to a number.", ParameterType::Number),
    conversion!("toset", "Converts a value to a set.", ParameterType::Set),
    conversion!("tostring", "Converts a value to a string.", ParameterType::String),
];

fn same_type(a: &[Value]) -> Result<Type, Failure> {
    Ok(a.first().map_or(Type::Dynamic, Value::ty))
}

fn refusal(got: &Type, want: &Type) -> Failure {
    let got = got.friendly_name();
    let want = want.friendly_constraint_name();
    Failure::argument(0, format!("cannot convert {got} to {want}"))
}

/// Returns `want` if the value's type has a conversion to it.
fn convertible(value: &Value, want: Type) -> Result<Type, Failure> {
    let got = value.ty();
    if conversion_exists(&got, &want, Safety::Unsafe) {
        Ok(want)
    } else {
        Err(refusal(&got, &want))
    }
}

fn to(a: &[Value], want: &Type) -> Result<Value, Failure> {
    let Some(value) = a.first() else { return Ok(Value::null(want.clone())) };
    convert(value, want)
        .map_err(|_| conversion_failure(value, want, invalid_conversion(value, want)))
}

fn invalid_conversion(value: &Value, want: &Type) -> Failure {
    let marks = value.deep_marks();
    let got = value.ty();
    if marks.is_ephemeral() || marks.is_secret() {
        let hidden = if marks.is_ephemeral() { "ephemeral" } else { "sensitive" };
        let got = got.friendly_name();
        let want = want.friendly_constraint_name();
        let message = format!("cannot convert this {hidden} {got} to {want}");
        return Failure::argument(0, message);
    }
    let expected = match want {
        Type::Bool => "bool; only the strings \"true\" or \"false\" are allowed",
        Type::Number => "number; given string must be a decimal representation of a number",
        _ => return refusal(&got, want),
    };
    match value.as_str() {
        Some(s) => Failure::argument(0, format!("cannot convert {} to {expected}", quoted(s))),
        None => refusal(&got, want),
    }
}

fn without_ephemeral(value: &Value) -> Value {
    if !value.deep_marks().is_ephemeral() {
        return value.clone();
    }
    let marks = value.marks().without(Marks::EPHEMERAL);
    if !value.marks().is_ephemeral() {
        return value.map_children(&mut |_, v| without_ephemeral(v));
    }
    match value.kind() {
        // An unknown value stays unknown instead of becoming null, because its final type may be
        // more precise than this one.
        Kind::Unknown(ty, _) => Value::unknown(ty.clone()).with_marks(marks),
        _ => Value::null(value.ty()).with_marks(marks),
    }
}
