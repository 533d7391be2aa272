//! Whose effective settings an edit of `plumb.toml` changes.

use project_settings::{EstateTable, Project};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use toml::{Table, Value};

const ENVIRONMENT: &str = "{env}";

/// Estates are given by their names, or by patterns with `{env}`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SettingsChange {
    changed: BTreeSet<String>,
    removed: BTreeSet<String>,
    /// Only those that are known to be new.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    added: BTreeSet<String>,
}

/// One version of the file, without the settings that no plan depends on.
struct Settings {
    project: Table,
    estates: BTreeMap<String, EstateTable>,
    /// The tables of estates whose environments are found by their paths.
    unexpanded: BTreeMap<String, Value>,
}

impl Settings {
    fn parse(text: &str) -> Option<Settings> {
        let mut estates = Project::parse(text, [], None).ok()?.estates;
        let mut project: Table = toml::from_str(text).ok()?;
        project.remove("approvals");
        let mut unexpanded: BTreeMap<String, Value> = match project.remove("estates") {
            Some(Value::Table(tables)) => tables.into_iter().collect(),
            _ => BTreeMap::new(),
        };
        unexpanded.retain(|name, entry| {
            !estates.contains_key(name) && entry.get("environments").is_none()
        });
        for estate in estates.values_mut() {
            estate.pattern = None;
            estate.schedule = None;
            estate.approvals = None;
        }
        Some(Settings { project, estates, unexpanded })
    }
}

impl SettingsChange {
    /// An edit that may change or remove any estate.
    pub fn unknown() -> SettingsChange {
        let all = BTreeSet::from([ENVIRONMENT.to_owned()]);
        SettingsChange { changed: all.clone(), removed: all, added: BTreeSet::new() }
    }

    pub fn between(before: &str, after: &str) -> SettingsChange {
        let Some((before, after)) = Settings::parse(before).zip(Settings::parse(after)) else {
            return SettingsChange::unknown();
        };
        let mut change = SettingsChange::default();
        change.compare(&before.estates, &after.estates);
        change.compare(&before.unexpanded, &after.unexpanded);
        if before.project != after.project {
            change.changed = BTreeSet::from([ENVIRONMENT.to_owned()]);
        }
        change
    }

    fn compare<T: PartialEq>(&mut self, before: &BTreeMap<String, T>, after: &BTreeMap<String, T>) {
        let names = before.keys().chain(after.keys());
        self.changed.extend(names.filter(|name| before.get(*name) != after.get(*name)).cloned());
        self.removed.extend(before.keys().filter(|name| !after.contains_key(*name)).cloned());
        self.added.extend(after.keys().filter(|name| !before.contains_key(*name)).cloned());
    }

    pub fn is_empty(&self) -> bool {
        self.changed.is_empty()
    }

    pub fn affects(&self, estate: &str) -> bool {
        names(&self.changed, estate)
    }

    /// Whether the estate is new. One whose entry has only moved into a pattern is not.
    pub fn adds(&self, estate: &str) -> bool {
        names(&self.added, estate) && !self.removes(estate)
    }

    pub fn removes(&self, estate: &str) -> bool {
        names(&self.removed, estate)
    }
}

fn names(list: &BTreeSet<String>, estate: &str) -> bool {
    let fits = |pattern: &String| {
        let ends = pattern.split_once(ENVIRONMENT).zip(pattern.rsplit_once(ENVIRONMENT));
        ends.is_some_and(|((start, _), (_, end))| {
            estate.starts_with(start) && estate.ends_with(end)
        })
    };
    list.contains(estate) || list.iter().any(fits)
}
