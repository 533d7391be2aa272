//! The released part of `deployment.toml`.

use super::deployment_tables::{DeployedEstate, refuse_variables};
use super::repository_table::RepositoryTable;
use engine::durations::DurationSettings;
use engine::environment::identifiers::Principal;
use engine::record::key::EstateName;
use operations::project::{Approvals, PolicyTable};
use run_model::deployment::{
    self as working, Action, DeploymentError, DriftTable, Identity, LoginTable, Notifications,
    PrincipalTable, ProviderSource,
};
use run_model::trial::is_trial;
use serde::{Deserialize, Deserializer, de};
use std::collections::BTreeMap;
use std::sync::OnceLock;
use values::address::ProviderAddress;

/// The settings of a `deployment.toml`, without its stages, tools, commands and checks.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Deployment {
    /// Repositories, by host and path: `github.com/acme/infrastructure`.
    pub repositories: BTreeMap<String, RepositoryTable>,
    /// Estates, by name.
    pub estates: BTreeMap<String, DeployedEstate>,
    /// Permissions, by principal.
    pub principals: BTreeMap<String, PrincipalTable>,
    /// The default approval rules.
    pub approvals: Approvals,
    /// The places that `fetch` may download providers from. Without any, runs use only what is
    /// already in the mirror.
    pub provider_sources: Vec<ProviderSource>,
    /// The recipients of notifications.
    pub notifications: Notifications,
    /// Rules that mute drift findings.
    pub drift: DriftTable,
    /// How long a provider call may take, by resource type.
    pub durations: DurationSettings,
    /// Browser login, if it is enabled.
    pub login: Option<LoginTable>,
    /// The caller of the current request, if a token describes them. They have the permissions of
    /// their groups.
    pub caller: Option<Identity>,
}

impl<'de> Deserialize<'de> for Deployment {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Deployment, D::Error> {
        let deployment = working::Deployment::deserialize(deserializer)?;
        let estates = deployment.estates.values();
        refuse_variables::<D::Error>(estates.flat_map(|estate| [&estate.plan, &estate.apply]))?;
        deployment.try_into().map_err(de::Error::custom)
    }
}

impl Deployment {
    /// Reads the settings.
    ///
    /// # Errors
    /// If the text or one of its entries is invalid.
    pub fn parse(text: &str) -> Result<Deployment, DeploymentError> {
        working::Deployment::parse(text)?.try_into()
    }

    /// The entry of an estate.
    ///
    /// # Errors
    /// If the estate was removed.
    pub fn estate(&self, estate: &EstateName) -> Result<&DeployedEstate, DeploymentError> {
        static TRIAL: OnceLock<DeployedEstate> = OnceLock::new();
        if !is_trial(estate)
            && let Some(entry) = self.estates.get(estate.as_str())
        {
            return Ok(entry);
        }
        // Empty settings have only the built-in estate of a trial.
        let built_in = working::Deployment::default().estate(estate)?.clone();
        Ok(TRIAL.get_or_init(|| built_in.into()))
    }

    /// The approval rules of an estate.
    pub fn approvals(&self, estate: &EstateName) -> &Approvals {
        self.estate(estate)
            .ok()
            .and_then(|estate| estate.approvals.as_ref())
            .unwrap_or(&self.approvals)
    }

    /// The address that links to pages start with, if it is not the API's.
    pub fn page_address(&self) -> Option<&str> {
        self.login.as_ref()?.address.as_deref()
    }

    /// The configured durations of an estate's provider calls.
    pub fn durations(&self, estate: &EstateName) -> DurationSettings {
        self.working().durations(estate)
    }

    /// The policy of an estate, if it has one.
    pub fn policy(&self, estate: &EstateName) -> Option<&PolicyTable> {
        self.estates.get(estate.as_str())?.policy.as_ref()
    }

    /// The estates that follow this branch of a repository.
    pub fn following(&self, repository: &str, branch: &str) -> Vec<(&str, &DeployedEstate)> {
        self.estates
            .iter()
            .filter(|(_, estate)| {
                estate.repository.as_deref() == Some(repository) && estate.branch == branch
            })
            .map(|(name, estate)| (name.as_str(), estate))
            .collect()
    }

    /// Whether a `[principals]` entry stands for a group instead of one caller.
    pub fn is_group(&self, name: &str) -> bool {
        self.without_estates().is_group(name)
    }

    /// The entry of a principal: its own, or the one that names all sessions of its role.
    pub fn principal(&self, principal: &Principal) -> Option<&PrincipalTable> {
        working::principal_entry(&self.principals, principal)
    }

    /// Whether a principal may do something to an estate, by its own entry or that of one of its
    /// groups.
    pub fn permits(&self, principal: &Principal, action: Action, estate: &EstateName) -> bool {
        self.without_estates().permits(principal, action, estate)
    }

    /// Whether any principal with this git login has the permission on the estate.
    pub fn permits_login(&self, login: &str, action: Action, estate: &EstateName) -> bool {
        self.without_estates().permits_login(login, action, estate)
    }

    /// Whether `fetch` may download a provider.
    pub fn has_source_for(&self, provider: &ProviderAddress) -> bool {
        self.without_estates().has_source_for(provider)
    }

    /// These settings, with the defaults of those that were not released.
    pub(super) fn working(&self) -> working::Deployment {
        working::Deployment { estates: convert(self.estates.clone()), ..self.without_estates() }
    }

    /// Saves copying every estate for a method that a caller may call once for each.
    fn without_estates(&self) -> working::Deployment {
        working::Deployment {
            repositories: convert(self.repositories.clone()),
            principals: self.principals.clone(),
            approvals: self.approvals.clone(),
            provider_sources: self.provider_sources.clone(),
            notifications: self.notifications.clone(),
            drift: self.drift.clone(),
            durations: self.durations.clone(),
            login: self.login.clone(),
            caller: self.caller.clone(),
            ..working::Deployment::default()
        }
    }
}

impl TryFrom<working::Deployment> for Deployment {
    type Error = DeploymentError;

    fn try_from(mut deployment: working::Deployment) -> Result<Deployment, DeploymentError> {
        // The stages are dropped here, and settings that were deserialized without `parse` do not
        // have their approval rules yet.
        deployment.require_own_approvals();
        let repositories = deployment.repositories.into_iter().map(|(name, table)| {
            let table =
                RepositoryTable::released(table).map_err(|problem| DeploymentError::Entry {
                    table: format!("repositories.{name:?}"),
                    problem: problem.to_owned(),
                })?;
            Ok((name, table))
        });
        Ok(Deployment {
            repositories: repositories.collect::<Result<_, DeploymentError>>()?,
            estates: convert(deployment.estates),
            principals: deployment.principals,
            approvals: deployment.approvals,
            provider_sources: deployment.provider_sources,
            notifications: deployment.notifications,
            drift: deployment.drift,
            durations: deployment.durations,
            login: deployment.login,
            caller: deployment.caller,
        })
    }
}

fn convert<T, U: From<T>>(tables: BTreeMap<String, T>) -> BTreeMap<String, U> {
    tables.into_iter().map(|(name, table)| (name, table.into())).collect()
}
