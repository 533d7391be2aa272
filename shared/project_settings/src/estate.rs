//! The `[estates.NAME]` tables.

use crate::mirror_table::MirrorTable;
use crate::paths::is_outside;
use crate::policy_table::PolicyTable;
use crate::tables::{Approvals, Refresh};
use crate::workspace::WorkspaceName;
use engine_model::record_format::key::EstateName;
use engine_model::turns::TurnPolicy;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::{Component, PathBuf};

/// The placeholder for the name of an environment.
pub const PLACEHOLDER: &str = "{env}";

/// The settings of one estate.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct EstateTable {
    pub name: String,
    /// The name of the `[estates.NAME]` table that defines the estate, if that table covers several
    /// environments.
    pub pattern: Option<String>,
    /// The value of `{env}` in the table that defines the estate.
    pub environment: Option<String>,
    /// The root module's directory, relative to `plumb.toml`.
    pub directory: PathBuf,
    /// Variable files, relative to the estate's directory.
    pub var_files: Vec<PathBuf>,
    /// The schedule of drift checks, as an EventBridge `rate(...)` or `cron(...)` expression.
    pub schedule: Option<String>,
    /// Estates whose outputs it reads.
    pub depends_on: Vec<String>,
    /// Approval rules that replace the project's for this estate.
    pub approvals: Option<Approvals>,
    /// The policy that checks its plans before approval is requested.
    pub policy: Option<PolicyTable>,
    /// Where to keep a copy of its records as a Terraform state file.
    pub mirror: Option<MirrorTable>,
    /// Which instances its plans read, in place of `plans.refresh`.
    pub refresh: Option<Refresh>,
    /// The estate's only workspace. Without one, the CLI uses the selected workspace.
    pub workspace: Option<WorkspaceName>,
    /// Files with backend settings, relative to the estate's directory. Later ones take precedence.
    pub backend_files: Vec<PathBuf>,
    /// Backend settings, which take precedence over the files.
    pub backend_config: BTreeMap<String, String>,
    /// The name of the command in `deployment.toml` that prepares the checkout.
    pub prepare: Option<String>,
    /// Whether the directory is a Terragrunt unit.
    pub terragrunt: bool,
    /// Which of its applies run one at a time.
    pub take_turns: TurnPolicy,
}

impl EstateTable {
    /// Whether programs change the estate's checkout before it is loaded, so that the committed
    /// files do not show what it uses.
    pub fn is_prepared(&self) -> bool {
        self.prepare.is_some() || self.terragrunt
    }

    /// Whether `plumb.toml` gives the estate backend settings.
    pub fn configures_backend(&self) -> bool {
        !self.backend_files.is_empty() || !self.backend_config.is_empty()
    }

    pub(crate) fn check(&self) -> Result<(), String> {
        let outside = |path: &PathBuf| {
            path.is_absolute() || path.components().any(|part| matches!(part, Component::ParentDir))
        };
        if outside(&self.directory) {
            return Err(format!(
                "directory = {:?} is outside the directory of plumb.toml; use a relative path inside it",
                self.directory
            ));
        }
        match self.schedule.as_deref() {
            Some(schedule)
                if !(schedule.starts_with("rate(") || schedule.starts_with("cron("))
                    || !schedule.ends_with(')') =>
            {
                Err(format!(
                    "schedule = {schedule:?} is not a valid schedule; use a form such as rate(1 day) or cron(0 6 * * ? *)"
                ))
            }
            _ => Ok(()),
        }?;
        self.policy.as_ref().map_or(Ok(()), PolicyTable::check)?;
        EstateName::new(&self.name).map(drop).map_err(|error| error.to_string())
    }
}

/// An `[estates.NAME]` table as it is written. It defines one estate, defines one for each
/// environment, or overrides some settings of one environment.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Entry {
    /// The root module, relative to `plumb.toml`. Required, unless the table changes one estate of
    /// a table with `{env}`.
    pub(crate) directory: Option<String>,
    /// The [environments](docs/reference/settings.md#environments) of a name with `{env}`.
    pub(crate) environments: Option<Vec<String>>,
    /// The estate's only [workspace](docs/reference/settings.md#workspaces).
    workspace: Option<String>,
    /// Variable files, relative to `directory`. They are read before `-var` and `-var-file`.
    var_files: Option<Vec<String>>,
    /// Files like those of `-backend-config=FILE`, relative to `directory`.
    backend_files: Option<Vec<String>>,
    /// Settings like those of `-backend-config=NAME=VALUE`, which override the files. Keep
    /// credentials out of both.
    #[serde(default)]
    backend_config: BTreeMap<String, String>,
    /// Estates whose outputs it reads. A deployment
    /// [applies them first](docs/concepts/runs.md#dependencies).
    depends_on: Option<Vec<String>>,
    /// The command of `deployment.toml` that
    /// [prepares its checkout](docs/guides/programs.md#prepare-the-checkout).
    prepare: Option<String>,
    /// Whether a deployment [runs Terragrunt](docs/guides/terragrunt.md#in-a-deployment) in
    /// `directory`.
    terragrunt: Option<bool>,
    /// When `plumb serve` [checks it for drift](docs/guides/drift.md#schedule-checks), as
    /// `rate(…)` or `cron(…)`, unless `deployment.toml` has a schedule for it.
    schedule: Option<String>,
    /// Has no effect. Set [approval rules](docs/reference/deployment-toml.md#approvals) in
    /// `deployment.toml`.
    #[schemars(extend("deprecated" = true))]
    approvals: Option<Approvals>,
    /// The policy that checks its plans.
    policy: Option<PolicyTable>,
    /// Where to keep a [state mirror](docs/reference/settings.md#state-mirror). By default, it is
    /// the state that was migrated.
    mirror: Option<MirrorTable>,
    /// Overrides `plans.refresh`.
    refresh: Option<Refresh>,
    /// Whether its applies run [one at a time](docs/concepts/plans.md#turns). By default, that
    /// depends on the providers that a plan uses.
    take_turns: Option<bool>,
}

impl Entry {
    /// The variable files and backend files.
    pub(crate) fn files(&self) -> impl Iterator<Item = &String> {
        self.var_files.iter().chain(&self.backend_files).flatten()
    }

    /// The entry with an environment's name in place of `{env}`.
    pub(crate) fn for_environment(&self, environment: &str) -> Entry {
        let mut entry = Entry { environments: None, ..self.clone() };
        for text in entry.texts() {
            *text = text.replace(PLACEHOLDER, environment);
        }
        if let Some(MirrorTable::File(path)) = &mut entry.mirror {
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
        let object = match &mut self.mirror {
            Some(MirrorTable::Object(object)) => Some(object),
            _ => None,
        };
        single
            .into_iter()
            .flatten()
            .chain(lists.into_iter().filter_map(Option::as_mut).flatten())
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
            take_turns: other.take_turns.or(self.take_turns),
        }
    }

    /// The one estate that this entry defines.
    pub(crate) fn into_estate(self, name: &str) -> Result<EstateTable, String> {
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
        Ok(EstateTable {
            name: name.to_owned(),
            pattern: None,
            environment: None,
            workspace: workspace.map_err(|error| error.to_string())?,
            backend_files,
            backend_config: self.backend_config,
            prepare: self.prepare,
            terragrunt: self.terragrunt.unwrap_or_default(),
            directory,
            var_files: paths(self.var_files),
            schedule: self.schedule,
            depends_on: self.depends_on.unwrap_or_default(),
            approvals: self.approvals,
            policy: self.policy,
            mirror: self.mirror,
            refresh: self.refresh,
            take_turns: TurnPolicy::from_setting(self.take_turns),
        })
    }
}
