//! Finds permissions that a repository's credentials lack although they can read it and set
//! statuses. For `plumb doctor`.

use super::api::Api;
use http::Method;
use run_model::host_error::{HostError, HostErrorKind};
use serde::Deserialize;
use serde_json::json;
use values::quote::percent_encoded;

/// GitLab's access level for the Maintainer role.
const MAINTAINER: u32 = 40;

/// A permission that is missing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AccessGap {
    /// GitLab accepts statuses on a protected branch only from those who may merge or push to it,
    /// and this token's role may not.
    ProtectedBranch,
    /// A Gitea token lacks the scope for issues, which covers the comments of pull requests.
    IssueScope,
    /// A GitHub App's webhook delivers pushes, but not this event.
    AppEvent {
        /// The event's name in the app's settings.
        event: &'static str,
        /// The permission that an app needs to subscribe to it.
        permission: &'static str,
        /// The feature that depends on it.
        feature: &'static str,
    },
}

/// The events that an installation of a GitHub App lacks. An app without pushes relies on the
/// repository's own webhook.
pub(super) fn gaps_of_app(events: &[String]) -> Vec<AccessGap> {
    let has = |name: &str| events.iter().any(|event| event == name);
    let needed = [
        ("pull_request", "Pull request", "Pull requests", "plans of pull requests"),
        ("issue_comment", "Issue comment", "Issues", "commands in comments"),
        ("merge_group", "Merge group", "Merge queues", "plans in a merge queue"),
    ];
    needed
        .into_iter()
        .filter(|(name, ..)| has("push") && !has(name))
        .map(|(_, event, permission, feature)| AccessGap::AppEvent { event, permission, feature })
        .collect()
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Branch {
    protected: bool,
    can_push: bool,
    developers_can_merge: bool,
}

#[derive(Deserialize)]
struct Project {
    permissions: Permissions,
}

#[derive(Deserialize)]
struct Permissions {
    project_access: Option<Access>,
    group_access: Option<Access>,
}

#[derive(Deserialize)]
struct Access {
    access_level: u32,
}

/// The gaps of a GitLab token on a branch of `/projects/PATH`.
pub(super) async fn gaps_of_gitlab_token(
    api: &Api,
    project: &str,
    branch: &str,
) -> Result<Vec<AccessGap>, HostError> {
    let branch: Branch =
        api.get(&format!("{project}/repository/branches/{}", percent_encoded(branch))).await?;
    if !branch.protected || branch.can_push || branch.developers_can_merge {
        return Ok(Vec::new());
    }
    let Permissions { project_access, group_access } =
        api.get::<Project>(project).await?.permissions;
    let level =
        project_access.into_iter().chain(group_access).map(|access| access.access_level).max();
    let is_too_low = level.is_some_and(|level| level < MAINTAINER);
    Ok(Vec::from_iter(is_too_low.then_some(AccessGap::ProtectedBranch)))
}

/// The gaps of a Gitea token in `/repos/OWNER/NAME`. Gitea checks the scope first, and then refuses
/// this comment, which has no text and no pull request.
pub(super) async fn gaps_of_gitea_token(
    api: &Api,
    repository: &str,
) -> Result<Vec<AccessGap>, HostError> {
    match api.write(Method::POST, &format!("{repository}/issues/0/comments"), &json!({})).await {
        Err(error) if error.kind == HostErrorKind::Forbidden => Ok(vec![AccessGap::IssueScope]),
        Err(error) if error.is_retryable() => Err(error),
        _ => Ok(Vec::new()),
    }
}
