//! Pull requests at GitHub, and reviews at GitHub and Gitea.

use super::github_authors::Work;
use super::merge::{Discussion, Merge};
use super::{PostedComment, Review, ReviewVerdict, list_all, required_time};
use crate::host::api::Api;
use crate::host::listed_commit::User;
use crate::markers;
use run_model::host_error::HostError;
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Deserialize)]
struct ListedReview {
    id: Option<u64>,
    user: Option<User>,
    state: String,
    commit_id: Option<String>,
    submitted_at: Option<String>,
    html_url: String,
    /// Gitea keeps the `state` of a dismissed review.
    #[serde(default)]
    dismissed: bool,
    /// At Gitea: whether the pull request's changes differ from the reviewed ones.
    #[serde(default)]
    stale: bool,
    /// At Gitea: false if the reviewer may not approve there, or was asked to review again.
    official: Option<bool>,
}

/// Reads a merged pull request of `/repos/OWNER/NAME`.
pub(crate) async fn merge(api: &Api, repository: &str, number: u64) -> Result<Merge, HostError> {
    let Work { request, authors, hashes } = Work::read(api, repository, number).await?;
    Ok(Merge {
        number,
        authors,
        commits: hashes,
        head: request.head.sha,
        merged_at: request.merged_at,
        result: request.merge_commit_sha,
        url: String::new(),
    })
}

/// `submitted` has the times of reviews by their IDs, if the list of reviews does not.
pub(crate) async fn discussion(
    api: &Api,
    repository: &str,
    Merge { number, .. }: &Merge,
    marker: &str,
    submitted: &BTreeMap<u64, String>,
) -> Result<Discussion, HostError> {
    let comments: Vec<PostedComment> =
        list_all(api, &format!("{repository}/issues/{number}/comments")).await?;
    let reviews = list_all(api, &format!("{repository}/pulls/{number}/reviews")).await?;
    Ok(Discussion {
        comments: markers::upgrade::select(marker, comments, |comment| &comment.body),
        reviews: latest_verdicts(api, reviews, submitted)?,
    })
}

/// Reviews are listed oldest first. One that only comments leaves its author's verdict as it was.
fn latest_verdicts(
    api: &Api,
    reviews: Vec<ListedReview>,
    times: &BTreeMap<u64, String>,
) -> Result<Vec<Review>, HostError> {
    let mut latest = BTreeMap::new();
    for review in reviews {
        let verdict = match review.state.as_str() {
            "COMMENTED" | "COMMENT" | "PENDING" | "REQUEST_REVIEW" => continue,
            _ if review.dismissed => ReviewVerdict::Dismissed,
            "APPROVED" if review.official != Some(false) => ReviewVerdict::Approved,
            "CHANGES_REQUESTED" | "REQUEST_CHANGES" => ReviewVerdict::ChangesRequested,
            _ => ReviewVerdict::Dismissed,
        };
        let Some(login) = review.user.and_then(|user| user.login) else { continue };
        let time = review.id.and_then(|id| times.get(&id)).or(review.submitted_at.as_ref());
        let submitted = required_time(api, time.map(String::as_str))?;
        // The commit is null if it no longer exists, and then it is not the head.
        let commit = match review.commit_id {
            Some(commit) if !review.stale => Some(commit),
            _ => Some(String::new()),
        };
        latest.insert(
            login.clone(),
            Review { login, verdict, commit, submitted, url: review.html_url },
        );
    }
    Ok(latest.into_values().collect())
}
