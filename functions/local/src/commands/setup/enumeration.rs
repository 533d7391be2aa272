//! Lists of words in a sentence.

use std::borrow::Borrow;

/// Joins words as in "a, b and c".
pub(super) fn enumeration(words: &[impl Borrow<str>]) -> String {
    match words.split_last() {
        Some((last, others)) if !others.is_empty() => {
            format!("{} and {}", others.join(", "), last.borrow())
        }
        _ => words.join(""),
    }
}
