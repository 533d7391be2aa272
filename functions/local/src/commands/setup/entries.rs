//! The `[estates]` tables of a new `plumb.toml`.

use super::dependencies::Dependencies;
use super::environments::{Environments, EstateSettings};
use super::files::{key, list, quoted, relative};
use super::names;
use language::files::Disk;
use project_settings::{PLACEHOLDER, Project};
use std::collections::BTreeSet;
use std::path::Path;

/// A root module or Terragrunt unit, with its estates.
pub(super) struct Directory<'a> {
    /// Relative to the repository.
    pub(super) path: &'a Path,
    pub(super) name: &'a str,
    pub(super) is_unit: bool,
    pub(super) environments: &'a Environments,
}

impl Directory<'_> {
    /// Its tables. Environments that differ only in their name share one.
    pub(super) fn text(&self, repository: &Path, dependencies: &Dependencies) -> String {
        let upstream = |name: &str| dependencies.get(name).cloned().unwrap_or_default();
        let single = |environment: Option<&str>, settings: &EstateSettings| {
            let name = names::estate(self.name, environment);
            self.table(&name, settings, &upstream(&name))
        };
        let Environments { plain, named, .. } = self.environments;
        let mut text: String = plain.iter().map(|settings| single(None, settings)).collect();
        let Some(pattern) = self.pattern() else {
            text.extend(named.iter().map(|(name, settings)| single(Some(name), settings)));
            return text;
        };
        let own = |environment: &str| upstream(&names::estate(self.name, Some(environment)));
        let general = |environment: &String| -> BTreeSet<String> {
            let with_placeholder = |name: String| match name.strip_suffix(environment.as_str()) {
                Some(base) if base.is_empty() || base.ends_with('-') => {
                    format!("{base}{PLACEHOLDER}")
                }
                _ => name,
            };
            own(environment).into_iter().map(with_placeholder).collect()
        };
        let lists: BTreeSet<_> = named.keys().map(general).collect();
        let common = lists.first().filter(|_| lists.len() == 1);
        let name = names::estate(self.name, Some(PLACEHOLDER));
        text += &self.table(&name, &pattern, common.unwrap_or(&BTreeSet::new()));
        if !self.finds_environments(repository, &name, &pattern) {
            text += &format!("environments = {}\n", list(named.keys()));
        }
        for environment in named.keys().filter(|it| common.is_none() && !own(it).is_empty()) {
            let name = key(&names::estate(self.name, Some(environment)));
            text += &format!("\n[estates.{name}]\ndepends_on = {}\n", list(own(environment)));
        }
        text
    }

    /// The settings with `{env}`, if they yield those of each of several environments.
    fn pattern(&self) -> Option<EstateSettings> {
        let named = &self.environments.named;
        let patterns = named.iter().flat_map(|(name, settings)| {
            // The name may also occur in a folder or a file that all environments share.
            let everywhere = settings.map(|text| text.replace(name.as_str(), PLACEHOLDER));
            let last = settings.map(|text| match text.rsplit_once(name.as_str()) {
                Some((before, after)) => format!("{before}{PLACEHOLDER}{after}"),
                None => text.to_owned(),
            });
            [everywhere, last]
        });
        let fits = |pattern: &EstateSettings| {
            named.iter().all(|(name, settings)| {
                pattern.map(|text| text.replace(PLACEHOLDER, name)) == *settings
            })
        };
        patterns.filter(|_| named.len() > 1).find(fits)
    }

    /// Whether the pattern matches the files of exactly these environments, so that they need not be listed.
    fn finds_environments(&self, repository: &Path, name: &str, pattern: &EstateSettings) -> bool {
        let text = self.table(name, pattern, &BTreeSet::new());
        Project::parse(&text, [], Some(&Disk::new(repository))).is_ok_and(|project| {
            let found: BTreeSet<_> =
                project.estates.into_values().filter_map(|it| it.environment).collect();
            found.iter().eq(self.environments.named.keys())
        })
    }

    fn table(&self, name: &str, settings: &EstateSettings, upstream: &BTreeSet<String>) -> String {
        let directory = relative(self.path).unwrap_or_else(|| ".".to_owned());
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
        let missing: Vec<String> =
            self.environments.missing_settings.iter().map(|it| format!("{it} = \"\"")).collect();
        if !missing.is_empty() && !self.environments.named.is_empty() {
            text += &format!("# backend_config = {{ {} }}\n", missing.join(", "));
        }
        text
    }
}

impl EstateSettings {
    fn map(&self, change: impl Fn(&str) -> String) -> EstateSettings {
        let all = |paths: &[String]| paths.iter().map(|path| change(path)).collect();
        EstateSettings {
            workspace: self.workspace.as_deref().map(&change),
            var_files: all(&self.var_files),
            backend_files: all(&self.backend_files),
        }
    }
}
