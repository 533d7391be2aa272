//! The `[estates]` tables of a new `plumb.toml`.

use super::dependencies::Dependencies;
use super::doubt::Doubt;
use super::environments::{Environments, EstateSettings};
use super::files::{commented, explanation, key, list, quoted, relative};
use super::names;
use language::files::Disk;
use project_settings::{EstateTable, PLACEHOLDER, Project};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// A root module or Terragrunt unit, with its estates.
pub(super) struct Directory {
    /// Relative to the repository.
    pub(super) path: PathBuf,
    pub(super) name: String,
    /// The names that are not derived from `name`, by environment. If there are any, each estate
    /// gets a table of its own.
    pub(super) own_names: BTreeMap<Option<String>, String>,
    /// Whether environments were left out, because their backend has no state.
    pub(super) has_absent_states: bool,
    pub(super) is_unit: bool,
    pub(super) environments: Environments,
}

/// Some environments of a directory, by name.
type Named<'a> = BTreeMap<&'a str, &'a EstateSettings>;

impl Directory {
    /// The name of an environment's estate.
    pub(super) fn estate(&self, environment: Option<&str>) -> String {
        self.own_names
            .get(&environment.map(str::to_owned))
            .cloned()
            .unwrap_or_else(|| names::estate(&self.name, environment))
    }

    /// Removes the estates that `keeps` refuses. It gets each one's name, environment and settings.
    pub(super) fn retain(
        &mut self,
        mut keeps: impl FnMut(&str, Option<&str>, &EstateSettings) -> bool,
    ) {
        let mut environments = std::mem::take(&mut self.environments);
        environments.plain =
            environments.plain.take().filter(|settings| keeps(&self.estate(None), None, settings));
        environments
            .named
            .retain(|name, settings| keeps(&self.estate(Some(name)), Some(name), settings));
        self.environments = environments;
    }

    /// The estates, by name.
    pub(super) fn estates(&self) -> impl Iterator<Item = (String, &EstateSettings)> {
        self.environments.all().map(|(name, settings)| (self.estate(name), settings))
    }

    pub(super) fn has_guesses(&self) -> bool {
        self.environments.all().any(|(_, settings)| settings.doubt.is_some())
    }

    /// The estates that are in a workspace, and have a variable file with their environment's name.
    pub(super) fn with_file_for_workspace(&self) -> impl Iterator<Item = String> {
        self.environments
            .named
            .iter()
            .filter(|(name, settings)| {
                settings.workspace.is_some()
                    && settings.var_files.iter().any(|file| file.contains(name.as_str()))
            })
            .map(|(name, _)| self.estate(Some(name)))
    }

    /// Turns the estates for which `applies` holds into guesses, unless they already are.
    pub(super) fn doubt(&mut self, doubt: Doubt, applies: impl Fn(&str) -> bool) {
        let names: Vec<String> = self.estates().map(|(name, _)| name).collect();
        for (name, (_, settings)) in names.iter().zip(self.environments.all_mut()) {
            if applies(name) {
                settings.doubt.get_or_insert(doubt);
            }
        }
    }

    /// The known estates, as `plumb.toml` will define them. Those that it would refuse become
    /// guesses.
    pub(super) fn define(&mut self) -> Vec<EstateTable> {
        let mut tables = Vec::new();
        let mut problems = BTreeMap::new();
        for (name, settings) in self.estates().filter(|(_, settings)| settings.doubt.is_none()) {
            match Project::parse(&self.table(&name, settings, &BTreeSet::new()), [], None) {
                Ok(project) => tables.extend(project.estates.into_values()),
                Err(error) => {
                    problems.insert(name, error.to_string());
                }
            }
        }
        self.doubt(Doubt::Invalid, |name| problems.contains_key(name));
        self.environments.notes.extend(problems.into_values());
        tables
    }

    /// The tables of its known estates, then its guesses and notes as comments.
    pub(super) fn text(&self, repository: &Path, dependencies: &Dependencies) -> String {
        let doubts: BTreeSet<_> =
            self.environments.all().map(|(_, settings)| settings.doubt).collect();
        let mut text = String::new();
        for doubt in doubts {
            let tables = self.tables(doubt, repository, dependencies);
            text += &match doubt {
                None => tables,
                Some(doubt) => {
                    let comment =
                        format!("A guess, because {}. {}", doubt.reason(), doubt.advice());
                    format!("\n{}{}", explanation(&comment), commented(tables.trim_start()))
                }
            };
        }
        if self.has_absent_states {
            let separator = if text.is_empty() { "\n" } else { "" };
            text += &format!("{separator}{}\n", self.absent_states_comment());
        }
        text.extend(self.environments.notes.iter().map(|note| explanation(note)));
        text
    }

    /// The line that keeps `-add` from adding the environments that have no state.
    pub(super) fn absent_states_comment(&self) -> String {
        let directory = relative(&self.path).unwrap_or_else(|| ".".to_owned());
        format!("## Environments of {} without a state are left out.", quoted(&directory))
    }

    /// The tables of the estates with this doubt. Environments that differ only in their name share
    /// one.
    fn tables(
        &self,
        doubt: Option<Doubt>,
        repository: &Path,
        dependencies: &Dependencies,
    ) -> String {
        let mut text = String::new();
        if let Some(settings) = &self.environments.plain
            && settings.doubt == doubt
        {
            text += &self.single_table(None, settings, dependencies);
        }
        let named_settings: Named<'_> = self
            .environments
            .named
            .iter()
            .filter(|(_, settings)| settings.doubt == doubt)
            .map(|(name, settings)| (name.as_str(), settings))
            .collect();
        if self.own_names.is_empty()
            && let Some(pattern) = pattern(&named_settings)
        {
            let environments: Vec<&str> = named_settings.into_keys().collect();
            text += &self.pattern_tables(&environments, &pattern, repository, dependencies);
        } else {
            for (environment, settings) in named_settings {
                text += &self.single_table(Some(environment), settings, dependencies);
            }
        }
        text
    }

    fn single_table(
        &self,
        environment: Option<&str>,
        settings: &EstateSettings,
        dependencies: &Dependencies,
    ) -> String {
        let upstream = self.upstream(environment, dependencies);
        self.table(&self.estate(environment), settings, &upstream)
    }

    /// One table for all `environments`. If their dependencies follow no pattern, each one that has
    /// any also gets a table that lists them.
    fn pattern_tables(
        &self,
        environments: &[&str],
        pattern: &EstateSettings,
        repository: &Path,
        dependencies: &Dependencies,
    ) -> String {
        let common = self.common_upstream(environments, dependencies);
        let name = self.estate(Some(PLACEHOLDER));
        let mut text = self.table(&name, pattern, common.as_ref().unwrap_or(&BTreeSet::new()));
        if !self.matched_environments(repository, &name, pattern).iter().eq(environments) {
            text += &format!("environments = {}\n", list(environments));
        }
        if common.is_some() {
            return text;
        }
        for &environment in environments {
            let upstream = self.upstream(Some(environment), dependencies);
            if !upstream.is_empty() {
                let name = key(&self.estate(Some(environment)));
                text += &format!("\n[estates.{name}]\ndepends_on = {}\n", list(upstream));
            }
        }
        text
    }

    /// The estates that an environment's estate depends on.
    fn upstream(&self, environment: Option<&str>, dependencies: &Dependencies) -> BTreeSet<String> {
        dependencies.get(&self.estate(environment)).cloned().unwrap_or_default()
    }

    /// The dependencies with `{env}`, if that makes them the same for all `environments`.
    fn common_upstream(
        &self,
        environments: &[&str],
        dependencies: &Dependencies,
    ) -> Option<BTreeSet<String>> {
        let mut lists = BTreeSet::new();
        for &environment in environments {
            let upstream = self.upstream(Some(environment), dependencies);
            lists.insert(upstream.iter().map(|name| with_placeholder(name, environment)).collect());
        }
        if lists.len() == 1 { lists.pop_first() } else { None }
    }

    /// The environments whose files the pattern matches. Those need not be listed.
    fn matched_environments(
        &self,
        repository: &Path,
        name: &str,
        pattern: &EstateSettings,
    ) -> BTreeSet<String> {
        let text = self.table(name, pattern, &BTreeSet::new());
        let project = Project::parse(&text, [], Some(&Disk::new(repository))).unwrap_or_default();
        project.estates.into_values().filter_map(|estate| estate.environment).collect()
    }

    fn table(&self, name: &str, settings: &EstateSettings, upstream: &BTreeSet<String>) -> String {
        let directory = relative(&self.path).unwrap_or_else(|| ".".to_owned());
        let mut text = format!("\n[estates.{}]\ndirectory = {}\n", key(name), quoted(&directory));
        if self.is_unit {
            text += "terragrunt = true\n";
        }
        if let Some(workspace) = &settings.workspace {
            text += &format!("workspace = {}\n", quoted(workspace));
        }
        let upstream = Vec::from_iter(upstream.iter().cloned());
        for (key, items) in [
            ("var_files", &settings.var_files),
            ("backend_files", &settings.backend_files),
            ("depends_on", &upstream),
        ] {
            if !items.is_empty() {
                text += &format!("{key} = {}\n", list(items));
            }
        }
        let missing: Vec<String> = self
            .environments
            .missing_settings
            .iter()
            .map(|name| format!("{name} = \"\""))
            .collect();
        if !missing.is_empty() {
            let setting = format!("backend_config = {{ {} }}\n", missing.join(", "));
            // The whole table of a guess becomes a comment.
            text += &if settings.doubt.is_some() { setting } else { commented(&setting) };
        }
        text
    }
}

/// Replaces the environment at the end of an estate's name by `{env}`.
fn with_placeholder(estate: &str, environment: &str) -> String {
    match estate.strip_suffix(environment) {
        Some(base) if base.is_empty() || base.ends_with('-') => format!("{base}{PLACEHOLDER}"),
        _ => estate.to_owned(),
    }
}

/// The settings with `{env}`, if they yield those of each of several environments.
fn pattern(named_settings: &Named<'_>) -> Option<EstateSettings> {
    if named_settings.len() < 2 {
        return None;
    }
    let mut patterns = named_settings.iter().flat_map(|(&name, settings)| {
        // The name may also occur in a folder or a file that all environments share.
        let everywhere = settings.map(|text| text.replace(name, PLACEHOLDER));
        let last = settings.map(|text| match text.rsplit_once(name) {
            Some((before, after)) => format!("{before}{PLACEHOLDER}{after}"),
            None => text.to_owned(),
        });
        [everywhere, last]
    });
    let fits = |pattern: &EstateSettings| {
        named_settings.iter().all(|(name, &settings)| {
            pattern.map(|text| text.replace(PLACEHOLDER, name)) == *settings
        })
    };
    patterns.find(fits)
}

impl EstateSettings {
    fn map(&self, change: impl Fn(&str) -> String) -> EstateSettings {
        let change_all = |paths: &[String]| paths.iter().map(|path| change(path)).collect();
        EstateSettings {
            workspace: self.workspace.as_deref().map(&change),
            var_files: change_all(&self.var_files),
            backend_files: change_all(&self.backend_files),
            doubt: self.doubt,
        }
    }
}
