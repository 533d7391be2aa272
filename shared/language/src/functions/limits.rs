//! The size limits that functions share. Terraform has none of them.

use super::failure::Failure;
use values::convert::convert;
use values::{Number, Type, Value};

/// The longest string that a function may return, in bytes. A longer one is almost certainly a
/// mistake, such as a huge width, and could exhaust memory.
pub(super) const MAX_STRING_BYTES: usize = 64 << 20;
/// The most elements that a function may generate from smaller arguments.
pub(super) const MAX_ELEMENTS: usize = 1 << 20;

/// Fails if a string result of this length would exceed the limit.
pub(super) fn check_length(bytes: usize) -> Result<(), Failure> {
    if bytes > MAX_STRING_BYTES {
        return Err(Failure::limit(format!(
            "the result would be {bytes} bytes long, but the limit for strings is {MAX_STRING_BYTES} bytes"
        )));
    }
    Ok(())
}

/// Fails if a result with this many elements would exceed the limit.
pub(super) fn check_count(count: usize) -> Result<(), Failure> {
    if count > MAX_ELEMENTS {
        return Err(Failure::limit(format!(
            "the result would have {count} elements, but the limit is {MAX_ELEMENTS}"
        )));
    }
    Ok(())
}

pub(crate) fn too_many_digits() -> Failure {
    Failure::limit(format!("the number exceeds the limit of {} digits", Number::MOST_DIGITS))
}

/// Fails if a text is a valid number with too many digits.
pub(super) fn check_digits(text: &str) -> Result<(), Failure> {
    if Number::is_too_long(text) { Err(too_many_digits()) } else { Ok(()) }
}

/// Fails if a number has too many digits to compute with.
pub(super) fn check_range(number: &Number) -> Result<(), Failure> {
    if number.is_oversized() { Err(too_many_digits()) } else { Ok(()) }
}

/// The error of a failed conversion: `invalid`, unless it needed a number with too many digits.
pub(crate) fn conversion_failure(value: &Value, ty: &Type, invalid: Failure) -> Failure {
    if let Err(error) = convert(value, ty)
        && error.is_limit
    {
        return Failure { argument: invalid.argument, ..error.into() };
    }
    let mut open = vec![(value, ty)];
    while let Some((value, ty)) = open.pop() {
        let items = value.as_slice().unwrap_or_default();
        let members = value.as_map();
        let members = members.into_iter().flatten();
        match ty {
            Type::Number if value.as_str().is_some_and(Number::is_too_long) => {
                return Failure { argument: invalid.argument, ..too_many_digits() };
            }
            Type::List(ty) | Type::Set(ty) => {
                open.extend(items.iter().map(|element| (element, &**ty)))
            }
            Type::Tuple(types) => open.extend(items.iter().zip(types.iter())),
            Type::Map(ty) => open.extend(members.map(|(_, element)| (element, &**ty))),
            Type::Object(ty) => {
                open.extend(
                    members.filter_map(|(name, member)| Some((member, ty.attributes.get(name)?))),
                );
            }
            _ => {}
        }
    }
    invalid
}
