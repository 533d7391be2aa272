//! Names that are bound within part of an expression, such as the variables of a `for`. These are
//! not `locals` blocks.

use std::collections::BTreeMap;
use std::sync::Arc;

use values::Value;

use crate::reads::{Extent, Read, ReadStep};

/// The bound names that are visible to an expression, innermost first.
#[derive(Clone, Copy)]
pub(crate) enum Locals<'l> {
    /// No names are bound, so all references go to the scope.
    Outermost,
    /// The innermost frame, which links to the enclosing ones.
    Within(&'l Frame<'l>),
}

/// The names that one construct binds, and a link to the enclosing frames.
pub(crate) struct Frame<'l> {
    binding: Binding<'l>,
    outer: Locals<'l>,
}

/// The names and values of one frame.
pub(crate) enum Binding<'l> {
    /// The variables of a `for`.
    For {
        /// The key variable's name and current value.
        key: Option<(&'l str, Value)>,
        /// The value variable's name.
        name: &'l str,
        /// The current element.
        value: Value,
        /// The element's path in the referenced collection, if reads are logged per element.
        origin: Option<Origin>,
    },
    /// The iterator of a dynamic block.
    Iterator {
        name: &'l str,
        /// An object with the attributes `key` and `value`.
        value: Value,
    },
    /// The current item of a splat.
    Item(Value, Option<Origin>),
    /// The variables of `templatefile` or `templatestring`. The template can see no other names.
    Closed(&'l BTreeMap<Arc<str>, Value>),
}

/// The path to a loop element in the referenced collection. A use of the element is logged as a
/// read of that path.
#[derive(Clone)]
pub(crate) struct Origin(pub(super) Read);

impl Origin {
    /// The origin of the element at `key` in `collection`, or `None` if the key is neither a string
    /// nor an index.
    pub(super) fn element(collection: &Read, key: &Value) -> Option<Origin> {
        let step = match (key.as_str(), key.as_number()) {
            (Some(name), _) => ReadStep::Name(name.into()),
            (None, Some(number)) => ReadStep::Index(number.to_u64()?),
            (None, None) => return None,
        };
        let path = collection.path.iter().cloned().chain([step]).collect();
        Some(Origin(Read { path, extent: Extent::Value, ..collection.clone() }))
    }
}

/// The result of looking up a name.
pub(crate) enum Lookup<'l> {
    Local(&'l Value, Option<&'l Origin>),
    /// The name is not bound, so the scope resolves it.
    Outside,
    /// The name is not a variable of the enclosing template, which cannot see the scope.
    Nowhere,
}

impl<'l> Frame<'l> {
    pub(crate) fn new(binding: Binding<'l>, outer: Locals<'l>) -> Self {
        Frame { binding, outer }
    }
}

impl<'l> Locals<'l> {
    pub(crate) fn find(self, name: &str) -> Lookup<'l> {
        let mut level = self;
        while let Locals::Within(frame) = level {
            match &frame.binding {
                Binding::For { key: Some((key, value)), .. } if *key == name => {
                    return match &frame.binding {
                        Binding::For { name: bound_name, value, origin, .. }
                            if *bound_name == name =>
                        {
                            Lookup::Local(value, origin.as_ref())
                        }
                        _ => Lookup::Local(value, None),
                    };
                }
                Binding::For { name: bound, value, origin, .. } if *bound == name => {
                    return Lookup::Local(value, origin.as_ref());
                }
                Binding::Iterator { name: bound, value } if *bound == name => {
                    return Lookup::Local(value, None);
                }
                Binding::Closed(variables) => {
                    return variables
                        .get(name)
                        .map_or(Lookup::Nowhere, |value| Lookup::Local(value, None));
                }
                _ => {}
            }
            level = frame.outer;
        }
        Lookup::Outside
    }

    /// The current item of the nearest splat.
    pub(crate) fn item(self) -> Option<(&'l Value, Option<&'l Origin>)> {
        let mut level = self;
        while let Locals::Within(frame) = level {
            if let Binding::Item(value, origin) = &frame.binding {
                return Some((value, origin.as_ref()));
            }
            level = frame.outer;
        }
        None
    }

    /// Every name, innermost first.
    pub(crate) fn names(self) -> Vec<&'l str> {
        let mut names = Vec::new();
        let mut level = self;
        while let Locals::Within(frame) = level {
            match &frame.binding {
                Binding::For { key, name, .. } => {
                    names.extend(key.as_ref().map(|(key, _)| *key));
                    names.push(*name);
                }
                Binding::Iterator { name, .. } => names.push(*name),
                Binding::Item(..) => {}
                Binding::Closed(variables) => names.extend(variables.keys().map(|name| &**name)),
            }
            level = frame.outer;
        }
        names
    }
}
