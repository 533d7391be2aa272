//! Makes room for the changes within a line that is too long to show.

use super::row::{DiffRow, Mark, RowValue};
use std::collections::HashMap;

/// The number of unchanged characters that are shown on each side of a change.
const CONTEXT: usize = 24;
/// The text in the place of omitted characters.
const GAP: &str = "[…unchanged…]";

/// Omits the unchanged parts of changed values that have more than `limit` characters.
pub(crate) fn fold_long_lines(rows: &mut [DiffRow], limit: usize) {
    let are_one_edit = |a: &DiffRow, b: &DiffRow| {
        a.depth == b.depth && a.name == b.name && a.mark != Mark::Same && b.mark != Mark::Same
    };
    for edit in rows.chunk_by_mut(are_one_edit) {
        let mut removed = Vec::new();
        let mut added = Vec::new();
        for row in edit {
            match &mut row.value {
                RowValue::Change(old, new) => fold_pair(old, new, limit),
                // A much shorter line is not the other version of a long one.
                RowValue::Text(text) | RowValue::Line(text) if text.len() > limit / 2 => {
                    match row.mark {
                        Mark::Remove => removed.push(text),
                        Mark::Add => added.push(text),
                        Mark::Same | Mark::Change => {}
                    }
                }
                _ => {}
            }
        }
        for (old, new) in removed.into_iter().zip(added) {
            fold_pair(old, new, limit);
        }
    }
}

fn fold_pair(before: &mut String, after: &mut String, limit: usize) {
    if before.chars().count().max(after.chars().count()) <= limit {
        return;
    }
    let old = Vec::from_iter(before.drain(..));
    let new = Vec::from_iter(after.drain(..));
    let mut old = old.as_slice();
    let mut new = new.as_slice();
    while !old.is_empty() || !new.is_empty() {
        let (removed, added) = next_match(old, new, limit).unwrap_or((old.len(), new.len()));
        let common_length =
            old[removed..].iter().zip(&new[added..]).take_while(|(a, b)| a == b).count();
        let context = folded(&old[removed..removed + common_length]);
        before.extend(&old[..removed]);
        before.push_str(&context);
        after.extend(&new[..added]);
        after.push_str(&context);
        old = &old[removed + common_length..];
        new = &new[added + common_length..];
    }
}

/// The nearest positions, below `limit`, from which [`CONTEXT`] characters are equal.
fn next_match(old: &[char], new: &[char], limit: usize) -> Option<(usize, usize)> {
    let mut in_old: HashMap<&[char], usize> = HashMap::new();
    let mut in_new: HashMap<&[char], usize> = HashMap::new();
    for at in 0..limit {
        if let Some(window) = old.get(at..at + CONTEXT) {
            if let Some(other) = in_new.get(window) {
                return Some((at, *other));
            }
            in_old.entry(window).or_insert(at);
        }
        if let Some(window) = new.get(at..at + CONTEXT) {
            if let Some(other) = in_old.get(window) {
                return Some((*other, at));
            }
            in_new.entry(window).or_insert(at);
        }
    }
    None
}

fn folded(unchanged: &[char]) -> String {
    if unchanged.len() <= 2 * CONTEXT + GAP.len() {
        return String::from_iter(unchanged);
    }
    let head = &unchanged[..CONTEXT];
    let tail = &unchanged[unchanged.len() - CONTEXT..];
    format!("{}{GAP}{}", String::from_iter(head), String::from_iter(tail))
}
