//! Turns the `[estates.NAME]` tables into estates.

use crate::environments;
use crate::estate::{Entry, EstateTable, PLACEHOLDER};
use crate::{Project, ProjectError};
use language::files::FileSystem;
use std::collections::BTreeMap;

/// An estate that is defined by an `[estates.NAME]` table for several environments.
struct Expansion {
    /// The `NAME` of the `[estates.NAME]` table that defines the estate.
    pattern: String,
    environment: String,
    entry: Entry,
}

impl Project {
    /// Moves `entries` to `estates`. Returns false if estates were left out, because they are found
    /// by their paths and there are no `files`.
    pub(crate) fn define_estates(
        &mut self,
        files: Option<&dyn FileSystem>,
    ) -> Result<bool, ProjectError> {
        let entries = std::mem::take(&mut self.entries);
        let (patterns, mut single): (BTreeMap<_, _>, BTreeMap<_, _>) =
            entries.into_iter().partition(|(name, _)| name.contains(PLACEHOLDER));
        let is_complete =
            files.is_some() || patterns.values().all(|entry| entry.environments.is_some());
        for (name, Expansion { pattern, environment, mut entry }) in self.expand(patterns, files)? {
            if let Some(own_entry) = single.remove(&name) {
                if own_entry.directory.is_some() {
                    return Err(collision(&name, &pattern, &format!("[estates.{name}]")));
                }
                let environments = own_entry.environments.clone();
                entry = entry.overridden_by(own_entry.for_environment(&environment));
                entry.environments = environments;
            }
            let estate = self.add(name, entry)?;
            estate.pattern = Some(pattern);
            estate.environment = Some(environment);
        }
        single.retain(|_, entry| is_complete || entry.directory.is_some());
        for (name, entry) in single {
            let has_wildcards = name.contains('*') && entry.files().any(|file| file.contains('*'));
            if entry.directory.is_some() && (has_wildcards || entry.has_placeholder()) {
                let problem = format!(
                    "to define an estate for each environment, write {PLACEHOLDER} in both the name and the settings, as in [estates.\"app-{PLACEHOLDER}\"]"
                );
                return Err(ProjectError::Estate { estate: name, problem });
            }
            self.add(name, entry)?;
        }
        Ok(is_complete)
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
                (None, Some(files)) => environments::discover(&entry, files).map_err(wrong)?,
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

    fn add(&mut self, name: String, entry: Entry) -> Result<&mut EstateTable, ProjectError> {
        let table = entry
            .into_estate(&name)
            .map_err(|problem| ProjectError::Estate { estate: name.clone(), problem })?;
        Ok(self.estates.entry(name).or_insert(table))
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
