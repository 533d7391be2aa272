//! The released forms of a project and of its estates, which have fewer settings than the working
//! ones.

use super::duration::durations_by_type;
use super::{
    Approvals, ArtifactsTable, BackendStoreTable, EstateSelection, LanguageTable, MirrorTable,
    Plans, PolicyTable, ProjectError, Refresh, StoreTable, Transactions,
};
use engine_model::durations::DurationSettings;
use engine_model::record_format::key::EstateName;
use engine_transaction::estate::TransactionConfig;
use project_settings as working;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// A whole `plumb.toml`. If the file is empty or missing, the store defaults to a directory next to
/// each configuration.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Project {
    /// The store for records.
    pub store: StoreTable,
    /// The store for plans, source archives and snapshots, if they are not kept with the records.
    pub artifacts: Option<ArtifactsTable>,
    /// The store in the bucket of an `s3` backend, which is used if `store` is not set.
    pub backend_store: BackendStoreTable,
    /// The settings of saved plans.
    pub plans: Plans,
    /// The rules for approving a plan before it is applied.
    pub approvals: Approvals,
    /// The timeouts and limits of transactions.
    pub transactions: Transactions,
    /// How long a provider call may take, by resource type or action type.
    #[serde(deserialize_with = "durations_by_type")]
    pub durations: DurationSettings,
    /// How configuration files are read.
    pub language: LanguageTable,
    /// The estates, by name.
    pub estates: BTreeMap<String, EstateTable>,
}

/// An `[estates.NAME]` table.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EstateTable {
    /// The root module's directory, relative to `plumb.toml`.
    pub directory: PathBuf,
    /// Variable files, relative to the estate's directory.
    #[serde(default)]
    pub var_files: Vec<PathBuf>,
    /// The schedule of drift checks, as an EventBridge `rate(...)` or `cron(...)` expression.
    pub schedule: Option<String>,
    /// Estates whose outputs it reads.
    #[serde(default)]
    pub depends_on: Vec<String>,
    /// Approval rules that replace the project's for this estate.
    pub approvals: Option<Approvals>,
    /// The policy that checks its plans before approval is requested.
    pub policy: Option<PolicyTable>,
    /// Where to keep a copy of its records as a Terraform state file.
    pub mirror: Option<MirrorTable>,
    /// Which instances its plans read, in place of `plans.refresh`.
    pub refresh: Option<Refresh>,
}

/// The estate to work on.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "a comment would only repeat the name")]
pub struct SelectedEstate {
    pub name: EstateName,
    /// The estate's table in `plumb.toml`. `None` for an unnamed estate, which needs none.
    pub settings: Option<EstateTable>,
}

impl Project {
    /// Whether a `plumb.toml`, or a variable that overrides it, has a `store` table. An empty
    /// `[store.dir]` counts.
    pub fn names_store<'v>(
        text: &str,
        variables: impl IntoIterator<Item = (&'v str, &'v str)>,
    ) -> bool {
        working::Project::names_store(text, variables)
    }

    /// Parses a `plumb.toml`, and applies the overrides among the environment `variables`. Estates
    /// whose environments are found by their files are left out;
    /// [`ProjectFile::parse`](super::ProjectFile::parse) includes them.
    ///
    /// # Errors
    /// If a setting is invalid. An error in the file includes its position, if that is known.
    pub fn parse<'v>(
        text: &str,
        variables: impl IntoIterator<Item = (&'v str, &'v str)>,
    ) -> Result<Project, ProjectError> {
        working::Project::parse(text, variables, None)?.try_into()
    }

    /// The transaction settings of this project's estates.
    ///
    /// `plan_expiry` is `plans.expiry`, and an apply removes tombstones that are older. If a
    /// deployment shares the records, that setting must cover the deployment's plans too.
    pub fn terms(&self) -> TransactionConfig {
        let terms = working::Project::from(self.clone()).terms();
        TransactionConfig { plan_expiry: self.plans.expiry.0, ..terms }
    }

    /// Whether several estates have this directory, which is relative to `plumb.toml`.
    pub fn shares_directory(&self, directory: &Path) -> bool {
        working::Project::from(self.clone()).shares_directory(directory)
    }

    /// The estate of a directory.
    ///
    /// # Errors
    /// If the directory has no estate, or has several and none was named.
    pub fn select(&self, selection: EstateSelection<'_>) -> Result<SelectedEstate, ProjectError> {
        let selected = working::Project::from(self.clone()).select(selection)?;
        Ok(SelectedEstate {
            name: selected.name,
            settings: selected.settings.map(EstateTable::from),
        })
    }
}

impl TryFrom<working::Project> for Project {
    type Error = ProjectError;

    fn try_from(project: working::Project) -> Result<Project, ProjectError> {
        Ok(Project {
            store: project.store.try_into()?,
            artifacts: project.artifacts.map(TryInto::try_into).transpose()?,
            backend_store: project.backend_store.try_into()?,
            plans: project.plans,
            approvals: project.approvals.unwrap_or_default(),
            transactions: project.transactions,
            durations: project.durations,
            language: project.language,
            estates: project
                .estates
                .into_iter()
                .map(|(name, table)| (name, table.into()))
                .collect(),
        })
    }
}

impl From<Project> for working::Project {
    fn from(project: Project) -> working::Project {
        let with_name = |(name, table): (String, EstateTable)| {
            (name.clone(), working::EstateTable { name, ..table.into() })
        };
        working::Project {
            store: project.store.into(),
            artifacts: project.artifacts.map(Into::into),
            backend_store: project.backend_store.into(),
            plans: project.plans,
            approvals: Some(project.approvals)
                .filter(|approvals| *approvals != Approvals::default()),
            transactions: project.transactions,
            durations: project.durations,
            language: project.language,
            estates: project.estates.into_iter().map(with_name).collect(),
            ..working::Project::default()
        }
    }
}

impl From<working::EstateTable> for EstateTable {
    fn from(table: working::EstateTable) -> EstateTable {
        EstateTable {
            directory: table.directory,
            var_files: table.var_files,
            schedule: table.schedule,
            depends_on: table.depends_on,
            approvals: table.approvals,
            policy: table.policy,
            mirror: table.mirror,
            refresh: table.refresh,
        }
    }
}

impl From<EstateTable> for working::EstateTable {
    fn from(table: EstateTable) -> working::EstateTable {
        working::EstateTable {
            directory: table.directory,
            var_files: table.var_files,
            schedule: table.schedule,
            depends_on: table.depends_on,
            approvals: table.approvals,
            policy: table.policy,
            mirror: table.mirror,
            refresh: table.refresh,
            ..working::EstateTable::default()
        }
    }
}
