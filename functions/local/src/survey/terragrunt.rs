//! Finds Terragrunt units, with their sources, dependencies and backends.

use crate::working_directory::has_configuration;
use backends::terraform::BackendSettings;
use project_settings::paths::normalize;
use run_step::terragrunt::{self, Environment, FILE, UNKNOWN, UnitSource};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use values::Value;

const JSON_FILE: &str = "terragrunt.hcl.json";
/// The file that generates units, which are usually not committed.
pub(crate) const STACK_FILE: &str = "terragrunt.stack.hcl";
/// The type of a backend that only Terragrunt can determine.
const UNKNOWN_BACKEND: &str = "unknown";

/// A unit's settings, read from its files without running Terragrunt. All paths are absolute.
#[derive(Default)]
pub(crate) struct Unit {
    /// The module that it copies, if that is in the repository.
    pub(crate) source: Option<PathBuf>,
    /// The directories of the units that it depends on.
    pub(crate) dependencies: BTreeSet<PathBuf>,
    /// The backend that Terragrunt supplies, with the settings that are known.
    pub(crate) backend: Option<BackendSettings>,
    /// The parts that could not be evaluated, and may name dependencies.
    pub(crate) unread: Vec<String>,
    includes: Vec<PathBuf>,
    /// Whether Terragrunt copies or generates its configuration, or may do so.
    has_source: bool,
}

/// Whether a file of this name configures a unit, or is included by units.
pub(crate) fn is_configuration(name: &str) -> bool {
    [FILE, JSON_FILE].contains(&name)
}

/// The units among the `directories` that have a Terragrunt file. Both are relative to
/// `repository`. A file that others include, or that has nothing to apply, is not a unit.
pub(crate) fn find(repository: &Path, directories: BTreeSet<&Path>) -> BTreeMap<PathBuf, Unit> {
    let read = |path: &&Path| {
        (path.to_path_buf(), Unit::read(repository, &normalize(&repository.join(path))))
    };
    let mut units: BTreeMap<_, _> = directories.iter().map(read).collect();
    let included: BTreeSet<PathBuf> =
        units.values().flat_map(|unit| unit.includes.clone()).collect();
    units.retain(|path, unit| {
        let directory = normalize(&repository.join(path));
        !included.contains(&directory.join(FILE))
            && (unit.has_source || has_configuration(&directory))
    });
    units
}

impl Unit {
    pub(crate) fn read(repository: &Path, directory: &Path) -> Unit {
        let parsed = terragrunt::Unit::read(repository, directory, &Environment::default());
        let mut unit = Unit {
            includes: parsed.includes.iter().flatten().cloned().collect(),
            has_source: parsed.get(&["terraform", "source"]).is_some(),
            backend: backend(&parsed),
            ..Unit::default()
        };
        if let Some(UnitSource::Local(source)) = parsed.source() {
            unit.source = Some(source);
        }
        if !parsed.is_parsed() {
            unit.record_unread_file("its configuration");
        } else if parsed.includes.contains(&None) {
            unit.record_unread_file("an included file");
        }
        for (name, block) in parsed.blocks(&["dependency"]) {
            if block.attribute("enabled").and_then(|enabled| enabled.as_bool()) == Some(false) {
                continue;
            }
            match block.attribute("config_path").and_then(|path| parsed.unit_at(&path)) {
                Some(path) => {
                    unit.dependencies.insert(path);
                }
                None => unit.unread.push(format!("the dependency {name:?}")),
            }
        }
        if let Some(paths) = parsed.get(&["dependencies", "paths"]) {
            if !paths.is_wholly_known() {
                unit.unread.push("the paths of `dependencies`".to_owned());
            }
            let listed = paths.as_slice().unwrap_or_default().iter();
            unit.dependencies.extend(listed.filter_map(|path| parsed.unit_at(path)));
        }
        unit
    }

    fn record_unread_file(&mut self, description: &str) {
        self.unread.push(description.to_owned());
        self.has_source = true;
        self.backend.get_or_insert_with(|| BackendSettings::empty(UNKNOWN_BACKEND));
    }
}

/// The backend of a `remote_state` block, or of a `generate` block that writes one.
fn backend(unit: &terragrunt::Unit) -> Option<BackendSettings> {
    if unit.get(&["remote_state"]).is_none() {
        return unit.blocks(&["generate"]).iter().find_map(|(_, block)| generated_backend(block));
    }
    let kind = unit.text(&["remote_state", "backend"]);
    let empty = BackendSettings::empty(kind.as_deref().unwrap_or(UNKNOWN_BACKEND));
    let mut settings = empty.clone();
    for (name, value) in unit.blocks(&["remote_state", "config"]) {
        let text =
            value.as_str().map(str::to_owned).or(value.as_bool().map(|switch| switch.to_string()));
        match (name.as_str(), text) {
            (name, Some(text)) => settings.set(name, &text),
            ("key" | "dynamodb_table" | "s3_bucket_tags" | "dynamodb_table_tags", None) => {}
            // A setting that cannot be evaluated may decide how the bucket is reached, so the other
            // settings are not used either.
            _ => return Some(empty),
        }
    }
    Some(settings)
}

fn generated_backend(block: &Value) -> Option<BackendSettings> {
    let contents = block.attribute("contents")?;
    let (kind, _) = contents.as_str()?.split_once("backend \"")?.1.split_once('"')?;
    Some(BackendSettings::empty(if kind.contains(UNKNOWN) { UNKNOWN_BACKEND } else { kind }))
}
