//! Finds by parsing what would stop the run of a Terragrunt unit. Terragrunt is not started,
//! because it runs the repository's programs.

use super::causes::{AS_DESCRIBED, Causes};
use super::profiles::Profiles;
use super::sandbox::Sandbox;
use crate::commands::doctor::findings::Outcome::{Failed, Warned};
use backends::error::sentence;
use engine_model::record_format::key::EstateName;
use engine_model::source::{self, Modules};
use language::files::{ConfinedDisk, Disk, FileSystem};
use language::module::{Configuration, LoadInputs, Queries};
use project_settings::paths::normalize;
use providers::install::Locks;
use redaction::Redactor;
use run_model::deployment::{DeployedEstate, Input};
use run_step::dry_run::{Fetched, Problem};
use run_step::terragrunt::{Environment, FILE, GitRepository, Unit, UnitSource};
use run_worker::dry_run;
use std::path::Path;

/// `inputs` are those of the unit's own directory.
pub(super) fn check(
    sandbox: &Sandbox<'_>,
    name: &EstateName,
    fetched: &Fetched,
    inputs: &LoadInputs<'_>,
    profiles: &mut Profiles,
    problems: &mut Vec<Problem>,
    causes: &mut Causes<'_>,
) {
    let bundle = &fetched.bundle;
    let settings = &fetched.settings.estate;
    let environment = Environment::for_plan(name, settings, sandbox.inherited());
    let unit = Unit::read(&bundle.root, &bundle.directory, &environment);
    let programs = Programs { sandbox, name, settings };
    programs.check_terragrunt(causes);
    for refusal in dry_run::refusals_of_unit(&unit, settings) {
        causes.add(Failed, "Runs refuse these Terragrunt units.", AS_DESCRIBED, sentence(&refusal));
    }
    let source = unit.source();
    // The `prepare` command may create what is missing.
    if bundle.settings.prepare.is_none() {
        problems.extend(Problem::all(&unit.errors, &unit.sources, &Redactor::default()));
        for problem in missing_units(&unit) {
            let message = "These estates need a Terragrunt unit that is not in the commit.";
            causes.add(Failed, message, AS_DESCRIBED, problem);
        }
        if let Some(problem) =
            source.as_ref().and_then(|source| programs.why_unusable(source, &unit.root))
        {
            let message = "The source of these Terragrunt units cannot be used in a run.";
            causes.add(Failed, message, AS_DESCRIBED, problem);
        }
    }
    profiles.find_in_unit(&unit);
    let configuration = &fetched.source.configuration;
    let copied = match &source {
        Some(UnitSource::Local(folder)) => {
            Some(ConfinedDisk::new(Disk::new(folder), &[&unit.root]))
        }
        _ => None,
    };
    let pinned = fetched.pinned_module.as_ref().map(|files| files as &dyn FileSystem);
    let module = pinned.or(copied.as_ref().map(|files| files as &dyn FileSystem)).map(|files| {
        let mut inputs = inputs.clone();
        inputs.files = files;
        let (loaded, _) = source::read_into(
            configuration.sources.clone(),
            &inputs,
            Modules::All,
            Queries::Ignored,
        );
        find_profiles(profiles, &loaded.configuration, inputs, &unit);
        loaded.configuration
    });
    find_profiles(profiles, configuration, inputs.clone(), &unit);
    // `fetch` selects the providers that the unit's own files require.
    if !bundle.directory.join(Locks::FILE).exists() && !needs_provider(configuration) {
        let is_remote = match &source {
            Some(UnitSource::Git(git)) => matches!(git.repository, GitRepository::Url(_)),
            _ => true,
        };
        let outcome = match module {
            Some(module) => needs_provider(&module).then_some(Failed),
            None if is_remote => unit.get(&["terraform", "source"]).map(|_| Warned),
            None => None,
        };
        let message = "These Terragrunt units have no lock file, and a run gets only the providers that it lists.";
        let fix = "Run \"terragrunt init\" in each unit, and commit .terraform.lock.hcl.";
        if let Some(outcome) = outcome {
            causes.add(outcome, message, fix, "");
        }
    }
}

/// Names the unit itself, and each dependency whose outputs are known to be read, if it has no
/// configuration.
fn missing_units(unit: &Unit) -> Vec<String> {
    let mut needed = Vec::new();
    for (name, block) in unit.blocks(&["dependency"]) {
        let is = |name, default| {
            block.attribute(name).is_none_or(|switch| switch.as_bool() == Some(default))
        };
        let is_read = is("enabled", true) && is("skip_outputs", false);
        if is_read
            && let Some(path) = block.attribute("config_path")
            && let Some(path) = path.as_str()
        {
            needed
                .push((format!("The dependency {name:?}"), normalize(&unit.directory.join(path))));
        }
    }
    needed.push(("The estate".to_owned(), unit.directory.clone()));
    needed
        .iter()
        .filter(|(_, path)| path.starts_with(&unit.root) && !is_unit(path))
        .map(|(label, path)| format!("{label} has no {}.", path.join(FILE).display()))
        .collect()
}

fn is_unit(path: &Path) -> bool {
    let names = [FILE, "terragrunt.hcl.json", "terragrunt.stack.hcl"];
    path.is_file() || names.iter().any(|name| path.join(name).is_file())
}

fn needs_provider(configuration: &Configuration) -> bool {
    configuration.provider_requirements().keys().any(|provider| !provider.is_builtin())
}

/// Searches a module with the unit's inputs. A variable that Terragrunt may set to an unknown value
/// is treated like a secret, which early evaluation does not use.
fn find_profiles(
    profiles: &mut Profiles,
    configuration: &Configuration,
    mut inputs: LoadInputs<'_>,
    unit: &Unit,
) {
    let has_others = unit.get(&["inputs"]).is_some_and(|inputs| !inputs.is_known())
        || unit.get(&["terraform", "extra_arguments"]).is_some();
    for name in configuration.root.module.variables.keys() {
        let input = unit.get(&["inputs", name]);
        match input.as_ref().map(|value| value.as_str()) {
            Some(Some(text)) if !has_others => {
                let environment = &mut inputs.variables.environment;
                environment.entry(format!("TF_VAR_{name}")).or_insert_with(|| text.to_owned());
            }
            None if !has_others => {}
            _ => {
                inputs.secret_variables.insert(name.to_string());
            }
        }
    }
    profiles.find_in(configuration, &inputs);
}

/// The programs that an estate's plan step has.
struct Programs<'a> {
    sandbox: &'a Sandbox<'a>,
    name: &'a EstateName,
    settings: &'a DeployedEstate,
}

impl Programs<'_> {
    /// Whether the program is on the `PATH`, or may be in a tool. An archive of a tool can hold any
    /// program.
    fn may_have(&self, program: &str) -> bool {
        let tools = self.sandbox.target.deployment.tools_of(self.name);
        let is_other = |tool: &str| tool != program && ["git", "terragrunt"].contains(&tool);
        if tools.iter().any(|(tool, _)| !is_other(&tool.name)) {
            return true;
        }
        let configured_path =
            self.settings.plan.environment.get("PATH").or(self.settings.environment.get("PATH"));
        let path = match configured_path {
            _ if self.sandbox.target.bucket.is_some() => None,
            Some(Input::Plain(path)) => Some(path.as_str()),
            Some(_) => return true,
            None => self.sandbox.environment.inherited_variable("PATH"),
        };
        path.into_iter()
            .flat_map(std::env::split_paths)
            .any(|folder| folder.join(program).is_file())
    }

    fn check_terragrunt(&self, causes: &mut Causes<'_>) {
        if !self.may_have("terragrunt") {
            let fix = match self.sandbox.target.bucket {
                Some(_) => {
                    "Add [tools.terragrunt] to deployment.toml, unless the functions' image has it."
                }
                None => {
                    "Put terragrunt on the PATH of plumb serve, or add [tools.terragrunt] to deployment.toml."
                }
            };
            let outcome = if self.sandbox.target.bucket.is_some() { Warned } else { Failed };
            causes.add(outcome, "The runs of these estates have no terragrunt.", fix, "");
        }
    }

    /// `fetch` reports a source that pins the estate's own repository.
    fn why_unusable(&self, source: &UnitSource, root: &Path) -> Option<String> {
        let is_served = self.sandbox.target.bucket.is_none();
        let is_elsewhere = |folder: &Path| !folder.starts_with(root);
        let git = match source {
            UnitSource::Local(folder) if is_elsewhere(folder) => {
                let problem =
                    "It is outside the repository. Commit the module, or name it by a URL.";
                return (!is_served || !folder.is_dir()).then(|| problem.to_owned());
            }
            UnitSource::Local(folder) if folder.is_dir() => return None,
            UnitSource::Local(folder) => {
                return Some(format!("The directory {} is not in the commit.", folder.display()));
            }
            UnitSource::Other => return None,
            UnitSource::Git(git) => git,
        };
        match &git.repository {
            GitRepository::Own => None,
            GitRepository::Folder(folder) => {
                let is_clone = folder.join(".git").exists() || folder.join("HEAD").is_file();
                (!is_served || !is_elsewhere(folder) || !is_clone).then(|| format!(
                    "{} is not the top of the estate's repository. Correct the path, and put the module's directory after `//`.",
                    git.address
                ))
            }
            GitRepository::Url(url) => {
                let host =
                    url.split('/').nth(2).and_then(|authority| authority.rsplit('@').next())?;
                let is_own_repository =
                    self.settings.repository.as_deref().is_some_and(|repository| {
                        git.reference.is_some()
                            && url.trim_end_matches(".git").ends_with(repository)
                    });
                (!is_own_repository && host != modules::GITHUB && !self.may_have("git")).then(
                    || format!("A source on {host} needs git. Add [tools.git] to deployment.toml."),
                )
            }
        }
    }
}
