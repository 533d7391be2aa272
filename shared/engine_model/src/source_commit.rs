//! The Git commit that a plan is made from, and its order relative to other commits.
//!
//! Two jobs rarely have each other's commit, so each stores what its own checkout shows. The
//! comparison uses only those facts.

use serde::{Deserialize, Serialize};
use std::cmp::Ordering;
use std::fmt;

/// How many of a commit's nearest ancestors are stored.
pub const MAX_ANCESTORS: usize = 32;

/// How many digits of an ancestor's hash are stored.
pub const ANCESTOR_DIGITS: usize = 12;

/// A commit, with what its checkout or its CI job shows about it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SourceCommit {
    pub hash: String,
    /// The repository, as `HOST/PATH`.
    pub repository: Option<String>,
    pub branch: Option<Branch>,
    /// The committer's time, in seconds since the epoch.
    pub time: Option<i64>,
    /// The abbreviated hashes of the nearest ancestors.
    pub ancestors: Vec<String>,
    /// Whether `ancestors` may lack a commit between this one and a listed one, as in a shallow
    /// clone of a merge.
    pub has_gaps: bool,
    /// If there are gaps, how many of `ancestors` come before the first one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before_gaps: Option<usize>,
    /// If this is a merge, the abbreviated hash of the commit that it has merged into.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub base: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Branch {
    pub name: String,
    /// Whether it is the Git host's branch, as a CI system or a deployment names it. Two people can
    /// each have a local branch of the same name.
    pub is_at_host: bool,
}

/// The order of a commit relative to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommitOrder {
    Same,
    Earlier,
    Later,
    /// They may be in one line of history, but nothing shows which is the later one.
    Unknown,
    /// They are on separate lines of history.
    Sibling,
}

impl SourceCommit {
    /// The order of this commit relative to `other`.
    pub fn order(&self, other: &SourceCommit) -> CommitOrder {
        if self.hash == other.hash {
            return CommitOrder::Same;
        }
        if self.has_ancestor(other) {
            return CommitOrder::Later;
        }
        if other.has_ancestor(self) {
            return CommitOrder::Earlier;
        }
        if self.is_sibling_of(other) {
            return CommitOrder::Sibling;
        }
        match self.time.zip(other.time).map(|(own, other)| own.cmp(&other)) {
            Some(Ordering::Less) => CommitOrder::Earlier,
            Some(Ordering::Greater) => CommitOrder::Later,
            Some(Ordering::Equal) | None => CommitOrder::Unknown,
        }
    }

    /// Whether this commit is certainly the later one. Times prove that only within one branch: a
    /// fix of an old release can be newer than the next release.
    pub fn is_known_to_follow(&self, other: &SourceCommit) -> bool {
        let is_same_branch =
            self.branch.as_ref().zip(other.branch.as_ref()).is_some_and(|(own, theirs)| {
                // A local commit may never be pushed, so it follows none of the host's.
                own.name == theirs.name && (own.is_at_host || !theirs.is_at_host)
            });
        self.order(other) == CommitOrder::Later && (is_same_branch || self.has_ancestor(other))
    }

    /// Whether this commit, which may be a pull request's, was made on top of `other`. If a shallow
    /// clone does not show that, a newer commit is taken to be.
    fn builds_on(&self, other: &SourceCommit) -> bool {
        self.includes(other) || other.is_older_than(self) && !self.is_known_to_lack(other)
    }

    /// Whether `other` is certainly not in this commit's history.
    fn is_known_to_lack(&self, other: &SourceCommit) -> bool {
        // If it were, it would be listed before its own ancestors, unless it is in a gap.
        let complete = if self.has_gaps { self.before_gaps.unwrap_or(0) } else { usize::MAX };
        let has_forked =
            self.ancestors.iter().take(complete).any(|ancestor| other.ancestors.contains(ancestor));
        !self.includes(other)
            && (self.is_older_than(other) || other.has_ancestor(self) || has_forked)
    }

    /// Whether this commit certainly lacks the merge of another pull request. That merge does not
    /// include `other` itself if it is a test merge or gets squashed, so ancestors cannot show it.
    fn precedes_merge_of(&self, other: &SourceCommit) -> bool {
        let has_same_base = self.base.is_some() && self.base == other.base;
        self.branch != other.branch && (self.is_older_than(other) || has_same_base)
    }

    fn is_older_than(&self, other: &SourceCommit) -> bool {
        self.time.zip(other.time).is_some_and(|(own, other)| own < other)
    }

    /// Whether a CI system runs its job for a pull request.
    pub fn is_of_pull_request(&self) -> bool {
        self.branch.as_ref().is_some_and(|branch| branch.name.starts_with("refs/"))
    }

    fn includes(&self, other: &SourceCommit) -> bool {
        self.hash == other.hash || self.has_ancestor(other)
    }

    /// Whether this commit, which a job has checked out, can be the merge of the planned one into
    /// another branch.
    pub fn may_be_merge_of(&self, planned: &SourceCommit) -> bool {
        let branch = self.branch.as_ref().map(|branch| &branch.name);
        let planned_branch = planned.branch.as_ref().map(|branch| &branch.name);
        let is_elsewhere =
            if branch.is_some() { branch != planned_branch } else { self.hash != planned.hash };
        is_elsewhere
            && !self.is_older_than(planned)
            && !planned.has_ancestor(self)
            && !self.is_in_other_repository(planned)
    }

    fn shares_ancestor_with(&self, other: &SourceCommit) -> bool {
        self.ancestors.iter().any(|ancestor| other.ancestors.contains(ancestor))
    }

    fn is_in_other_repository(&self, other: &SourceCommit) -> bool {
        let names = self.repository.as_ref().zip(other.repository.as_ref());
        names.is_some_and(|(own, theirs)| !is_same_repository(own, theirs))
    }

    fn has_ancestor(&self, other: &SourceCommit) -> bool {
        self.ancestors.iter().any(|ancestor| other.hash.starts_with(ancestor))
    }

    /// Whether two commits, neither of which lists the other, are on separate lines of history.
    fn is_sibling_of(&self, other: &SourceCommit) -> bool {
        if self.is_in_other_repository(other) {
            return true;
        }
        if let Some((own, theirs)) = self.branch.as_ref().zip(other.branch.as_ref()) {
            if own.name != theirs.name {
                return true;
            }
            // One has replaced the other: by a force push, or as the test merge of a pull request.
            if own.is_at_host && theirs.is_at_host {
                return false;
            }
        }
        // If one descended from the other, it would list the other before any shared ancestor.
        !self.has_gaps && !other.has_gaps && self.shares_ancestor_with(other)
    }
}

/// The commits that place an apply in a branch's history.
#[derive(Clone, Copy, Debug)]
pub struct JobCommits<'a> {
    pub planned: &'a SourceCommit,
    /// The commit that has merged the planned one, if the job that applies has that checked out.
    pub merged: Option<&'a SourceCommit>,
}

impl<'a> JobCommits<'a> {
    /// The commit that stands for the apply on its branch.
    pub fn on_branch(self) -> &'a SourceCommit {
        self.merged.unwrap_or(self.planned)
    }

    /// The two commits that show the order: the planned ones, unless those are siblings.
    pub fn paired_with(self, other: JobCommits<'a>) -> (&'a SourceCommit, &'a SourceCommit) {
        if self.planned.order(other.planned) == CommitOrder::Sibling {
            (self.on_branch(), other.on_branch())
        } else {
            (self.planned, other.planned)
        }
    }

    /// Whether this is a pull request's plan that was made without the changes of an earlier apply,
    /// and so would undo them.
    pub fn lacks_changes_of(self, other: JobCommits<'_>) -> bool {
        let planned = self.planned;
        let applied = other.on_branch();
        // A pull request on top of another has that one's changes without its merge.
        if planned.includes(other.planned) || planned.is_in_other_repository(applied) {
            return false;
        }
        match self.merged {
            Some(merged) => {
                merged.is_known_to_follow(applied) && planned.is_known_to_lack(applied)
                    || applied.is_of_pull_request() && planned.precedes_merge_of(applied)
            }
            // Open pull requests may replace each other on purpose, in a shared sandbox.
            None => {
                planned.is_of_pull_request()
                    && !applied.is_of_pull_request()
                    && applied.branch.as_ref().is_some_and(|branch| branch.is_at_host)
                    && planned.is_known_to_lack(applied)
            }
        }
    }

    /// The order of this apply relative to `other`. The plans of two pull requests have the order
    /// of their merges, but only if the later one was made with the earlier merge. Otherwise each
    /// has just its own changes.
    pub fn order(self, other: JobCommits<'_>) -> CommitOrder {
        let order = self.planned.order(other.planned);
        if order != CommitOrder::Sibling {
            return order;
        }
        match self.on_branch().order(other.on_branch()) {
            CommitOrder::Later if self.planned.builds_on(other.on_branch()) => CommitOrder::Later,
            CommitOrder::Earlier if other.planned.builds_on(self.on_branch()) => {
                CommitOrder::Earlier
            }
            _ => CommitOrder::Sibling,
        }
    }
}

/// The short hash.
impl fmt::Display for SourceCommit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.7}", self.hash)
    }
}

/// Whether the path of one address ends with that of the other. The host may be an alias, and some
/// hosts add a prefix for one protocol, such as `scm/` or `v3/`.
pub fn is_same_repository(first_name: &str, other: &str) -> bool {
    let parts = |name: &str| -> Vec<String> {
        let path = name.split_once('/').map_or(name, |(_, path)| path).to_lowercase();
        // Azure DevOps has these in only some of a repository's addresses.
        path.split('/')
            .filter(|part| !matches!(*part, "_git" | "defaultcollection"))
            .map(str::to_owned)
            .collect()
    };
    let first = parts(first_name);
    let other = parts(other);
    first.ends_with(&other) || other.ends_with(&first)
}
