//! Data sources whose read has effects, and the files that they write. `effects.txt` lists them.

use super::files::of_bytes;
use super::{InputDigest, PlanInputs};
use crate::plan::{Plan, RefreshedInstance};
use language::files::FileSystem;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::Path;
use std::sync::LazyLock;
use values::Value;
use values::address::{ResourceInstance, ResourceMode};

/// The words of each row, by its first word.
static ROWS: LazyLock<BTreeMap<&str, Vec<&str>>> = LazyLock::new(|| {
    let lines = include_str!("effects.txt").lines().filter(|line| !line.starts_with('#'));
    let rows = lines.map(str::split_whitespace);
    rows.filter_map(|mut words| Some((words.next()?, words.collect()))).collect()
});

/// The row for a data source that the plan has read, and the arguments that it was read with.
fn row<'p>(
    address: &ResourceInstance,
    planned: &'p RefreshedInstance,
) -> Option<(&'static [&'static str], &'p Value)> {
    Some((ROWS.get(&*address.resource.ty)?, planned.configuration.as_ref()?))
}

fn text(arguments: &Value, name: &str) -> Option<String> {
    Some(arguments.attribute(name)?.as_str()?.to_owned())
}

/// A file that a data source wrote while planning.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct WrittenFile {
    path: String,
    digest: InputDigest,
    /// Whether the path must not be shown.
    is_sensitive: bool,
}

/// How a written file compares with the plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WrittenState {
    Same,
    Missing,
    Different,
}

impl WrittenFile {
    pub(super) fn digest(&self) -> &InputDigest {
        &self.digest
    }

    pub(crate) fn shown_path(&self) -> &str {
        if self.is_sensitive { "(sensitive path)" } else { &self.path }
    }

    pub(crate) fn is_missing(&self, files: &dyn FileSystem) -> bool {
        files.kind(Path::new(&self.path)).is_err_and(|error| error.kind() == ErrorKind::NotFound)
    }

    pub(crate) fn state(&self, files: &dyn FileSystem) -> WrittenState {
        match files.read(Path::new(&self.path)) {
            Ok(content) if of_bytes(&content) == self.digest => WrittenState::Same,
            _ if self.is_missing(files) => WrittenState::Missing,
            _ => WrittenState::Different,
        }
    }
}

/// The written files that changes read, or wait for with `depends_on`.
pub(super) fn written_by(plan: &Plan, files: &dyn FileSystem) -> BTreeMap<String, WrittenFile> {
    let read = &plan.reads.instances;
    let data = read.keys().filter(|address| address.resource.mode == ResourceMode::Data);
    let read_blocks: BTreeSet<_> = data.map(ResourceInstance::config).collect();
    let keeps_object = plan.effective_changes().filter(|change| !change.after.is_null());
    let awaited: BTreeSet<_> = keeps_object.flat_map(|change| change.dependencies.iter()).collect();
    let written = plan.refreshed.iter().filter_map(|(address, planned)| {
        let (["writes", argument], arguments) = row(address, planned)? else { return None };
        let block = address.config();
        let is_awaited = awaited.contains(&block) && !read_blocks.contains(&block);
        let path =
            text(arguments, argument).filter(|_| read.contains_key(address) || is_awaited)?;
        let digest = of_bytes(&files.read(Path::new(&path)).ok()?);
        let is_sensitive = arguments.attribute(argument)?.marks().is_secret();
        Some((address.to_string(), WrittenFile { path, digest, is_sensitive }))
    });
    written.collect()
}

impl PlanInputs {
    /// Whether a data source that the plan has read must not be read again.
    pub(crate) fn is_read_once(
        &self,
        address: &ResourceInstance,
        planned: &RefreshedInstance,
    ) -> bool {
        let has_effects = match row(address, planned) {
            Some((["unless", argument, harmless @ ..], arguments)) => text(arguments, argument)
                .is_some_and(|value| !harmless.iter().any(|it| it.eq_ignore_ascii_case(&value))),
            row => row.is_some(),
        };
        has_effects
            || planned.configuration.is_some() && self.read_once.contains(&*address.resource.ty)
    }

    /// Whether a data source must be read again after all, because the file that it wrote is missing. Validation outside an
    /// apply needs the file only if a function reads it.
    pub(crate) fn needs_rebuilding(
        &self,
        address: &ResourceInstance,
        files: &dyn FileSystem,
        is_within_apply: bool,
    ) -> bool {
        self.written.get(&address.to_string()).is_some_and(|file| {
            file.is_missing(files) && (is_within_apply || self.files.has_content(&file.path))
        })
    }
}
