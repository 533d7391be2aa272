//! Functions on sets.

use super::FunctionContext;
use super::call::{Function, Parameter, ParameterType};
use super::failure::Failure;
use super::limits::check_count;
use std::collections::BTreeSet;
use values::convert::{convert, unify};
use values::{Marks, Refinement, Type, Value};

pub(super) static FUNCTIONS: &[Function] = &[
    Function::new(
        "setintersection",
        "The intersection of the given sets.",
        &[Parameter::new("first_set", ParameterType::Set).dynamic()],
        ParameterType::Set,
        |_, a, ty| {
            combine(a, ty, |elements, next| {
                elements.into_iter().filter(|value| next.contains(value)).collect()
            })
        },
    )
    .variadic(&Parameter::new("other_sets", ParameterType::Set).dynamic())
    .typed_by(common_type),
    Function::new(
        "setproduct",
        "All combinations of one element of each sequence.",
        &[],
        ParameterType::Any,
        setproduct,
    )
    .variadic(&Parameter::any("sets").unknown().marked().described(
        "Sets, lists or tuples; the order of the result follows the arguments if none is a set.",
    ))
    .typed_by(setproduct_type),
    Function::new(
        "setsubtract",
        "The elements of the first set that are not in the second.",
        &[
            Parameter::new("a", ParameterType::Set).dynamic(),
            Parameter::new("b", ParameterType::Set).dynamic(),
        ],
        ParameterType::Set,
        |_, a, ty| {
            combine(a, ty, |elements, next| {
                elements.into_iter().filter(|value| !next.contains(value)).collect()
            })
        },
    )
    .typed_by(common_type),
    Function::new(
        "setunion",
        "The union of the given sets.",
        &[Parameter::new("first_set", ParameterType::Set).dynamic()],
        ParameterType::Set,
        setunion,
    )
    .variadic(&Parameter::new("other_sets", ParameterType::Set).dynamic())
    .typed_by(common_type),
];

/// The set type that can hold the elements of all arguments.
fn common_type(a: &[Value]) -> Result<Type, Failure> {
    let mut types = Vec::new();
    for value in a {
        let element = value.ty().element().cloned().unwrap_or(Type::Dynamic);
        // An empty set without a type converts to any other.
        if element == Type::Dynamic && value.as_slice().is_some_and(<[Value]>::is_empty) {
            continue;
        }
        types.push(element);
    }
    if types.is_empty() {
        return Ok(Type::set(Type::Dynamic));
    }
    let common = unify(&types).map(Type::set);
    common.ok_or_else(|| Failure::other("given sets must all have compatible element types"))
}

fn converted(a: &[Value], ty: &Type) -> Result<Vec<Value>, Failure> {
    let convert_argument = |(i, value)| convert(value, ty).map_err(|e| Failure::from(e).at(i));
    a.iter().enumerate().map(convert_argument).collect()
}

/// Combines sets from left to right; unknown elements could be equal to any other, so they make the
/// result unknown.
fn combine(
    a: &[Value],
    ty: &Type,
    step: fn(Vec<Value>, &BTreeSet<&Value>) -> Vec<Value>,
) -> Result<Value, Failure> {
    let sets = converted(a, ty)?;
    if !sets.iter().all(Value::is_wholly_known) {
        return Ok(Value::unknown(ty.clone()));
    }
    let mut items = sets.iter().map(|set| set.as_slice().unwrap_or_default());
    let mut combined = items.next().unwrap_or_default().to_vec();
    for next in items {
        combined = step(combined, &next.iter().collect());
    }
    Ok(Value::set(ty.element().cloned().unwrap_or(Type::Dynamic), combined))
}

fn setunion(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    let sets = converted(a, ty)?;
    let elements =
        sets.iter().flat_map(|set| set.as_slice().unwrap_or_default()).cloned().collect();
    Ok(Value::set(ty.element().cloned().unwrap_or(Type::Dynamic), elements))
}

fn setproduct_type(a: &[Value]) -> Result<Type, Failure> {
    if a.len() < 2 {
        return Err(Failure::other("at least two arguments are required"));
    }
    let mut members = Vec::with_capacity(a.len());
    let mut any_set = false;
    for (i, value) in a.iter().enumerate() {
        members.push(match &value.ty() {
            Type::Set(element) => {
                any_set = true;
                (**element).clone()
            }
            Type::List(element) => (**element).clone(),
            Type::Tuple(types) if types.is_empty() => Type::Dynamic,
            Type::Tuple(types) => unify(types)
                .ok_or_else(|| Failure::argument(i, "all elements must be of the same type"))?,
            _ => return Err(Failure::argument(i, "a set or a list is required")),
        });
    }
    let combination = Type::tuple(members);
    Ok(if any_set { Type::set(combination) } else { Type::list(combination) })
}

fn setproduct(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    let marks = a.iter().fold(Marks::NONE, |marks, value| marks | value.marks());
    let combination = ty.element().cloned().unwrap_or(Type::Dynamic);
    let collection = |items| match ty {
        Type::Set(_) => Value::set(combination.clone(), items),
        _ => Value::list(combination.clone(), items),
    };
    if !a.iter().all(|value| certain_length(value).is_some()) {
        let product = unknown_product(a, ty).unwrap_or_else(|| collection(Vec::new()));
        return Ok(product.with_marks(marks));
    }
    let total = a.iter().filter_map(certain_length).fold(1usize, usize::saturating_mul);
    check_count(total.saturating_mul(a.len()))?;
    let Type::Tuple(types) = &combination else {
        return Ok(collection(Vec::new()).with_marks(marks));
    };
    let mut sources = Vec::with_capacity(a.len());
    for (i, (value, ty)) in a.iter().zip(types.iter()).enumerate() {
        let items = value.as_slice().unwrap_or_default();
        let converted: Result<Vec<Value>, _> =
            items.iter().map(|element| convert(element, ty)).collect();
        sources.push(converted.map_err(|error| Failure::from(error).at(i))?);
    }
    let mut products = Vec::with_capacity(total);
    for n in 0..total {
        let mut rest = n;
        let mut members: Vec<Value> = Vec::with_capacity(sources.len());
        for source in sources.iter().rev() {
            members.extend(source.get(rest % source.len()).cloned());
            rest /= source.len();
        }
        members.reverse();
        products.push(Value::tuple(members));
    }
    Ok(collection(products).with_marks(marks))
}

/// The length of a sequence, unless it is unknown or a set whose unknown elements may be equal.
fn certain_length(sequence: &Value) -> Option<usize> {
    let length = sequence.as_slice()?.len();
    let is_set = matches!(sequence.ty(), Type::Set(_));
    (!is_set || length < 2 || sequence.is_wholly_known()).then_some(length)
}

/// The unknown result of `setproduct` if an argument's length is unknown, with bounds on its length
/// if possible. Returns `None` if the product is certainly empty.
fn unknown_product(a: &[Value], ty: &Type) -> Option<Value> {
    const MAX_LENGTH_BOUND: u64 = 2048;
    let longest = |v: &Value| match &(v.ty(), v.as_slice()) {
        (Type::Tuple(types), _) => Some(types.len() as u64),
        (_, Some(items)) => Some(items.len() as u64),
        (_, None) => v.refinement().and_then(|refinement| refinement.length_max),
    };
    let mut most = Some(1u64);
    for value in a {
        let length = longest(value).filter(|length| *length <= 1024);
        most = most
            .zip(length)
            .map(|(product, length)| product * length)
            .filter(|product| *product <= MAX_LENGTH_BOUND);
    }
    match most {
        Some(0) => None,
        Some(most) => Some(Value::unknown_refined(
            ty.clone(),
            Refinement {
                not_null: true,
                length_min: Some(1),
                length_max: Some(most),
                ..Refinement::default()
            },
        )),
        None => Some(Value::unknown(ty.clone())),
    }
}
