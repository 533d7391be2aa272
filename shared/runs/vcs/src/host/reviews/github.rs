//! Pull requests and reviews at GitHub.

use super::merge_result::Merge;
use super::{
    MergedPullRequest, PostedComment, Review, ReviewVerdict, list_all, required_time, too_long,
};
use crate::commits::co_authors;
use crate::host::api::Api;
use crate::markers;
use run_model::host_error::HostError;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Deserialize)]
struct PullRequest {
    user: Option<User>,
    head: Head,
    merged_at: Option<String>,
    /// After a merge, a squash or a rebase: the commit that the base branch moved to.
    merge_commit_sha: Option<String>,
    commits: usize,
}

#[derive(Deserialize)]
struct Head {
    sha: String,
}

#[derive(Deserialize)]
struct User {
    login: Option<String>,
}

#[derive(Deserialize)]
struct ListedCommit {
    sha: Option<String>,
    author: Option<User>,
    committer: Option<User>,
    commit: GitCommit,
}

#[derive(Deserialize)]
struct GitCommit {
    author: Option<Signature>,
    committer: Option<Signature>,
    #[serde(default)]
    message: String,
}

#[derive(Deserialize)]
struct Signature {
    email: Option<String>,
}

#[derive(Deserialize)]
struct ListedReview {
    user: Option<User>,
    state: String,
    commit_id: Option<String>,
    submitted_at: Option<String>,
    html_url: String,
}

/// A pull request, its authors and the hashes of its commits.
struct Work {
    request: PullRequest,
    authors: BTreeSet<String>,
    hashes: Vec<String>,
}

/// The authors of a pull request of `/repos/OWNER/NAME`.
pub(crate) async fn authors(
    api: &Api,
    repository: &str,
    number: u64,
) -> Result<BTreeSet<String>, HostError> {
    Ok(work(api, &format!("{repository}/pulls/{number}")).await?.authors)
}

async fn work(api: &Api, path: &str) -> Result<Work, HostError> {
    let mut request: PullRequest = api.get(path).await?;
    let commits_path = format!("{path}/commits");
    let commits: Vec<ListedCommit> = list_all(api, &commits_path).await?;
    // GitHub lists 250 commits at most.
    if commits.len() < request.commits {
        return Err(too_long(api, &commits_path));
    }
    let mut authors: BTreeSet<String> = login(request.user.take()).into_iter().collect();
    let mut hashes = Vec::new();
    for ListedCommit { sha, author, committer, commit } in commits {
        hashes.extend(sha);
        authors.extend([author, committer].into_iter().filter_map(login));
        authors.extend([commit.author, commit.committer].into_iter().filter_map(|by| by?.email));
        authors.extend(co_authors(&commit.message));
    }
    Ok(Work { request, authors, hashes })
}

/// Reads a merged pull request of `/repos/OWNER/NAME`.
pub(crate) async fn read(
    api: &Api,
    repository: &str,
    number: u64,
    marker: &str,
) -> Result<Merge, HostError> {
    let path = format!("{repository}/pulls/{number}");
    let Work { request, authors, hashes } = work(api, &path).await?;
    let comments: Vec<PostedComment> =
        list_all(api, &format!("{repository}/issues/{number}/comments")).await?;
    let marker = markers::current(marker, comments.iter().map(|comment| &*comment.body));
    let merged = MergedPullRequest {
        number,
        head: request.head.sha,
        merged: required_time(api, request.merged_at.as_deref())?,
        authors,
        comment: comments.into_iter().find(|comment| comment.body.starts_with(marker)),
        reviews: latest_verdicts(api, list_all(api, &format!("{path}/reviews")).await?)?,
    };
    Ok(Merge { request: merged, result: request.merge_commit_sha, commits: hashes })
}

fn login(user: Option<User>) -> Option<String> {
    user?.login
}

/// Reviews are listed oldest first. One that only comments leaves its author's verdict as it was.
fn latest_verdicts(api: &Api, reviews: Vec<ListedReview>) -> Result<Vec<Review>, HostError> {
    let mut latest = BTreeMap::new();
    for review in reviews {
        let verdict = match review.state.as_str() {
            "COMMENTED" | "PENDING" => continue,
            "APPROVED" => ReviewVerdict::Approved,
            "CHANGES_REQUESTED" => ReviewVerdict::ChangesRequested,
            _ => ReviewVerdict::Dismissed,
        };
        let Some(login) = login(review.user) else { continue };
        let submitted = required_time(api, review.submitted_at.as_deref())?;
        // The commit is null if it no longer exists, and then it is not the head.
        let commit = Some(review.commit_id.unwrap_or_default());
        latest.insert(
            login.clone(),
            Review { login, verdict, commit, submitted, url: review.html_url },
        );
    }
    Ok(latest.into_values().collect())
}
