//! Finds Terragrunt units, with their sources, dependencies and backends.

mod configuration;

use crate::working_directory::has_configuration;
use backends::terraform::BackendSettings;
use configuration::{Configuration, FILE};
use language::syntax::ast::{Block, Expression, ExpressionKind, TemplatePart};
use project_settings::paths::normalize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

const JSON_FILE: &str = "terragrunt.hcl.json";
/// The file that generates units, which are usually not committed.
pub(super) const STACK_FILE: &str = "terragrunt.stack.hcl";
/// The type of a backend that only Terragrunt can determine.
const UNKNOWN_BACKEND: &str = "unknown";

/// A unit's settings, read from its files without running Terragrunt. All paths are absolute.
#[derive(Default)]
pub(super) struct Unit {
    /// The module that it copies, if that is in the repository.
    pub(super) source: Option<PathBuf>,
    /// The directories of the units that it depends on.
    pub(super) dependencies: BTreeSet<PathBuf>,
    /// The backend that Terragrunt supplies, with the settings that are known.
    pub(super) backend: Option<BackendSettings>,
    /// The parts that could not be evaluated, and may name dependencies.
    pub(super) unread: Vec<String>,
    includes: Vec<PathBuf>,
    /// Whether Terragrunt copies or generates its configuration, or may do so.
    has_source: bool,
}

/// Whether a file of this name configures a unit, or is included by units.
pub(super) fn is_configuration(name: &str) -> bool {
    [FILE, JSON_FILE].contains(&name)
}

/// The units among the `directories` that have a Terragrunt file. Both are relative to `repository`. A file that others include, or
/// that has nothing to apply, is not a unit.
pub(super) fn find(repository: &Path, directories: BTreeSet<&Path>) -> BTreeMap<PathBuf, Unit> {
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
    pub(super) fn read(repository: &Path, directory: &Path) -> Unit {
        let mut unit = Unit::default();
        let Some(own) = Configuration::read(repository, directory, directory.join(FILE)) else {
            unit.note_unread_file("its configuration");
            return unit;
        };
        for block in own.blocks("include") {
            let path = attribute(block, "path").and_then(|path| own.path_of(path));
            match path.and_then(|path| Configuration::read(repository, directory, path)) {
                Some(included) => {
                    unit.add(&included);
                    unit.includes.push(included.path);
                }
                None => unit.note_unread_file("an included file"),
            }
        }
        unit.add(&own);
        unit
    }

    fn note_unread_file(&mut self, what: &str) {
        self.unread.push(what.to_owned());
        self.has_source = true;
        self.backend.get_or_insert_with(|| BackendSettings::empty(UNKNOWN_BACKEND));
    }

    /// Adds the settings of a file. They override those of earlier files.
    fn add(&mut self, file: &Configuration<'_>) {
        if let Some(source) = file.blocks("terraform").find_map(|block| attribute(block, "source"))
        {
            let is_local = file.text(source).is_some_and(|text| text.starts_with(['.', '/']));
            (self.has_source, self.source) = (true, file.path_of(source).filter(|_| is_local));
        }
        for block in file.blocks("dependency") {
            let is_disabled = attribute(block, "enabled")
                .and_then(|it| file.text(it))
                .is_some_and(|it| it == "false");
            match attribute(block, "config_path").and_then(|path| file.path_of(path)) {
                _ if is_disabled => {}
                Some(path) => self.depend_on(path),
                None => {
                    let name = block.labels.first().map_or("", |label| &*label.text);
                    self.unread.push(format!("the dependency {name:?}"));
                }
            }
        }
        for paths in file.blocks("dependencies").filter_map(|block| attribute(block, "paths")) {
            let listed = match &paths.kind {
                ExpressionKind::Tuple(items) => {
                    items.iter().map(|item| file.path_of(item)).collect()
                }
                _ => vec![None],
            };
            if listed.contains(&None) {
                self.unread.push("the paths of `dependencies`".to_owned());
            }
            listed.into_iter().flatten().for_each(|path| self.depend_on(path));
        }
        if let Some(backend) = backend(file) {
            self.backend = Some(backend);
        }
    }

    fn depend_on(&mut self, mut path: PathBuf) {
        if path.is_file() {
            path.pop();
        }
        self.dependencies.insert(path);
    }
}

fn attribute<'b>(block: &'b Block, name: &str) -> Option<&'b Expression> {
    block.body.attribute(name).map(|attribute| &attribute.expression)
}

/// The backend of a `remote_state` block, or of a `generate` block that writes one.
fn backend(file: &Configuration<'_>) -> Option<BackendSettings> {
    let Some(block) = file.blocks("remote_state").next() else {
        let unknown = file.sets("remote_state").then_some(UNKNOWN_BACKEND);
        return file
            .blocks("generate")
            .find_map(generated_kind)
            .or(unknown)
            .map(BackendSettings::empty);
    };
    let kind = attribute(block, "backend").and_then(|kind| file.text(kind));
    let empty = BackendSettings::empty(kind.as_deref().unwrap_or(UNKNOWN_BACKEND));
    let Some(ExpressionKind::Object(items)) = attribute(block, "config").map(|it| &it.kind) else {
        return Some(empty);
    };
    let mut settings = empty.clone();
    for item in items.iter() {
        let name =
            item.key.literal_name().map(str::to_owned).or_else(|| file.text(&item.key.expression));
        match (name.as_deref(), file.text(&item.value)) {
            (Some(name), Some(value)) => settings.set(name, &value),
            (Some("key" | "dynamodb_table" | "s3_bucket_tags" | "dynamodb_table_tags"), None) => {}
            // A setting that cannot be evaluated may decide how the bucket is reached, so the other settings are not
            // used either.
            _ => return Some(empty),
        }
    }
    Some(settings)
}

fn generated_kind(block: &Block) -> Option<&str> {
    let ExpressionKind::Template(contents) = &attribute(block, "contents")?.kind else {
        return None;
    };
    contents.parts.iter().find_map(|part| match part {
        TemplatePart::Literal { text, .. } => {
            let after = text.split_once("backend \"")?.1;
            Some(after.split_once('"').map_or(UNKNOWN_BACKEND, |(kind, _)| kind))
        }
        _ => None,
    })
}
