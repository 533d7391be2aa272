//! Takes the names and workspaces of estates from the projects in `atlantis.yaml`.

use super::entries::Directory;
use super::enumeration::first_few;
use super::environments::{Environments, EstateSettings};
use super::names::{name_length_limit, plain_name};
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use language::encoding;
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

#[derive(Deserialize)]
struct AtlantisProject {
    name: Option<String>,
    dir: String,
    workspace: Option<String>,
    workflow: Option<String>,
}

impl AtlantisProject {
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
    pub(super) fn read(root: &Path) -> Result<Atlantis, String> {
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
        let file: File =
            serde_saphyr::from_str(&text).map_err(|error| unreadable(error.to_string()))?;
        for project in file.projects.into_iter().flatten() {
            atlantis.0.entry(normalize(Path::new(&project.dir))).or_default().push(project);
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

    /// Names estates after their projects, and returns a note on the names that are left over. An
    /// estate keeps its name in the `former` project, because its records are stored under it.
    pub(super) fn name(&self, directories: &mut [Directory], former: &Project) -> Option<String> {
        let mut taken: BTreeSet<String> =
            directories.iter().flat_map(Directory::estates).map(|(name, _)| name).collect();
        let mut unused: BTreeSet<&str> =
            self.0.values().flatten().filter_map(|project| project.name.as_deref()).collect();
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
