//! Measures the size of a value as if none of its parts were shared. `[a, a]` takes hardly more
//! memory than `a`, but twice as long to compare or write. Forty such doublings would take
//! practically forever.

use super::{Elements, Kind, Value};
use crate::Type;
use crate::stack::with_stack;

/// The approximate size of one value in bytes, excluding its text.
const VALUE: u32 = 64;
/// Bytes of indentation for each level of nesting.
const INDENTATION: u32 = 2;

/// The size of a value as if nothing in it were shared. The counts saturate at `u32::MAX`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extent {
    /// The approximate size in memory, or as indented text.
    pub bytes: u32,
    /// The nesting depth of the value or of its type, whichever is greater. A primitive has
    /// depth 1.
    pub depth: u32,
    /// The number of nodes in the value's type. Even a null can have a large type.
    pub types: u32,
    /// The number of nested values, plus one for the value itself.
    pub values: u32,
}

impl Extent {
    /// The size limit, in bytes, for a value that is rendered as text, stored or sent to a
    /// provider.
    pub const MOST_WRITTEN: u32 = 512 << 20;

    const LEAF: Extent = Extent { bytes: VALUE, depth: 1, types: 1, values: 1 };

    fn with_text(self, bytes: usize) -> Extent {
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
        Extent { bytes: self.bytes.saturating_add(bytes), ..self }
    }

    /// The size of a collection of this size after `element` is added to it.
    fn with_element(self, element: Extent) -> Extent {
        let indented = element.bytes.saturating_add(element.values.saturating_mul(INDENTATION));
        Extent {
            bytes: self.bytes.saturating_add(indented),
            depth: self.depth.max(element.depth.saturating_add(1)),
            types: self.types.saturating_add(element.types),
            values: self.values.saturating_add(element.values),
        }
    }

    /// The extent of a null, unknown or empty value, which depends only on its type.
    fn from_type(ty: &Type) -> Extent {
        let with_element =
            |total: Extent, part| total.with_element(with_stack(|| Extent::from_type(part)));
        let Extent { depth, types, .. } = match ty {
            Type::Dynamic | Type::Bool | Type::Number | Type::String => return Extent::LEAF,
            Type::List(element) | Type::Set(element) | Type::Map(element) => {
                with_element(Extent::LEAF, &**element)
            }
            Type::Tuple(elements) => elements.iter().fold(Extent::LEAF, with_element),
            Type::Object(object) => object.attributes.values().fold(Extent::LEAF, with_element),
        };
        Extent { depth, types, ..Extent::LEAF }
    }
}

impl Value {
    /// Returns the value's size. Takes constant time, except for the first call on a collection,
    /// and for a null or unknown value, whose type is walked.
    pub fn extent(&self) -> Extent {
        let keyed =
            |(key, value): (&std::sync::Arc<str>, &Value)| value.extent().with_text(key.len());
        match &self.kind {
            Kind::Bool(_) => Extent::LEAF,
            Kind::Number(number) => Extent::LEAF.with_text(number.places()),
            Kind::String(text) => Extent::LEAF.with_text(text.len()),
            Kind::Null(ty) | Kind::Unknown(ty, _) => Extent::from_type(ty),
            Kind::List(_, e) | Kind::Set(_, e) | Kind::Tuple(e) => {
                self.cached_extent(e, e.iter().map(Value::extent))
            }
            Kind::Map(_, e) | Kind::Object(e) => self.cached_extent(e, e.iter().map(keyed)),
        }
    }

    fn cached_extent<C: Default>(
        &self,
        elements: &Elements<C>,
        extents: impl Iterator<Item = Extent>,
    ) -> Extent {
        *elements.extent.get_or_init(|| {
            let mut total = Extent::LEAF;
            let mut largest_type = None;
            with_stack(|| {
                for element in extents {
                    total = total.with_element(element);
                    largest_type = largest_type.max(Some(element.types));
                }
            });
            match (&self.kind, largest_type) {
                (Kind::Tuple(_) | Kind::Object(_), _) => total,
                // A collection's elements share one type, so count it once.
                (_, Some(types)) => Extent { types: types.saturating_add(1), ..total },
                (_, None) => Extent::from_type(&self.ty()),
            }
        })
    }
}
