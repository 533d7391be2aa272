//! The source of a run: a commit, a revision that names one, or uploaded files.

use crate::artifact::ArtifactReference;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The hosts' limit on branch and tag names, in bytes.
const MAX_REF_BYTES: usize = 255;

/// Where the configuration comes from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RunSource {
    /// A commit that the repository's host reported.
    Commit(Commit),
    /// A revision from a request or schedule, which `fetch` must resolve.
    Revision(Revision),
    /// An uploaded source archive.
    Bundle(ArtifactReference),
}

impl RunSource {
    /// The estate's branch at the time of the request. `None` for an upload.
    pub fn branch(&self) -> Option<&str> {
        match self {
            RunSource::Commit(Commit { branch, .. })
            | RunSource::Revision(Revision { branch, .. }) => Some(branch),
            RunSource::Bundle(_) => None,
        }
    }
}

/// A commit of a repository.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Commit {
    /// The repository, with its host: `github.com/acme/infrastructure`.
    pub repository: String,
    /// Its full hash.
    pub sha: String,
    /// The branch that it is on, or that its pull request targets.
    pub branch: String,
    /// The pull or merge request that it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pull_request: Option<u64>,
}

/// A commit as a request or a schedule names it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Revision {
    /// The repository, with its host.
    pub repository: String,
    /// The estate's branch.
    pub branch: String,
    /// The hash, branch or tag.
    pub name: RevisionName,
}

/// How a commit is named.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RevisionName {
    /// By its full hash.
    Hash(String),
    /// By a branch, or by a tag if no branch has that name.
    Ref(String),
}

impl RevisionName {
    /// `None` unless the text is a full SHA-1 or SHA-256 hash.
    pub fn of_hash(text: &str) -> Option<RevisionName> {
        let is_full_hash =
            matches!(text.len(), 40 | 64) && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        is_full_hash.then(|| RevisionName::Hash(text.to_ascii_lowercase()))
    }

    /// `None` if git could read the text as a revision expression, or if it could alter the path of
    /// an API request. The rules follow git-check-ref-format.
    pub fn of_ref(text: &str) -> Option<RevisionName> {
        let special = |c: char| c.is_control() || " ~^:?*[\\".contains(c);
        let refused = text.len() > MAX_REF_BYTES
            || text.contains(special)
            || text.contains("..")
            || text.contains("@{")
            || text.split('/').any(|part| part.is_empty() || part.starts_with('.'));
        (!refused).then(|| RevisionName::Ref(text.to_owned()))
    }
}

impl fmt::Display for RevisionName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (RevisionName::Hash(text) | RevisionName::Ref(text)) = self;
        f.write_str(text)
    }
}
