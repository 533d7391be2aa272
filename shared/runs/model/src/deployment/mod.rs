//! The settings of a deployment: which repositories may plan which estates, and who may do what.
//!
//! They belong to the AWS account and not to a repository, because someone who can push a commit
//! must not be able to choose who approves it. So functions take the stores, the key and the
//! policies from here and from their own environment. From a commit's `plumb.toml` they take only
//! the definitions of its estates and the dialect.

mod chat;
mod checkout;
mod drift;
mod file;
mod host_kind;
mod identity;
mod inputs;
mod login;
mod patterns;
pub mod principal;
mod principals;
mod programs;
mod provider_source;
mod schedule;
mod settings;
mod stages;
mod step_variables;
pub(crate) mod trial;

pub use chat::{ChatEvent, ChatService, ChatTable};
pub use checkout::CheckoutSettings;
pub use drift::{DriftTable, MuteRule};
pub use host_kind::HostKind;
pub use identity::Identity;
pub use inputs::{ACCESS_KEY, AccessTable, GitLoginTable, Input, ModulesTable};
pub use login::{LoginTable, is_protected};
pub use principals::{Action, PrincipalTable};
pub use programs::{CommandTable, Programs, Sha256, Tool, ToolLocation, is_inside};
pub use provider_source::ProviderSource;
pub use schedule::DriftSchedule;
pub use settings::Settings;
pub use stages::{Stage, Stages};
pub use step_variables::StepVariables;

use engine::durations::DurationSettings;
use engine::environment::identifiers::Principal;
use engine::record::key::EstateName;
use engine::stages::Waiver;
use principals::EVERY_ESTATE;
use project_settings::duration::durations_by_type;
use project_settings::workspace::{WorkspaceError, WorkspaceName};
use project_settings::{Approvals, MirrorTable, PolicyTable};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// The name of the settings' object, below `settings/`.
pub const OBJECT: &str = "deployment.toml";

/// A whole `deployment.toml`.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(from = "file::File")]
pub struct Deployment {
    /// Repositories, by host and path: `github.com/acme/infrastructure`.
    pub repositories: BTreeMap<String, RepositoryTable>,
    /// Estates, by name.
    pub estates: BTreeMap<String, DeployedEstate>,
    /// Permissions, by principal.
    pub principals: BTreeMap<String, PrincipalTable>,
    /// The default approval rules.
    pub approvals: Approvals,
    /// The places that `fetch` may download providers from. Without any, runs use only what is already in the mirror.
    pub provider_sources: Vec<ProviderSource>,
    /// The recipients of notifications.
    pub notifications: Notifications,
    /// Rules that mute drift findings.
    pub drift: DriftTable,
    /// How long a provider call may take, by resource type.
    pub durations: DurationSettings,
    /// Browser login, if it is enabled.
    pub login: Option<LoginTable>,
    /// The caller of the current request, if a token describes them. They have the permissions of their groups.
    pub caller: Option<Identity>,
}

/// A repository whose pushes start runs.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(from = "file::RepositoryEntry")]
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
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeployedEstate {
    /// The repository with its configuration. `None` if source archives are uploaded instead.
    pub repository: Option<String>,
    /// The branch whose pushes are planned and, once approved, applied.
    #[serde(default = "main")]
    pub branch: String,
    /// The folders or files in the repository whose changes start a run, in addition to the modules
    /// and variable files that the estate was seen to use. If this is empty, every change does.
    #[serde(default)]
    pub paths: Vec<String>,
    /// Approval rules that replace the deployment's.
    pub approvals: Option<Approvals>,
    /// The policy that checks its plans before approval is requested.
    pub policy: Option<PolicyTable>,
    /// The values that may differ between plan and apply, in the syntax of `-accept-drift`. It is
    /// meant for data sources that change on every read.
    #[serde(default)]
    pub accept_drift: Vec<Waiver>,
    /// Values of root variables, which override those in the repository's files.
    #[serde(default)]
    pub variables: BTreeMap<String, Input>,
    /// The root variables that a submitted run may set.
    #[serde(default)]
    pub run_variables: BTreeSet<String>,
    /// The environment of providers and provisioners.
    #[serde(default)]
    pub environment: BTreeMap<String, Input>,
    /// The credentials and environment of providers and provisioners in `plan` and `validate`.
    #[serde(default)]
    pub plan: AccessTable,
    /// The credentials and environment of providers and provisioners in `apply`.
    #[serde(default)]
    pub apply: AccessTable,
    /// The credentials with which `fetch` downloads modules.
    #[serde(default)]
    pub modules: ModulesTable,
    /// Where its state is also written as a Terraform state file. A commit cannot set this, because
    /// the file holds every secret in the records.
    pub mirror: Option<MirrorTable>,
    /// When to check it for drift, instead of with the stack's scan.
    pub schedule: Option<DriftSchedule>,
    /// Whether attributes that were changed outside are reverted automatically.
    #[serde(default)]
    pub auto_revert: bool,
    /// The workspace to plan and apply, if not the default one.
    pub workspace: Option<String>,
    /// Whether it is only planned and checked for drift, never applied. Without records, it is planned from Terraform's state.
    #[serde(default)]
    pub read_only: bool,
    /// Settings that complete the `backend` block, like `-backend-config`.
    #[serde(default)]
    pub backend_config: BTreeMap<String, String>,
    /// How long a provider call may take, by resource type. An entry overrides the deployment's.
    #[serde(default, deserialize_with = "durations_by_type")]
    pub durations: DurationSettings,
}

impl DeployedEstate {
    /// The workspace to plan and apply.
    #[doc(hidden)]
    pub fn workspace_name(&self) -> Result<WorkspaceName, WorkspaceError> {
        self.workspace.as_deref().map_or_else(|| Ok(WorkspaceName::default()), WorkspaceName::new)
    }

    /// The waivers for `accept_drift`. Verdicts and journals attribute them to `deployment.toml`.
    #[doc(hidden)]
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
        Ok(Settings::parse(text)?.deployment)
    }

    fn check(&self) -> Result<(), DeploymentError> {
        for (name, repository) in &self.repositories {
            let wrong = |problem: &str| DeploymentError::Entry {
                table: format!("repositories.{name:?}"),
                problem: problem.to_owned(),
            };
            if repository.app.is_some() && repository.token.is_some() {
                return Err(wrong("both `app` and `token` are set; remove one"));
            }
            if repository.app.is_some() && repository.host_kind(name) != HostKind::GitHub {
                return Err(wrong("`app` is only supported for GitHub; set `token` instead"));
            }
            if name.split('/').filter(|part| !part.is_empty()).count() < 3 || name.contains("://") {
                return Err(wrong(
                    "the repository name must include its host, as in \
                     \"github.com/acme/infrastructure\"",
                ));
            }
        }
        for (name, estate) in &self.estates {
            let wrong = |problem: String| DeploymentError::Entry {
                table: format!("estates.{name}"),
                problem,
            };
            let estate_name = EstateName::new(name).map_err(|error| wrong(error.to_string()))?;
            if trial::is_trial(&estate_name) {
                return Err(wrong(
                    "`plumb doctor -trial` uses this name; choose another".to_owned(),
                ));
            }
            let uploads = |table: &PrincipalTable| table.may(Action::Upload, &estate_name);
            if estate.repository.is_none() && !self.principals.values().any(uploads) {
                let problem = "the estate has no source; set `repository`, or give a principal the \"upload\" \
                 action";
                return Err(wrong(problem.to_owned()));
            }
            if let Some(repository) = &estate.repository
                && !self.repositories.contains_key(repository)
            {
                return Err(wrong(format!(
                    "repository {repository:?} is not defined; add [repositories.{repository:?}]"
                )));
            }
            let outside =
                |path: &&String| path.starts_with('/') || path.split('/').any(|p| p == "..");
            if let Some(path) = estate.paths.iter().find(outside) {
                return Err(wrong(format!(
                    "path {path:?} must be relative to the repository root and stay inside it"
                )));
            }
            if estate.auto_revert && estate.repository.is_none() {
                let problem =
                    "`auto_revert` plans the estate's branch; set `repository`, or remove it";
                return Err(wrong(problem.to_owned()));
            }
            estate.workspace_name().map_err(|error| wrong(error.to_string()))?;
            estate.check_inputs().map_err(wrong)?;
            if estate.mirror.as_ref().is_some_and(|mirror| mirror.path.is_some()) {
                return Err(wrong(
                    "a deployment cannot mirror state to a local file; use mirror = { s3 = { \
                     bucket, key } } or mirror = \"backend\""
                        .to_owned(),
                ));
            }
            let policy = estate.policy.as_ref();
            policy.map_or(Ok(()), PolicyTable::check_absolute).map_err(wrong)?;
        }
        self.check_chats()?;
        if let Some(Err(problem)) = self.login.as_ref().map(LoginTable::check) {
            return Err(DeploymentError::Entry { table: "login".to_owned(), problem });
        }
        for (principal, table) in &self.principals {
            if self.is_group(principal) && !table.git_logins.is_empty() {
                return Err(DeploymentError::Entry {
                    table: format!("principals.{principal:?}"),
                    problem: "a group cannot have `git_logins`; set login.git_login_claims, or \
                              list them in each member's own entry"
                        .to_owned(),
                });
            }
            let unknown = table
                .estates
                .iter()
                .find(|name| name.as_str() != EVERY_ESTATE && !self.estates.contains_key(*name));
            if let Some(estate) = unknown {
                return Err(DeploymentError::Entry {
                    table: format!("principals.{principal:?}"),
                    problem: format!(
                        "estate {estate:?} is not defined; use an existing estate, or \"*\" for all"
                    ),
                });
            }
        }
        Ok(())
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
    #[doc(hidden)]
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
