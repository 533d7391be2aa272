//! Compares two commits: their order, the commits between them and the paths that differ.

use crate::commits::RangeCommit;
use crate::history::{self, Listing};
use crate::repository::{Additions, Comparison, Repository, unless_absent};
use modules::bundle::{TreeEntry, TreeMode};
use run_model::host_error::HostError;
use run_model::host_error::HostErrorKind::{Absent, Forbidden, Permanent, Transient};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The position of a head commit relative to a base.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CommitOrder {
    /// They are the same commit.
    Identical,
    /// The head descends from the base.
    Ahead,
    /// The head is an ancestor of the base.
    Behind,
    /// Each has commits that the other lacks, as after a force push.
    Diverged,
}

impl CommitOrder {
    fn from_difference(adds_commits: bool, removes_commits: bool) -> CommitOrder {
        match (adds_commits, removes_commits) {
            (false, false) => CommitOrder::Identical,
            (true, false) => CommitOrder::Ahead,
            (false, true) => CommitOrder::Behind,
            (true, true) => CommitOrder::Diverged,
        }
    }
}

/// The difference between a base commit and a head.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommitRange {
    /// The position of the head.
    pub order: CommitOrder,
    /// The commits that only the head has, oldest first. `None` if the host does not list them all.
    pub added: Option<Vec<RangeCommit>>,
    /// The commits that only the base has, oldest first. `None` if the host does not list them all.
    pub removed: Option<Vec<RangeCommit>>,
    /// The files that either side changed since their common ancestor, with both names of a renamed
    /// file. `None` if the host does not list them all.
    pub paths: Option<Vec<String>>,
}

impl CommitRange {
    /// Compares two commits, named by their full hashes. At GitHub this usually takes one request,
    /// and at GitLab two.
    ///
    /// # Errors
    /// If a request fails. A failure is never reported as an unknown list. The kind is `Absent` if
    /// the host lacks a commit.
    pub async fn between(
        repository: &dyn Repository,
        base: &str,
        head: &str,
    ) -> Result<CommitRange, HostError> {
        let nothing = || Additions {
            comparison: Comparison::Contained,
            commits: Some(Vec::new()),
            contains_base: true,
        };
        let forward =
            if base == head { nothing() } else { repository.additions(base, head).await? };
        let backward = if forward.contains_base {
            nothing()
        } else {
            repository.additions(head, base).await?
        };
        let is_ahead = |side: &Additions| side.comparison != Comparison::Contained;
        let order = CommitOrder::from_difference(is_ahead(&forward), is_ahead(&backward));
        let paths =
            files(forward.comparison).zip(files(backward.comparison)).map(|(added, removed)| {
                added.into_iter().chain(removed).collect::<BTreeSet<_>>().into_iter().collect()
            });
        Ok(CommitRange { order, added: forward.commits, removed: backward.commits, paths })
    }

    /// Like [`CommitRange::between`], but reads trees and histories if the comparison is cut short
    /// or fails. `paths` is `None` only if the host cannot list the trees.
    ///
    /// # Errors
    /// The kind is `Absent` or `Permanent` only if the host will never compare the two commits.
    pub async fn exact(
        repository: &dyn Repository,
        base: &str,
        head: &str,
    ) -> Result<CommitRange, HostError> {
        let mut range = match Self::between(repository, base, head).await {
            Ok(range) => range,
            Err(error) => return Self::without_comparison(repository, base, head, error).await,
        };
        // After a rebase, both sides list files that are the same in the end.
        if range.paths.is_none() || range.order == CommitOrder::Diverged {
            range.paths = differing_paths(repository, base, head).await?.or(range.paths);
        }
        Ok(range)
    }

    /// Builds the range from histories and trees, after the comparison has failed with `error`.
    async fn without_comparison(
        repository: &dyn Repository,
        base: &str,
        head: &str,
        mut error: HostError,
    ) -> Result<CommitRange, HostError> {
        match error.kind {
            Forbidden => return Err(error),
            Absent if unless_absent(repository.describe(base).await)?.is_none() => {
                return Err(error);
            }
            // The host lags, unless the histories show that the commits have no common ancestor.
            Absent => error.kind = Transient,
            Transient | Permanent => {}
        }
        let (added, removed) = match history::list(repository, base, head).await {
            Ok(Listing::Complete { added, removed }) => (added, removed),
            Ok(Listing::TooLong) => return Err(HostError { kind: Permanent, ..error }),
            Ok(Listing::Unavailable) => return Err(error),
            // An outage or an expired token says nothing about the commits.
            Err(_) => return Err(HostError { kind: Transient, ..error }),
        };
        let paths = match differing_paths(repository, base, head).await {
            Ok(None) | Err(_) if error.is_retryable() => return Err(error),
            paths => paths?,
        };
        let order = CommitOrder::from_difference(!added.is_empty(), !removed.is_empty());
        Ok(CommitRange { order, added: Some(added), removed: Some(removed), paths })
    }
}

/// The files, links and submodules whose content or mode differs between two commits.
async fn differing_paths(
    repository: &dyn Repository,
    base: &str,
    head: &str,
) -> Result<Option<Vec<String>>, HostError> {
    let Some(before) = entries(repository, base).await? else { return Ok(None) };
    let Some(after) = entries(repository, head).await? else { return Ok(None) };
    let paths: BTreeSet<_> = before
        .keys()
        .chain(after.keys())
        .filter(|path| before.get(*path) != after.get(*path))
        .collect();
    Ok(Some(paths.into_iter().cloned().collect()))
}

/// A commit's tree without its directories. `None` if it is not served or is too large.
async fn entries(
    repository: &dyn Repository,
    sha: &str,
) -> Result<Option<BTreeMap<String, (TreeMode, String)>>, HostError> {
    let tree = match repository.tree(sha).await {
        Err(error) if error.kind == Permanent => None,
        tree => tree?,
    };
    let file =
        |TreeEntry { path, mode, id }| (mode != TreeMode::Directory).then_some((path, (mode, id)));
    Ok(tree.map(|tree| tree.into_iter().filter_map(file).collect()))
}

fn files(comparison: Comparison) -> Option<Vec<String>> {
    match comparison {
        Comparison::Contained => Some(Vec::new()),
        Comparison::Ahead { files } => files,
    }
}
