//! Finds the protected estates that a lookup may have missed, because a standard worker sees only
//! their excerpts, and those can be missing or older than their headers.

use super::access::Boundary;
use super::entry::Entry;
use super::index::Index;
use super::owners::{Failure, Owners};
use crate::resolver::upgrade::Unregistered;

/// A protected estate whose current header is in no excerpt.
pub(super) enum Unpublished {
    /// Its entry in the index matches. Commands keep writing that after an estate is protected.
    Matching(Entry),
    /// The index does not describe it either, so it may have any state.
    Unknown(Entry),
}

impl Owners {
    /// The protected estates that could match. It sends no request if the store has none.
    pub(super) async fn unpublished_matches(
        &self,
        matches: &(dyn Fn(&Entry) -> bool + Sync),
    ) -> Result<Vec<Unpublished>, Failure> {
        let Some(access) = &self.access else { return Ok(Vec::new()) };
        let entries = self.entries(Unregistered::Indexed).await?.iter();
        let closed: Vec<_> =
            entries.filter(|(_, entry)| access.boundary(&entry.name) == Boundary::Closed).collect();
        let Some((store, _)) = closed.first() else { return Ok(Vec::new()) };
        let mut index = Index::read(store).await?.estates;
        let without_excerpt = self.unpublished.names();
        let mut matching = Vec::new();
        for (store, entry) in closed {
            // A declared estate with an empty excerpt is new, and its first apply will publish.
            let is_unknown = without_excerpt.contains(&entry.name)
                || entry.directory.is_none() && !entry.summary.has_header();
            let indexed = index.remove(entry.name.as_str()).filter(|summary| summary.has_header());
            let candidate = match indexed.map(|summary| Entry { summary, ..entry.clone() }) {
                Some(indexed) if matches(&indexed) => Unpublished::Matching(indexed),
                None if is_unknown => Unpublished::Unknown(entry.clone()),
                _ => continue,
            };
            let excerpt = access.excerpt(&entry.name).await?.unwrap_or_default();
            let estate = self.open_in(store.records_of(&entry.name)?, &entry.name)?;
            if !excerpt.has_header_of(&estate).await? {
                matching.push(candidate);
            }
        }
        Ok(matching)
    }
}
