//! Keeps the settings that a commit gives from reaching a deployment's files and credentials.

use super::environment::Access;
use super::settings::VARIABLES;
use super::{BackendEnvironment, BackendError, BackendReader, BackendSettings};
use language::files::FileSystem;
use std::sync::Arc;
use url::Url;

impl Access {
    /// The files that a setting may name, if its value comes from a commit.
    pub(super) fn confined_files(&self, name: &str, value: &str) -> Option<&dyn FileSystem> {
        let confinement = self.environment.confinement.as_ref()?;
        let mut variables = self.sources.iter().filter(|(setting, _)| *setting == name);
        let is_deployed =
            confinement.backend_config.get(name).is_some_and(|configured| configured == value)
                || variables.any(|(_, names)| {
                    names.iter().any(|variable| self.variable(variable) == Some(value))
                });
        (!is_deployed).then_some(&*confinement.files)
    }

    pub(super) fn is_from_commit(&self, settings: &BackendSettings, name: &str) -> bool {
        settings.string(name).is_some_and(|value| self.confined_files(name, value).is_some())
    }

    /// Keeps the deployment's credentials from a host that a commit chose. Fails if the setting
    /// `endpoint` comes from the commit, unless the credential in use (the first of `credentials`
    /// that is set) also does.
    pub(super) fn guard_credentials(
        &self,
        settings: &BackendSettings,
        endpoint: &str,
        credentials: &[&str],
    ) -> Result<(), BackendError> {
        let used = credentials.iter().find(|name| settings.string(name).is_some());
        if !self.is_from_commit(settings, endpoint)
            || used.is_some_and(|name| self.is_from_commit(settings, name))
        {
            return Ok(());
        }
        let problem = "comes from the commit, and would receive the deployment's credentials. Set the same value in deployment.toml, in the estate's backend_config or environment";
        Err(settings.wrong(endpoint, problem))
    }

    /// Like [`Access::guard_credentials`], but if the state will be written, an `endpoint` that
    /// comes from the commit is always refused, whichever credentials are used.
    pub(super) fn guard_endpoint(
        &self,
        settings: &BackendSettings,
        endpoint: &str,
        credentials: &[&str],
    ) -> Result<(), BackendError> {
        if self.writes && self.is_from_commit(settings, endpoint) {
            let problem = "comes from the commit, and would receive the state. Set the same value in deployment.toml, in the estate's backend_config or environment";
            return Err(settings.wrong(endpoint, problem));
        }
        self.guard_credentials(settings, endpoint, credentials)
    }
}

impl BackendReader {
    /// The reader for a `terraform_remote_state`. In a run, an `http` address gets the estate's
    /// `TF_HTTP_*` credentials only if it is on a server that the deployment names.
    pub(crate) fn for_remote_state(&self, settings: &BackendSettings) -> BackendReader {
        if settings.kind != "http" {
            return self.clone();
        }
        let environment = self.environment.as_ref();
        let address = settings.string("address");
        let Some((environment, address)) = environment.zip(address) else { return self.clone() };
        let Some(confinement) = &environment.confinement else { return self.clone() };
        let server = |address: &str| Url::parse(address).ok().map(|url| url.origin());
        let configured = confinement.backend_config.get("address").map(String::as_str);
        let mut allowed_addresses =
            configured.into_iter().chain(environment.variable("TF_HTTP_ADDRESS"));
        if allowed_addresses.any(|allowed| server(allowed) == server(address)) {
            return self.clone();
        }
        let environment = BackendEnvironment {
            variables: VARIABLES.map(|(.., name)| (name.into(), "".into())).into(),
            clock: environment.clock.clone(),
            hosts: Err("an http backend uses no host's token".to_owned()),
            confinement: Some(confinement.clone()),
        };
        BackendReader { environment: Some(Arc::new(environment)), ..self.clone() }
    }
}
