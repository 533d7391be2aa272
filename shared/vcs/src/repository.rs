//! Read access to git repositories for `fetch`, and the rules for which commits a request may name.

use crate::commits::{Description, HistoryCommit, RangeCommit};
use async_trait::async_trait;
use bytes::Bytes;
use modules::bundle::{BundleError, CommitFiles, TreeEntry};
use run_model::host_error::{HostError, HostErrorKind, RepositoryError};
use run_model::reference::Mode;
use run_model::source::{Commit, Revision, RevisionName};
use run_model::status::Status;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The size limit of [`read_file`], in bytes.
const MAX_FILE_BYTES: u64 = 4 << 20;

/// The repositories of a deployment.
#[async_trait]
pub trait Repositories: Send + Sync {
    /// Opens a repository, named by host and path.
    ///
    /// # Errors
    /// If it is not configured, or its credentials cannot be obtained.
    async fn open(&self, repository: &str) -> Result<Arc<dyn Repository>, RepositoryError>;
}

/// A repository at a host, or a clone. Commits are named by their full hashes.
#[async_trait]
pub trait Repository: Send + Sync {
    /// The `.tar.gz` of a commit, with all files in one top-level directory.
    ///
    /// # Errors
    /// If the request fails, or the archive exceeds `limit` bytes.
    async fn archive(&self, sha: &str, limit: u64) -> Result<Bytes, HostError>;

    /// The commit that a branch or a tag points at.
    ///
    /// # Errors
    /// If the request fails. The kind is [`HostErrorKind::Absent`] if the ref does not exist.
    async fn commit_at(&self, kind: RefKind, name: &str) -> Result<String, HostError>;

    /// The changes that merging `head` into `base` would add.
    ///
    /// # Errors
    /// If the request fails.
    async fn compare(&self, base: &str, head: &str) -> Result<Comparison, HostError>;

    /// Like [`Repository::compare`], with the commits. Use
    /// [`CommitRange::between`](super::range::CommitRange::between).
    ///
    /// # Errors
    /// If a request fails.
    async fn additions(&self, base: &str, head: &str) -> Result<Additions, HostError>;

    /// A page of a commit's history, newest first and counted from 1. Empty if there is none.
    async fn history(&self, _sha: &str, _page: usize) -> Result<Vec<HistoryCommit>, HostError> {
        Ok(Vec::new())
    }

    /// A regular file of a commit. `None` if only the archive can show what is at the path.
    async fn file(&self, sha: &str, path: &str, limit: u64) -> Result<Option<Bytes>, HostError>;

    /// The message and the author of a commit.
    ///
    /// # Errors
    /// If the request fails.
    async fn describe(&self, sha: &str) -> Result<Description, HostError>;

    /// The latest commit and the target of a pull request. `None` if it comes from a fork, or the
    /// repository has no pull requests.
    ///
    /// # Errors
    /// If the request fails.
    async fn pull_request_head(&self, _number: u64) -> Result<Option<PullRequestHead>, HostError> {
        Ok(None)
    }

    /// The commit that the host has made to test merging a pull request. It may be outdated, so
    /// check its parents.
    ///
    /// # Errors
    /// If a request fails.
    async fn test_merge(&self, _number: u64) -> Result<TestMerge, HostError> {
        Ok(TestMerge::Unavailable)
    }

    /// Every entry of a commit's tree, including those that its archive omits. `None` if the host
    /// does not serve trees.
    ///
    /// # Errors
    /// If the request fails, or the tree is too large to list.
    async fn tree(&self, sha: &str) -> Result<Option<Vec<TreeEntry>>, HostError>;

    /// The content of an entry of [`Repository::tree`].
    ///
    /// # Errors
    /// If the request fails, or the content exceeds `limit` bytes.
    async fn blob(&self, id: &str, limit: u64) -> Result<Bytes, HostError>;
}

/// The present state of a pull request whose commits took push access to create.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PullRequestHead {
    /// Its latest commit.
    pub sha: String,
    /// The branch that it would be merged into, if the host names it.
    pub target: Option<String>,
}

/// The result of a host's attempt to merge a pull request without changing its branch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TestMerge {
    Commit {
        sha: String,
        parents: Vec<String>,
    },
    /// The host is still working on it.
    Pending,
    Conflict,
    Unavailable,
}

/// The kinds of ref that need push access to set. Pull request refs are excluded, because they do
/// not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RefKind {
    /// Below `refs/heads`.
    Branch,
    /// Below `refs/tags`.
    Tag,
}

impl RefKind {
    /// Its namespace under `refs`.
    pub(crate) fn namespace(self) -> &'static str {
        match self {
            RefKind::Branch => "heads",
            RefKind::Tag => "tags",
        }
    }
}

/// The result of comparing a head commit with a base.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Comparison {
    /// The head is the base or one of its ancestors.
    Contained,
    /// The head has commits that the base lacks.
    Ahead {
        /// The files that they change, with both names of a renamed file. `None` if the list would
        /// be incomplete.
        files: Option<Vec<String>>,
    },
}

/// Resolves a revision to a commit. Except for a plan-only run of a branch or tag, the commit must
/// be on the estate's branch. A hash is always checked, because hosts also serve the commits of
/// forks under the repository's name.
pub async fn resolve(
    repository: &dyn Repository,
    revision: &Revision,
    mode: Mode,
) -> Result<Commit, RepositoryError> {
    let Revision { branch, name, .. } = revision;
    let commit = |sha| Commit {
        repository: revision.repository.clone(),
        sha,
        branch: branch.clone(),
        pull_request: None,
    };
    let head = repository.commit_at(RefKind::Branch, branch).await;
    let head = unless_absent(head)?.ok_or_else(|| RepositoryError::NoBranch(branch.clone()))?;
    let sha = match name {
        RevisionName::Ref(name) if name == branch => return Ok(commit(head)),
        RevisionName::Ref(name) if mode == Mode::Plan => {
            return branch_or_tag(repository, name).await.map(commit);
        }
        RevisionName::Ref(name) => branch_or_tag(repository, name).await?,
        RevisionName::Hash(sha) => sha.clone(),
    };
    if sha == head
        || unless_absent(repository.compare(&head, &sha).await)? == Some(Comparison::Contained)
    {
        Ok(commit(sha))
    } else {
        Err(RepositoryError::OffBranch { name: name.clone(), branch: branch.clone() })
    }
}

async fn branch_or_tag(repository: &dyn Repository, name: &str) -> Result<String, RepositoryError> {
    for kind in [RefKind::Branch, RefKind::Tag] {
        if let Some(sha) = unless_absent(repository.commit_at(kind, name).await)? {
            return Ok(sha);
        }
    }
    Err(RepositoryError::NoRef(name.to_owned()))
}

/// The files that a commit would change on its target branch, or `None` if the host will never list
/// them. A transient failure is an error.
pub async fn proposed_files(
    repository: &dyn Repository,
    commit: &Commit,
) -> Result<Option<Vec<String>>, RepositoryError> {
    let compared = async {
        let base = repository.commit_at(RefKind::Branch, &commit.branch).await?;
        repository.compare(&base, &commit.sha).await
    };
    match compared.await {
        Ok(Comparison::Ahead { files }) => Ok(files),
        Err(error) if error.is_retryable() => Err(error.into()),
        Err(error) => {
            tracing::warn!(%error, "cannot compare the commit with its branch");
            Ok(None)
        }
        Ok(Comparison::Contained) => Ok(None),
    }
}

/// One small file of a commit, with links followed. `None` only if the commit surely lacks it. This
/// may download the commit's archive, of at most `archive_limit` bytes.
pub async fn read_file(
    repository: &dyn Repository,
    sha: &str,
    path: &str,
    archive_limit: u64,
) -> Result<Option<Bytes>, HostError> {
    if let Some(content) =
        unless_absent(repository.file(sha, path, MAX_FILE_BYTES).await)?.flatten()
    {
        return Ok(Some(content));
    }
    let unreadable = |reason: &str| HostError {
        host: "the repository".to_owned(),
        problem: format!("cannot serve {path} of commit {sha}: {reason}"),
        kind: HostErrorKind::Permanent,
    };
    let damaged = |error: BundleError| unreadable(&error.to_string());
    let archive = repository.archive(sha, archive_limit).await?;
    let outline = CommitFiles::outline(&archive, sha, |path| path.ends_with(".gitattributes"))
        .map_err(damaged)?;
    let may_exist = outline.contains(path) || outline.export_rules().is_some();
    let mut files = outline.finish().map_err(damaged)?.only(&[path].into());
    files.fill(sha, &archive).map_err(damaged)?;
    if let Some(file) = files.get(path) {
        return Ok(Some(file.content.clone()));
    }
    let tree = repository.tree(sha).await?;
    if tree.map_or(may_exist, |tree| tree.iter().any(|entry| entry.path == path)) {
        Err(unreadable("the commit's archive lacks its content"))
    } else {
        Ok(None)
    }
}

pub(crate) fn unless_absent<T>(answer: Result<T, HostError>) -> Result<Option<T>, HostError> {
    match answer {
        Err(error) if error.kind == HostErrorKind::Absent => Ok(None),
        answer => answer.map(Some),
    }
}

/// The state of a commit status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CommitState {
    /// The run has not ended.
    Pending,
    /// The run succeeded.
    Success,
    /// The run ended without success.
    Failure,
}

impl CommitState {
    /// The state for a run's status.
    pub fn of(status: Status) -> CommitState {
        if !status.is_final() {
            CommitState::Pending
        } else if status.is_success() {
            CommitState::Success
        } else {
            CommitState::Failure
        }
    }
}

/// One direction of a comparison: the work that a head has and a base lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Additions {
    /// The changed files.
    pub comparison: Comparison,
    /// The commits, oldest first. `None` if the list would be incomplete.
    pub commits: Option<Vec<RangeCommit>>,
    /// Whether the base is known to be an ancestor of the head, which saves comparing in the other
    /// direction.
    pub contains_base: bool,
}
