//! The facts about an estate's owner that its name and directory do not show.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The owner's circumstances at its last apply or migration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct OwnerDetails {
    pub repository: Repository,
    /// The environment in `plumb.toml` that the estate stands for.
    pub environment: Option<String>,
    /// A digest of the settings that choose the backend's server.
    pub server: String,
}

/// The evidence by which a Git repository is recognized. Any part may be unknown.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Repository {
    /// Its addresses, as `HOST/PATH`.
    pub names: BTreeSet<String>,
    /// The addresses of the repository that the records were transferred from.
    pub former_names: BTreeSet<String>,
    /// Its commits that have no parent.
    pub roots: BTreeSet<String>,
    /// Some of its commits, newest first.
    pub commits: Vec<String>,
}
