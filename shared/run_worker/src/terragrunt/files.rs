//! Checks the files that a Terragrunt unit reads, to find the problems that the unit's rendered
//! configuration does not show.

use language::source::Sources;
use language::syntax::ast::Block;
use language::syntax::parse_body;
use project_settings::paths::normalize;
use run_model::used_outputs::UsedOutputs;
use run_step::terragrunt::Unit;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

const OWN_FILES: [&str; 2] = ["terragrunt.hcl", "terragrunt.hcl.json"];
/// Functions whose results differ between `plan` and `apply`.
const COMMAND_FUNCTIONS: [&str; 2] = ["get_terraform_command", "get_terraform_cli_args"];
/// With one of these, Terragrunt may use mock outputs although the dependency has outputs.
const MOCKING: [&str; 4] = [
    "enabled",
    "skip_outputs",
    "mock_outputs_merge_strategy_with_state",
    "mock_outputs_merge_with_state",
];

/// An entry of `terragrunt find --json --reading --include`. Its paths are relative to the working
/// directory.
#[derive(Deserialize)]
struct DiscoveredUnit {
    path: PathBuf,
    #[serde(default)]
    include: BTreeMap<String, PathBuf>,
    #[serde(default)]
    reading: Vec<PathBuf>,
}

struct File {
    /// Relative to the checkout.
    name: PathBuf,
    text: String,
    /// Whether its blocks are part of the rendered configuration.
    is_rendered: bool,
}

pub(super) struct UnitFiles {
    configuration: Vec<File>,
    /// The absolute paths of all files that the unit includes or reads.
    pub(super) paths: Vec<PathBuf>,
}

impl UnitFiles {
    pub(super) fn read(
        find_output: &[u8],
        unit: &Path,
        checkout: &Path,
    ) -> Result<UnitFiles, String> {
        let discovered: Vec<DiscoveredUnit> =
            serde_json::from_slice(find_output).unwrap_or_default();
        let own_entry = discovered.into_iter().find(|file| file.path == Path::new("."));
        let own_unit = own_entry.ok_or("`terragrunt find` does not list it. Check that it has a terragrunt.hcl, and that no filter excludes it")?;
        let resolve = |path: PathBuf| normalize(&unit.join(path));
        let rendered: BTreeSet<PathBuf> = OWN_FILES
            .map(PathBuf::from)
            .into_iter()
            .chain(own_unit.include.into_values())
            .map(resolve)
            .collect();
        Ok(UnitFiles::new(&rendered, own_unit.reading.into_iter().map(resolve).collect(), checkout))
    }

    pub(super) fn from_parsed(unit: &Unit) -> UnitFiles {
        let own_files = OWN_FILES.map(|name| unit.directory.join(name));
        let rendered = unit.includes.iter().flatten().cloned().chain(own_files).collect();
        let read = unit.read.iter().filter(|path| path.starts_with(&unit.root));
        UnitFiles::new(&rendered, read.cloned().collect(), &unit.root)
    }

    fn new(
        rendered: &BTreeSet<PathBuf>,
        mut all_files: BTreeSet<PathBuf>,
        checkout: &Path,
    ) -> UnitFiles {
        all_files.extend(rendered.iter().cloned());
        let is_configuration = |path: &&PathBuf| {
            rendered.contains(*path)
                || [".hcl", ".hcl.json"]
                    .iter()
                    .any(|extension| path.to_string_lossy().ends_with(extension))
        };
        let files = all_files.iter().filter(is_configuration).filter_map(|path| {
            Some(File {
                name: path.strip_prefix(checkout).unwrap_or(path).to_owned(),
                text: language::encoding::read_to_string(path).ok()?,
                is_rendered: rendered.contains(path),
            })
        });
        UnitFiles { configuration: files.collect(), paths: all_files.into_iter().collect() }
    }

    /// The name of each configuration file, and its lines that are not comments.
    pub(super) fn code(&self) -> impl Iterator<Item = (&Path, Vec<&str>)> {
        self.configuration.iter().map(|File { name, text, .. }| {
            let is_code = |line: &&str| !line.starts_with('#') && !line.starts_with("//");
            (name.as_path(), text.lines().map(str::trim).filter(is_code).collect())
        })
    }

    pub(super) fn used_outputs(&self) -> UsedOutputs {
        UsedOutputs::from_terragrunt(self.configuration.iter().map(|file| file.text.as_str()))
    }

    /// Refuses values that Terragrunt would compute differently for the apply. `differing` names
    /// the environment variables that differ between the two steps.
    pub(super) fn check(&self, differing: &BTreeSet<&str>) -> Result<(), String> {
        for (name, lines) in self.code() {
            let code = lines.concat().replace(' ', "");
            let name = name.display();
            if let Some(function) =
                COMMAND_FUNCTIONS.iter().find(|function| code.contains(&format!("{function}(")))
            {
                return Err(format!(
                    "{name} calls {function}(), but Terragrunt runs only for the plan, which is then applied. Use one value for both, and set plan.role and apply.role in deployment.toml for different credentials"
                ));
            }
            if let Some(variable) =
                differing.iter().find(|variable| code.contains(&format!("get_env(\"{variable}\"")))
            {
                return Err(format!(
                    "{name} reads {variable}, which has another value in the apply, but Terragrunt runs only for the plan. Let the provider read it, or set it in the estate's `environment`"
                ));
            }
        }
        Ok(())
    }

    /// The files loaded by `read_terragrunt_config` that have a dependency which may use mock
    /// outputs. Terragrunt does not show whether it used them.
    pub(super) fn with_hidden_mocks(&self) -> impl Iterator<Item = &Path> {
        let may_mock = |block: &Block| {
            let sets = |name: &str| block.body.attribute(name).is_some();
            &*block.type_name == "dependency"
                && sets("mock_outputs")
                && MOCKING.into_iter().any(sets)
        };
        self.configuration
            .iter()
            .filter(move |file| {
                if file.is_rendered {
                    return false;
                }
                if file.name.extension().is_some_and(|extension| extension == "json") {
                    return file.text.contains("\"mock_outputs\"");
                }
                let sources = Sources::new();
                let source = sources.add(&*file.name.to_string_lossy(), file.text.as_bytes());
                parse_body(&sources, source).0.blocks.iter().any(may_mock)
            })
            .map(|file| &*file.name)
    }
}
