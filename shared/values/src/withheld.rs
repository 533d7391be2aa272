//! Placeholders for the sensitive outputs that a protected estate withholds from its readers.
//!
//! If such an output were left out, `try`, `lookup` and `defaults` would silently replace it. A
//! placeholder is a plain string, so that plans and records can hold it. Expressions see a dummy
//! value of the output's type, with [`Marks::WITHHELD`]: they can pass on a collection that
//! contains it, and fail if they use it.
//!
//! The attribute names of an object may be secret, so objects and tuples get an *opaque* type,
//! which has no common type with any other. If it causes a mismatch, that counts as a use.

use crate::convert::convert;
use crate::json::{type_from_json, type_to_json};
use crate::stack::with_stack;
use crate::{Marks, PathStep, Type, Value};

const PREFIX: &str = "Plumbline withholds ";
/// Precedes the type in a placeholder, unless the output is a string.
const BEFORE_TYPE: &str = "; type: ";
/// Only an opaque object type has this attribute.
const OPAQUE: &str = "(withheld)";
/// The attributes that hold the outputs in `terraform_remote_state` and in `tfe_outputs`.
const OUTPUTS: [&str; 2] = ["outputs", "values"];
/// The cause and the remedy, for an error about the use of a placeholder.
pub const ADVICE: &str = "An estate that is not protected gets no sensitive outputs of a protected \
    one. Refer only to the other outputs, by name. If this estate needs the value, protect it too, \
    or pass the value through a secret that its role may read";

pub fn placeholder(estate: &str, output: &str, ty: &Type) -> Value {
    let text = format!("{PREFIX}the output {output} of the estate {estate}");
    if *ty == Type::String {
        return Value::string(text);
    }
    Value::string(format!("{text}{BEFORE_TYPE}{}", type_to_json(&public_type(ty, &text))))
}

/// `name` distinguishes the opaque types of different outputs.
fn public_type(ty: &Type, name: &str) -> Type {
    // The members have different types, so it converts to no map or list.
    let object = || Type::object([(name, Type::String), (OPAQUE, Type::empty_tuple())]);
    with_stack(|| match ty {
        Type::Bool | Type::Number | Type::String => ty.clone(),
        Type::List(element) => Type::list(public_type(element, name)),
        Type::Set(element) => Type::set(public_type(element, name)),
        Type::Map(element) => Type::map(public_type(element, name)),
        Type::Object(_) | Type::Dynamic => object(),
        Type::Tuple(_) => Type::tuple([Type::String, object()]),
    })
}

/// Names the output that a placeholder stands for. `None` for any other value.
pub fn subject(value: &Value) -> Option<&str> {
    value.as_str()?.strip_prefix(PREFIX)?.split(BEFORE_TYPE).next()
}

/// Names the output that a dummy stands for. `None` if its type has no string.
pub fn subject_of_dummy(value: &Value) -> Option<&str> {
    subject(value).or_else(|| with_stack(|| children(value).find_map(subject_of_dummy)))
}

fn children(value: &Value) -> impl Iterator<Item = &Value> {
    let attributes = value.as_map().into_iter().flat_map(|members| members.values());
    value.as_slice().unwrap_or_default().iter().chain(attributes)
}

/// Replaces the placeholders in the result of a data source that reads another estate.
pub fn mark(result: Value) -> Value {
    let has_placeholder = |name: &str| {
        let outputs = result.as_map().and_then(|members| members.get(name));
        outputs.is_some_and(|outputs| children(outputs).any(|output| subject(output).is_some()))
    };
    if !OUTPUTS.into_iter().any(has_placeholder) {
        return result;
    }
    result.map_children(&mut |step, value| match &step {
        PathStep::Attribute(name) if OUTPUTS.contains(&&**name) => {
            value.map_children(&mut mark_output)
        }
        _ => value.clone(),
    })
}

fn mark_output(step: PathStep, output: &Value) -> Value {
    let Some(text) = subject(output).and(output.as_str()) else { return output.clone() };
    // An element of a collection cannot change its type.
    let typed = match step {
        PathStep::Attribute(_) => text.split_once(BEFORE_TYPE),
        _ => None,
    };
    let ty = typed.and_then(|(_, json)| type_from_json(json.as_bytes()).ok());
    retyped(output, &ty.unwrap_or(Type::String))
}

/// A dummy of this type for the same output as `value`.
fn retyped(value: &Value, ty: &Type) -> Value {
    let text = subject_of_dummy(value).map(|subject| format!("{PREFIX}{subject}"));
    dummy(ty, &Value::string(text.unwrap_or_default())).with_marks(value.marks() | Marks::WITHHELD)
}

/// The result is not null, because a default would replace that.
fn dummy(ty: &Type, text: &Value) -> Value {
    let collection = |element: &Type, of: fn(Type, Value) -> Value| {
        let item = dummy(element, text);
        of(item.ty(), item)
    };
    with_stack(|| match ty {
        Type::String | Type::Dynamic => text.clone(),
        Type::Bool => Value::bool(false),
        Type::Number => Value::number(0_usize),
        Type::List(element) => collection(element, |ty, item| Value::list(ty, vec![item])),
        Type::Set(element) => collection(element, |ty, item| Value::set(ty, vec![item])),
        Type::Map(element) => collection(element, |ty, item| Value::map(ty, [("", item)])),
        Type::Tuple(types) => {
            Value::tuple(types.iter().map(|ty| dummy(ty, text)).collect::<Vec<_>>())
        }
        Type::Object(object) => Value::object(
            object.attributes.iter().map(|(name, ty)| (name.clone(), dummy(ty, text))),
        ),
    })
}

/// Names an output whose opaque type is a part of `ty`. A value can have such a type without the
/// mark, as the null of `false ? outputs : null` does.
pub fn opaque_subject(ty: &Type) -> Option<&str> {
    with_stack(|| match ty {
        Type::Object(object) if object.attributes.contains_key(OPAQUE) => {
            object.attributes.keys().find_map(|name| name.strip_prefix(PREFIX))
        }
        Type::Object(object) => object.attributes.values().find_map(opaque_subject),
        Type::Tuple(types) => types.iter().find_map(opaque_subject),
        _ => ty.element().and_then(opaque_subject),
    })
}

/// Gives each withheld structure or collection the type that `assumed_type` has in its place,
/// unless it converts to that. Use it only if a mismatch would stop the plan: the real output may
/// not fit.
pub fn assume_type(value: &Value, assumed_type: &Type) -> Value {
    let ty = value.ty();
    let is_opaque = opaque_subject(&ty).is_some();
    let is_affected = is_opaque || value.deep_marks().contains(Marks::WITHHELD);
    if !is_affected || *assumed_type == Type::Dynamic || ty.is_primitive() {
        return value.clone();
    }
    if value.marks().contains(Marks::WITHHELD) {
        // A map converts to an object only if it has the right keys, which a dummy lacks.
        let fits = !is_opaque && convert(value, assumed_type).is_ok();
        return if fits { value.clone() } else { retyped(value, assumed_type) };
    }
    if value.is_null() {
        return Value::null(assumed_type.without_optional()).with_marks(value.marks());
    }
    if !value.is_known() {
        return Value::unknown(assumed_type.without_optional()).with_marks(value.marks());
    }
    let assumed = with_stack(|| {
        value.map_children(&mut |step, child| {
            let ty = match (&step, assumed_type) {
                (PathStep::Attribute(name) | PathStep::Key(name), Type::Object(object)) => {
                    object.attributes.get(name)
                }
                (PathStep::Index(index), Type::Tuple(types)) => types.get(*index),
                _ => assumed_type.element(),
            };
            assume_type(child, ty.unwrap_or(&Type::Dynamic))
        })
    });
    // The elements of a list or map may no longer have one type.
    let structure = match assumed.as_map() {
        Some(attributes) => Value::object(attributes.clone()),
        None => Value::tuple(assumed.as_slice().unwrap_or_default()),
    };
    structure.with_marks(value.marks())
}
