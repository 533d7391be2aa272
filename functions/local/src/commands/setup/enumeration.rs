//! Lists of words in a sentence.

use std::borrow::Borrow;

/// How many words [`first_few`] shows.
const FEW: usize = 4;

/// Joins words as in "a, b and c".
pub(super) fn enumeration(words: &[impl Borrow<str>]) -> String {
    match words.split_last() {
        Some((last, others)) if !others.is_empty() => {
            format!("{} and {}", others.join(", "), last.borrow())
        }
        _ => words.join(""),
    }
}

/// Like [`enumeration`], but only counts the rest of a long list: "a, b, c and 97 more".
pub(super) fn first_few(words: &[impl Borrow<str>]) -> String {
    if words.len() > FEW {
        format!("{} and {} more", words[..FEW - 1].join(", "), words.len() - FEW + 1)
    } else {
        enumeration(words)
    }
}
