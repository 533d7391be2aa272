//! Functions that build lists and tuples.

use super::FunctionContext;
use super::arguments::{elements, equal, integer, number};
use super::call::{Function, Parameter, ParameterType};
use super::failure::Failure;
use super::limits::{MAX_ELEMENTS, check_count};
use crate::syntax::ast::with_stack;
use std::collections::BTreeSet;
use values::convert::{convert, settle_elements, unify};
use values::{Marks, Number, Refinement, Type, Value};

const LIST: Parameter = Parameter::new("list", ParameterType::List);

pub(super) static FUNCTIONS: &[Function] = &[
    Function::new(
        "chunklist",
        "Splits a list into chunks of a given size.",
        &[
            LIST.marked(),
            Parameter::number("size")
                .marked()
                .described("The maximum length of each chunk; only the last one may be shorter."),
        ],
        ParameterType::ListOfList,
        chunklist,
    )
    .typed_by(|a| Ok(Type::list(type_of(a, 0)))),
    Function::new(
        "compact",
        "A list of strings without those that are empty or null.",
        &[Parameter::new("list", ParameterType::ListOfString)],
        ParameterType::ListOfString,
        compact,
    ),
    Function::new("concat", "Concatenates lists or tuples.", &[], ParameterType::Any, concat)
        .variadic(&Parameter::any("seqs").marked())
        .typed_by(concat_type),
    Function::new(
        "distinct",
        "Removes duplicate elements from a list.",
        &[LIST],
        ParameterType::List,
        distinct,
    )
    .typed_by(|a| Ok(type_of(a, 0))),
    Function::new(
        "flatten",
        "Replaces the sequences in a sequence by their elements, at any depth.",
        &[Parameter::any("list").marked()],
        ParameterType::Any,
        flatten,
    )
    .typed_by(flatten_type),
    Function::new(
        "matchkeys",
        "The elements of a list whose corresponding keys are in a search set.",
        &[
            Parameter::new("values", ParameterType::List),
            Parameter::new("keys", ParameterType::List),
            Parameter::new("searchset", ParameterType::List),
        ],
        ParameterType::List,
        matchkeys,
    )
    .typed_by(|a| match unify(&[type_of(a, 1), type_of(a, 2)]) {
        Some(_) => Ok(type_of(a, 0)),
        None => Err(Failure::other("keys and searchset must be of the same type")),
    }),
    Function::new(
        "range",
        "Generates numbers from a start up to, but not including, a limit, in steps.",
        &[],
        ParameterType::ListOfNumber,
        range,
    )
    .variadic(&Parameter::number("params")),
    Function::new(
        "reverse",
        "A sequence in reverse order.",
        &[Parameter::any("list").marked()],
        ParameterType::Any,
        reverse,
    )
    .typed_by(reverse_type),
    Function::new(
        "slice",
        "The elements of a list from a start index up to, but not including, an end index.",
        &[
            Parameter::any("list").marked(),
            Parameter::number("start_index"),
            Parameter::number("end_index"),
        ],
        ParameterType::Any,
        slice,
    )
    .typed_by(slice_type),
    Function::new(
        "sort",
        "Sorts a list of strings by Unicode code point.",
        &[Parameter::new("list", ParameterType::ListOfString).unknown()],
        ParameterType::ListOfString,
        sort,
    ),
];

fn type_of(a: &[Value], index: usize) -> Type {
    a.get(index).map_or(Type::Dynamic, Value::ty)
}
fn marks_of(a: &[Value], index: usize) -> Marks {
    a.get(index).map(Value::marks).unwrap_or_default()
}
fn element_type(ty: &Type) -> Type {
    ty.element().cloned().unwrap_or(Type::Dynamic)
}
/// Builds a list if `ty` is a list type, and otherwise a tuple.
fn sequence(ty: &Type, items: Vec<Value>) -> Value {
    match ty {
        Type::List(element) => Value::list((**element).clone(), items),
        _ => Value::tuple(items),
    }
}

fn chunklist(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    let size =
        integer(a, 1).map_err(|failure| failure.reworded(|e| format!("invalid size: {e}")))?;
    let size =
        usize::try_from(size).map_err(|_| Failure::other("the size argument must be positive"))?;
    let list_type = element_type(ty);
    let items = elements(a, 0);
    let size = if size == 0 { items.len().max(1) } else { size };
    let chunks = items.chunks(size).map(|c| sequence(&list_type, c.to_vec())).collect();
    Ok(Value::list(list_type, chunks).with_marks(marks_of(a, 0) | marks_of(a, 1)))
}

fn compact(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    let items = elements(a, 0);
    if !items.iter().all(Value::is_known) {
        return Ok(Value::unknown(ty.clone()));
    }
    let kept = items.iter().filter(|value| value.as_str().is_some_and(|s| !s.is_empty()));
    Ok(Value::list(Type::String, kept.cloned().collect()))
}

fn concat_type(a: &[Value]) -> Result<Type, Failure> {
    let types: Vec<Type> = a.iter().map(Value::ty).collect();
    if types.is_empty() {
        return Err(Failure::other("at least one argument is required"));
    }
    // A tuple's type has an entry for each element, even if the tuple is unknown, so check the
    // limit here already.
    let lengths = a.iter().zip(&types).map(|(value, ty)| match ty {
        Type::Tuple(members) => members.len(),
        _ => value.as_slice().map_or(0, <[Value]>::len),
    });
    check_count(lengths.sum())?;
    if types.iter().all(|ty| matches!(ty, Type::List(_)))
        && let Some(common) = unify(&types)
    {
        return Ok(common);
    }
    let mut members = Vec::new();
    for (i, (value, ty)) in a.iter().zip(&types).enumerate() {
        match (ty, value.as_slice()) {
            (Type::Tuple(types), _) => members.extend(types.iter().cloned()),
            (Type::List(_), None) => return Ok(Type::Dynamic),
            (Type::List(element), Some(items)) => {
                members.extend(std::iter::repeat_n((**element).clone(), items.len()));
            }
            _ => {
                let type_name = ty.friendly_name();
                let message = format!("all arguments must be lists or tuples; got {type_name}");
                return Err(Failure::argument(i, message));
            }
        }
    }
    Ok(Type::tuple(members))
}

fn concat(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    let marks = a.iter().fold(Marks::NONE, |marks, value| marks | value.marks());
    let mut items = Vec::new();
    for (i, value) in a.iter().enumerate() {
        let converted = match ty {
            Type::List(_) if value.ty() != *ty => {
                &convert(value, ty).map_err(|e| Failure::from(e).at(i))?
            }
            _ => value,
        };
        items.extend_from_slice(converted.as_slice().unwrap_or_default());
    }
    let Type::List(element) = ty else { return Ok(Value::tuple(items).with_marks(marks)) };
    // An empty list of unknown element type leaves the unified type open, so take it from the
    // elements.
    let element = settle_elements(element, items.iter_mut())
        .ok_or_else(|| Failure::other("all elements must have the same type"))?;
    Ok(Value::list(element, items).with_marks(marks))
}

fn distinct(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    let items = elements(a, 0);
    if !items.iter().all(Value::is_wholly_known) {
        return Ok(Value::unknown(ty.clone()));
    }
    let mut seen = BTreeSet::new();
    let kept = items.iter().filter(|value| seen.insert(*value)).cloned().collect();
    Ok(sequence(ty, kept))
}

/// The intermediate result of `flatten`.
struct Flattened {
    items: Vec<Value>,
    /// The number of items, including those beyond the limit, which are not stored.
    count: usize,
    marks: Marks,
    known: bool,
}

impl Flattened {
    fn from_value(value: &Value) -> Result<Flattened, Failure> {
        let mut flattened =
            Flattened { items: Vec::new(), count: 0, marks: Marks::NONE, known: true };
        flattened.add(value);
        check_count(flattened.count).map(|()| flattened)
    }
    fn add(&mut self, sequence: &Value) {
        self.marks = self.marks | sequence.marks();
        // An unknown set element may turn out to equal another.
        let Some(items) = sequence.as_slice().filter(|items| {
            items.len() < 2 || sequence.is_wholly_known() || !matches!(sequence.ty(), Type::Set(_))
        }) else {
            self.known = false;
            return;
        };
        for item in items {
            match item.ty() {
                Type::Dynamic if !item.is_known() => self.known = false,
                Type::List(_) | Type::Set(_) | Type::Tuple(_) if !item.is_null() => {
                    with_stack(|| self.add(item))
                }
                _ => {
                    self.count += 1;
                    if self.count <= MAX_ELEMENTS {
                        self.items.push(item.clone());
                    }
                }
            }
        }
    }
}

fn flatten_type(a: &[Value]) -> Result<Type, Failure> {
    let Some(value) = a.first() else { return Ok(Type::Dynamic) };
    if !value.is_wholly_known() {
        return Ok(Type::Dynamic);
    }
    match value.ty() {
        Type::List(_) | Type::Set(_) | Type::Tuple(_) => {}
        _ => return Err(Failure::other("can only flatten lists, sets and tuples")),
    }
    let flattened = Flattened::from_value(value)?;
    Ok(Type::tuple(flattened.items.iter().map(Value::ty).collect::<Vec<_>>()))
}

fn flatten(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    let Some(value) = a.first() else { return Ok(Value::unknown(ty.clone())) };
    if !matches!(value.ty(), Type::List(_) | Type::Set(_) | Type::Tuple(_)) {
        return Err(Failure::other("can only flatten lists, sets and tuples"));
    }
    let Flattened { items, marks, known, .. } = Flattened::from_value(value)?;
    if known {
        Ok(Value::tuple(items).with_marks(marks))
    } else {
        Ok(Value::unknown(ty.clone()).with_marks(marks))
    }
}

fn matchkeys(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    let [values, keys, search_set] = a else {
        return Err(Failure::other("wrong number of arguments"));
    };
    let items = elements(a, 0);
    if items.len() != elements(a, 1).len() {
        return Err(Failure::other("length of keys and values should be equal"));
    }
    let common = unify(&[keys.ty(), search_set.ty()]).unwrap_or(Type::Dynamic);
    let to_common = |value: &Value| convert(value, &common).map_err(Failure::from);
    let keys = to_common(keys)?;
    let search_set = to_common(search_set)?;
    let keys = keys.as_slice().unwrap_or_default();
    let search_set = search_set.as_slice().unwrap_or_default();
    if search_set.is_empty() {
        return Ok(sequence(ty, Vec::new()));
    }
    if !values.is_wholly_known() || !keys.iter().all(Value::is_wholly_known) {
        return Ok(Value::unknown(ty.clone()));
    }
    let mut matches = Vec::new();
    for (item, key) in items.iter().zip(keys) {
        for search_key in search_set {
            match equal(key, search_key) {
                Some(true) => {
                    matches.push(item.clone());
                    break;
                }
                Some(false) => {}
                // Terraform returns an empty list if a comparison is unknown.
                None => return Ok(sequence(ty, Vec::new())),
            }
        }
    }
    Ok(sequence(ty, matches))
}

fn range(_: &FunctionContext<'_>, a: &[Value], _: &Type) -> Result<Value, Failure> {
    const MAX_RANGE_LENGTH: usize = 1024;
    let unit_step = |down: bool| Number::from(if down { -1i64 } else { 1 });
    let zero = Number::from(0i64);
    let (start, end, step) = match a.len() {
        1 => (zero.clone(), number(a, 0)?.clone(), unit_step(*number(a, 0)? < zero)),
        2 => {
            let start = number(a, 0)?;
            let end = number(a, 1)?;
            (start.clone(), end.clone(), unit_step(end < start))
        }
        3 => (number(a, 0)?.clone(), number(a, 1)?.clone(), number(a, 2)?.clone()),
        _ => return Err(Failure::other("must have one, two, or three arguments")),
    };
    let down = step < zero;
    if down && end > start {
        let message = "end must be less than start when step is negative";
        return Err(Failure::argument(1, message));
    }
    if !down && end < start {
        let message = "end must be greater than start when step is positive";
        return Err(Failure::argument(1, message));
    }
    let mut numbers = Vec::new();
    let mut next = start;
    while if down { next > end } else { next < end } {
        if numbers.len() >= MAX_RANGE_LENGTH {
            return Err(Failure::other(format!(
                "more than {MAX_RANGE_LENGTH} values were generated; either decrease the difference between start and end or use a smaller step"
            )));
        }
        let after = next.add(&step);
        numbers.push(Value::number(next));
        next = after.ok_or_else(|| Failure::other("the step never reaches the end value"))?;
    }
    Ok(Value::list(Type::Number, numbers))
}

fn reverse_type(a: &[Value]) -> Result<Type, Failure> {
    match &type_of(a, 0) {
        Type::Tuple(types) => Ok(Type::tuple(types.iter().rev().cloned().collect::<Vec<_>>())),
        Type::List(element) | Type::Set(element) => Ok(Type::List(element.clone())),
        ty => {
            let type_name = ty.friendly_name();
            let message = format!("can only reverse list or tuple values, not {type_name}");
            Err(Failure::argument(0, message))
        }
    }
}

fn reverse(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    let reversed = elements(a, 0).iter().rev().cloned().collect();
    Ok(sequence(ty, reversed).with_marks(marks_of(a, 0)))
}

/// The start and end index of `slice`, checked against each other and the length. An unknown one is
/// `None`.
fn bounds(a: &[Value]) -> Result<(Option<usize>, Option<usize>), Failure> {
    let length = match &(type_of(a, 0), a.first().and_then(Value::as_slice)) {
        (Type::Tuple(types), _) => Some(types.len()),
        (_, items) => items.map(<[Value]>::len),
    };
    let start = bound(a, 1, "start index", length)?;
    let end = bound(a, 2, "end index", length)?;
    match (start, end) {
        (Some(start), Some(end)) if start > end => {
            Err(Failure::argument(1, "start index must not be greater than end index"))
        }
        bounds => Ok(bounds),
    }
}

/// The argument at `index` as a position in a list of this length, or `None` if it is unknown.
fn bound(
    a: &[Value],
    index: usize,
    name: &str,
    length: Option<usize>,
) -> Result<Option<usize>, Failure> {
    if !a.get(index).is_some_and(Value::is_known) {
        return Ok(None);
    }
    let refuse = |message: String| Failure::argument(index, message);
    let i = integer(a, index).map_err(|e| refuse(format!("invalid {name}: {}", e.message)))?;
    let i = usize::try_from(i).map_err(|_| refuse(format!("{name} must not be less than zero")))?;
    if length.is_some_and(|length| i > length) {
        return Err(refuse(format!("{name} must not be greater than the length of the list")));
    }
    Ok(Some(i))
}

fn slice_type(a: &[Value]) -> Result<Type, Failure> {
    let ty = type_of(a, 0);
    match &ty {
        Type::Set(_) => {
            return Err(Failure::argument(
                0,
                "cannot slice a set, because its elements do not have indices; explicitly convert to a list if the ordering of the result is not important",
            ));
        }
        Type::List(_) | Type::Tuple(_) => {}
        _ => return Err(Failure::argument(0, "must be a list or tuple value")),
    }
    let bounds = bounds(a)?;
    match (&ty, bounds) {
        (Type::Tuple(types), (Some(start), Some(end))) => {
            Ok(Type::tuple(types.get(start..end).unwrap_or_default().to_vec()))
        }
        (Type::Tuple(_), _) => Ok(Type::Dynamic),
        _ => Ok(ty),
    }
}

fn slice(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    let (Some(start), Some(end)) = bounds(a)? else {
        return Ok(Value::unknown(ty.clone()).with_marks(marks_of(a, 0)));
    };
    let items = elements(a, 0).get(start..end).unwrap_or_default().to_vec();
    Ok(sequence(ty, items).with_marks(marks_of(a, 0)))
}

fn sort(_: &FunctionContext<'_>, a: &[Value], ty: &Type) -> Result<Value, Failure> {
    let Some(list) = a.first() else { return Ok(Value::unknown(ty.clone())) };
    if !list.is_wholly_known() {
        // The length does not change by sorting.
        let refinement = list.refinement();
        let known_length = list.as_slice().map(|items| items.len() as u64);
        let least = known_length.or(refinement.and_then(|refinement| refinement.length_min));
        let most = known_length.or(refinement.and_then(|refinement| refinement.length_max));
        return Ok(match least.zip(most) {
            Some((least, most)) if least == most && least <= MAX_ELEMENTS as u64 => {
                Value::list(Type::String, vec![Value::unknown(Type::String); least as usize])
            }
            _ => Value::unknown_refined(
                ty.clone(),
                Refinement {
                    not_null: true,
                    length_min: least,
                    length_max: most,
                    ..Refinement::default()
                },
            ),
        });
    }
    let mut items = elements(a, 0).to_vec();
    if let Some(i) = items.iter().position(Value::is_null) {
        return Err(Failure::other(format!(
            "given list element {i} is null; a null string cannot be sorted"
        )));
    }
    items.sort_by(|a, b| a.as_str().cmp(&b.as_str()));
    Ok(Value::list(Type::String, items))
}
