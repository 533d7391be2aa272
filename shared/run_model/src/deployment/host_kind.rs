//! The supported repository hosts.

use super::RepositoryTable;
use schemars::JsonSchema;
use serde::Deserialize;

/// The kinds of host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum HostKind {
    /// GitHub, and GitHub Enterprise Server.
    GitHub,
    /// GitLab.
    GitLab,
    /// Gitea.
    Gitea,
}

impl HostKind {
    /// The kind of a repository's host, by its name.
    pub fn for_repository(repository: &str) -> HostKind {
        let host = repository.split('/').next().unwrap_or_default();
        let has = |name: &str| host.split('.').any(|label| label.eq_ignore_ascii_case(name));
        if has("gitlab") {
            HostKind::GitLab
        } else if has("gitea") {
            HostKind::Gitea
        } else {
            HostKind::GitHub
        }
    }
}

impl RepositoryTable {
    /// The kind of the host: the `kind` setting, or else a guess from the repository's name.
    pub fn host_kind(&self, repository: &str) -> HostKind {
        self.kind.unwrap_or_else(|| HostKind::for_repository(repository))
    }
}
