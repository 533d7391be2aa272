//! The variables, clock and host credentials that backends outside AWS and Kubernetes use.

use super::{BackendError, BackendReader, BackendSettings};
use crate::StoreEnvironment;
use engine_model::environment::clock::Clock;
use language::files::{Disk, FileKind, FileSystem};
use providers::https::Https;
use providers::services::Services;
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::path::PathBuf;
use std::sync::Arc;

/// The environment in which Terraform would run. Providers get the same variables.
pub struct BackendEnvironment {
    /// All environment variables.
    pub variables: BTreeMap<OsString, OsString>,
    /// The clock for the dates in signed requests.
    pub clock: Arc<dyn Clock>,
    /// The tokens and API addresses of hosts, or why the CLI configuration cannot be used.
    pub hosts: Result<Services, String>,
    /// Set in a run, whose configuration is not trusted.
    pub confinement: Option<Confinement>,
}

/// The limits on backend settings in a hosted run. A setting counts as coming from the untrusted
/// commit, unless the deployment has the same value in `backend_config` or in an environment
/// variable.
#[derive(Clone)]
pub struct Confinement {
    /// The files that a commit may name.
    pub files: Arc<dyn FileSystem>,
    /// The estate's `backend_config` in `deployment.toml`.
    pub backend_config: BTreeMap<String, String>,
}

impl BackendEnvironment {
    /// A variable, unless it is empty.
    pub fn variable(&self, name: &str) -> Option<&str> {
        self.variables.get(OsStr::new(name))?.to_str().filter(|text| !text.is_empty())
    }
}

/// Backend settings, each with the environment variables that supply it if it is not configured.
pub(super) type Variables = &'static [(&'static str, &'static [&'static str])];

/// Everything that a backend needs to find its credentials and send requests.
#[derive(Clone)]
pub(super) struct Access {
    pub(super) https: Arc<dyn Https>,
    pub(super) environment: Arc<BackendEnvironment>,
    pub(super) store_environment: Arc<dyn StoreEnvironment>,
    /// The variables of the backend's settings.
    pub(super) sources: Variables,
    /// Whether the state will be written.
    pub(super) writes: bool,
    directory: PathBuf,
}

impl BackendReader {
    /// A variable of the environment in which Terraform would run. An empty one hides the
    /// variable of the stores' environment.
    pub(crate) fn variable(&self, name: &str) -> Option<String> {
        match self
            .environment
            .as_ref()
            .filter(|environment| environment.variables.contains_key(OsStr::new(name)))
        {
            Some(environment) => environment.variable(name).map(str::to_owned),
            None => self.store_environment.variable(name),
        }
    }

    pub(super) fn access(&self, settings: &BackendSettings) -> Result<Access, BackendError> {
        let environment = self.environment.clone();
        Ok(Access {
            environment: environment
                .ok_or_else(|| settings.no_credentials("the reader has no environment"))?,
            https: self.https.clone(),
            store_environment: self.store_environment.clone(),
            sources: &[],
            writes: false,
            directory: self.directory.clone(),
        })
    }
}

impl Access {
    pub(super) fn with_sources(self, sources: Variables) -> Access {
        Access { sources, ..self }
    }

    pub(super) fn for_writing(self) -> Access {
        Access { writes: true, ..self }
    }

    pub(super) fn variable(&self, name: &str) -> Option<&str> {
        self.environment.variable(name)
    }

    /// The settings, [completed](BackendSettings::completed) from the environment.
    pub(super) fn complete(
        &self,
        settings: &BackendSettings,
        variables: &[(&str, &[&str])],
    ) -> BackendSettings {
        settings.completed(variables, |name| self.variable(name).map(str::to_owned))
    }

    /// Resolves a path from the root module, or from the home directory if it starts with `~/`.
    pub(super) fn path(&self, path: &str) -> PathBuf {
        match path.strip_prefix("~/").zip(self.variable("HOME")) {
            Some((rest, home)) => PathBuf::from(home).join(rest),
            None => self.directory.join(path),
        }
    }

    /// The trimmed text of a file that the environment names.
    pub(super) fn read(&self, source: &str, path: &str) -> Result<String, String> {
        self.read_in(&Disk::new(""), source, path)
    }

    /// The trimmed text of the file that a setting names.
    pub(super) fn read_setting(&self, setting: &str, path: &str) -> Result<String, String> {
        match self.confined_files(setting, path) {
            Some(files) => self.read_in(files, setting, path),
            None => self.read(setting, path),
        }
    }

    /// Reads a file from `files`. The error omits the path, which may be a misplaced secret.
    fn read_in(&self, files: &dyn FileSystem, source: &str, path: &str) -> Result<String, String> {
        let failed = |error: String| format!("the file of {source} cannot be read: {error}");
        let bytes = files.read(&self.path(path)).map_err(|error| failed(error.to_string()))?;
        let text = language::encoding::decode(&bytes).map_err(|error| failed(error.to_string()))?;
        Ok(text.trim().to_owned())
    }

    /// The value of a setting that is either a file's path or its content.
    pub(super) fn path_or_content(&self, setting: &str, value: &str) -> Result<String, String> {
        let is_file = match self.confined_files(setting, value) {
            Some(files) => matches!(files.kind(&self.path(value)), Ok(FileKind::File)),
            None => self.path(value).is_file(),
        };
        if is_file { self.read_setting(setting, value) } else { Ok(value.to_owned()) }
    }
}
