//! Stores the results of costly subexpressions for later evaluations.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use values::Value;

use crate::reads::{BoundNames, ReadLog};
use crate::reference::Reference;
use crate::syntax::ast::Expression;

/// The approximate size limit of all cached results, in bytes. The cache is cleared when it is
/// exceeded.
const CAPACITY: usize = 256 << 20;

/// Results of costly subexpressions. A result is reused only while every object that the
/// subexpression refers to is the very same value, so scopes of different modules and instances can
/// share one memo. They must have the same function context.
#[derive(Default)]
pub struct Memo(Mutex<Entries>);

#[derive(Default)]
struct Entries {
    /// Keyed by the memory address of the syntax node. Holding the expression keeps that address
    /// from being reused.
    nodes: std::collections::HashMap<usize, (Expression, State), foldhash::fast::RandomState>,
    bytes: usize,
}

#[derive(Clone)]
pub(crate) enum State {
    /// Costly, but evaluated only once so far. Most expressions are never evaluated again.
    Seen,
    /// Not reusable: it depends on the instance, on a loop variable, or on something other than its
    /// references.
    Varies,
    Kept(Arc<Kept>),
}

/// A cached result, with the side effects of its evaluation, which are replayed when it is reused.
pub(crate) struct Kept {
    pub(crate) inputs: Vec<(Reference, Value)>,
    pub(crate) value: Value,
    pub(crate) reads: ReadLog,
    pub(crate) bound_names: BoundNames,
    pub(crate) bytes: usize,
}

impl Memo {
    fn entries(&self) -> MutexGuard<'_, Entries> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn get(&self, node: usize) -> Option<State> {
        self.entries().nodes.get(&node).map(|(_, state)| state.clone())
    }

    pub(crate) fn set(&self, node: usize, expression: &Expression, state: State) {
        let mut entries = self.entries();
        if let Some((_, old)) = entries.nodes.remove(&node) {
            entries.bytes -= old.bytes();
        }
        if entries.bytes + state.bytes() > CAPACITY {
            *entries = Entries::default();
        }
        entries.bytes += state.bytes();
        entries.nodes.insert(node, (expression.clone(), state));
    }
}

impl State {
    fn bytes(&self) -> usize {
        match self {
            State::Kept(kept) => kept.bytes,
            State::Seen | State::Varies => 0,
        }
    }
}
