//! A repository's table in `deployment.toml`, with the hosts that were released.

use run_model::deployment::{self as working, GitHubAppTable};
use serde::{Deserialize, Deserializer, de};

/// The kinds of host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum HostKind {
    /// GitHub, and GitHub Enterprise Server.
    GitHub,
    /// GitLab.
    GitLab,
}

impl HostKind {
    /// The kind of a repository's host, by its name.
    pub fn of(repository: &str) -> HostKind {
        HostKind::released(working::HostKind::for_repository(repository))
            .unwrap_or(HostKind::GitHub)
    }

    fn released(kind: working::HostKind) -> Result<HostKind, &'static str> {
        match kind {
            working::HostKind::GitHub => Ok(HostKind::GitHub),
            working::HostKind::GitLab => Ok(HostKind::GitLab),
            _ => Err(
                "the `runs` library supports only the kinds \"github\" and \"gitlab\"; use the \
                      packaged functions or `plumb serve` for this host",
            ),
        }
    }
}

/// A repository whose pushes start runs.
#[derive(Clone, Debug, PartialEq)]
pub struct RepositoryTable {
    /// The setting `webhook_secret`.
    pub webhook_secret: Option<String>,
    /// The setting `token`.
    pub token: Option<String>,
    /// The setting `app`.
    pub app: Option<GitHubAppTable>,
    /// The setting `api`.
    pub api: Option<String>,
    /// The setting `kind`.
    pub kind: Option<HostKind>,
}

impl RepositoryTable {
    /// The kind of the host: the `kind` setting, or else a guess from the repository's name.
    pub fn host_kind(&self, repository: &str) -> HostKind {
        self.kind.unwrap_or_else(|| HostKind::of(repository))
    }

    /// Fails for a later kind of host. Without its `kind`, it would be treated as GitHub.
    pub(super) fn released(table: working::RepositoryTable) -> Result<Self, &'static str> {
        let working::RepositoryTable { webhook_secret, token, app, api, kind, .. } = table;
        let kind = kind.map(HostKind::released).transpose()?;
        Ok(RepositoryTable { webhook_secret, token, app, api, kind })
    }
}

impl From<RepositoryTable> for working::RepositoryTable {
    fn from(RepositoryTable { webhook_secret, token, app, api, kind }: RepositoryTable) -> Self {
        let kind = kind.map(|kind| match kind {
            HostKind::GitHub => working::HostKind::GitHub,
            HostKind::GitLab => working::HostKind::GitLab,
        });
        Self { webhook_secret, token, app, api, kind, ..Self::default() }
    }
}

impl<'de> Deserialize<'de> for RepositoryTable {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let table = working::RepositoryTable::deserialize(deserializer)?;
        RepositoryTable::released(table).map_err(de::Error::custom)
    }
}
