//! The backend settings that identify a state.

use super::{BackendReader, BackendSettings, Server, backend_of, hcp};
use engine_model::state::backend_location::BackendLocation;
use engine_model::state::existing_state::{DEFAULT_WORKSPACE, WORKSPACES_BESIDE};
use project_settings::paths::normalize;
use project_settings::workspace::WorkspaceName;
use serde_json::Value as Json;
use sha2::{Digest, Sha256};
use std::path::Path;

/// The identifying settings of all Terraform backends. Credentials are excluded, because they
/// change while the state stays the same.
const NAMES: [&str; 14] = [
    "bucket",
    "container_name",
    "key",
    "namespace",
    "organization",
    "path",
    "prefix",
    "schema_name",
    "secret_suffix",
    "storage_account_name",
    "workspace_dir",
    "workspace_key_prefix",
    "workspaces.name",
    "workspaces.prefix",
];
/// Identifying settings that are URLs or connection strings. They may contain a secret anywhere, so
/// only a digest is kept.
const ADDRESSES: [&str; 2] = ["address", "conn_str"];
/// The setting that names the host of HCP Terraform. It is not among [`NAMES`], because estates
/// that have not recorded it would then be refused.
const HOSTNAME: &str = "hostname";
/// A parameter of an address is treated as a credential if its name contains one of these.
const CREDENTIALS: [&str; 5] = ["password", "secret", "sig", "token", "user"];

impl BackendSettings {
    /// The value of `terraform.workspace`. If a `cloud` block names a workspace, that name replaces
    /// `default`.
    pub fn workspace_value(&self, selected: &str) -> String {
        if self.kind == "cloud"
            && selected == DEFAULT_WORKSPACE
            && let Some(name) = self.location().0.remove("workspaces.name")
        {
            return name;
        }
        selected.to_owned()
    }

    /// Names a workspace's state in the same way for all settings that lead to it, such as a
    /// `cloud` block and a `remote` backend. `None` if settings are missing, or the backend has no
    /// such name.
    pub fn state_id(&self, workspace: &str) -> Option<String> {
        backend_of(&self.kind)?.state_id(self, workspace)
    }

    /// The server that the settings choose. Relative paths start at `directory`.
    pub(crate) fn server(&self, directory: &Path) -> Server {
        backend_of(&self.kind).map_or(Server::Usual, |backend| backend.server(self, directory))
    }

    /// A digest that is equal for settings that lead to one state in the same environment. `None`
    /// if settings are missing.
    pub fn state_digest(&self, workspace: &WorkspaceName, directory: &Path) -> Option<String> {
        let location = self.location();
        let name = if self.kind == BackendSettings::LOCAL {
            let path = self.string("path").unwrap_or("terraform.tfstate");
            let workspaces = self.string("workspace_dir").unwrap_or(WORKSPACES_BESIDE);
            normalize(&directory.join(workspace.state_file(path, workspaces))).display().to_string()
        } else {
            let is_complete = location.0.len() > 1 && self.missing_settings().is_empty();
            let by_settings = || is_complete.then(|| format!("{location} {workspace}"));
            self.state_id(workspace.as_str()).or_else(by_settings)?
        };
        let server = self.server(directory);
        let host = self.is_hcp().then(|| hcp::host(self));
        Some(hex::encode(Sha256::digest(format!("{name} {server:?} {host:?}"))))
    }

    /// The settings that an estate has recorded, except those of which it has only a digest.
    pub(crate) fn from_location(recorded: &BackendLocation) -> BackendSettings {
        let kind = recorded.0.get("type").map_or(BackendSettings::LOCAL, String::as_str);
        let mut backend = BackendSettings::empty(kind);
        let names = NAMES.into_iter().chain([HOSTNAME]);
        for (name, value) in names.filter_map(|name| recorded.0.get_key_value(name)) {
            let (name, value) = match name.split_once('.') {
                Some((block, name)) => (block, serde_json::json!({ name: value })),
                None => (&**name, value.as_str().into()),
            };
            backend.settings.insert(name.to_owned(), value);
        }
        backend
    }

    /// Whether the settings are known to name another state than the recorded ones, even if they
    /// only add or omit a setting.
    pub(crate) fn names_other_state(&self, recorded: &BackendLocation, workspace: &str) -> bool {
        let ids = self.state_id(workspace).zip(Self::from_location(recorded).state_id(workspace));
        self.is_on_other_host(recorded)
            || self.location() != *recorded
                && ids.is_some_and(|(own_id, recorded)| own_id != recorded)
    }

    /// Whether the estate has recorded a host of HCP Terraform, and these settings lead to another.
    pub(crate) fn is_on_other_host(&self, recorded: &BackendLocation) -> bool {
        self.is_hcp() && recorded.0.get(HOSTNAME).is_some_and(|host| *host != hcp::host(self))
    }

    /// Whether it is HCP Terraform or Terraform Enterprise.
    pub fn is_hcp(&self) -> bool {
        matches!(&*self.kind, "cloud" | "remote")
    }

    /// Whether settings that identify the state may have been left to `-backend-config`.
    pub fn may_be_partial(&self) -> bool {
        backend_of(&self.kind).is_some_and(|backend| backend.may_be_partial(self))
    }

    /// The settings that are needed to name a state, and are not set.
    pub fn missing_settings(&self) -> Vec<&'static str> {
        let required =
            backend_of(&self.kind).map(|backend| backend.required_settings()).unwrap_or_default();
        required.iter().copied().filter(|name| self.string(name).is_none()).collect()
    }

    /// Whether the backend is supported, and keeps a state for each workspace.
    pub fn has_workspaces(&self) -> bool {
        backend_of(&self.kind).is_some_and(|backend| backend.has_workspaces())
    }

    /// Adds the settings that an estate has recorded for the same type of backend, and that are
    /// missing here.
    pub fn complete_from(&mut self, recorded: &BackendLocation) {
        let recorded = BackendSettings::from_location(recorded);
        if recorded.kind != self.kind {
            return;
        }
        for (name, value) in recorded.settings {
            if self.settings.get(&name).is_none_or(|current| current == "") {
                self.settings.insert(name, value);
            }
        }
    }

    /// Identifies the state that these settings refer to.
    pub fn location(&self) -> BackendLocation {
        let text = |name: &str| {
            let mut steps = name.split('.');
            let first = self.settings.get(steps.next()?)?;
            // A block may be written as a list of one object.
            let setting =
                steps.try_fold(first, |at: &Json, step| at.get(0).unwrap_or(at).get(step))?;
            setting.as_str().filter(|text| !text.is_empty())
        };
        let named_settings = NAMES
            .into_iter()
            .filter_map(|name| Some((name, text(name)?.trim_start_matches("./").to_owned())));
        let addressed = ADDRESSES.into_iter().filter_map(|name| Some((name, digest(text(name)?))));
        let kind = (self.kind != BackendSettings::LOCAL).then(|| ("type", self.kind.clone()));
        let parts = named_settings.chain(addressed).chain(kind);
        BackendLocation(parts.map(|(name, value)| (name.to_owned(), value)).collect())
    }
}

impl BackendReader {
    /// The location for an estate to record. For HCP Terraform it adds the host, and the
    /// organization from the environment.
    pub fn full_location(&self, settings: &BackendSettings) -> BackendLocation {
        let mut location = settings.location();
        if settings.is_hcp() {
            let settings = settings.clone().with_variables(|name| self.variable(name));
            location.0.insert(HOSTNAME.to_owned(), hcp::host(&settings));
        }
        if settings.kind == "cloud"
            && let Some(organization) = self.variable("TF_CLOUD_ORGANIZATION")
        {
            location.0.entry("organization".to_owned()).or_insert(organization);
        }
        location
    }
}

/// A short digest of a URL or of `NAME=VALUE` pairs, without the parts known to be credentials.
fn digest(address: &str) -> String {
    let address = address.split_once("://").map_or(address, |(_, rest)| {
        rest.split_once('@').filter(|(user, _)| !user.contains('/')).map_or(rest, |(_, host)| host)
    });
    let is_credential = |part: &&str| {
        let name = part.split_once('=').map(|(name, _)| name.to_ascii_lowercase());
        name.is_some_and(|name| CREDENTIALS.iter().any(|word| name.contains(word)))
    };
    let kept: Vec<&str> =
        address.split([' ', '?', '&']).filter(|part| !is_credential(part)).collect();
    format!("sha256:{}", hex::encode(&Sha256::digest(kept.join(" "))[..6]))
}
