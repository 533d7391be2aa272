//! A merged pull request in two parts: what the merge has settled, and what people can still edit.

use super::{MergedPullRequest, PostedComment, Review};
use crate::host::RepositoryHost;
use crate::markers;
use crate::repository::{Comparison, RefKind};
use run_model::host_error::{HostError, HostErrorKind};
use run_model::source::Commit;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The part of a [`MergedPullRequest`] that no longer changes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Merge {
    pub number: u64,
    pub authors: BTreeSet<String>,
    pub commits: BTreeSet<String>,
    pub(crate) head: String,
    pub(crate) merged_at: Option<String>,
    /// The commit that the branch moved to. GitHub omits it from API version 2026-03-10 on. GitLab
    /// omits it for a fast-forward without a squash, although a merge train rebases the commits.
    pub result: Option<String>,
    /// Its page at GitLab, whose reviews have no address of their own.
    pub(crate) url: String,
}

/// The reviews of a pull request, and its comments with a certain marker.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Discussion {
    pub(super) comments: Vec<PostedComment>,
    pub(super) reviews: Vec<Review>,
}

impl Merge {
    /// False if the host lags, and still describes the pull request as open.
    pub fn is_settled(&self) -> bool {
        self.merged_at.is_some()
    }

    /// The whole pull request, with the comment that starts with `marker`.
    pub fn with(
        self,
        discussion: Discussion,
        marker: &str,
    ) -> Result<MergedPullRequest, HostError> {
        let Merge { number, authors, commits, head, merged_at, .. } = self;
        let merged = merged_at.and_then(|time| time.parse().ok()).ok_or_else(|| HostError {
            host: "the host".to_owned(),
            problem: "returned a missing or invalid time".to_owned(),
            kind: HostErrorKind::Permanent,
        })?;
        let Discussion { comments, reviews } = discussion;
        let comment =
            markers::upgrade::select(marker, comments, |comment| &comment.body).into_iter().next();
        Ok(MergedPullRequest { number, head, merged, authors, commits, comment, reviews })
    }

    /// Whether a commit that has some of the pull request's commits has all of them. A reviewer has
    /// not approved the content of the earlier ones.
    pub async fn is_whole_in(
        &self,
        commit: &Commit,
        host: &dyn RepositoryHost,
    ) -> Result<bool, HostError> {
        Ok(match &self.result {
            Some(result) => host.compare(&commit.sha, result).await? == Comparison::Contained,
            None if host.pull_request_of(commit).await? != Some(self.number) => true,
            None if self.head == commit.sha => true,
            None if self.commits.contains(&commit.sha) => false,
            None => is_last_of(self.number, commit, host).await?,
        })
    }
}

/// Whether `commit` is the last one of this pull request on the branch: the next commit, if there
/// is one, came from elsewhere.
async fn is_last_of(
    number: u64,
    commit: &Commit,
    host: &dyn RepositoryHost,
) -> Result<bool, HostError> {
    let head = host.commit_at(RefKind::Branch, &commit.branch).await?;
    if head == commit.sha {
        return Ok(true);
    }
    let later = host.additions(&commit.sha, &head).await?.commits.unwrap_or_default();
    let Some(next) = later.into_iter().next() else { return Ok(false) };
    let next = Commit { sha: next.sha, ..commit.clone() };
    Ok(host.pull_request_of(&next).await? != Some(number))
}
