//! Values, which may be unknown or carry marks.

mod extent;
mod path;
pub(crate) mod set_order;
mod structure;

pub use extent::Extent;
pub use path::{Path, PathStep};

use crate::stack::with_stack;
use crate::{Marks, Number, Type};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::{Arc, OnceLock};

/// A value of the Terraform language.
///
/// Equality, order and hash are structural: type, content, refinements and marks. The language's
/// own `==`, which may be unknown, is [`Value::equals`].
#[derive(Clone)]
pub struct Value {
    kind: Kind,
    marks: Marks,
}

/// The content of a value, without its top-level marks.
#[derive(Clone)]
pub enum Kind {
    /// A typed null.
    Null(Type),
    /// A value that is not known yet, with its type and any refinements.
    Unknown(Type, Option<Arc<Refinement>>),
    Bool(bool),
    Number(Number),
    /// A string, in Unicode normal form C.
    String(Arc<str>),
    /// A list and the type of its elements.
    List(Type, Arc<Elements<Vec<Value>>>),
    /// A set and the type of its elements, which are distinct and in Terraform's order. The
    /// elements carry no marks: those move to the set.
    Set(Type, Arc<Elements<Vec<Value>>>),
    /// A map and the type of its elements.
    Map(Type, Arc<Elements<BTreeMap<Arc<str>, Value>>>),
    Tuple(Arc<Elements<Vec<Value>>>),
    Object(Arc<Elements<BTreeMap<Arc<str>, Value>>>),
}

/// The elements of a collection, with their marks, type, size and known status cached.
pub struct Elements<C: Default> {
    items: C,
    wholly_known: bool,
    marks: Marks,
    ty: OnceLock<Type>,
    extent: OnceLock<Extent>,
}

/// Grows the stack as needed, so that dropping a deeply nested value cannot overflow it.
impl<C: Default> Drop for Elements<C> {
    fn drop(&mut self) {
        // Drop the cached type first. The elements still share its inner types, so this frees only
        // one level.
        self.ty.take();
        with_stack(|| drop(std::mem::take(&mut self.items)));
    }
}

impl<C: Default> Deref for Elements<C> {
    type Target = C;
    fn deref(&self) -> &C {
        &self.items
    }
}

impl<C: Default> Elements<C> {
    fn summarised(items: C, wholly_known: bool, marks: Marks) -> Arc<Self> {
        let ty = OnceLock::new();
        let extent = OnceLock::new();
        Arc::new(Elements { items, wholly_known, marks, ty, extent })
    }
}

impl Elements<Vec<Value>> {
    fn new(items: Vec<Value>) -> Arc<Self> {
        let wholly_known = items.iter().all(Value::is_wholly_known);
        let marks = items.iter().fold(Marks::NONE, |marks, item| marks | item.deep_marks());
        Elements::summarised(items, wholly_known, marks)
    }
}

impl Elements<BTreeMap<Arc<str>, Value>> {
    fn new(items: BTreeMap<Arc<str>, Value>) -> Arc<Self> {
        let wholly_known = items.values().all(Value::is_wholly_known);
        let marks = items.values().fold(Marks::NONE, |marks, item| marks | item.deep_marks());
        Elements::summarised(items, wholly_known, marks)
    }
}

/// Facts that are already known about an unknown value.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Debug, Default)]
pub struct Refinement {
    /// The value is not null.
    pub not_null: bool,
    pub string_prefix: Option<Arc<str>>,
    /// The lower bound of a number.
    pub number_min: Option<Bound>,
    /// The upper bound of a number.
    pub number_max: Option<Bound>,
    /// The minimum length of a collection.
    pub length_min: Option<u64>,
    /// The maximum length of a collection.
    pub length_max: Option<u64>,
}

/// One end of the range of an unknown number.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Debug)]
pub struct Bound {
    /// The limit.
    pub value: Number,
    /// Whether the limit itself is in the range.
    pub inclusive: bool,
}

impl Refinement {
    /// A refinement that says only that the value is not null.
    pub fn not_null() -> Refinement {
        Refinement { not_null: true, ..Refinement::default() }
    }
    /// Whether nothing is known.
    pub fn is_empty(&self) -> bool {
        *self == Refinement::default()
    }
}

impl Value {
    const fn from_kind(kind: Kind) -> Value {
        Value { kind, marks: Marks::NONE }
    }
    /// A null of type `ty`. The type is stored as given, so it should have no optional attributes.
    pub fn null(ty: Type) -> Value {
        Value::from_kind(Kind::Null(ty))
    }
    /// An unknown value of type `ty`.
    pub fn unknown(ty: Type) -> Value {
        Value::from_kind(Kind::Unknown(ty, None))
    }
    /// An unknown value whose type is also unknown.
    pub const fn dynamic() -> Value {
        Value::from_kind(Kind::Unknown(Type::Dynamic, None))
    }
    /// A null whose type is unknown.
    pub const fn dynamic_null() -> Value {
        Value::from_kind(Kind::Null(Type::Dynamic))
    }
    /// An unknown value with a refinement. The refinement is dropped for [`Type::Dynamic`].
    pub fn unknown_refined(ty: Type, refinement: Refinement) -> Value {
        let refinement = match ty {
            Type::Dynamic => None,
            _ if refinement.is_empty() => None,
            _ => Some(Arc::new(refinement)),
        };
        Value::from_kind(Kind::Unknown(ty, refinement))
    }
    /// Unknown but not null.
    pub fn unknown_not_null(ty: Type) -> Value {
        Value::unknown_refined(ty, Refinement::not_null())
    }
    /// A boolean.
    pub const fn bool(b: bool) -> Value {
        Value::from_kind(Kind::Bool(b))
    }
    /// A number.
    pub fn number(n: impl Into<Number>) -> Value {
        Value::from_kind(Kind::Number(n.into()))
    }
    /// A string, normalized to Unicode NFC.
    pub fn string(s: impl AsRef<str>) -> Value {
        let s = s.as_ref();
        if s.is_ascii() || unicode_normalization::is_nfc(s) {
            return Value::from_kind(Kind::String(Arc::from(s)));
        }
        use unicode_normalization::UnicodeNormalization;
        Value::from_kind(Kind::String(Arc::from(s.nfc().collect::<String>())))
    }
    /// A string that shares `s` instead of copying it. `s` must already be in Unicode NFC.
    pub fn shared_string(s: Arc<str>) -> Value {
        Value::from_kind(Kind::String(s))
    }
    /// A list. Every element must have the element type, unless that is dynamic.
    pub fn list(element: Type, items: Vec<Value>) -> Value {
        Value::from_kind(Kind::List(element, Elements::<Vec<Value>>::new(items)))
    }
    /// A set. The elements are sorted and deduplicated, and their marks move to the set itself.
    pub fn set(element: Type, items: Vec<Value>) -> Value {
        let marks = items.iter().fold(Marks::NONE, |marks, item| marks | item.deep_marks());
        let items =
            if marks.is_empty() { items } else { items.iter().map(Value::unmark_deep).collect() };
        let items = set_order::sort_and_dedup(items);
        Value { kind: Kind::Set(element, Elements::<Vec<Value>>::new(items)), marks }
    }
    /// A map. Every element must be of the element type.
    pub fn map<K: Into<Arc<str>>>(
        element: Type,
        items: impl IntoIterator<Item = (K, Value)>,
    ) -> Value {
        let items: BTreeMap<Arc<str>, Value> =
            items.into_iter().map(|(key, item)| (key.into(), item)).collect();
        Value::from_kind(Kind::Map(element, Elements::<BTreeMap<Arc<str>, Value>>::new(items)))
    }
    /// A tuple.
    pub fn tuple(items: impl Into<Vec<Value>>) -> Value {
        Value::from_kind(Kind::Tuple(Elements::<Vec<Value>>::new(items.into())))
    }
    /// An object.
    pub fn object<K: Into<Arc<str>>>(items: impl IntoIterator<Item = (K, Value)>) -> Value {
        let items: BTreeMap<Arc<str>, Value> =
            items.into_iter().map(|(key, item)| (key.into(), item)).collect();
        Value::from_kind(Kind::Object(Elements::<BTreeMap<Arc<str>, Value>>::new(items)))
    }
    /// The object with no attributes.
    pub fn empty_object() -> Value {
        Value::object(std::iter::empty::<(Arc<str>, Value)>())
    }

    /// The value's content, without its top-level marks. Elements keep theirs.
    pub fn kind(&self) -> &Kind {
        &self.kind
    }
    /// The value's top-level marks, excluding those of nested values.
    pub fn marks(&self) -> Marks {
        self.marks
    }
    /// The marks of the value and of everything nested in it.
    pub fn deep_marks(&self) -> Marks {
        self.marks
            | match &self.kind {
                Kind::List(_, e) | Kind::Set(_, e) | Kind::Tuple(e) => e.marks,
                Kind::Map(_, e) | Kind::Object(e) => e.marks,
                _ => Marks::NONE,
            }
    }
    /// Adds `marks` to the value.
    #[must_use]
    pub fn with_marks(mut self, marks: Marks) -> Value {
        self.marks = self.marks | marks;
        self
    }
    /// Marks the value as sensitive.
    #[must_use]
    pub fn sensitive(self) -> Value {
        self.with_marks(Marks::SENSITIVE)
    }
    /// Returns the value without its top-level marks.
    #[must_use]
    pub fn unmark(&self) -> Value {
        Value { kind: self.kind.clone(), marks: Marks::NONE }
    }
    /// Returns the value with all marks removed, at any depth.
    #[must_use]
    pub fn unmark_deep(&self) -> Value {
        if self.deep_marks().is_empty() {
            return self.clone();
        }
        with_stack(|| self.map_children(&mut |_, v| v.unmark_deep()).unmark())
    }
    /// Lists the path and marks of every marked value, including this one.
    pub fn marked_paths(&self) -> Vec<(Path, Marks)> {
        fn walk(v: &Value, path: &Path, out: &mut Vec<(Path, Marks)>) {
            if v.deep_marks().is_empty() {
                return;
            }
            if !v.marks.is_empty() {
                out.push((path.clone(), v.marks));
            }
            with_stack(|| v.for_each_child(|step, c| walk(c, &path.child(step), out)));
        }
        let mut out = Vec::new();
        walk(self, &Path::root(), &mut out);
        out
    }
    /// Adds marks at the given paths. A path is ignored if it does not exist or leads into an
    /// unknown or null value. Marks for a path inside a set are put on the set.
    #[must_use]
    pub fn mark_paths<'a>(&self, paths: impl IntoIterator<Item = (&'a Path, Marks)>) -> Value {
        self.mark_all(paths.into_iter().map(|(path, marks)| (path.0.as_slice(), marks)).collect())
    }
    fn mark_all(&self, paths: Vec<(&[PathStep], Marks)>) -> Value {
        let mut own_marks = Marks::NONE;
        let mut below: BTreeMap<&PathStep, Vec<(&[PathStep], Marks)>> = BTreeMap::new();
        for (path, marks) in paths {
            match (path.split_first(), &self.kind) {
                (None, _) | (_, Kind::Set(..)) => {
                    own_marks = own_marks | marks;
                }
                (Some((first, rest)), _) => below.entry(first).or_default().push((rest, marks)),
            }
        }
        if below.is_empty() {
            return self.clone().with_marks(own_marks);
        }
        with_stack(|| {
            self.map_children(&mut |step, v| match below.remove::<PathStep>(&step) {
                Some(paths) => v.mark_all(paths),
                None => v.clone(),
            })
        })
        .with_marks(own_marks)
    }

    /// The value's type. Takes constant time, except for the first call on an object or tuple.
    pub fn ty(&self) -> Type {
        match &self.kind {
            Kind::Null(t) | Kind::Unknown(t, _) => t.clone(),
            Kind::Bool(_) => Type::Bool,
            Kind::Number(_) => Type::Number,
            Kind::String(_) => Type::String,
            Kind::List(t, e) => e.ty.get_or_init(|| Type::list(t.clone())).clone(),
            Kind::Set(t, e) => e.ty.get_or_init(|| Type::set(t.clone())).clone(),
            Kind::Map(t, e) => e.ty.get_or_init(|| Type::map(t.clone())).clone(),
            Kind::Tuple(e) => {
                e.ty.get_or_init(|| {
                    with_stack(|| Type::tuple(e.iter().map(Value::ty).collect::<Vec<_>>()))
                })
                .clone()
            }
            Kind::Object(e) => {
                e.ty.get_or_init(|| {
                    with_stack(|| {
                        Type::object(e.iter().map(|(key, item)| (key.clone(), item.ty())))
                    })
                })
                .clone()
            }
        }
    }
    /// Whether it is null.
    pub fn is_null(&self) -> bool {
        matches!(self.kind, Kind::Null(_))
    }
    /// Whether the value itself is known. Nested values may still be unknown.
    pub fn is_known(&self) -> bool {
        !matches!(self.kind, Kind::Unknown(..))
    }
    /// Whether the value and everything nested in it are known.
    pub fn is_wholly_known(&self) -> bool {
        match &self.kind {
            Kind::Unknown(..) => false,
            Kind::List(_, e) | Kind::Set(_, e) | Kind::Tuple(e) => e.wholly_known,
            Kind::Map(_, e) | Kind::Object(e) => e.wholly_known,
            _ => true,
        }
    }
    /// The refinement of an unknown value, if it has one.
    pub fn refinement(&self) -> Option<&Refinement> {
        match &self.kind {
            Kind::Unknown(_, r) => r.as_deref(),
            _ => None,
        }
    }
    /// Whether the value is known and not null, or unknown and refined as not null.
    pub fn is_definitely_not_null(&self) -> bool {
        match &self.kind {
            Kind::Null(_) => false,
            Kind::Unknown(_, r) => r.as_ref().is_some_and(|refinement| refinement.not_null),
            _ => true,
        }
    }
    /// The boolean, if it is a known one.
    pub fn as_bool(&self) -> Option<bool> {
        match &self.kind {
            Kind::Bool(b) => Some(*b),
            _ => None,
        }
    }
    /// The number, if it is a known one.
    pub fn as_number(&self) -> Option<&Number> {
        match &self.kind {
            Kind::Number(n) => Some(n),
            _ => None,
        }
    }
    /// The string, if it is a known one.
    pub fn as_str(&self) -> Option<&str> {
        match &self.kind {
            Kind::String(s) => Some(s),
            _ => None,
        }
    }
    /// The elements of a known list, set or tuple.
    pub fn as_slice(&self) -> Option<&[Value]> {
        match &self.kind {
            Kind::List(_, e) | Kind::Set(_, e) | Kind::Tuple(e) => Some(e),
            _ => None,
        }
    }
    /// The elements of a known map or object.
    pub fn as_map(&self) -> Option<&BTreeMap<Arc<str>, Value>> {
        match &self.kind {
            Kind::Map(_, e) | Kind::Object(e) => Some(e),
            _ => None,
        }
    }
    /// Returns an object's attribute or a known map's element, which inherits this value's marks.
    /// The attribute of a null or unknown object is a null or unknown of the attribute's type.
    pub fn attribute(&self, name: &str) -> Option<Value> {
        let attribute = match &self.kind {
            Kind::Map(_, e) | Kind::Object(e) => e.get(name)?.clone(),
            Kind::Unknown(t, _) => Value::unknown(t.attributes()?.get(name)?.clone()),
            Kind::Null(t) => Value::null(t.attributes()?.get(name)?.clone()),
            _ => return None,
        };
        Some(attribute.with_marks(self.marks))
    }
    /// Whether the value contains an infinite number, which JSON cannot represent.
    pub fn holds_infinity(&self) -> bool {
        let mut pending = vec![self];
        while let Some(value) = pending.pop() {
            match value.kind() {
                Kind::Number(number) if number.is_infinite() => return true,
                Kind::List(_, e) | Kind::Set(_, e) | Kind::Tuple(e) => pending.extend(e.iter()),
                Kind::Map(_, e) | Kind::Object(e) => pending.extend(e.values()),
                _ => {}
            }
        }
        false
    }
    /// All non-empty strings in this value, at any depth.
    pub fn strings(&self) -> BTreeSet<String> {
        let mut strings = BTreeSet::new();
        let mut open = vec![self.clone()];
        while let Some(value) = open.pop() {
            strings.extend(value.as_str().filter(|text| !text.is_empty()).map(str::to_owned));
            value.for_each_child(|_, child| open.push(child.clone()));
        }
        strings
    }
    /// Calls `f` for each direct child in order, with the path step that leads to it.
    pub fn for_each_child(&self, mut f: impl FnMut(PathStep, &Value)) {
        match &self.kind {
            Kind::List(_, elements) | Kind::Tuple(elements) => {
                for (i, element) in elements.iter().enumerate() {
                    f(PathStep::Index(i), element);
                }
            }
            Kind::Set(_, elements) => {
                for element in elements.iter() {
                    f(PathStep::Element(element.clone()), element);
                }
            }
            Kind::Map(_, entries) => {
                for (key, value) in entries.iter() {
                    f(PathStep::Key(key.clone()), value);
                }
            }
            Kind::Object(attributes) => {
                for (name, value) in attributes.iter() {
                    f(PathStep::Attribute(name.clone()), value);
                }
            }
            _ => {}
        }
    }
    /// Returns the value with each direct child mapped through `f`. Marks and the element type are
    /// kept, so `f` must preserve each child's type unless the element type is dynamic.
    #[must_use]
    pub fn map_children(&self, f: &mut dyn FnMut(PathStep, &Value) -> Value) -> Value {
        let new = match &self.kind {
            Kind::List(t, e) => Value::list(
                t.clone(),
                e.iter().enumerate().map(|(i, item)| f(PathStep::Index(i), item)).collect(),
            ),
            Kind::Tuple(e) => Value::tuple(
                e.iter()
                    .enumerate()
                    .map(|(i, item)| f(PathStep::Index(i), item))
                    .collect::<Vec<_>>(),
            ),
            Kind::Set(t, e) => Value::set(
                t.clone(),
                e.iter().map(|item| f(PathStep::Element(item.clone()), item)).collect(),
            ),
            Kind::Map(t, e) => Value::map(
                t.clone(),
                e.iter().map(|(key, item)| (key.clone(), f(PathStep::Key(key.clone()), item))),
            ),
            Kind::Object(e) => Value::object(
                e.iter()
                    .map(|(key, item)| (key.clone(), f(PathStep::Attribute(key.clone()), item))),
            ),
            _ => return self.clone(),
        };
        new.with_marks(self.marks)
    }
}

impl From<bool> for Value {
    fn from(b: bool) -> Value {
        Value::bool(b)
    }
}
impl From<&str> for Value {
    fn from(s: &str) -> Value {
        Value::string(s)
    }
}
impl From<String> for Value {
    fn from(s: String) -> Value {
        Value::string(s)
    }
}
impl From<i64> for Value {
    fn from(n: i64) -> Value {
        Value::number(n)
    }
}
