//! Compares two commits: their order, the commits between them and the paths that differ.

use crate::commits::RangeCommit;
use crate::repository::{Additions, Comparison, Repository};
use run_model::host_error::HostError;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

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

/// The difference between a base commit and a head.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommitRange {
    /// The position of the head.
    pub order: CommitOrder,
    /// The commits that only the head has, oldest first. `None` if the host does not list them all.
    pub added: Option<Vec<RangeCommit>>,
    /// The commits that only the base has, oldest first. `None` if the host does not list them all.
    pub removed: Option<Vec<RangeCommit>>,
    /// The files that either side changed since their common ancestor, with both names of a renamed file. `None` if the host
    /// does not list them all.
    pub paths: Option<Vec<String>>,
}

impl CommitRange {
    /// Compares two commits, named by their full hashes. At GitHub this usually takes one request, and at GitLab two.
    ///
    /// # Errors
    /// If a request fails. A failure is never reported as an unknown list. The kind is `Absent` if the host lacks a commit.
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
        let forward = match base == head {
            true => nothing(),
            false => repository.additions(base, head).await?,
        };
        let backward = match forward.contains_base {
            true => nothing(),
            false => repository.additions(head, base).await?,
        };
        let order = match (&forward.comparison, &backward.comparison) {
            (Comparison::Contained, Comparison::Contained) => CommitOrder::Identical,
            (Comparison::Ahead { .. }, Comparison::Contained) => CommitOrder::Ahead,
            (Comparison::Contained, Comparison::Ahead { .. }) => CommitOrder::Behind,
            (Comparison::Ahead { .. }, Comparison::Ahead { .. }) => CommitOrder::Diverged,
        };
        let paths = files(forward.comparison).zip(files(backward.comparison));
        let paths = paths.map(|(added, removed)| {
            added.into_iter().chain(removed).collect::<BTreeSet<_>>().into_iter().collect()
        });
        Ok(CommitRange { order, added: forward.commits, removed: backward.commits, paths })
    }
}

fn files(comparison: Comparison) -> Option<Vec<String>> {
    match comparison {
        Comparison::Contained => Some(Vec::new()),
        Comparison::Ahead { files } => files,
    }
}
