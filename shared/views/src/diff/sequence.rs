//! Pairs the elements of two sequences along a common subsequence.

use super::change::Change;
use super::subsequence::common;
use crate::json::Json;
use std::collections::HashSet;
use std::hash::Hash;

/// Like [`align`], for list elements. Lists of equal length are paired by position, unless they are
/// reordered or contain a null, which may stand for an unknown value.
pub(super) fn align_elements(
    change: &Change,
    is_object: impl Fn(&Json) -> bool,
    mut pair: impl FnMut(Option<usize>, Option<usize>),
) {
    let before = change.before.as_array().unwrap_or_default();
    let after = change.after.as_array().unwrap_or_default();
    // A move shows each side alone, which would reveal a value that only the other side marks as
    // sensitive.
    let has_secret = || change.before_sensitive.marks_any() || change.after_sensitive.marks_any();
    let placed = before.len() == after.len() && !before.iter().chain(after).any(Json::is_null);
    if !placed {
        align(before, after, is_object, pair);
    } else if is_reordered(before, after) && !has_secret() {
        align(before, after, |_| false, pair);
    } else {
        for i in 0..before.len() {
            pair(Some(i), Some(i));
        }
    }
}

/// Whether two lists of equal length differ, although each has all the elements of the other.
fn is_reordered(before: &[Json], after: &[Json]) -> bool {
    let first_difference = before.iter().zip(after).find(|(old, new)| old != new);
    first_difference.is_some_and(|(old, _)| after.contains(old))
        && HashSet::<&Json>::from_iter(before) == HashSet::from_iter(after)
}

/// Calls `pair` with the old and new index of each element, in display order. Elements for which
/// `is_object` holds on both sides are compared with each other instead of being shown as removed
/// and added.
pub(super) fn align<T: Eq + Hash>(
    before: &[T],
    after: &[T],
    is_object: impl Fn(&T) -> bool,
    mut pair: impl FnMut(Option<usize>, Option<usize>),
) {
    let mut common = common(before, after).into_iter().peekable();
    let mut b = 0;
    let mut a = 0;
    while b < before.len() || a < after.len() || common.peek().is_some() {
        let next = common.peek().map(|i| &before[*i]);
        while b < before.len() && next != Some(&before[b]) {
            let compared = is_object(&before[b])
                && after.get(a).is_some_and(|after| is_object(after) && next != Some(after));
            if compared {
                pair(Some(b), Some(a));
                a += 1;
            } else {
                pair(Some(b), None);
            }
            b += 1;
        }
        while a < after.len() && next != Some(&after[a]) {
            pair(None, Some(a));
            a += 1;
        }
        if common.next().is_some() {
            pair(Some(b), Some(a));
            b += 1;
            a += 1;
        }
    }
}
