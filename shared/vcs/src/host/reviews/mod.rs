//! Merged pull requests and their reviews, as the hosts' APIs report them.

mod clean_merge;
pub(crate) mod github;
mod github_authors;
pub(crate) mod gitlab;
pub(crate) mod merge;
mod note_edits;

use super::api::Api;
use jiff::Timestamp;
use run_model::host_error::{HostError, HostErrorKind};
use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeSet;

/// The most commits, comments or reviews of a pull request that are read.
const MAX_ITEMS: usize = 2_000;

/// A pull or merge request whose merge produced a commit. All times are the host's own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MergedPullRequest {
    pub number: u64,
    /// Its last commit.
    pub head: String,
    /// When it was merged.
    pub merged: Timestamp,
    /// The logins and addresses of the person who opened it, and of the authors, co-authors and
    /// committers of its commits. At GitHub, a merge from the base branch counts only if it changes
    /// something.
    pub authors: BTreeSet<String>,
    /// The hashes of the commits of its source branch.
    pub commits: BTreeSet<String>,
    /// The comment that starts with the requested marker. For an estate's marker, the comment of
    /// all estates if there is one.
    pub comment: Option<PostedComment>,
    /// Each reviewer's latest verdict.
    pub reviews: Vec<Review>,
}

/// A comment as it is now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PostedComment {
    /// Its text.
    pub body: String,
    /// When it was written or last edited.
    #[serde(rename = "updated_at", deserialize_with = "timestamp", serialize_with = "as_text")]
    pub updated: Timestamp,
}

/// A reviewer's verdict on a pull request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Review {
    /// The reviewer's login.
    pub login: String,
    pub verdict: ReviewVerdict,
    /// The reviewed commit. GitLab does not report it.
    pub commit: Option<String>,
    /// When it was given.
    #[serde(deserialize_with = "timestamp", serialize_with = "as_text")]
    pub submitted: Timestamp,
    /// Its address at the host.
    pub url: String,
}

/// The state of a review.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReviewVerdict {
    /// It approves.
    Approved,
    /// It requests changes.
    ChangesRequested,
    /// It was dismissed, revoked or reset.
    Dismissed,
}

fn timestamp<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Timestamp, D::Error> {
    String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
}

fn as_text<S: Serializer>(time: &Timestamp, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(time)
}

/// Parses a time that only some responses have.
fn required_time(api: &Api, text: Option<&str>) -> Result<Timestamp, HostError> {
    text.and_then(|text| text.parse().ok()).ok_or_else(|| {
        api.failed("returned a missing or invalid time".to_owned(), HostErrorKind::Permanent)
    })
}

/// Every item of a list. A partial list could hide an author or a dismissal, so it is an error.
pub(super) async fn list_all<T: DeserializeOwned>(
    api: &Api,
    path: &str,
) -> Result<Vec<T>, HostError> {
    api.list(path, MAX_ITEMS).await?.ok_or_else(|| too_long(api, path))
}

fn too_long(api: &Api, path: &str) -> HostError {
    api.failed(format!("has too many items to list for {path}"), HostErrorKind::Permanent)
}
