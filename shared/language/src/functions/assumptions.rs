//! OpenTofu's `assume…` functions. Each refines an unknown value, and checks a known one.

use super::FunctionContext;
use super::arguments::{integer, text};
use super::call::{Function, Parameter, ParameterType};
use super::failure::Failure;
use crate::reference::{Visit, visit_traversals};
use crate::syntax::ast::Expression;
use values::convert::convert;
use values::{Type, Value};

const MIN: Parameter = Parameter::number("min_length");
const MAX: Parameter = Parameter::number("max_length");

/// The parameter for the value that an assumption is about.
const fn subject(ty: ParameterType) -> Parameter {
    Parameter::new("value", ty).null().unknown().dynamic()
}

const ANY: Parameter = subject(ParameterType::Any);
const STRING: Parameter = subject(ParameterType::String);
const LIST: Parameter = subject(ParameterType::List);
const MAP: Parameter = subject(ParameterType::Map);
const SET: Parameter = subject(ParameterType::Set);
const ACTUAL: Parameter = Parameter::any("actual_value").null().unknown().dynamic().marked();
const EXPECTED: Parameter = Parameter::any("expected_value").null().unknown().dynamic().marked();

pub(super) static FUNCTIONS: &[Function] = &[
    Function::new(
        "assumeequal",
        "The second value, which the first is assumed to equal.",
        &[ACTUAL, EXPECTED],
        ParameterType::Any,
        assume_equal,
    )
    .maybe_null(),
    Function::new(
        "assumenotnull",
        "A value that is assumed not to be null.",
        &[ANY],
        ParameterType::Any,
        assume_not_null,
    ),
    Function::new(
        "assumestringprefix",
        "A string that is assumed to start with a prefix.",
        &[STRING, Parameter::string("prefix")],
        ParameterType::String,
        assume_prefix,
    )
    .maybe_null(),
    between("assumelistlength", &[LIST, MIN, MAX], ParameterType::List),
    at_least("assumelistlengthmin", &[LIST, MIN], ParameterType::List),
    at_most("assumelistlengthmax", &[LIST, MAX], ParameterType::List),
    between("assumemaplength", &[MAP, MIN, MAX], ParameterType::Map),
    at_least("assumemaplengthmin", &[MAP, MIN], ParameterType::Map),
    at_most("assumemaplengthmax", &[MAP, MAX], ParameterType::Map),
    between("assumesetlength", &[SET, MIN, MAX], ParameterType::Set),
    at_least("assumesetlengthmin", &[SET, MIN], ParameterType::Set),
    at_most("assumesetlengthmax", &[SET, MAX], ParameterType::Set),
];

const fn between(
    name: &'static str,
    parameters: &'static [Parameter],
    returns: ParameterType,
) -> Function {
    let description = "A collection whose length is assumed to be within bounds.";
    Function::new(name, description, parameters, returns, |_, a, _| {
        assume_length(a, bound(a, 1)?, bound(a, 2)?)
    })
    .maybe_null()
}

const fn at_least(
    name: &'static str,
    parameters: &'static [Parameter],
    returns: ParameterType,
) -> Function {
    let description = "A collection that is assumed to have a minimum length.";
    Function::new(name, description, parameters, returns, |_, a, _| {
        assume_length(a, bound(a, 1)?, i64::MAX)
    })
    .maybe_null()
}

const fn at_most(
    name: &'static str,
    parameters: &'static [Parameter],
    returns: ParameterType,
) -> Function {
    let description = "A collection that is assumed to have a maximum length.";
    Function::new(name, description, parameters, returns, |_, a, _| {
        assume_length(a, 0, bound(a, 1)?)
    })
    .maybe_null()
}

/// Whether an expression calls one of these functions. It must then be evaluated during the apply,
/// even if the plan knew its value.
pub fn has_assumption(expression: &Expression) -> bool {
    let mut found = false;
    visit_traversals(expression, None, &mut |visit| {
        if let Visit::Call(call) = visit {
            let name = call.name.strip_prefix("core::").unwrap_or(&call.name);
            found |= FUNCTIONS.iter().any(|function| function.name == name);
        }
    });
    found
}

fn not_upheld() -> Failure {
    Failure::argument(0, "assumption was not upheld")
}

fn subject_of(a: &[Value]) -> Result<&Value, Failure> {
    a.first().ok_or_else(|| Failure::other("wrong number of arguments"))
}

/// The result has only the marks of the expected value, since it reveals nothing else.
fn assume_equal(_: &FunctionContext<'_>, a: &[Value], _: &Type) -> Result<Value, Failure> {
    let [actual, expected] = a else { return Err(Failure::other("wrong number of arguments")) };
    let converted = convert(actual, &expected.ty()).map_err(|error| {
        let message = format!(
            "actual value type {} does not match assumed value type {}",
            actual.ty().friendly_name(),
            expected.ty().friendly_name()
        );
        Failure { message, ..Failure::from(error).at(0) }
    })?;
    if converted.equals(expected).as_bool() == Some(false) {
        return Err(Failure::argument(0, "the actual value does not match the assumed value"));
    }
    Ok(expected.clone())
}

/// A value of unknown type cannot be refined, and is returned as it is.
fn assume_not_null(_: &FunctionContext<'_>, a: &[Value], _: &Type) -> Result<Value, Failure> {
    subject_of(a)?.refine().not_null().try_finish().map_err(|_| not_upheld())
}

fn assume_prefix(_: &FunctionContext<'_>, a: &[Value], _: &Type) -> Result<Value, Failure> {
    let value = subject_of(a)?;
    let prefix = text(a, 1);
    let Some(known) = value.as_str() else {
        return value.refine().string_prefix(prefix).try_finish().map_err(|_| not_upheld());
    };
    // As in OpenTofu, the string need only not contradict the prefix, so it may be shorter.
    let assumed = Value::unknown(Type::String).refine().string_prefix(prefix);
    assumed.string_prefix_full(known).try_finish().map_err(|_| not_upheld())?;
    Ok(value.clone())
}

fn bound(a: &[Value], index: usize) -> Result<i64, Failure> {
    integer(a, index).ok().filter(|bound| *bound < i64::MAX).ok_or_else(|| {
        Failure::argument(index, format!("must be a whole number between 0 and {}", i64::MAX))
    })
}

fn assume_length(a: &[Value], min: i64, max: i64) -> Result<Value, Failure> {
    let value = subject_of(a)?;
    let min = u64::try_from(min).unwrap_or(0);
    let max = u64::try_from(max).map_err(|_| not_upheld())?;
    // Null has no length. That of a set with unknown elements is unknown, but has bounds.
    let length = value.length().ok_or_else(not_upheld)?;
    let is_too_short =
        length.lt(&Value::number(min)).is_ok_and(|less| less.as_bool() == Some(true));
    let is_too_long = length.gt(&Value::number(max)).is_ok_and(|more| more.as_bool() == Some(true));
    if is_too_short || is_too_long {
        return Err(not_upheld());
    }
    value.refine().length_min(min).length_max(max).try_finish().map_err(|_| not_upheld())
}
