//! How large a value is for whoever looks at all of it. Parts are shared, so that `[a, a]` takes no more memory than `a` and twice
//! the time to compare or write; forty such steps take all the time there is.

use super::{Elements, Kind, Value};
use crate::Type;
use crate::stack::deep;

/// What a value takes apart from its text, roughly, in bytes.
const VALUE: u32 = 64;
/// What a line is indented by for each level, in bytes.
const INDENTATION: u32 = 2;

/// The size of a value as if nothing in it were shared. Numbers stop at `u32::MAX`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extent {
    /// Roughly what it takes in memory, or written out with indentation.
    pub bytes: u32,
    /// How many levels it has, or its type where that has more; 1 where it holds nothing.
    pub depth: u32,
    /// How many types its type is made of, itself included. A null may have a large one.
    pub types: u32,
    /// How many values it is made of, itself included.
    pub values: u32,
}

impl Extent {
    /// The most bytes that are written out: as a text, into a record, or to a provider.
    pub const MOST_WRITTEN: u32 = 512 << 20;

    const LEAF: Extent = Extent { bytes: VALUE, depth: 1, types: 1, values: 1 };

    fn with_text(self, bytes: usize) -> Extent {
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
        Extent { bytes: self.bytes.saturating_add(bytes), ..self }
    }

    /// With one more element.
    fn holding(self, element: Extent) -> Extent {
        let indented = element.bytes.saturating_add(element.values.saturating_mul(INDENTATION));
        Extent {
            bytes: self.bytes.saturating_add(indented),
            depth: self.depth.max(element.depth.saturating_add(1)),
            types: self.types.saturating_add(element.types),
            values: self.values.saturating_add(element.values),
        }
    }

    /// Of a value that has nothing but a type.
    fn of_type(ty: &Type) -> Extent {
        let holding = |whole: Extent, part| whole.holding(deep(|| Extent::of_type(part)));
        let Extent { depth, types, .. } = match ty {
            Type::Dynamic | Type::Bool | Type::Number | Type::String => return Extent::LEAF,
            Type::List(element) | Type::Set(element) | Type::Map(element) => {
                holding(Extent::LEAF, &**element)
            }
            Type::Tuple(elements) => elements.iter().fold(Extent::LEAF, holding),
            Type::Object(object) => object.attributes.values().fold(Extent::LEAF, holding),
        };
        Extent { depth, types, ..Extent::LEAF }
    }
}

impl Value {
    /// How large it is. Constant time but for the first call on a collection, and for the type of what is null or unknown.
    pub fn extent(&self) -> Extent {
        let keyed =
            |(key, value): (&std::sync::Arc<str>, &Value)| value.extent().with_text(key.len());
        match &self.kind {
            Kind::Bool(_) => Extent::LEAF,
            Kind::Number(number) => Extent::LEAF.with_text(number.places()),
            Kind::String(text) => Extent::LEAF.with_text(text.len()),
            Kind::Null(ty) | Kind::Unknown(ty, _) => Extent::of_type(ty),
            Kind::List(_, e) | Kind::Set(_, e) | Kind::Tuple(e) => {
                self.of_elements(e, e.iter().map(Value::extent))
            }
            Kind::Map(_, e) | Kind::Object(e) => self.of_elements(e, e.iter().map(keyed)),
        }
    }

    fn of_elements<C: Default>(
        &self,
        elements: &Elements<C>,
        extents: impl Iterator<Item = Extent>,
    ) -> Extent {
        *elements.extent.get_or_init(|| {
            let (mut whole, mut largest_type) = (Extent::LEAF, None);
            deep(|| {
                for element in extents {
                    whole = whole.holding(element);
                    largest_type = largest_type.max(Some(element.types));
                }
            });
            match (&self.kind, largest_type) {
                (Kind::Tuple(_) | Kind::Object(_), _) => whole,
                // The elements of a collection have one type between them.
                (_, Some(types)) => Extent { types: types.saturating_add(1), ..whole },
                (_, None) => Extent::of_type(&self.ty()),
            }
        })
    }
}
