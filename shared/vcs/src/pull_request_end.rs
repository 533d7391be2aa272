//! The head or the base of a pull request, in the responses and webhooks of GitHub and Gitea.

use serde::Deserialize;

#[derive(Deserialize)]
pub(crate) struct End {
    #[serde(rename = "ref", default)]
    pub(crate) branch: String,
    pub(crate) sha: String,
    /// Empty at Gitea if the commits were pushed to `refs/for/BRANCH` (AGit), as any reader may.
    label: Option<String>,
    /// Absent if the fork was deleted.
    repo: Option<Repository>,
}

#[derive(Deserialize, PartialEq)]
struct Repository {
    full_name: String,
}

impl End {
    /// Whether this head is a branch of the base's repository, and so took push access to create.
    pub(crate) fn is_branch_beside(&self, base: &End) -> bool {
        self.repo.is_some() && self.repo == base.repo && self.label.as_deref() != Some("")
    }
}
