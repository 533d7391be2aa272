//! One estate of a store, and the signs that tie it to a Terraform state.

use super::index::Summary;
use super::root_module::{RootModule, has_root_module};
use super::upgrade;
use crate::decision::Tie;
use crate::pointer::Pointer;
use crate::state_content::StateVersion;
use crate::terraform::{BackendSettings, Server};
use engine_model::record_format::key::EstateName;
use project_settings::paths::normalize;
use project_settings::workspace::WorkspaceName;
use std::path::{Path, PathBuf};

/// One workspace of an estate.
#[derive(Clone)]
pub(super) struct Entry {
    /// With the workspace.
    pub(super) name: EstateName,
    pub(super) workspace: WorkspaceName,
    /// Its directory, if `plumb.toml` lists it.
    pub(super) directory: Option<PathBuf>,
    pub(super) summary: Summary,
}

/// A module that looks for the owner of its state.
pub(super) struct Sought<'a> {
    pub(super) module: &'a RootModule,
    /// From the top of the repository.
    pub(super) directory: Option<String>,
    pub(super) pointer: Option<Pointer>,
    /// Set if the state has content.
    pub(super) version: Option<StateVersion>,
}

impl Entry {
    pub(super) fn setting(&self, name: &str) -> Option<&str> {
        self.summary.backend.as_ref()?.0.get(name).map(String::as_str)
    }

    pub(super) fn is_named_by(&self, pointer: &Pointer) -> bool {
        self.summary.handover.as_ref() == Some(&pointer.id)
    }

    /// Whether it was migrated from this version of a state, and recorded no bucket. The lineage
    /// alone is not enough, because copies of a state share it.
    pub(super) fn was_migrated_from(&self, version: &StateVersion) -> bool {
        self.setting("bucket").is_none()
            && self.summary.lineage == version.lineage
            && self.summary.migrated_serial == Some(version.serial)
    }

    /// The strongest sign that these records stand for the module's state. The caller must
    /// confirm [`Tie::Objects`] with the records.
    pub(super) fn tie(&self, sought: &Sought<'_>) -> Option<Tie> {
        if sought.pointer.as_ref().is_some_and(|pointer| self.is_named_by(pointer)) {
            Some(Tie::Pointer)
        } else if self.has_address(sought) {
            Some(Tie::Address)
        } else if !self.has_settings(sought.module) {
            None
        } else if sought.directory.is_some() && self.summary.directory == sought.directory {
            Some(Tie::Directory)
        } else {
            self.has_lost_directory(sought.module).then_some(Tie::Objects)
        }
    }

    /// A state that was copied and then divided keeps its lineage. An equal lineage therefore
    /// counts only with the same root module or serial, and never if both backends are shared.
    fn has_address(&self, Sought { module, version, .. }: &Sought<'_>) -> bool {
        let RootModule { backend, workspace, directory, .. } = module;
        let version = version.as_ref().filter(|version| version.lineage == self.summary.lineage);
        let are_shared = backend.kind != BackendSettings::LOCAL && self.setting("type").is_some();
        let is_copy = |version: &StateVersion| {
            self.directory == Some(normalize(directory))
                || self.summary.migrated_serial == Some(version.serial)
        };
        !are_shared && version.is_some_and(is_copy)
            || backend.missing_settings().is_empty()
                && self.stands_for(backend, workspace.as_str(), directory)
                && (version.is_some() || self.is_on_same_server(module))
    }

    fn is_on_same_server(&self, module: &RootModule) -> bool {
        match (module.backend.server(&module.checkout), &self.summary.server) {
            (Server::Unnamed, _) => false,
            (configured, Some(recorded)) => configured.digest() == *recorded,
            (Server::Usual, None) => true,
            // On the same server, the state would have the pointer.
            (Server::Named(_), None) => self.summary.handover.is_none(),
        }
    }

    /// Whether it has no shared backend, is no longer declared, and its root module is gone.
    fn has_lost_directory(&self, module: &RootModule) -> bool {
        let former = module.repository.as_ref().zip(self.summary.directory.as_ref());
        self.directory.is_none()
            && self.setting("type").is_none()
            && former.is_some_and(|(top, directory)| !has_root_module(&top.join(directory)))
    }

    /// Whether its workspace, environment and backend fit the module.
    fn has_settings(&self, module: &RootModule) -> bool {
        let Summary { backend, environment, .. } = &self.summary;
        // An estate without an environment may replace any.
        let may_be_same_environment = module.environment().is_none_or(|own_environment| {
            environment.as_deref() == Some(own_environment)
                || upgrade::is_named_after(&self.name, &self.summary, own_environment)
        });
        self.workspace == module.workspace
            && may_be_same_environment
            && backend.as_ref().is_none_or(|recorded| {
                recorded.0.is_empty() || module.backend.location().may_be(recorded)
            })
    }

    /// Whether it recorded this backend. Relative paths of the `local` backend start at
    /// `directory`.
    pub(super) fn stands_for(
        &self,
        backend: &BackendSettings,
        workspace: &str,
        directory: &Path,
    ) -> bool {
        // Compare the states' normalized IDs, because a `terraform_remote_state` block may give a
        // workspace's full key or name instead of setting `workspace`.
        if let Some(wanted_id) = backend.state_id(workspace) {
            let Some(recorded) = &self.summary.backend else { return false };
            if backend.is_on_other_host(recorded) {
                return false;
            }
            let mut own_settings = BackendSettings::from_location(recorded);
            let is_wanted = |settings: &BackendSettings| {
                settings.state_id(self.workspace.as_str()).as_ref() == Some(&wanted_id)
            };
            if is_wanted(&own_settings) || self.setting("workspace_key_prefix").is_some() {
                return is_wanted(&own_settings);
            }
            // An empty prefix of an `s3` backend is recorded in the same way as an unset one.
            own_settings.set("workspace_key_prefix", "");
            return is_wanted(&own_settings);
        }
        if self.setting("type").unwrap_or(BackendSettings::LOCAL) != backend.kind {
            return false;
        }
        let same_backend = match self.setting("path").zip(backend.string("path")) {
            Some((own_path, wanted_path)) if backend.kind == BackendSettings::LOCAL => {
                self.directory.as_ref().is_some_and(|former| {
                    normalize(&former.join(own_path)) == normalize(&directory.join(wanted_path))
                })
            }
            // A location that has only the backend's type, and no other setting, does not identify
            // a state.
            _ => {
                let wanted_location = backend.location();
                backend.kind != BackendSettings::LOCAL
                    && wanted_location.0.len() > 1
                    && self.summary.backend.as_ref() == Some(&wanted_location)
            }
        };
        same_backend && self.workspace.as_str() == workspace
    }
}
