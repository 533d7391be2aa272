//! The tree of differences.

use engine_model::plan::changes::Action;
use std::collections::BTreeMap;
use std::sync::Arc;

use crate::json::Json;

/// The difference of one value and what is inside it.
#[derive(Debug)]
pub(crate) struct Diff {
    pub(crate) kind: DiffKind,
    /// Create, delete, update or no-op.
    pub(crate) action: Action,
    /// Whether it is the reason for a replacement.
    pub(crate) replace: bool,
}

/// The kind of value that differs, with its parts.
#[derive(Debug)]
pub(crate) enum DiffKind {
    /// A boolean, number or null.
    Scalar {
        before: Json,
        after: Json,
    },
    /// A string (or null).
    Text {
        before: Json,
        after: Json,
    },
    Object {
        attributes: BTreeMap<Arc<str>, Diff>,
        schema: bool,
    },
    /// A map. `schema` is set if its elements have a nested schema.
    Map {
        elements: BTreeMap<Arc<str>, Diff>,
        schema: bool,
    },
    /// A list. `context` is set if unchanged neighbours are shown.
    List {
        elements: Vec<Diff>,
        context: bool,
    },
    /// A set. `schema` is set if its elements have a nested schema.
    Set {
        elements: Vec<Diff>,
        schema: bool,
    },
    Block {
        attributes: BTreeMap<Arc<str>, Diff>,
        blocks: BTreeMap<Arc<str>, Blocks>,
    },
    /// An unknown value, with the old value if there was one.
    Unknown {
        before: Option<Box<Diff>>,
    },
    /// A value that must not be shown.
    Sensitive {
        inner: Action,
        before: bool,
        after: bool,
    },
    /// A block that must not be shown.
    SensitiveBlock {
        inner: Action,
        before: bool,
        after: bool,
    },
    /// Two values of different types.
    TypeChange {
        before: Box<Diff>,
        after: Box<Diff>,
    },
    /// An attribute that is never stored.
    WriteOnly,
}

/// All blocks of one name.
#[derive(Debug)]
pub(crate) struct Blocks {
    /// Set if the new blocks are unknown.
    pub(crate) unknown: Option<Box<Diff>>,
    /// The blocks. If the new ones are unknown, only the old ones.
    pub(crate) items: BlockItems,
    pub(crate) replace: bool,
    pub(crate) before_sensitive: bool,
    pub(crate) after_sensitive: bool,
}

/// The blocks of one type, by nesting mode.
#[derive(Debug)]
pub(crate) enum BlockItems {
    Single(Box<Diff>),
    List(Vec<Diff>),
    Set(Vec<Diff>),
    Map(BTreeMap<Arc<str>, Diff>),
}

impl Diff {
    pub(crate) fn new(kind: DiffKind, action: Action, replace: bool) -> Diff {
        Diff { kind, action, replace }
    }
}

/// The action of a container, given its action so far and that of one more part.
pub(crate) fn combine(so_far: Action, next: Action) -> Action {
    match next {
        Action::NoOp => so_far,
        _ if so_far != next => Action::Update,
        _ => so_far,
    }
}
