//! The commit that merging a pull request would produce.

use super::api::Api;
use crate::repository::TestMerge;
use run_model::host_error::HostError;
use serde::Deserialize;
use values::quote::percent_encoded;

#[derive(Deserialize)]
struct PullRequest {
    #[serde(default)]
    state: String,
    /// Null until the test merge has finished, and after the pull request is closed.
    mergeable: Option<bool>,
}

#[derive(Deserialize)]
struct Ref {
    object: Object,
}

#[derive(Deserialize)]
struct Object {
    sha: String,
}

#[derive(Deserialize)]
struct GitHubCommit {
    parents: Vec<Object>,
}

#[derive(Deserialize)]
struct MergeRef {
    commit_id: String,
}

#[derive(Deserialize)]
struct GitLabCommit {
    parent_ids: Vec<String>,
}

/// GitHub does not update its merge ref on request, so it may lack the branch's latest commits. The
/// ref is used because later API versions have no `merge_commit_sha`.
pub(super) async fn at_github(
    api: &Api,
    repository: &str,
    number: u64,
) -> Result<TestMerge, HostError> {
    let PullRequest { state, mergeable } = api.get(&format!("{repository}/pulls/{number}")).await?;
    match mergeable {
        _ if state != "open" => return Ok(TestMerge::Unavailable),
        None => return Ok(TestMerge::Pending),
        Some(false) => return Ok(TestMerge::Conflict),
        Some(true) => {}
    }
    let Ref { object: Object { sha } } =
        api.get(&format!("{repository}/git/ref/pull/{number}/merge")).await?;
    let GitHubCommit { parents } =
        api.get(&format!("{repository}/git/commits/{}", percent_encoded(&sha))).await?;
    Ok(TestMerge::Commit { sha, parents: parents.into_iter().map(|parent| parent.sha).collect() })
}

/// GitLab updates the merge ref during the request. It responds with 400 to a conflict, but also
/// for other reasons.
pub(super) async fn at_gitlab(
    api: &Api,
    project: &str,
    number: u64,
) -> Result<TestMerge, HostError> {
    let MergeRef { commit_id: sha } =
        api.get(&format!("{project}/merge_requests/{number}/merge_ref")).await?;
    let GitLabCommit { parent_ids: parents } =
        api.get(&format!("{project}/repository/commits/{}", percent_encoded(&sha))).await?;
    Ok(TestMerge::Commit { sha, parents })
}
