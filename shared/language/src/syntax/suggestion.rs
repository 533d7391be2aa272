//! "Did you mean …?"

/// The first candidate that differs from `name` by at most two edits.
pub fn suggest<'c>(name: &str, candidates: impl IntoIterator<Item = &'c str>) -> Option<&'c str> {
    candidates.into_iter().find(|candidate| strsim::levenshtein(name, candidate) <= 2)
}
