//! Reads a Terragrunt unit without running Terragrunt or any other program. What only they could
//! compute is unknown.

mod environment;
mod file;
mod functions;
mod source;

pub use environment::Environment;
pub use source::{GitRepository, GitSource, UnitSource, branch_name};

use file::Reader;
use language::diagnostics::Diagnostics;
use language::source::Sources;
use project_settings::paths::normalize;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use values::Value;

/// The name of a unit's configuration.
pub const FILE: &str = "terragrunt.hcl";
/// The file in a unit's directory to which `fetch` writes the commit that the unit's source pins.
pub const PINNED_ARCHIVE: &str = ".plumb-source.tar.gz";
/// The file next to it with the `ref` that was fetched.
pub const PINNED_REF: &str = ".plumb-source.ref";
/// Stands for each unknown part of a `source`, or of the `contents` of a generated file. It is
/// valid inside and outside of quotes.
pub const UNKNOWN: &str = "PLUMB_UNKNOWN";

/// A unit's configuration, merged with the files that it includes. All paths are absolute.
pub struct Unit {
    pub root: PathBuf,
    pub directory: PathBuf,
    /// Its attributes and blocks. The blocks of a type that has labels form an object. Unknown if
    /// the unit's file cannot be parsed.
    settings: Value,
    /// The files that it includes. `None` stands for one that is unknown or cannot be parsed.
    pub includes: Vec<Option<PathBuf>>,
    /// The files that it reads with `read_terragrunt_config`.
    pub read: Vec<PathBuf>,
    /// The errors that Terragrunt is certain to report too. They refer to `sources`.
    pub errors: Diagnostics,
    pub sources: Sources,
}

impl Unit {
    /// Reads the unit in `directory`, and no file outside of the repository at `root`.
    pub fn read(root: &Path, directory: &Path, environment: &Environment) -> Unit {
        let directory = normalize(directory);
        let reader = Reader::new(root, &directory, environment);
        let (settings, includes) = reader.configuration(&directory.join(FILE));
        let Reader { read, errors, sources, .. } = reader;
        let read = read.into_inner().into_keys().collect();
        let errors = errors.into_inner();
        Unit { root: root.to_owned(), directory, settings, includes, read, errors, sources }
    }

    /// This unit's direct and indirect dependencies.
    pub fn all_dependencies(&self, environment: &Environment) -> Vec<Unit> {
        let mut seen = BTreeSet::from([self.directory.clone()]);
        let mut units = Vec::new();
        let mut waiting = self.dependencies();
        while let Some(directory) = waiting.pop() {
            if seen.insert(directory.clone()) {
                let unit = Unit::read(&self.root, &directory, environment);
                waiting.extend(unit.dependencies());
                units.push(unit);
            }
        }
        units
    }

    /// The directories of the enabled `dependency` blocks whose paths are known.
    fn dependencies(&self) -> Vec<PathBuf> {
        self.blocks(&["dependency"])
            .into_iter()
            .map(|(_, block)| block)
            .filter(|block| {
                block.attribute("enabled").and_then(|enabled| enabled.as_bool()) != Some(false)
            })
            .filter_map(|block| self.unit_at(&block.attribute("config_path")?))
            .collect()
    }

    /// The directory of the unit that a path in this one names.
    pub fn unit_at(&self, path: &Value) -> Option<PathBuf> {
        let mut path = normalize(&self.directory.join(path.as_str()?));
        if path.is_file() {
            path.pop();
        }
        Some(path)
    }

    /// Whether the unit's own file could be parsed.
    pub fn is_parsed(&self) -> bool {
        self.settings.is_known()
    }

    /// The setting or block at a path of names, if it is set.
    pub fn get(&self, path: &[&str]) -> Option<Value> {
        let setting =
            path.iter().try_fold(self.settings.clone(), |value, name| value.attribute(name));
        setting.filter(|value| !value.is_null())
    }

    /// A setting that is a known string, apart from [`UNKNOWN`].
    pub fn text(&self, path: &[&str]) -> Option<String> {
        self.get(path)?.as_str().map(str::to_owned)
    }

    /// The blocks of one type, with their labels.
    pub fn blocks(&self, path: &[&str]) -> Vec<(String, Value)> {
        self.get(path)
            .iter()
            .filter_map(Value::as_map)
            .flatten()
            .map(|(label, block)| (label.to_string(), block.clone()))
            .collect()
    }

    /// `None` if it has no source, or that is unknown.
    pub fn source(&self) -> Option<UnitSource> {
        UnitSource::parse(&self.text(&["terraform", "source"])?, &self.directory, &self.root)
    }
}
