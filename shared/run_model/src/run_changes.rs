//! The changes that a run applies to its estate or undoes there. They name the run, and say which
//! other commits its result counts for. No approval depends on them.

use crate::title::Title;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use views::product::{SHORT_TITLE, plain_line};

/// The most changes that a list keeps.
const MAX_LISTED: usize = 10;
/// The most changes that one line names.
const MAX_NAMED: usize = 3;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RunChanges {
    pub applies: ChangeList,
    pub undoes: ChangeList,
    /// The releases that it brings: their variables and, once a plan has shown that none of those
    /// is sensitive, their values.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub release: Option<String>,
    /// The earlier values that it restores.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restores: Option<String>,
    /// Whether the estate has yet to apply changed outputs of an upstream estate.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub follows_outputs: bool,
    /// The other commits that the estate has not applied.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub carried: Vec<CarriedCommit>,
}

/// Changes of one estate, newest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeList {
    pub listed: Vec<NamedChange>,
    /// The number of older ones.
    pub unlisted: usize,
}

/// A commit or a merge on the branch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedChange {
    pub commit: String,
    pub title: Option<Title>,
    /// Who wrote or pushed it.
    pub authors: BTreeSet<String>,
}

/// A commit that a run applies together with its own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CarriedCommit {
    pub sha: String,
    /// Whether it is known to change a file that the estate uses.
    pub changes_estate: bool,
}

impl RunChanges {
    /// Whether the run applies or undoes a release, or a push that may affect its estate's files.
    pub fn has_push_or_release(&self) -> bool {
        let has_release = self.release.is_some() || self.restores.is_some();
        has_release || !self.applies.is_empty() || !self.undoes.is_empty()
    }

    /// Whether the run's own commit already describes all of these changes.
    pub fn are_only(&self, commit: &str) -> bool {
        let is_own = matches!(&self.applies.listed[..], [only] if only.commit == commit);
        is_own && self.release.is_none() && self.undoes.is_empty() && self.carried.is_empty()
    }
}

impl ChangeList {
    /// `changes` must be oldest first.
    pub(crate) fn new(mut changes: Vec<NamedChange>) -> ChangeList {
        let unlisted = changes.len().saturating_sub(MAX_LISTED);
        changes.reverse();
        changes.truncate(MAX_LISTED);
        ChangeList { listed: changes, unlisted }
    }

    pub fn is_empty(&self) -> bool {
        self.listed.is_empty()
    }

    /// For example `Add a queue; Add a topic`. `None` if there is no change.
    pub fn line(&self) -> Option<String> {
        match &self.listed[..] {
            [] => None,
            [only] => Some(only.name()),
            _ => self.short_line(),
        }
    }

    /// Like [`Self::line`], and shortens even a single title.
    pub fn short_line(&self) -> Option<String> {
        let mut names: Vec<String> = Vec::new();
        for name in self.listed.iter().map(NamedChange::name) {
            // The title of a revert names the commit already. `lines` lists both.
            let revert = format!("Revert \"{name}\"");
            if !names.iter().any(|later| later.starts_with(&revert)) {
                names.push(name);
            }
        }
        let more = names.len().saturating_sub(MAX_NAMED) + self.unlisted;
        let named = names.iter().take(MAX_NAMED);
        let names: Vec<_> = named.map(|name| plain_line(name, SHORT_TITLE)).collect();
        match more {
            _ if names.is_empty() => None,
            0 => Some(names.join("; ")),
            more => Some(format!("{}; and {more} more", names.join("; "))),
        }
    }

    /// One line for each change, such as `1a2b3c4 Add a queue, by ada`.
    pub fn lines(&self) -> Vec<String> {
        let mut lines: Vec<String> = self.listed.iter().map(NamedChange::line).collect();
        if self.unlisted > 0 {
            lines.push(format!("and {} more", self.unlisted));
        }
        lines
    }

    pub fn authors(&self) -> BTreeSet<&str> {
        self.listed.iter().flat_map(|change| &change.authors).map(String::as_str).collect()
    }
}

impl NamedChange {
    fn name(&self) -> String {
        match &self.title {
            Some(title) => title.to_string(),
            None => format!("Commit {:.7}", self.commit),
        }
    }

    fn line(&self) -> String {
        let mut line = format!("{:.7}", self.commit);
        if let Some(title) = &self.title {
            line += &format!(" {title}");
        }
        if !self.authors.is_empty() {
            let authors: Vec<&str> = self.authors.iter().map(String::as_str).collect();
            line += &format!(", by {}", plain_line(&authors.join(", "), SHORT_TITLE));
        }
        line
    }
}
