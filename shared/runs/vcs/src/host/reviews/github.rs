//! Pull requests and reviews at GitHub.

use super::github_authors::{User, Work};
use super::merge_result::Merge;
use super::{MergedPullRequest, PostedComment, Review, ReviewVerdict, list_all, required_time};
use crate::host::api::Api;
use crate::markers;
use run_model::host_error::HostError;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Deserialize)]
struct ListedReview {
    user: Option<User>,
    state: String,
    commit_id: Option<String>,
    submitted_at: Option<String>,
    html_url: String,
}

/// The authors of a pull request of `/repos/OWNER/NAME`.
pub(crate) async fn authors(
    api: &Api,
    repository: &str,
    number: u64,
) -> Result<BTreeSet<String>, HostError> {
    Ok(Work::read(api, repository, number).await?.authors)
}

/// Reads a merged pull request of `/repos/OWNER/NAME`.
pub(crate) async fn read(
    api: &Api,
    repository: &str,
    number: u64,
    marker: &str,
) -> Result<Merge, HostError> {
    let path = format!("{repository}/pulls/{number}");
    let Work { request, authors, hashes } = Work::read(api, repository, number).await?;
    let comments: Vec<PostedComment> =
        list_all(api, &format!("{repository}/issues/{number}/comments")).await?;
    let marker = markers::current(marker, comments.iter().map(|comment| &*comment.body));
    let merged = MergedPullRequest {
        number,
        head: request.head.sha,
        merged: required_time(api, request.merged_at.as_deref())?,
        authors,
        commits: hashes,
        comment: comments.into_iter().find(|comment| comment.body.starts_with(marker)),
        reviews: latest_verdicts(api, list_all(api, &format!("{path}/reviews")).await?)?,
    };
    Ok(Merge { request: merged, result: request.merge_commit_sha })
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
        let Some(login) = review.user.and_then(|user| user.login) else { continue };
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
