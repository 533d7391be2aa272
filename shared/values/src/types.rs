use crate::stack::with_stack;
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// A type of the Terraform language, or a type constraint (which may contain [`Type::Dynamic`] and
/// optional object attributes).
#[derive(Clone)]
pub enum Type {
    /// `any`: a type that is not known yet or, in a constraint, any type.
    Dynamic,
    /// `bool`
    Bool,
    /// `number`
    Number,
    /// `string`
    String,
    /// `list(T)`
    List(Arc<Type>),
    /// `set(T)`
    Set(Arc<Type>),
    /// `map(T)`
    Map(Arc<Type>),
    /// `tuple([...])`
    Tuple(Arc<[Type]>),
    /// `object({...})`
    Object(Arc<ObjectType>),
}

/// The attributes of an object type.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Default, Debug)]
pub struct ObjectType {
    /// Type of each attribute, by name.
    pub attributes: BTreeMap<Arc<str>, Type>,
    /// Attributes that may be absent: only in constraints, never in the type of a value.
    pub optional: BTreeSet<Arc<str>>,
}

/// Grows the stack as needed, so that dropping a deeply nested type cannot overflow it.
impl Drop for Type {
    fn drop(&mut self) {
        let release = |ty: &mut Type| {
            if ty.rank() >= FIRST_COMPOUND {
                with_stack(|| *ty = Type::Dynamic);
            }
        };
        match self {
            Type::Dynamic | Type::Bool | Type::Number | Type::String => {}
            Type::List(element) | Type::Set(element) | Type::Map(element) => {
                if let Some(element) = last(element) {
                    release(element);
                }
            }
            Type::Tuple(elements) => {
                for element in last(elements).into_iter().flatten() {
                    release(element);
                }
            }
            Type::Object(object) => {
                if let Some(object) = last(object) {
                    for attribute in object.attributes.values_mut() {
                        release(attribute);
                    }
                }
            }
        }
    }
}

/// Returns the contents if this is the last reference. Most types are shared, and reading the count
/// first is cheaper than `Arc::get_mut`.
fn last<T: ?Sized>(shared: &mut Arc<T>) -> Option<&mut T> {
    if Arc::strong_count(shared) == 1 { Arc::get_mut(shared) } else { None }
}

impl PartialEq for Type {
    fn eq(&self, other: &Type) -> bool {
        match (self, other) {
            (Type::List(a), Type::List(b))
            | (Type::Set(a), Type::Set(b))
            | (Type::Map(a), Type::Map(b)) => Arc::ptr_eq(a, b) || with_stack(|| **a == **b),
            (Type::Tuple(a), Type::Tuple(b)) => Arc::ptr_eq(a, b) || with_stack(|| **a == **b),
            (Type::Object(a), Type::Object(b)) => Arc::ptr_eq(a, b) || with_stack(|| **a == **b),
            _ => self.rank() == other.rank() && self.rank() < FIRST_COMPOUND,
        }
    }
}
impl Eq for Type {}
impl PartialOrd for Type {
    fn partial_cmp(&self, other: &Type) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl Ord for Type {
    fn cmp(&self, other: &Type) -> Ordering {
        match (self, other) {
            (Type::List(a), Type::List(b))
            | (Type::Set(a), Type::Set(b))
            | (Type::Map(a), Type::Map(b)) => with_stack(|| a.cmp(b)),
            (Type::Tuple(a), Type::Tuple(b)) => with_stack(|| a.cmp(b)),
            (Type::Object(a), Type::Object(b)) => with_stack(|| a.cmp(b)),
            _ => self.rank().cmp(&other.rank()),
        }
    }
}
impl Hash for Type {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.rank().hash(state);
        match self {
            Type::Dynamic | Type::Bool | Type::Number | Type::String => {}
            Type::List(t) | Type::Set(t) | Type::Map(t) => with_stack(|| t.hash(state)),
            Type::Tuple(ts) => with_stack(|| ts.hash(state)),
            Type::Object(o) => with_stack(|| o.hash(state)),
        }
    }
}

/// The lowest value of `Type::rank` among the types that contain other types.
const FIRST_COMPOUND: u8 = 4;

impl Type {
    fn rank(&self) -> u8 {
        match self {
            Type::Dynamic => 0,
            Type::Bool => 1,
            Type::Number => 2,
            Type::String => 3,
            Type::List(_) => FIRST_COMPOUND,
            Type::Set(_) => 5,
            Type::Map(_) => 6,
            Type::Tuple(_) => 7,
            Type::Object(_) => 8,
        }
    }
    /// `list(element)`
    pub fn list(element: Type) -> Type {
        Type::List(Arc::new(element))
    }
    /// `set(element)`
    pub fn set(element: Type) -> Type {
        Type::Set(Arc::new(element))
    }
    /// `map(element)`
    pub fn map(element: Type) -> Type {
        Type::Map(Arc::new(element))
    }
    /// `tuple(elements)`
    pub fn tuple(elements: impl Into<Arc<[Type]>>) -> Type {
        Type::Tuple(elements.into())
    }
    /// `object({...})` without optional attributes.
    pub fn object<K: Into<Arc<str>>>(attributes: impl IntoIterator<Item = (K, Type)>) -> Type {
        Type::Object(Arc::new(ObjectType {
            attributes: attributes.into_iter().map(|(name, ty)| (name.into(), ty)).collect(),
            optional: BTreeSet::new(),
        }))
    }
    /// The object type with no attributes.
    pub fn empty_object() -> Type {
        Type::Object(Arc::new(ObjectType::default()))
    }
    /// The tuple type with no elements.
    pub fn empty_tuple() -> Type {
        Type::Tuple(Arc::from([]))
    }

    /// Whether this is bool, number or string.
    pub fn is_primitive(&self) -> bool {
        matches!(self, Type::Bool | Type::Number | Type::String)
    }
    /// Whether this is a list, set or map.
    pub fn is_collection(&self) -> bool {
        matches!(self, Type::List(_) | Type::Set(_) | Type::Map(_))
    }
    /// The element type of a list, set or map.
    pub fn element(&self) -> Option<&Type> {
        match self {
            Type::List(t) | Type::Set(t) | Type::Map(t) => Some(t),
            _ => None,
        }
    }
    /// The attribute types of an object.
    pub fn attributes(&self) -> Option<&BTreeMap<Arc<str>, Type>> {
        match self {
            Type::Object(o) => Some(&o.attributes),
            _ => None,
        }
    }
    /// Whether this type is or contains [`Type::Dynamic`].
    pub fn has_dynamic(&self) -> bool {
        with_stack(|| match self {
            Type::Dynamic => true,
            Type::Bool | Type::Number | Type::String => false,
            Type::List(t) | Type::Set(t) | Type::Map(t) => t.has_dynamic(),
            Type::Tuple(ts) => ts.iter().any(Type::has_dynamic),
            Type::Object(o) => o.attributes.values().any(Type::has_dynamic),
        })
    }
    fn has_optional(&self) -> bool {
        with_stack(|| match self {
            Type::Dynamic | Type::Bool | Type::Number | Type::String => false,
            Type::List(t) | Type::Set(t) | Type::Map(t) => t.has_optional(),
            Type::Tuple(ts) => ts.iter().any(Type::has_optional),
            Type::Object(o) => {
                !o.optional.is_empty() || o.attributes.values().any(Type::has_optional)
            }
        })
    }
    /// The same type with every object attribute required: the type of values that were converted
    /// to this constraint.
    #[must_use]
    pub fn without_optional(&self) -> Type {
        // Most types have no optional attributes. Copying a deep type at each level would take
        // memory quadratic in its depth.
        if !self.has_optional() {
            return self.clone();
        }
        with_stack(|| match self {
            Type::Dynamic | Type::Bool | Type::Number | Type::String => self.clone(),
            Type::List(t) => Type::list(t.without_optional()),
            Type::Set(t) => Type::set(t.without_optional()),
            Type::Map(t) => Type::map(t.without_optional()),
            Type::Tuple(ts) => {
                Type::tuple(ts.iter().map(Type::without_optional).collect::<Vec<_>>())
            }
            Type::Object(o) => Type::object(
                o.attributes.iter().map(|(name, ty)| (name.clone(), ty.without_optional())),
            ),
        })
    }
    /// The name that Terraform's messages use: "string", "list of string", "object", "tuple",
    /// "dynamic".
    pub fn friendly_name(&self) -> String {
        self.name_with(false)
    }
    /// Like [`Type::friendly_name`], but for a constraint, in which dynamic is called "any type".
    pub fn friendly_constraint_name(&self) -> String {
        self.name_with(true)
    }
    fn name_with(&self, constraint: bool) -> String {
        let of = |kind: &str, t: &Type| match (t, constraint) {
            (Type::Dynamic, true) => format!("{kind} of any single type"),
            _ => format!("{kind} of {}", with_stack(|| t.name_with(constraint))),
        };
        match self {
            Type::Dynamic if constraint => "any type".into(),
            Type::Dynamic => "dynamic".into(),
            Type::Bool => "bool".into(),
            Type::Number => "number".into(),
            Type::String => "string".into(),
            Type::List(t) => of("list", t),
            Type::Set(t) => of("set", t),
            Type::Map(t) => of("map", t),
            Type::Tuple(_) => "tuple".into(),
            Type::Object(_) => "object".into(),
        }
    }
}

/// Terraform's type-constraint syntax, as in `variable` blocks.
impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        with_stack(|| match self {
            Type::Dynamic => f.write_str("any"),
            Type::Bool => f.write_str("bool"),
            Type::Number => f.write_str("number"),
            Type::String => f.write_str("string"),
            Type::List(t) => write!(f, "list({t})"),
            Type::Set(t) => write!(f, "set({t})"),
            Type::Map(t) => write!(f, "map({t})"),
            Type::Tuple(ts) => {
                f.write_str("tuple([")?;
                for (i, t) in ts.iter().enumerate() {
                    if i > 0 {
                        f.write_str(", ")?;
                    }
                    write!(f, "{t}")?;
                }
                f.write_str("])")
            }
            Type::Object(o) => {
                f.write_str("object({")?;
                for (i, (name, t)) in o.attributes.iter().enumerate() {
                    if i > 0 {
                        f.write_str(", ")?;
                    }
                    if o.optional.contains(name) {
                        write!(f, "{name}=optional({t})")?;
                    } else {
                        write!(f, "{name}={t}")?;
                    }
                }
                f.write_str("})")
            }
        })
    }
}

impl fmt::Debug for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
