//! A commit with its authors.

use run_model::title::Title;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The most commits of a range that are read page by page.
pub(crate) const MAX_COMMITS: usize = 10_000;
const CO_AUTHOR: &str = "co-authored-by";

/// A commit in a response or an event of GitHub or GitLab.
#[derive(Deserialize)]
pub(crate) struct CommitMessage {
    #[serde(default)]
    pub(crate) message: String,
    /// At GitHub.
    author: Option<Signature>,
    /// At GitLab.
    author_email: Option<String>,
}

#[derive(Deserialize)]
struct Signature {
    email: Option<String>,
}

/// A commit's message, and the address of its author. Each is empty if the repository does not
/// serve it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Description {
    pub message: String,
    pub author: String,
}

impl From<CommitMessage> for Description {
    fn from(CommitMessage { message, author, author_email }: CommitMessage) -> Description {
        let author = author.and_then(|by| by.email).or(author_email).unwrap_or_default();
        Description { message, author }
    }
}

/// A commit of a range.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeCommit {
    /// The full hash.
    pub sha: String,
    /// The login (not at GitLab) and address of the author, and the addresses in `Co-authored-by`
    /// trailers. The committer is not included, because a squash or a rebase makes the person who
    /// merges the committer.
    pub authors: BTreeSet<String>,
    /// Whether it has several parents. The author of such a commit is the person who merged.
    pub is_merge: bool,
    /// Its first parent, if the host names it.
    pub parent: Option<String>,
    #[serde(default)]
    pub title: Option<Title>,
}

/// A commit with all its parents.
pub struct HistoryCommit {
    pub(crate) commit: RangeCommit,
    pub(crate) parents: Vec<String>,
}

impl HistoryCommit {
    pub(crate) fn new(
        sha: String,
        authors: impl IntoIterator<Item = String>,
        message: &str,
        parents: Vec<String>,
    ) -> HistoryCommit {
        let authors = authors
            .into_iter()
            .chain(co_authors(message))
            .filter(|author| !author.is_empty())
            .collect();
        let parent = parents.first().filter(|parent| !parent.is_empty()).cloned();
        let title = Title::from_message(message);
        let commit = RangeCommit { sha, authors, is_merge: parents.len() > 1, parent, title };
        HistoryCommit { commit, parents }
    }
}

/// The addresses in a commit message's `Co-authored-by` trailers.
pub(crate) fn co_authors(message: &str) -> impl Iterator<Item = String> {
    message.lines().filter_map(|line| {
        let (_, person) =
            line.split_once(':').filter(|(key, _)| key.trim().eq_ignore_ascii_case(CO_AUTHOR))?;
        Some(person.rsplit_once('<')?.1.split_once('>')?.0.trim().to_owned())
    })
}
