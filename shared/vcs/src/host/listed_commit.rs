//! A commit as GitHub and Gitea list it.

use crate::commits::{Description, HistoryCommit, RangeCommit, co_authors};
use serde::Deserialize;

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct ListedCommit {
    pub(super) sha: String,
    /// Null or empty if the address belongs to no account.
    pub(super) author: Option<User>,
    pub(super) committer: Option<User>,
    pub(super) commit: GitCommit,
    parents: Vec<Parent>,
}

#[derive(Deserialize)]
struct Parent {
    #[serde(default)]
    sha: String,
}

#[derive(Deserialize)]
pub(super) struct Identified {
    pub(super) sha: String,
}

#[derive(Deserialize)]
pub(super) struct User {
    pub(super) login: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct GitCommit {
    author: Option<Signature>,
    pub(super) committer: Option<Signature>,
    message: String,
    pub(super) verification: Option<Verification>,
}

#[derive(Deserialize, PartialEq)]
pub(super) struct Signature {
    pub(super) name: Option<String>,
    email: Option<String>,
    date: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct Verification {
    pub(super) verified: bool,
}

impl ListedCommit {
    pub(super) fn parents(&self) -> impl Iterator<Item = &str> {
        self.parents.iter().map(|parent| parent.sha.as_str())
    }

    pub(super) fn is_merge(&self) -> bool {
        self.parents.len() > 1
    }

    /// The parents of a merge of two commits.
    pub(super) fn merged(&self) -> Option<[&str; 2]> {
        let [first, second] = &self.parents[..] else { return None };
        Some([first.sha.as_str(), second.sha.as_str()])
    }

    /// The logins and addresses of its author, co-authors and committer.
    pub(super) fn people(&self) -> Vec<String> {
        let logins = [&self.author, &self.committer].map(|user| login(user.as_ref()));
        let addresses =
            [&self.commit.author, &self.commit.committer].map(|by| address(by.as_ref()));
        logins
            .into_iter()
            .chain(addresses)
            .flatten()
            .map(str::to_owned)
            .chain(co_authors(&self.commit.message))
            .collect()
    }

    /// Whether it has the author, date and subject of `original`, which a rebase keeps.
    pub(super) fn is_copy_of(&self, original: &ListedCommit) -> bool {
        let details = &self.commit;
        let other = &original.commit;
        details.author == other.author
            && details.message.lines().next() == other.message.lines().next()
    }
}

pub(super) fn login(user: Option<&User>) -> Option<&str> {
    user?.login.as_deref()
}

fn address(signature: Option<&Signature>) -> Option<&str> {
    signature?.email.as_deref()
}

impl From<&ListedCommit> for HistoryCommit {
    fn from(listed: &ListedCommit) -> HistoryCommit {
        let names = [login(listed.author.as_ref()), address(listed.commit.author.as_ref())];
        let names = names.into_iter().flatten().map(str::to_owned);
        let parents = listed.parents().map(str::to_owned).collect();
        HistoryCommit::new(listed.sha.clone(), names, &listed.commit.message, parents)
    }
}

impl From<ListedCommit> for RangeCommit {
    fn from(listed: ListedCommit) -> RangeCommit {
        HistoryCommit::from(&listed).commit
    }
}

impl From<ListedCommit> for Description {
    fn from(ListedCommit { commit, .. }: ListedCommit) -> Description {
        let author = commit.author.and_then(|by| by.email).unwrap_or_default();
        Description { message: commit.message, author }
    }
}
