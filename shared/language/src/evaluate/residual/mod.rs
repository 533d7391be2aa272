//! Reduces an expression to the values that are known now, and a digest of how each unknown part
//! will be computed.
//!
//! Two expressions with the same digest have the same final value, given the same values of the
//! unknown attributes that they refer to. Inputs that cannot reach the result, such as the other
//! branch of a known conditional, are not in the digest.

mod body;
mod calls;
mod digest;
mod loops;
mod reducer;

pub use digest::{Digest, Digester, Secrets};
pub use reducer::{Reducer, ResidualCache, ResidualScope};

use std::collections::BTreeMap;
use std::sync::Arc;

use values::{Kind, Value};

use crate::syntax::ast::{TraversalStep, with_stack};

/// A value, and how its unknown parts will be computed.
#[derive(Clone, Debug)]
pub struct Residual {
    /// The value, as far as it is known.
    pub value: Value,
    /// How the value's unknown parts will be computed.
    pub pending: Pending,
}

/// How the unknown parts of a value will be computed.
#[derive(Clone, Debug)]
pub struct Pending {
    digest: Digest,
    /// The computation of each unknown element or attribute, if they are computed separately. Known
    /// ones are left out.
    members: Option<Arc<BTreeMap<Arc<str>, Pending>>>,
    /// The digest of the type conversions that will be applied to each of those members once it is
    /// known.
    conversions: Option<Digest>,
}

impl Pending {
    /// Nothing is unknown.
    pub const NOTHING: Pending = Pending { digest: Digest::ZERO, members: None, conversions: None };

    /// An unknown result of the operation `name` on these operands, or a named value that is known
    /// only during the apply.
    pub fn new(name: &str, operands: impl IntoIterator<Item = Digest>) -> Pending {
        Pending { digest: Digest::new(name, operands), members: None, conversions: None }
    }

    /// A collection whose members are computed separately, given by name or position.
    pub fn from_members(members: impl IntoIterator<Item = (Arc<str>, Pending)>) -> Pending {
        let members: BTreeMap<_, _> =
            members.into_iter().filter(|(_, member)| member.digest != Digest::ZERO).collect();
        if members.is_empty() {
            return Pending::NOTHING;
        }
        let member_digests =
            members.iter().map(|(name, member)| Digest::new(name, [member.digest]));
        Pending {
            digest: Digest::new("members", member_digests),
            members: Some(Arc::new(members)),
            conversions: None,
        }
    }

    /// The digest of the computation. It does not cover the value's known members.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    /// This computation followed by a conversion that may change a value once it is known, such as
    /// to a type with defaults.
    #[must_use]
    pub fn then(self, conversion: Digest) -> Pending {
        if self.digest == Digest::ZERO {
            return self;
        }
        Pending {
            digest: Digest::new("then", [self.digest, conversion]),
            conversions: Some(Digest::new(
                "then",
                self.conversions.into_iter().chain([conversion]),
            )),
            ..self
        }
    }

    /// How one element or attribute will be computed.
    pub fn member(&self, name: &str) -> Pending {
        match &self.members {
            Some(members) => members.get(name).map_or(Pending::NOTHING, |member| {
                self.conversions.into_iter().fold(member.clone(), Pending::then)
            }),
            None => Pending::new("member", [self.digest, Digest::new(name, [])]),
        }
    }
}

impl Residual {
    /// A value without unknown parts.
    pub fn known(value: Value) -> Residual {
        Residual { value, pending: Pending::NOTHING }
    }

    fn unknown(pending: Pending) -> Residual {
        Residual { value: Value::dynamic(), pending }
    }

    fn tuple(items: Vec<Residual>) -> Residual {
        let value = Value::tuple(Vec::from_iter(items.iter().map(|item| item.value.clone())));
        let items = items.into_iter().enumerate();
        let pending = Pending::from_members(items.map(|(at, item)| (position(at), item.pending)));
        Residual { value, pending }
    }

    fn object(members: BTreeMap<Arc<str>, Residual>) -> Residual {
        let value = Value::object(members.iter().map(|(name, m)| (name.clone(), m.value.clone())));
        let pending = Pending::from_members(members.into_iter().map(|(name, m)| (name, m.pending)));
        Residual { value, pending }
    }

    /// An attribute, or an element by its key or position. It is null if there is none.
    pub fn member(&self, name: &str) -> Residual {
        let value = match self.value.kind() {
            Kind::Unknown(..) => Some(Value::dynamic()),
            Kind::Map(_, members) | Kind::Object(members) => members.get(name).cloned(),
            Kind::List(_, items) | Kind::Set(_, items) | Kind::Tuple(items) => {
                name.parse().ok().and_then(|at: usize| items.get(at)).cloned()
            }
            _ => None,
        };
        let value = value.unwrap_or_else(Value::dynamic_null).with_marks(self.value.marks());
        if value.is_wholly_known() {
            Residual::known(value)
        } else {
            Residual { value, pending: self.pending.member(name) }
        }
    }

    /// The members of an object, map, list or tuple, or `None` for any other value.
    pub fn members(&self) -> Option<Vec<(Arc<str>, Residual)>> {
        let names = member_names(&self.value)?;
        Some(names.into_iter().map(|name| (name.clone(), self.member(&name))).collect())
    }

    /// The residual of `value`, which is this one converted to another type. A conversion may
    /// reorder members or make known ones unknown.
    pub fn converted(&self, value: Value, digester: &Digester) -> Residual {
        if value.is_wholly_known() || digester.hides(&value) {
            return Residual::known(value);
        }
        if has_same_unknowns(&value, &self.value, digester) {
            return Residual { value, pending: self.pending.clone() };
        }
        let is_aligned = match (value.kind(), self.value.kind()) {
            (Kind::Map(..) | Kind::Object(_), Kind::Map(..) | Kind::Object(_)) => true,
            (Kind::List(_, to) | Kind::Tuple(to), Kind::List(_, from) | Kind::Tuple(from)) => {
                to.len() == from.len()
            }
            _ => false,
        };
        let whole = Residual::known(value);
        let members = if is_aligned { whole.members() } else { None };
        let pending = match members {
            Some(members) => Pending::from_members(members.into_iter().map(|(name, member)| {
                let from = self.member(&name);
                (name, with_stack(|| from.converted(member.value, digester)).pending)
            })),
            None => Pending::new("converted", [digester.digest(self)]),
        };
        Residual { pending, ..whole }
    }
}

/// Whether two values are unknown in the same places. It takes constant time if they share their
/// elements.
fn has_same_unknowns(a: &Value, b: &Value, digester: &Digester) -> bool {
    let same = |a, b| with_stack(|| has_same_unknowns(a, b, digester));
    match (a.kind(), b.kind()) {
        _ if a.is_wholly_known() || b.is_wholly_known() => {
            a.is_wholly_known() == b.is_wholly_known()
        }
        _ if digester.hides(a) != digester.hides(b) => false,
        (Kind::Unknown(..), Kind::Unknown(..)) => true,
        (Kind::List(_, a) | Kind::Tuple(a), Kind::List(_, b) | Kind::Tuple(b)) => {
            Arc::ptr_eq(a, b)
                || a.len() == b.len() && a.iter().zip(b.iter()).all(|(a, b)| same(a, b))
        }
        (Kind::Map(_, a) | Kind::Object(a), Kind::Map(_, b) | Kind::Object(b)) => {
            Arc::ptr_eq(a, b)
                || a.keys().eq(b.keys()) && a.values().zip(b.values()).all(|(a, b)| same(a, b))
        }
        _ => false,
    }
}

fn position(at: usize) -> Arc<str> {
    at.to_string().into()
}

/// Set elements have no names: their order may change once they are known.
fn member_names(value: &Value) -> Option<Vec<Arc<str>>> {
    match value.kind() {
        Kind::Map(_, members) | Kind::Object(members) => Some(members.keys().cloned().collect()),
        Kind::List(_, items) | Kind::Tuple(items) => Some((0..items.len()).map(position).collect()),
        _ => None,
    }
}

/// The member that a key selects, or `None` if the key is unknown or invalid.
fn key_name(key: &Value) -> Option<Arc<str>> {
    match key.kind() {
        Kind::String(text) => Some(text.clone()),
        Kind::Number(number) => Some(number.to_string().into()),
        Kind::Bool(value) => Some(value.to_string().into()),
        _ => None,
    }
}

/// The member that a step selects.
pub fn step_name(step: &TraversalStep) -> Option<Arc<str>> {
    match step {
        TraversalStep::Attribute { name, .. } => Some(name.clone()),
        TraversalStep::Index { key, .. } => key_name(&super::traversal::key_value(key)),
    }
}
