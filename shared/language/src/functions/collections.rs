//! Functions that count, search or select in collections.

use super::FunctionContext;
use super::arguments::{elements, equal, integer, number, quoted_unless_marked, text};
use super::call::{Function, Parameter, ParameterType};
use super::failure::Failure;
use super::limits::{check_digits, check_range, conversion_failure, too_many_digits};
use unicode_segmentation::UnicodeSegmentation;
use values::convert::{convert, unify};
use values::{Kind, Number, Type, Value};

pub(super) static FUNCTIONS: &[Function] = &[
    Function::new(
        "alltrue",
        "Whether all elements are true; true for an empty collection.",
        &[Parameter::new("list", ParameterType::ListOfBool)],
        ParameterType::Bool,
        alltrue,
    ),
    Function::new(
        "anytrue",
        "Whether any element is true; false for an empty collection.",
        &[Parameter::new("list", ParameterType::ListOfBool)],
        ParameterType::Bool,
        anytrue,
    ),
    Function::new(
        "coalesce",
        "The first argument that is neither null nor an empty string.",
        &[],
        ParameterType::Any,
        coalesce,
    )
    .variadic(&Parameter::any("vals").null().unknown().dynamic())
    .typed_by(|a| {
        let types: Vec<Type> = a.iter().map(Value::ty).collect();
        let unified = if types.is_empty() { None } else { unify(&types) };
        unified.ok_or_else(|| Failure::other("all arguments must have the same type"))
    }),
    Function::new(
        "coalescelist",
        "The first list that is not empty.",
        &[],
        ParameterType::Any,
        coalescelist,
    )
    .variadic(
        &Parameter::any("vals").null().unknown().dynamic().described("Lists or tuples, in order."),
    )
    .typed_by(coalescelist_type),
    Function::new(
        "contains",
        "Whether a list, tuple or set contains a value.",
        &[Parameter::any("list"), Parameter::any("value").null().dynamic()],
        ParameterType::Any,
        contains,
    )
    .typed_by(|_| Ok(Type::Bool)),
    Function::new(
        "element",
        "The element of a list at a position, which wraps around at the end.",
        &[Parameter::any("list").marked(), Parameter::number("index")],
        ParameterType::Any,
        element,
    )
    .maybe_null()
    .typed_by(element_type),
    Function::new(
        "index",
        "The index of the first occurrence of a value in a list.",
        &[Parameter::any("list"), Parameter::any("value")],
        ParameterType::Any,
        index,
    )
    .typed_by(|_| Ok(Type::Number)),
    Function::new(
        "length",
        "The number of elements in a collection, or of characters in a string.",
        &[Parameter::any("value").unknown().dynamic().marked()],
        ParameterType::Number,
        length,
    )
    .typed_by(|a| match a.first().map(Value::ty) {
        Some(Type::Bool | Type::Number) => Err(Failure::other(
            "argument must be a string, a collection type, or a structural type",
        )),
        _ => Ok(Type::Number),
    }),
    Function::new(
        "lookup",
        "The element of a map at a key, or a default if the key is absent.",
        &[
            Parameter::any("inputMap").marked_even_unknown(),
            Parameter::string("key").marked_even_unknown(),
        ],
        ParameterType::Any,
        lookup,
    )
    .variadic(&Parameter::any("default").null().unknown().dynamic().marked())
    .maybe_null()
    .typed_by(lookup_type),
    Function::new(
        "one",
        "The only element of a list, set or tuple; null if it is empty.",
        &[Parameter::any("list")],
        ParameterType::Any,
        one,
    )
    .maybe_null()
    .typed_by(|a| match &a.first().map(Value::ty) {
        Some(Type::List(t) | Type::Set(t)) => Ok((**t).clone()),
        Some(Type::Tuple(types)) if types.len() < 2 => {
            Ok(types.first().cloned().unwrap_or(Type::Dynamic))
        }
        _ => Err(not_one()),
    }),
    Function::new("sum", "The sum of numbers.", &[Parameter::any("list")], ParameterType::Any, sum)
        .typed_by(|_| Ok(Type::Number)),
];

fn alltrue(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    for element in elements(a, 0) {
        if !element.is_known() {
            return Ok(Value::unknown(ty.clone()));
        }
        if element.as_bool() != Some(true) {
            return Ok(Value::bool(false));
        }
    }
    Ok(Value::bool(true))
}

fn anytrue(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    let elements = elements(a, 0);
    if elements.iter().any(|e| e.as_bool() == Some(true)) {
        return Ok(Value::bool(true));
    }
    if elements.iter().all(Value::is_known) {
        Ok(Value::bool(false))
    } else {
        Ok(Value::unknown(ty.clone()))
    }
}

fn coalesce(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    for (i, value) in a.iter().enumerate() {
        let value = convert(value, ty).map_err(|e| Failure::from(e).at(i))?;
        if !value.is_known() {
            return Ok(Value::unknown(ty.clone()));
        }
        if !value.is_null() && value.as_str() != Some("") {
            return Ok(value);
        }
    }
    Err(Failure::other("no non-null, non-empty-string arguments"))
}

fn coalescelist_type(a: &[Value]) -> Result<Type, Failure> {
    let Some(first) = a.first() else {
        return Err(Failure::other("at least one argument is required"));
    };
    for value in a {
        if !value.is_known() {
            return Ok(Type::Dynamic);
        }
        if !matches!(value.ty(), Type::List(_) | Type::Tuple(_)) {
            return Err(Failure::other("coalescelist arguments must be lists or tuples"));
        }
    }
    let first = first.ty();
    Ok(if a.iter().all(|value| value.ty() == first) { first } else { Type::Dynamic })
}

fn coalescelist(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    for value in a {
        if !value.is_known() {
            return Ok(Value::unknown(ty.clone()));
        }
        if value.as_slice().is_some_and(|elements| !elements.is_empty()) {
            return Ok(value.clone());
        }
    }
    Err(Failure::other("no non-null arguments"))
}

fn contains(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    let [list, needle] = a else { return Err(Failure::other("wrong number of arguments")) };
    let Some(elements) = list.as_slice() else {
        return Err(Failure::other("argument must be list, tuple, or set"));
    };
    let mut unknown = false;
    for element in elements {
        match equal(needle, element) {
            Some(true) => return Ok(Value::bool(true)),
            Some(false) => {}
            None => unknown = true,
        }
    }
    Ok(if unknown { Value::unknown(ty.clone()) } else { Value::bool(false) })
}

/// The position that `element` reads in a sequence of this length. A negative index counts from the
/// end.
fn wrapped(a: &[Value], length: usize) -> Result<usize, Failure> {
    let index =
        integer(a, 1).map_err(|failure| failure.reworded(|e| format!("invalid index: {e}")))?;
    if length == 0 {
        return Err(Failure::other("cannot use element function with an empty list"));
    }
    Ok(index.rem_euclid(length as i64) as usize)
}

fn element_type(a: &[Value]) -> Result<Type, Failure> {
    let [list, index] = a else { return Ok(Type::Dynamic) };
    match &list.ty() {
        Type::List(t) => Ok((**t).clone()),
        Type::Tuple(_) if !index.is_known() => Ok(Type::Dynamic),
        Type::Tuple(types) => {
            let index = wrapped(a, types.len())?;
            Ok(types.get(index).cloned().unwrap_or(Type::Dynamic))
        }
        ty => Err(Failure::other(format!("cannot read elements from {}", ty.friendly_name()))),
    }
}

fn element(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    let elements = elements(a, 0);
    let index = wrapped(a, elements.len())?;
    let element = elements.get(index).cloned().unwrap_or_else(|| Value::unknown(ty.clone()));
    Ok(element.with_marks(a.first().map(Value::marks).unwrap_or_default()))
}

fn index(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    let [list, needle] = a else { return Err(Failure::other("wrong number of arguments")) };
    if !matches!(list.ty(), Type::List(_) | Type::Tuple(_)) {
        return Err(Failure::other("argument must be a list or tuple"));
    }
    let elements = elements(a, 0);
    if elements.is_empty() {
        return Err(Failure::other("cannot search an empty list"));
    }
    for (i, element) in elements.iter().enumerate() {
        match equal(element, needle) {
            Some(true) => return Ok(Value::number(i)),
            Some(false) => {}
            None => return Ok(Value::unknown(ty.clone())),
        }
    }
    Err(Failure::other("item not found"))
}

fn length(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    let Some(value) = a.first() else { return Err(Failure::other("wrong number of arguments")) };
    let characters = |s: &str| s.graphemes(true).count();
    let result = match value.kind() {
        Kind::String(s) => Value::number(characters(s)),
        Kind::Unknown(Type::String, refinement) => {
            let prefix =
                refinement.as_ref().and_then(|refinement| refinement.string_prefix.as_deref());
            let least = Number::from(prefix.map_or(0, characters));
            Value::unknown(ty.clone()).refine().not_null().number_min(&least, true).finish()
        }
        _ => value.length().unwrap_or_else(|| Value::unknown(ty.clone())),
    };
    Ok(result.with_marks(value.marks()))
}

fn lookup_type(a: &[Value]) -> Result<Type, Failure> {
    let (Some(map), Some(key)) = (a.first(), a.get(1)) else { return Ok(Type::Dynamic) };
    if a.len() > 3 {
        let message = format!("lookup() takes two or three arguments, got {}", a.len());
        return Err(Failure::other(message));
    }
    let default = a.get(2);
    match &map.ty() {
        Type::Object(object) => {
            let Some(key_text) = key.as_str() else { return Ok(Type::Dynamic) };
            match (object.attributes.get(key_text), default) {
                (Some(ty), _) => Ok(ty.clone()),
                (None, Some(default)) => Ok(default.ty()),
                (None, None) => {
                    let key = quoted_unless_marked(key_text, key.marks());
                    let message = format!("the given object has no attribute {key}");
                    Err(Failure::argument(0, message))
                }
            }
        }
        Type::Map(element) => match default {
            Some(default) if convert(default, element).is_err() => {
                let message = "the default value must have the same type as the map elements";
                Err(conversion_failure(default, element, Failure::argument(2, message)))
            }
            _ => Ok((**element).clone()),
        },
        _ => Err(Failure::argument(0, "lookup() requires a map as the first argument")),
    }
}

fn lookup(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    let (Some(map), Some(key)) = (a.first(), a.get(1)) else {
        return Err(Failure::other("wrong number of arguments"));
    };
    let marks = map.marks() | key.marks();
    if let Some(element) = map.as_map().and_then(|entries| entries.get(text(a, 1))) {
        return Ok(element.clone().with_marks(marks));
    }
    match a.get(2) {
        Some(default) => {
            let default = convert(default, ty)?;
            Ok(default.with_marks(marks))
        }
        None => Err(Failure::other(format!(
            "lookup failed to find key {}",
            quoted_unless_marked(text(a, 1), key.marks())
        ))),
    }
}

fn not_one() -> Failure {
    let message = "must be a list, set, or tuple value with either zero or one elements";
    Failure::argument(0, message)
}

fn one(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    match elements(a, 0) {
        [] => Ok(Value::null(ty.clone())),
        [only] => Ok(only.clone()),
        // Unknown elements of a set may turn out to be the same.
        _ if a.first().is_some_and(|value| {
            !value.is_wholly_known() && matches!(value.ty(), Type::Set(_))
        }) =>
        {
            Ok(Value::unknown(ty.clone()))
        }
        _ => Err(not_one()),
    }
}

fn sum(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    let Some(collection) = a.first() else { return Err(Failure::other("nothing to sum")) };
    let refuse = |message: String| Failure::argument(0, message);
    let count = match collection.kind() {
        Kind::List(_, e) | Kind::Set(_, e) | Kind::Tuple(e) => e.len(),
        Kind::Map(_, e) | Kind::Object(e) => e.len(),
        _ => return Err(refuse("cannot sum noniterable".into())),
    };
    if count == 0 {
        return Err(refuse("cannot sum an empty list".into()));
    }
    let Some(elements) = collection.as_slice() else {
        let received = collection.ty().friendly_name();
        return Err(refuse(format!("argument must be list, set, or tuple. Received {received}")));
    };
    if !collection.is_wholly_known() {
        return Ok(Value::unknown(ty.clone()));
    }
    let mut total: Option<Number> = None;
    for element in elements {
        check_digits(element.as_str().unwrap_or_default())?;
        element.as_number().map_or(Ok(()), check_range)?;
        let converted = convert(element, &Type::Number).unwrap_or_else(|_| element.clone());
        let next = number(std::slice::from_ref(&converted), 0)
            .map_err(|_| refuse("argument must be list, set, or tuple of number values".into()))?;
        let sum = total.as_ref().map_or_else(|| Some(next.clone()), |total| total.add(next));
        let was_finite = !next.is_infinite() && !total.as_ref().is_some_and(Number::is_infinite);
        if was_finite && sum.as_ref().is_some_and(Number::is_infinite) {
            return Err(too_many_digits());
        }
        total =
            Some(sum.ok_or_else(|| Failure::other("can't compute sum of opposing infinities"))?);
    }
    Ok(total.map_or_else(|| Value::unknown(ty.clone()), Value::number))
}
