//! The tables of `deployment.toml` as they are written.
//!
//! [`Deployment`] and [`RepositoryTable`] are released and cannot gain fields, so they lack the later settings.

use super::programs::{CommandTable, ToolTable};
use super::stages::Stage;
use super::{
    DeployedEstate, Deployment, DriftTable, GitHubAppTable, HostKind, LoginTable, Notifications,
    PrincipalTable, ProviderSource, RepositoryTable,
};
use engine::durations::DurationSettings;
use project_settings::Approvals;
use project_settings::duration::durations_by_type;
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct File {
    pub(super) repositories: BTreeMap<String, RepositoryEntry>,
    estates: BTreeMap<String, DeployedEstate>,
    principals: BTreeMap<String, PrincipalTable>,
    approvals: Approvals,
    pub(super) stages: Vec<Stage>,
    provider_sources: Vec<ProviderSource>,
    notifications: Notifications,
    drift: DriftTable,
    #[serde(deserialize_with = "durations_by_type")]
    durations: DurationSettings,
    login: Option<LoginTable>,
    pub(super) tools: BTreeMap<String, ToolTable>,
    pub(super) commands: BTreeMap<String, CommandTable>,
    pub(super) checks: BTreeMap<String, CommandTable>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RepositoryEntry {
    webhook_secret: Option<String>,
    token: Option<String>,
    app: Option<GitHubAppTable>,
    api: Option<String>,
    kind: Option<HostKind>,
    #[serde(default)]
    pub(super) combined_status: bool,
    #[serde(default)]
    pub(super) submodules: Vec<String>,
    #[serde(default)]
    pub(super) partial_checkout: bool,
}

impl From<RepositoryEntry> for RepositoryTable {
    fn from(entry: RepositoryEntry) -> RepositoryTable {
        let RepositoryEntry { webhook_secret, token, app, api, kind, .. } = entry;
        RepositoryTable { webhook_secret, token, app, api, kind }
    }
}

impl From<File> for Deployment {
    /// A stage's `own_approval` becomes the approval rules of its estates, so that every reader of those rules follows it.
    fn from(mut file: File) -> Deployment {
        let guarded = file.stages.iter().filter(|stage| stage.own_approval);
        for name in guarded.flat_map(|stage| &stage.estates) {
            if let Some(estate) = file.estates.get_mut(name.0.as_str()) {
                let rules = estate.approvals.get_or_insert_with(|| file.approvals.clone());
                (rules.required, rules.by_review) = (true, false);
            }
        }
        let repositories = file.repositories.into_iter().map(|(name, it)| (name, it.into()));
        Deployment {
            repositories: repositories.collect(),
            estates: file.estates,
            principals: file.principals,
            approvals: file.approvals,
            provider_sources: file.provider_sources,
            notifications: file.notifications,
            drift: file.drift,
            durations: file.durations,
            login: file.login,
            caller: None,
        }
    }
}
