//! Takes the names and workspaces of estates from the projects in `atlantis.yaml`.

use super::entries::Directory;
use super::enumeration::first_few;
use super::environments::{Environments, EstateSettings};
use super::names::{name_length_limit, plain_name};
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use language::encoding;
use language::functions::path_matches;
use project_settings::Project;
use project_settings::paths::normalize;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

const FILES: [&str; 2] = ["atlantis.yaml", "atlantis.yml"];

#[derive(Deserialize)]
struct File {
    projects: Option<Vec<AtlantisProject>>,
}

#[derive(Clone, Deserialize)]
struct AtlantisProject {
    name: Option<String>,
    dir: String,
    workspace: Option<String>,
    workflow: Option<String>,
}

impl AtlantisProject {
    /// The root modules that `dir` matches if it is a pattern. Otherwise, or if it matches none,
    /// `dir` itself.
    fn directories(&self, root_modules: &[&Path]) -> Vec<PathBuf> {
        let dir = normalize(Path::new(&self.dir));
        let mut matched = Vec::new();
        if self.dir.contains(['*', '?', '[']) {
            // Unlike `fileset`, Atlantis also negates a class with `!`.
            let pattern = dir.to_string_lossy().replace("[!", "[^");
            let matching = root_modules.iter().filter(|module| path_matches(&pattern, module));
            matched.extend(matching.map(PathBuf::from));
        }
        if matched.is_empty() { vec![dir] } else { matched }
    }

    fn workspace(&self) -> &str {
        self.workspace
            .as_deref()
            .filter(|workspace| !workspace.is_empty())
            .unwrap_or(DEFAULT_WORKSPACE)
    }

    /// Whether its name, workspace or workflow has the environment's name as whole words.
    fn mentions(&self, environment: &str) -> bool {
        let words = |text: &str| format!("-{}-", plain_name(text).replace('_', "-"));
        [&self.name, &self.workspace, &self.workflow]
            .into_iter()
            .flatten()
            .any(|text| words(text).contains(&words(environment)))
    }

    /// The directory's estate that this project stands for, if exactly one fits. Custom workflows
    /// can keep several states in one workspace, and then only names distinguish them.
    fn estate<'d>(
        &self,
        directory: &'d Directory,
    ) -> Option<(Option<&'d str>, &'d EstateSettings)> {
        let all_environments = || directory.environments.all();
        let in_workspace = all_environments().filter(|(_, settings)| {
            settings.workspace.as_deref().unwrap_or(DEFAULT_WORKSPACE) == self.workspace()
        });
        only(in_workspace).or_else(|| {
            only(
                all_environments().filter(|(name, _)| name.is_some_and(|name| self.mentions(name))),
            )
        })
    }
}

fn only<T>(mut items: impl Iterator<Item = T>) -> Option<T> {
    let first = items.next()?;
    items.next().is_none().then_some(first)
}

/// The projects of a repository, by their directory.
#[derive(Default)]
pub(super) struct Atlantis(BTreeMap<PathBuf, Vec<AtlantisProject>>);

impl Atlantis {
    /// There are no projects without the file. The error is a note for the summary.
    pub(super) fn read(root: &Path, root_modules: &[&Path]) -> Result<Atlantis, String> {
        let mut atlantis = Atlantis::default();
        let Some(name) = FILES.iter().find(|name| root.join(name).is_file()) else {
            return Ok(atlantis);
        };
        // Further lines of an error quote the file, whose workflows may hold secrets.
        let unreadable = |problem: String| {
            let problem = problem.lines().next().unwrap_or_default();
            format!("{name} cannot be read, so estates are named after their folders: {problem}")
        };
        let text = encoding::read_to_string(&root.join(name))
            .map_err(|error| unreadable(error.to_string()))?;
        // All projects may share one anchor. The limits on the expanded document remain.
        let options = serde_saphyr::options! {
            budget: serde_saphyr::budget! { enforce_alias_anchor_ratio: false },
        };
        let file: File = serde_saphyr::from_str_with_options(&text, options)
            .map_err(|error| unreadable(error.to_string()))?;
        for project in file.projects.into_iter().flatten() {
            for directory in project.directories(root_modules) {
                atlantis.0.entry(directory).or_default().push(project.clone());
            }
        }
        Ok(atlantis)
    }

    /// The workspaces of a directory's projects, unless all are in the default one. A custom
    /// workflow may then select another.
    pub(super) fn workspaces(&self, directory: &Path) -> Option<BTreeSet<String>> {
        let workspaces: BTreeSet<String> =
            self.0.get(directory)?.iter().map(|project| project.workspace().to_owned()).collect();
        workspaces.iter().any(|workspace| workspace != DEFAULT_WORKSPACE).then_some(workspaces)
    }

    /// Adds `env/WORKSPACE.tfvars`, which Atlantis passes to a project's plans without being asked.
    pub(super) fn add_variable_files(
        &self,
        root: &Path,
        directory: &Path,
        environments: &mut Environments,
    ) {
        let Some(projects) = self.0.get(directory) else { return };
        for (_, settings) in environments.all_mut() {
            let workspace = settings.workspace.as_deref().unwrap_or(DEFAULT_WORKSPACE);
            let file = format!("env/{workspace}.tfvars");
            if projects.iter().any(|project| project.workspace() == workspace)
                && root.join(directory).join(&file).is_file()
                && !settings.var_files.contains(&file)
            {
                settings.var_files.push(file);
            }
        }
    }

    /// Names estates after their projects, and returns a note on the projects that are left over.
    /// An estate keeps its name in the `former` project, because its records are stored under it.
    pub(super) fn name(&self, directories: &mut [Directory], former: &Project) -> Option<String> {
        let mut taken: BTreeSet<String> =
            directories.iter().flat_map(Directory::estates).map(|(name, _)| name).collect();
        let mut unused: BTreeSet<&str> =
            self.0.values().flatten().filter_map(|project| project.name.as_deref()).collect();
        let known: BTreeSet<&PathBuf> =
            directories.iter().map(|directory| &directory.path).collect();
        for (_, projects) in self.0.iter().filter(|(path, _)| !known.contains(path)) {
            let unnamed = projects.iter().filter(|project| project.name.is_none());
            unused.extend(unnamed.map(|project| project.dir.as_str()));
        }
        for directory in directories {
            let mut claims = BTreeMap::<Option<String>, Vec<&str>>::new();
            for project in self.0.get(&directory.path).into_iter().flatten() {
                if let Some(name) = &project.name
                    && let Some((environment, settings)) = project.estate(directory)
                    && plain_name(name).len() <= name_length_limit(settings.workspace.as_deref())
                {
                    claims.entry(environment.map(str::to_owned)).or_default().push(name);
                }
            }
            for (environment, names) in claims {
                let [written] = names[..] else { continue };
                let old = directory.estate(environment.as_deref());
                let new = plain_name(written);
                let was_here = |name: &str| {
                    former
                        .estates
                        .get(name)
                        .map(|table| normalize(&table.directory) == directory.path)
                };
                if old == new || was_here(&old) == Some(true) {
                    unused.remove(written);
                } else if was_here(&new) != Some(false) && taken.insert(new.clone()) {
                    unused.remove(written);
                    directory.own_names.insert(environment, new);
                }
            }
        }
        let unused = Vec::from_iter(unused);
        (!unused.is_empty()).then(|| {
            format!(
                "No estate is named after these Atlantis projects, so check that plumb.toml covers them: {}.",
                first_few(&unused)
            )
        })
    }
}
