//! A parsed regular expression.

use regex_syntax::hir::ClassUnicode;

/// A condition on a position in the text.
#[derive(Clone, Copy)]
pub(super) enum Anchor {
    TextStart,
    TextEnd,
    LineStart,
    LineEnd,
    WordBoundary,
    NoWordBoundary,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) struct Repetition {
    pub(super) min: u32,
    pub(super) max: Option<u32>,
    pub(super) is_greedy: bool,
}

pub(super) enum Kind {
    /// One character of the class at this index of [`Tree::classes`].
    Class(usize),
    Anchor(Anchor),
    /// A group and its number, which starts at 1.
    Capture(usize, Box<Node>),
    Repeat(Repetition, Box<Node>),
    Sequence(Vec<Node>),
    Choice(Vec<Node>),
}

pub(super) struct Node {
    pub(super) kind: Kind,
    pub(super) height: u32,
    /// The largest product of nested repeat counts.
    pub(super) copies: u32,
    pub(super) may_be_empty: bool,
}

impl Node {
    pub(super) fn new(kind: Kind) -> Node {
        let children = match &kind {
            Kind::Class(_) | Kind::Anchor(_) => &[],
            Kind::Capture(_, child) | Kind::Repeat(_, child) => std::slice::from_ref(&**child),
            Kind::Sequence(children) | Kind::Choice(children) => children.as_slice(),
        };
        let height = children.iter().map(|child| child.height).max().unwrap_or(0) + 1;
        let mut copies = children.iter().map(|child| child.copies).max().unwrap_or(1);
        if let Kind::Repeat(Repetition { min, max, .. }, _) = kind {
            copies = copies.saturating_mul(max.unwrap_or(min.max(1))).max(1);
        }
        let may_be_empty = match kind {
            Kind::Class(_) => false,
            Kind::Repeat(Repetition { min: 0, .. }, _) => true,
            Kind::Choice(_) => children.iter().any(|child| child.may_be_empty),
            _ => children.iter().all(|child| child.may_be_empty),
        };
        Node { kind, height, copies, may_be_empty }
    }

    /// A sequence or choice of nodes, or the node itself if there is only one.
    pub(super) fn combine(nodes: Vec<Node>, join: fn(Vec<Node>) -> Kind) -> Node {
        match <[Node; 1]>::try_from(nodes) {
            Ok([only]) => only,
            Err(nodes) => Node::new(join(nodes)),
        }
    }
}

pub(super) struct Tree {
    pub(super) root: Node,
    pub(super) classes: Vec<ClassUnicode>,
    /// The names of the groups, in order. Names may repeat.
    pub(super) groups: Vec<Option<String>>,
}
