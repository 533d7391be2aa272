//! An `[estates.NAME]` table as it is written. It defines one estate, or one for each environment.

use crate::paths::is_outside;
use crate::workspace::WorkspaceName;
use crate::{Approvals, EstateDefinition, EstateTable, MirrorTable, PolicyTable, Refresh};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The placeholder for the name of an environment.
pub const PLACEHOLDER: &str = "{env}";

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Entry {
    pub(crate) directory: Option<String>,
    pub(crate) environments: Option<Vec<String>>,
    workspace: Option<String>,
    var_files: Option<Vec<String>>,
    backend_files: Option<Vec<String>>,
    #[serde(default)]
    backend_config: BTreeMap<String, String>,
    depends_on: Option<Vec<String>>,
    prepare: Option<String>,
    terragrunt: Option<bool>,
    schedule: Option<String>,
    approvals: Option<Approvals>,
    policy: Option<PolicyTable>,
    mirror: Option<MirrorTable>,
    refresh: Option<Refresh>,
}

impl Entry {
    /// The variable files and backend files.
    pub(crate) fn files(&self) -> impl Iterator<Item = &String> {
        self.var_files.iter().chain(&self.backend_files).flatten()
    }

    /// The entry with an environment's name in place of `{env}`.
    pub(crate) fn for_environment(&self, environment: &str) -> Entry {
        let mut entry = Entry { environments: None, ..self.clone() };
        entry.texts().for_each(|text| *text = text.replace(PLACEHOLDER, environment));
        if let Some(path) = entry.mirror.as_mut().and_then(|mirror| mirror.path.as_mut()) {
            *path = path.to_string_lossy().replace(PLACEHOLDER, environment).into();
        }
        entry
    }

    /// Whether a setting contains `{env}`.
    pub(crate) fn has_placeholder(&self) -> bool {
        self.clone().texts().any(|text| text.contains(PLACEHOLDER))
    }

    fn texts(&mut self) -> impl Iterator<Item = &mut String> {
        let single = [&mut self.directory, &mut self.workspace, &mut self.prepare];
        let lists = [&mut self.var_files, &mut self.backend_files, &mut self.depends_on];
        let object = self.mirror.as_mut().and_then(|mirror| mirror.s3.as_mut());
        single
            .into_iter()
            .flatten()
            .chain(lists.into_iter().flatten().flatten())
            .chain(self.backend_config.values_mut())
            .chain(object.into_iter().flat_map(|object| [&mut object.bucket, &mut object.key]))
    }

    /// This entry, with each setting that `other` has replaced by `other`'s value.
    pub(crate) fn overridden_by(mut self, other: Entry) -> Entry {
        self.backend_config.extend(other.backend_config);
        Entry {
            directory: other.directory.or(self.directory),
            environments: other.environments.or(self.environments),
            workspace: other.workspace.or(self.workspace),
            var_files: other.var_files.or(self.var_files),
            backend_files: other.backend_files.or(self.backend_files),
            backend_config: self.backend_config,
            depends_on: other.depends_on.or(self.depends_on),
            prepare: other.prepare.or(self.prepare),
            terragrunt: other.terragrunt.or(self.terragrunt),
            schedule: other.schedule.or(self.schedule),
            approvals: other.approvals.or(self.approvals),
            policy: other.policy.or(self.policy),
            mirror: other.mirror.or(self.mirror),
            refresh: other.refresh.or(self.refresh),
        }
    }

    /// The one estate that this entry defines.
    pub(crate) fn into_estate(self, name: &str) -> Result<(EstateTable, EstateDefinition), String> {
        if self.environments.is_some() {
            return Err(format!(
                "`environments` needs {PLACEHOLDER} in the name, as in [estates.\"{name}-{PLACEHOLDER}\"]"
            ));
        }
        let directory = PathBuf::from(self.directory.ok_or(
            "`directory` is missing, and no entry for several environments defines this estate; set it, or remove the table",
        )?);
        let paths = |list: Option<Vec<String>>| -> Vec<PathBuf> {
            list.into_iter().flatten().map(PathBuf::from).collect()
        };
        let backend_files = paths(self.backend_files);
        if let Some(file) = backend_files.iter().find(|file| is_outside(&directory.join(file))) {
            return Err(format!(
                "the backend file {file:?} is outside the directory of plumb.toml; use a relative path inside it"
            ));
        }
        let workspace = self.workspace.as_deref().map(WorkspaceName::new).transpose();
        let definition = EstateDefinition {
            name: name.to_owned(),
            pattern: None,
            environment: None,
            workspace: workspace.map_err(|error| error.to_string())?,
            backend_files,
            backend_config: self.backend_config,
            prepare: self.prepare,
            terragrunt: self.terragrunt.unwrap_or_default(),
        };
        let table = EstateTable {
            directory,
            var_files: paths(self.var_files),
            schedule: self.schedule,
            depends_on: self.depends_on.unwrap_or_default(),
            approvals: self.approvals,
            policy: self.policy,
            mirror: self.mirror,
            refresh: self.refresh,
        };
        Ok((table, definition))
    }
}
