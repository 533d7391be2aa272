//! The unapplied commits that a run carries in addition to its own.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The most hashes that are kept.
const MAX_HASHES: usize = 10;

/// The other commits that a run applies. They are only for display: no approval depends on them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EarlierCommits {
    /// The hashes of the latest ones, newest first.
    pub hashes: Vec<String>,
    /// The logins of everyone who wrote or pushed one of the commits, the run's own included. If a
    /// commit has no login, its email addresses are used.
    pub authors: BTreeSet<String>,
}

impl EarlierCommits {
    /// `included` has each commit in a run's plan with its authors, newest first. `own` is the
    /// run's commit.
    pub fn from_commits<'c>(
        included: impl Iterator<Item = (&'c String, &'c BTreeSet<String>)>,
        own: &str,
    ) -> EarlierCommits {
        let mut earlier = EarlierCommits::default();
        for (sha, authors) in included {
            if sha != own {
                earlier.hashes.push(sha.clone());
            }
            let has_login = authors.iter().any(|author| !author.contains('@'));
            let named_authors = authors.iter().filter(|author| !has_login || !author.contains('@'));
            earlier.authors.extend(named_authors.cloned());
        }
        earlier.hashes.truncate(MAX_HASHES);
        earlier
    }

    pub fn is_empty(&self) -> bool {
        self.hashes.is_empty() && self.authors.is_empty()
    }
}
