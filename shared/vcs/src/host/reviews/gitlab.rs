//! Merge requests and approvals at GitLab.

use super::merge::{Discussion, Merge};
use super::{PostedComment, Review, ReviewVerdict, list_all, note_edits};
use crate::commits::co_authors;
use crate::host::api::Api;
use crate::host::reviews::timestamp;
use crate::markers;
use jiff::{SignedDuration, Timestamp};
use run_model::host_error::HostError;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

const ALMOST_A_SECOND: SignedDuration = SignedDuration::from_millis(999);

#[derive(Deserialize)]
struct MergeRequest {
    author: User,
    sha: String,
    merged_at: Option<String>,
    merge_commit_sha: Option<String>,
    squash_commit_sha: Option<String>,
    web_url: String,
}

#[derive(Deserialize)]
struct User {
    username: String,
}

#[derive(Deserialize)]
struct ListedCommit {
    id: Option<String>,
    author_email: Option<String>,
    committer_email: Option<String>,
    #[serde(default)]
    message: String,
}

#[derive(Deserialize)]
struct Approvals {
    approved_by: Vec<Approver>,
}

#[derive(Deserialize)]
struct Approver {
    user: User,
}

#[derive(Deserialize)]
struct Note {
    id: u64,
    author: User,
    /// Whether GitLab itself wrote it.
    system: bool,
    #[serde(deserialize_with = "timestamp")]
    created_at: Timestamp,
    #[serde(flatten)]
    comment: PostedComment,
}

/// Reads a merged merge request of `/projects/PATH`.
pub(crate) async fn merge(api: &Api, project: &str, number: u64) -> Result<Merge, HostError> {
    let path = format!("{project}/merge_requests/{number}");
    let request: MergeRequest = api.get(&path).await?;
    let commits: Vec<ListedCommit> = list_all(api, &format!("{path}/commits")).await?;
    let hashes = commits.iter().filter_map(|commit| commit.id.clone()).collect();
    let mut authors: BTreeSet<String> =
        commits.iter().flat_map(|commit| co_authors(&commit.message)).collect();
    let addresses = commits.into_iter().flat_map(|by| [by.author_email, by.committer_email]);
    authors.extend(addresses.flatten());
    authors.insert(request.author.username.clone());
    let notes: Vec<Note> = list_all(api, &format!("{path}/notes")).await?;
    // These notes name the people who pushed to the merge request: "added 2 commits".
    let pushes = notes.iter().filter(|note| note.system && is_push(&note.comment.body));
    authors.extend(pushes.map(|note| note.author.username.clone()));
    Ok(Merge {
        number,
        authors,
        commits: hashes,
        head: request.sha,
        merged_at: request.merged_at,
        result: request.merge_commit_sha.or(request.squash_commit_sha),
        url: request.web_url,
    })
}

pub(crate) async fn discussion(
    api: &Api,
    project: &str,
    merge: &Merge,
    marker: &str,
) -> Result<Discussion, HostError> {
    let path = format!("{project}/merge_requests/{}", merge.number);
    let notes: Vec<Note> = list_all(api, &format!("{path}/notes")).await?;
    let approvals: Approvals = api.get(&format!("{path}/approvals")).await?;
    let reviews = latest_verdicts(&notes, &approvals, &merge.url);
    let mut comments = Vec::new();
    for note in markers::upgrade::select(marker, notes, |note| &note.comment.body) {
        comments.push(without_reactions(api, note, &reviews).await?);
    }
    Ok(Discussion { comments, reviews })
}

/// A note with the time of its last edit, so that an emoji does not void a review that was given
/// before it.
async fn without_reactions(
    api: &Api,
    Note { id, mut comment, .. }: Note,
    reviews: &[Review],
) -> Result<PostedComment, HostError> {
    if reviews.iter().any(|review| review.submitted <= comment.updated) {
        let written = note_edits::written(api, id, &comment.body).await?;
        // GraphQL reports whole seconds and REST milliseconds, so the edit may be up to a second
        // later.
        let written = written.and_then(|time| time.checked_add(ALMOST_A_SECOND).ok());
        comment.updated = written.map_or(comment.updated, |time| time.min(comment.updated));
    }
    Ok(comment)
}

fn is_push(note: &str) -> bool {
    let mut words = note.split_whitespace();
    words.next() == Some("added") && matches!(words.nth(1), Some("commit" | "commits"))
}

/// Each reviewer's latest verdict. `approvals` says which approvals still hold. The times come from
/// system notes, the only source that has them in every version of GitLab.
fn latest_verdicts(notes: &[Note], approvals: &Approvals, url: &str) -> Vec<Review> {
    let approvers: BTreeSet<&str> =
        approvals.approved_by.iter().map(|approver| approver.user.username.as_str()).collect();
    let mut notes: Vec<&Note> = notes.iter().filter(|note| note.system).collect();
    notes.sort_by_key(|note| (note.created_at, note.id));
    let mut latest = BTreeMap::new();
    for note in notes {
        let login = note.author.username.as_str();
        let verdict = match note.comment.body.as_str() {
            "approved this merge request" if approvers.contains(login) => ReviewVerdict::Approved,
            "approved this merge request" | "unapproved this merge request" => {
                ReviewVerdict::Dismissed
            }
            "requested changes" => ReviewVerdict::ChangesRequested,
            _ => continue,
        };
        let submitted = note.created_at;
        let url = format!("{url}#note_{}", note.id);
        latest.insert(
            login,
            Review { login: login.to_owned(), verdict, commit: None, submitted, url },
        );
    }
    latest.into_values().collect()
}
