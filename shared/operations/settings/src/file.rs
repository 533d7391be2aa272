//! Reads a whole `plumb.toml`, and expands its entries into estates.
//!
//! [`Project`] is released and cannot gain fields, so the later settings are in [`ProjectFile`].

use crate::duration::durations_by_type;
use crate::entry::{Entry, PLACEHOLDER};
use crate::limit_table::LimitTable;
use crate::overrides::apply_overrides;
use crate::{
    Approvals, ArtifactsTable, BackendStoreTable, EstateDefinition, LanguageTable, Plans, Project,
    ProjectError, StoreTable, Transactions, environments,
};
use engine_model::durations::DurationSettings;
use engine_model::record_format::key::EstateName;
use language::files::FileSystem;
use providers::limits::CallLimit;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// A [`Project`] with an estate for each environment, and the settings that it has no fields for.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct ProjectFile {
    /// The stores and estates.
    pub project: Project,
    /// The definition of each estate of the project.
    pub definitions: BTreeMap<String, EstateDefinition>,
    /// The files and directories whose names gave the values of `{env}`, relative to `plumb.toml`. A copy of the repository needs all of
    /// them to define the same estates.
    pub matched_paths: BTreeSet<PathBuf>,
    /// The `[[limits]]` tables.
    #[doc(hidden)]
    pub limits: Vec<CallLimit>,
}

/// The tables as they are written.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct File {
    store: StoreTable,
    artifacts: Option<ArtifactsTable>,
    backend_store: BackendStoreTable,
    plans: Plans,
    approvals: Approvals,
    transactions: Transactions,
    #[serde(deserialize_with = "durations_by_type")]
    durations: DurationSettings,
    language: LanguageTable,
    limits: Vec<LimitTable>,
    estates: BTreeMap<String, Entry>,
}

/// An estate that is defined by an `[estates.NAME]` table for several environments.
struct Expansion {
    /// The `NAME` of the `[estates.NAME]` table that defines the estate.
    pattern: String,
    environment: String,
    entry: Entry,
}

impl ProjectFile {
    /// Parses a `plumb.toml`, and applies the overrides among the environment `variables`. Paths in `files` are relative to its folder.
    ///
    /// # Errors
    /// If a setting is invalid, or two entries define the same estate.
    pub fn parse<'v>(
        text: &str,
        variables: impl IntoIterator<Item = (&'v str, &'v str)>,
        files: &dyn FileSystem,
    ) -> Result<ProjectFile, ProjectError> {
        ProjectFile::parse_with(text, variables, Some(files))
    }

    /// Without `files`, estates whose environments are found by their paths are left out.
    pub(crate) fn parse_with<'v>(
        text: &str,
        variables: impl IntoIterator<Item = (&'v str, &'v str)>,
        files: Option<&dyn FileSystem>,
    ) -> Result<ProjectFile, ProjectError> {
        // Check the file without overrides first, so that its errors can be shown with a position.
        let written = toml::from_str::<File>(text).map_err(ProjectError::Invalid)?;
        let file = apply_overrides(text, variables)?.unwrap_or(written);
        let project = Project {
            store: file.store,
            artifacts: file.artifacts,
            backend_store: file.backend_store,
            plans: file.plans,
            approvals: file.approvals,
            transactions: file.transactions,
            durations: file.durations,
            language: file.language,
            estates: BTreeMap::new(),
        };
        let limits = file.limits.into_iter().map(|table| table.0).collect();
        let mut parsed = ProjectFile { project, limits, ..ProjectFile::default() };
        let (patterns, mut single): (BTreeMap<_, _>, BTreeMap<_, _>) =
            file.estates.into_iter().partition(|(name, _)| name.contains(PLACEHOLDER));
        let is_complete = files.is_some() || patterns.values().all(|it| it.environments.is_some());
        for (name, Expansion { pattern, environment, mut entry }) in
            parsed.expand(patterns, files)?
        {
            if let Some(own) = single.remove(&name) {
                if own.directory.is_some() {
                    return Err(collision(&name, &pattern, &format!("[estates.{name}]")));
                }
                let environments = own.environments.clone();
                entry = entry.overridden_by(own.for_environment(&environment));
                entry.environments = environments;
            }
            let definition = parsed.add(name, entry)?;
            (definition.pattern, definition.environment) = (Some(pattern), Some(environment));
        }
        single.retain(|_, entry| is_complete || entry.directory.is_some());
        for (name, entry) in single {
            let has_wildcards = name.contains('*') && entry.files().any(|it| it.contains('*'));
            if entry.directory.is_some() && (has_wildcards || entry.has_placeholder()) {
                let problem = format!(
                    "to define an estate for each environment, write {PLACEHOLDER} in both the name and the settings, as in [estates.\"app-{PLACEHOLDER}\"]"
                );
                return Err(ProjectError::Estate { estate: name, problem });
            }
            parsed.add(name, entry)?;
        }
        parsed.project.check()?;
        if is_complete {
            parsed.project.check_dependencies()?;
        }
        parsed.check_workspaces()?;
        Ok(parsed)
    }

    fn expand(
        &mut self,
        patterns: BTreeMap<String, Entry>,
        files: Option<&dyn FileSystem>,
    ) -> Result<BTreeMap<String, Expansion>, ProjectError> {
        let mut expansions = BTreeMap::<String, Expansion>::new();
        for (pattern, entry) in patterns {
            let wrong = |problem| ProjectError::Estate { estate: format!("{pattern:?}"), problem };
            let (environments, paths) = match (&entry.environments, files) {
                (Some(names), _) => (environments::listed(names).map_err(wrong)?, Vec::new()),
                (None, Some(files)) => environments::found(&entry, files).map_err(wrong)?,
                (None, None) => continue,
            };
            self.matched_paths.extend(paths);
            for environment in environments {
                let name = pattern.replace(PLACEHOLDER, &environment);
                if let Some(other) = expansions.get(&name) {
                    return Err(collision(
                        &name,
                        &pattern,
                        &format!("[estates.{:?}]", other.pattern),
                    ));
                }
                let entry = entry.for_environment(&environment);
                expansions.insert(name, Expansion { pattern: pattern.clone(), environment, entry });
            }
        }
        Ok(expansions)
    }

    fn add(&mut self, name: String, entry: Entry) -> Result<&mut EstateDefinition, ProjectError> {
        let (table, definition) = entry
            .into_estate(&name)
            .map_err(|problem| ProjectError::Estate { estate: name.clone(), problem })?;
        self.project.estates.insert(name.clone(), table);
        Ok(self.definitions.entry(name).or_insert(definition))
    }

    /// Refuses a workspace whose records would be those of another estate.
    fn check_workspaces(&self) -> Result<(), ProjectError> {
        for (name, definition) in &self.definitions {
            if let (Ok(estate), Some(workspace)) = (EstateName::new(name), &definition.workspace) {
                workspace.estate(&estate, &self.project).map_err(|error| ProjectError::Estate {
                    estate: name.clone(),
                    problem: error.to_string(),
                })?;
            }
        }
        Ok(())
    }
}

fn collision(name: &str, pattern: &str, other: &str) -> ProjectError {
    ProjectError::Estate {
        estate: format!("{pattern:?}"),
        problem: format!(
            "it defines the estate {name:?}, and so does {other}, so both would use the same records; rename the one that has none yet"
        ),
    }
}
