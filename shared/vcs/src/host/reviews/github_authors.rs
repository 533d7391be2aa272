//! The commits of a pull request at GitHub, and the people who have changed something in it.

use super::{MAX_ITEMS, clean_merge, list_all, too_long};
use crate::host::api::Api;
use crate::host::github_compare;
use crate::host::listed_commit::{Identified, ListedCommit, User, login};
use crate::host::paging::PAGE;
use run_model::host_error::HostError;
use serde::Deserialize;
use std::collections::BTreeSet;

/// The account that commits, and signs, what people do on GitHub's pages.
const GITHUB: &str = "web-flow";
/// The committer's name on an Enterprise server, which may have no such account and signs only if
/// it is set up to.
const ENTERPRISE_SERVER: &str = "GitHub Enterprise";
/// The most merge commits of one pull request that are examined, with four requests each. Any
/// others count as changes.
const MAX_MERGES: usize = 20;

#[derive(Deserialize)]
pub(super) struct PullRequest {
    user: Option<User>,
    pub(super) head: Identified,
    base: Option<Base>,
    pub(super) merged_at: Option<String>,
    /// After a merge, a squash or a rebase: the commit that the base branch moved to.
    pub(super) merge_commit_sha: Option<String>,
    commits: usize,
}

#[derive(Deserialize)]
struct Base {
    sha: Option<String>,
}

#[derive(Deserialize)]
struct Compared {
    #[serde(default)]
    commits: Vec<ListedCommit>,
}

/// A pull request, its authors and the hashes of its commits.
pub(super) struct Work {
    pub(super) request: PullRequest,
    pub(super) authors: BTreeSet<String>,
    pub(super) hashes: BTreeSet<String>,
}

impl Work {
    /// Reads a pull request of `/repos/OWNER/NAME`.
    pub(super) async fn read(api: &Api, repository: &str, number: u64) -> Result<Work, HostError> {
        let path = format!("{repository}/pulls/{number}");
        let request: PullRequest = api.get(&path).await?;
        let commits = commits(api, repository, &path, &request).await?;
        let hashes: BTreeSet<String> = commits.iter().map(|commit| commit.sha.clone()).collect();
        // A parent that the pull request does not list is on the base branch.
        let merges_base = |commit: &ListedCommit| {
            commit
                .merged()
                .is_some_and(|parents| parents.iter().any(|parent| !hashes.contains(*parent)))
        };
        let (mut merges, others): (Vec<_>, Vec<_>) = commits.into_iter().partition(merges_base);
        merges.extend(merge_by_hand(api, repository, &request).await?);
        let mut authors: BTreeSet<String> = others.iter().flat_map(ListedCommit::people).collect();
        authors.extend(login(request.user.as_ref()).map(str::to_owned));
        let mut budget = MAX_MERGES;
        for merge in &merges {
            if let Some(parents) = merge.merged()
                && budget > 0
                && !merge.is_by(&authors)
            {
                budget -= 1;
                if clean_merge::is_clean(api, repository, &merge.sha, parents).await? {
                    continue;
                }
            }
            authors.extend(merge.people());
        }
        Ok(Work { request, authors, hashes })
    }
}

impl ListedCommit {
    /// Whether its author and committer are known to be among `logins`.
    fn is_by(&self, logins: &BTreeSet<String>) -> bool {
        let is_among = |user: Option<&User>| login(user).is_some_and(|name| logins.contains(name));
        is_among(self.author.as_ref()) && (self.is_by_github() || is_among(self.committer.as_ref()))
    }

    fn names_enterprise_server(&self) -> bool {
        self.commit.committer.as_ref().and_then(|by| by.name.as_deref()) == Some(ENTERPRISE_SERVER)
    }

    /// Anyone can name GitHub as the committer, but only GitHub can sign such a commit.
    fn is_by_github(&self) -> bool {
        login(self.committer.as_ref()) == Some(GITHUB)
            && self.commit.verification.as_ref().is_some_and(|verification| verification.verified)
    }
}

/// All commits of the pull request at `path`. Its own list ends after 250, and a comparison does
/// not.
async fn commits(
    api: &Api,
    repository: &str,
    path: &str,
    request: &PullRequest,
) -> Result<Vec<ListedCommit>, HostError> {
    let mut listed: Vec<ListedCommit> = list_all(api, &format!("{path}/commits")).await?;
    if listed.len() >= request.commits {
        return Ok(listed);
    }
    if request.commits > MAX_ITEMS {
        return Err(too_long(api, path));
    }
    let base = request
        .base
        .as_ref()
        .and_then(|base| base.sha.as_deref())
        .ok_or_else(|| too_long(api, path))?;
    let comparison = github_compare::path(repository, base, &request.head.sha);
    let mut all_commits = Vec::new();
    // One commit too many shows that the comparison is not that of the pull request.
    for page in 1..=request.commits / PAGE + 1 {
        let Compared { commits } =
            api.get(&format!("{comparison}?per_page={PAGE}&page={page}")).await?;
        let is_last = commits.len() != PAGE;
        all_commits.extend(commits);
        if is_last {
            break;
        }
    }
    if all_commits.len() != request.commits {
        return Err(too_long(api, path));
    }
    // The comparison only adds to the pull request's own list, so that it can hide no author.
    let listed_shas: BTreeSet<String> = listed.iter().map(|commit| commit.sha.clone()).collect();
    listed.extend(all_commits.into_iter().filter(|commit| !listed_shas.contains(&commit.sha)));
    Ok(listed)
}

/// The commit that merged a pull request into its branch, if a person has made and pushed it.
/// GitHub's own never resolves a conflict.
async fn merge_by_hand(
    api: &Api,
    repository: &str,
    request: &PullRequest,
) -> Result<Option<ListedCommit>, HostError> {
    let head = &request.head.sha;
    let Some(result) = request.merge_commit_sha.as_ref().filter(|result| *result != head) else {
        return Ok(None);
    };
    let commits = match api.get(&github_compare::path(repository, head, result)).await {
        Ok(Compared { commits }) => commits,
        Err(error) if error.is_retryable() => return Err(error),
        Err(error) => {
            tracing::warn!(%error, "cannot list the commits of a merge");
            Vec::new()
        }
    };
    let result = commits.into_iter().find(|commit| commit.sha == *result);
    Ok(result.filter(|commit| {
        commit.is_merge() && !commit.is_by_github() && !commit.names_enterprise_server()
    }))
}
