//! Decides whether a commit is the one that merging a pull request moved the branch to.
//!
//! Hosts also link a pull request to its earlier commits, whose content the reviewer did not approve.

use super::MergedPullRequest;
use crate::host::RepositoryHost;
use crate::repository::RefKind;
use run_model::host_error::HostError;
use run_model::source::Commit;

/// A merged pull request, and the host's record of its result.
pub(crate) struct Merge {
    pub(super) request: MergedPullRequest,
    /// The commit that the branch moved to. GitHub omits it from API version 2026-03-10 on. GitLab omits it for a fast-forward
    /// merge without a squash, although a merge train then rebases the commits.
    pub(super) result: Option<String>,
}

impl Merge {
    /// The pull request, if `commit` is its result. The host must have linked the two.
    pub(crate) async fn if_it_produced(
        self,
        commit: &Commit,
        host: &dyn RepositoryHost,
    ) -> Result<Option<MergedPullRequest>, HostError> {
        let is_result = match &self.result {
            Some(result) => *result == commit.sha,
            None if self.request.head == commit.sha => true,
            None if self.request.commits.contains(&commit.sha) => false,
            None => is_last_of(self.request.number, commit, host).await?,
        };
        Ok(is_result.then_some(self.request))
    }
}

/// Whether `commit` is the last one of this pull request on the branch: the next commit, if there is one, came from
/// elsewhere.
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
