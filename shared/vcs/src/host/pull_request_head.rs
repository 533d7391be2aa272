//! Finds the latest commit of a pull request. It is never returned for a fork, because nothing from
//! a fork may be planned.

use super::api::Api;
use crate::pull_request_end::End;
use crate::repository::PullRequestHead;
use run_model::host_error::HostError;
use serde::Deserialize;

#[derive(Deserialize)]
struct PullRequest {
    head: End,
    base: End,
}

#[derive(Deserialize)]
struct MergeRequest {
    sha: Option<String>,
    target_branch: Option<String>,
    source_project_id: Option<u64>,
    target_project_id: Option<u64>,
}

/// Reads a pull request of `/repos/OWNER/NAME`.
pub(super) async fn at_github(
    api: &Api,
    repository: &str,
    number: u64,
) -> Result<Option<PullRequestHead>, HostError> {
    let PullRequest { head, base } = api.get(&format!("{repository}/pulls/{number}")).await?;
    if !head.is_branch_beside(&base) {
        return Ok(None);
    }
    let target = Some(base.branch).filter(|branch| !branch.is_empty());
    Ok(Some(PullRequestHead { sha: head.sha, target }))
}

/// Reads a merge request of `/projects/PATH`.
pub(super) async fn at_gitlab(
    api: &Api,
    project: &str,
    number: u64,
) -> Result<Option<PullRequestHead>, HostError> {
    let MergeRequest { sha, target_branch, source_project_id: source, target_project_id: target } =
        api.get(&format!("{project}/merge_requests/{number}")).await?;
    let may_be_fork = source.is_none() || source != target;
    if may_be_fork {
        return Ok(None);
    }
    Ok(sha.map(|sha| PullRequestHead { sha, target: target_branch }))
}
