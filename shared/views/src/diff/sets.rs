//! Pairs the elements of two sets.

use super::change::Change;
use super::paths::Paths;
use crate::json::Json;
use std::collections::{HashMap, VecDeque};

/// The changes of a set's elements: each old one, paired with an equal new one if there is any, and
/// then the added ones.
pub(super) fn pair_up(change: &Change) -> Vec<Change> {
    let before = change.before.as_array().unwrap_or_default();
    let after = change.after.as_array().unwrap_or_default();
    let mut unpaired: HashMap<_, VecDeque<usize>> = HashMap::new();
    for (a, element) in after.iter().enumerate().filter(|(a, _)| !marks(&change.unknown, *a)) {
        unpaired.entry((element, marks(&change.after_sensitive, a))).or_default().push_back(a);
    }
    let mut taken = vec![false; after.len()];
    let mut pairs = Vec::with_capacity(before.len().max(after.len()));
    for (b, element) in before.iter().enumerate() {
        let equal = unpaired.get_mut(&(element, marks(&change.before_sensitive, b)));
        let partner = equal.and_then(VecDeque::pop_front);
        if let Some(a) = partner {
            taken[a] = true;
        }
        pairs.push((Some(b), partner));
    }
    pairs.extend((0..after.len()).filter(|a| !taken[*a]).map(|a| (None, Some(a))));
    let child = |(b, a)| Change { relevant: Paths::All, ..change.elements(b, a) };
    pairs.into_iter().map(child).collect()
}

/// Whether a mask marks the whole element at an index.
fn marks(mask: &Json, index: usize) -> bool {
    mask.as_array().and_then(|elements| elements.get(index)).is_some_and(Json::is_true)
}
