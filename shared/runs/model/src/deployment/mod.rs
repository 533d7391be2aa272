//! The settings of a deployment: which repositories may plan which estates, and who may do what.
//!
//! They belong to the AWS account and not to a repository, because someone who can push a commit
//! must not be able to choose who approves it. So functions take the stores, the key and the
//! policies from here and from their own environment. From a commit's `plumb.toml` they take only
//! the definitions of its estates and the dialect.

mod chat;
mod check;
mod drift;
mod host_kind;
mod identity;
mod inputs;
mod login;
mod patterns;
pub mod principal;
mod principals;
mod programs;
mod provider_source;
mod repository_names;
mod schedule;
mod stages;
pub(crate) mod trial;

pub use chat::{ChatEvent, ChatService, ChatTable};
pub use drift::{DriftTable, MuteRule};
pub use host_kind::HostKind;
pub use identity::Identity;
pub use inputs::{ACCESS_KEY, AccessTable, GitLoginTable, Input, ModulesTable};
pub use login::{LoginTable, is_protected};
pub use principals::{Action, PrincipalTable, principal_entry};
pub use programs::{CommandTable, Sha256, Tool, ToolLocation, ToolTable, is_inside};
pub use provider_source::ProviderSource;
pub use schedule::DriftSchedule;
pub use stages::{Stage, Stages};

use engine_model::durations::DurationSettings;
use engine_model::environment::identifiers::Principal;
use engine_model::record_format::key::EstateName;
use engine_model::waiver::Waiver;
use project_settings::duration::durations_by_type;
use project_settings::workspace::{WorkspaceError, WorkspaceName};
use project_settings::{Approvals, MirrorTable, PolicyTable};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// The name of the settings' object, below `settings/`.
pub const OBJECT: &str = "deployment.toml";

/// A whole `deployment.toml`. Read it with [`Deployment::parse`], which also expands and checks it.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Deployment {
    /// Repositories, by host and path: `github.com/acme/infrastructure`.
    pub repositories: BTreeMap<String, RepositoryTable>,
    /// Estates, by name.
    pub estates: BTreeMap<String, DeployedEstate>,
    /// Permissions, by principal.
    pub principals: BTreeMap<String, PrincipalTable>,
    /// The default approval rules.
    pub approvals: Approvals,
    /// The stages through which a commit is promoted.
    pub stages: Stages,
    /// The places that `fetch` may download providers from. Without any, runs use only what is already in the mirror.
    pub provider_sources: Vec<ProviderSource>,
    /// The recipients of notifications.
    pub notifications: Notifications,
    /// Rules that mute drift findings.
    pub drift: DriftTable,
    /// How long a provider call may take, by resource type.
    #[serde(deserialize_with = "durations_by_type")]
    pub durations: DurationSettings,
    /// Browser login, if it is enabled.
    pub login: Option<LoginTable>,
    /// The programs that steps have on their `PATH`, by name.
    pub tools: BTreeMap<String, ToolTable>,
    /// The commands that may prepare a checkout, by name.
    pub commands: BTreeMap<String, CommandTable>,
    /// The commands that check plans, by name.
    pub checks: BTreeMap<String, CommandTable>,
    /// The caller of the current request, if a token describes them. They have the permissions of their groups.
    #[serde(skip)]
    pub caller: Option<Identity>,
}

/// A repository whose pushes start runs.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct RepositoryTable {
    /// The name or ARN of the Secrets Manager secret that signs its webhooks (GitHub) or is sent
    /// with them (GitLab). Without one, every delivery is refused.
    pub webhook_secret: Option<String>,
    /// The name or ARN of the secret with the token that reads its commits and writes their
    /// statuses. A public repository that gets no statuses needs none.
    pub token: Option<String>,
    /// A GitHub App to use instead of a token.
    pub app: Option<GitHubAppTable>,
    /// The host's API address, unless it is the default one of `github.com` or `gitlab.com`.
    pub api: Option<String>,
    /// The kind of the host, if its name does not show it.
    pub kind: Option<HostKind>,
    /// Whether its commits get one status for all estates.
    pub combined_status: bool,
    /// The repositories that its commits may use as submodules, at any depth.
    pub submodules: Vec<String>,
    /// Whether every estate gets only the files that it is seen to use, even if the commit is small or the estate runs programs.
    pub partial_checkout: bool,
}

/// A GitHub App that is installed for a repository.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GitHubAppTable {
    /// Its App ID.
    pub id: u64,
    /// The name or ARN of the Secrets Manager secret with its private key, in PEM.
    pub private_key: String,
}

/// An estate that functions plan and apply.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DeployedEstate {
    /// The repository with its configuration. `None` if source archives are uploaded instead.
    pub repository: Option<String>,
    /// The branch whose pushes are planned and, once approved, applied.
    #[serde(default = "main")]
    pub branch: String,
    /// The folders or files in the repository whose changes start a run, in addition to the modules
    /// and variable files that the estate was seen to use. If this is empty, every change does.
    pub paths: Vec<String>,
    /// Approval rules that replace the deployment's.
    pub approvals: Option<Approvals>,
    /// The policy that checks its plans before approval is requested.
    pub policy: Option<PolicyTable>,
    /// The values that may differ between plan and apply, in the syntax of `-accept-drift`. It is
    /// meant for data sources that change on every read.
    pub accept_drift: Vec<Waiver>,
    /// Values of root variables, which override those in the repository's files.
    pub variables: BTreeMap<String, Input>,
    /// The root variables that a submitted run may set.
    pub run_variables: BTreeSet<String>,
    /// The environment of providers and provisioners.
    pub environment: BTreeMap<String, Input>,
    /// The credentials, environment and variables in `preview`, `plan` and `validate`.
    pub plan: AccessTable,
    /// The credentials, environment and variables in `apply`.
    pub apply: AccessTable,
    /// The credentials with which `fetch` downloads modules.
    pub modules: ModulesTable,
    /// Where its state is also written as a Terraform state file. A commit cannot set this, because
    /// the file holds every secret in the records.
    pub mirror: Option<MirrorTable>,
    /// When to check it for drift, instead of with the stack's scan.
    pub schedule: Option<DriftSchedule>,
    /// Whether attributes that were changed outside are reverted automatically.
    pub auto_revert: bool,
    /// The workspace to plan and apply, if not the default one.
    pub workspace: Option<String>,
    /// Whether it is only planned and checked for drift, never applied. Without records, it is planned from Terraform's state.
    pub read_only: bool,
    /// Settings that complete the `backend` block, like `-backend-config`.
    pub backend_config: BTreeMap<String, String>,
    /// How long a provider call may take, by resource type. An entry overrides the deployment's.
    #[serde(deserialize_with = "durations_by_type")]
    pub durations: DurationSettings,
}

impl DeployedEstate {
    /// The workspace to plan and apply.
    pub fn workspace_name(&self) -> Result<WorkspaceName, WorkspaceError> {
        self.workspace.as_deref().map_or_else(|| Ok(WorkspaceName::default()), WorkspaceName::new)
    }

    /// The waivers for `accept_drift`. Verdicts and journals attribute them to `deployment.toml`.
    pub fn waivers(&self) -> Vec<Waiver> {
        self.accept_drift
            .iter()
            .map(|waiver| waiver.clone().by(Principal::from_stored(OBJECT)))
            .collect()
    }
}

fn main() -> String {
    "main".to_owned()
}

/// The recipients of every run's result, in addition to the repository's host.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Notifications {
    /// The ARN of an SNS topic.
    pub sns_topic: Option<String>,
    /// An HTTPS address.
    pub webhook: Option<WebhookTable>,
    /// Slack and Microsoft Teams channels.
    pub chat: Vec<ChatTable>,
}

/// An HTTPS endpoint that receives notifications.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WebhookTable {
    pub url: String,
    /// The name or ARN of the Secrets Manager secret that signs its requests.
    pub secret: String,
}

/// An error in a `deployment.toml`.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DeploymentError {
    /// It is not valid TOML, or does not match the schema.
    #[error("{0}")]
    Invalid(toml::de::Error),
    /// An entry is invalid.
    #[error("[{table}]: {problem}")]
    Entry {
        table: String,
        /// The problem, and how to fix it.
        problem: String,
    },
}

impl Deployment {
    /// Reads the settings.
    ///
    /// # Errors
    /// If the text or one of its entries is invalid.
    pub fn parse(text: &str) -> Result<Deployment, DeploymentError> {
        let written: toml::Table = toml::from_str(text).map_err(DeploymentError::Invalid)?;
        let mut expanded = written.clone();
        patterns::expand(&mut expanded)?;
        // Parse the original text if nothing was expanded, because only then do errors have line numbers.
        let parsed = if expanded == written { toml::from_str(text) } else { expanded.try_into() };
        let mut deployment: Deployment = parsed.map_err(DeploymentError::Invalid)?;
        deployment.respell_repositories();
        deployment.require_own_approvals();
        deployment.check()?;
        Ok(deployment)
    }

    /// The entry of an estate.
    ///
    /// # Errors
    /// If the estate was removed. There is no fallback, so that it never runs with unintended
    /// credentials.
    pub fn estate(&self, estate: &EstateName) -> Result<&DeployedEstate, DeploymentError> {
        self.entry(estate).ok_or_else(|| DeploymentError::Entry {
            table: format!("estates.{estate}"),
            problem: "the estate was removed, so its credentials are unknown; restore the entry and start \
             a new run".to_owned(),
        })
    }

    /// The approval rules of an estate.
    pub fn approvals(&self, estate: &EstateName) -> &Approvals {
        let own = self.entry(estate).and_then(|estate| estate.approvals.as_ref());
        own.unwrap_or(&self.approvals)
    }

    /// Whether an estate reverts drift automatically. A read-only estate never does.
    pub fn reverts_automatically(&self, estate: &EstateName) -> bool {
        self.estates.get(estate.as_str()).is_some_and(|it| it.auto_revert && !it.read_only)
    }

    /// The address that links to pages start with, if it is not the API's.
    pub fn page_address(&self) -> Option<&str> {
        self.login.as_ref()?.address.as_deref()
    }

    /// The configured durations of an estate's provider calls.
    pub fn durations(&self, estate: &EstateName) -> DurationSettings {
        let own = self.entry(estate).map(|estate| &estate.durations);
        own.into_iter().fold(self.durations.clone(), DurationSettings::overridden_by)
    }

    /// The policy of an estate, if it has one.
    pub fn policy(&self, estate: &EstateName) -> Option<&PolicyTable> {
        self.estates.get(estate.as_str()).and_then(|estate| estate.policy.as_ref())
    }

    /// The estates that follow this branch of a repository.
    pub fn following(&self, repository: &str, branch: &str) -> Vec<(&str, &DeployedEstate)> {
        let following = self.estates.iter().filter(|(_, estate)| {
            estate.repository.as_deref() == Some(repository) && estate.branch == branch
        });
        following.map(|(name, estate)| (name.as_str(), estate)).collect()
    }
}
