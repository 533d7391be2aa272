//! Data sources whose read has effects, and the files that they write. `effects.txt` lists them.

use super::PlanInputs;
use super::files::{FileDigests, of_bytes};
use crate::plan::Plan;
use crate::plan::changes::Action;
use crate::saved_plan::input_digest::InputDigest;
use language::files::FileSystem;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::Path;
use std::sync::LazyLock;
use values::Value;
use values::address::{ResourceInstance, ResourceMode};

/// The words of each row of `effects.txt`, by its first word.
static ROWS: LazyLock<BTreeMap<&str, Vec<&str>>> = LazyLock::new(|| {
    let lines = include_str!("effects.txt").lines().filter(|line| !line.starts_with('#'));
    let rows = lines.map(str::split_whitespace);
    rows.filter_map(|mut words| Some((words.next()?, words.collect()))).collect()
});

fn row(address: &ResourceInstance) -> Option<&'static [&'static str]> {
    ROWS.get(&*address.resource.ty).map(Vec::as_slice)
}

/// The argument that names the file which a data source writes.
fn written_path(address: &ResourceInstance, arguments: &Value) -> Option<Value> {
    let ["writes", argument] = row(address)? else { return None };
    arguments.attribute(argument)
}

/// A file that a data source wrote while planning.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WrittenFile {
    path: String,
    digest: InputDigest,
    /// Whether the path must not be shown.
    is_sensitive: bool,
    /// Whether a change depends on the file. If not, only a function reads it, and it matters only if an output differs.
    pub reaches_change: bool,
    is_read_by_function: bool,
}

/// How a written file compares with the plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WrittenState {
    Same,
    Missing,
    Different,
}

impl WrittenFile {
    pub(super) fn digest(&self) -> &InputDigest {
        &self.digest
    }

    pub fn shown_path(&self) -> &str {
        if self.is_sensitive { "(sensitive path)" } else { &self.path }
    }

    fn is_missing(&self, files: &dyn FileSystem) -> bool {
        files.kind(Path::new(&self.path)).is_err_and(|error| error.kind() == ErrorKind::NotFound)
    }

    /// Whether validation builds the file again. Outside an apply, it does so only if it has to read the file.
    pub fn is_needed(&self, files: &dyn FileSystem, is_within_apply: bool) -> bool {
        (is_within_apply || self.is_read_by_function) && self.is_missing(files)
    }

    pub fn state(&self, files: &dyn FileSystem) -> WrittenState {
        match files.read(Path::new(&self.path)) {
            Ok(content) if of_bytes(&content) == self.digest => WrittenState::Same,
            _ if self.is_missing(files) => WrittenState::Missing,
            _ => WrittenState::Different,
        }
    }
}

/// The written files that changes read or wait for with `depends_on`, and those that functions have read.
pub fn written_by(
    plan: &Plan,
    files: &dyn FileSystem,
    digests: &FileDigests,
) -> BTreeMap<String, WrittenFile> {
    let read = &plan.reads.instances;
    let data = read.keys().filter(|address| address.resource.mode == ResourceMode::Data);
    let read_blocks: BTreeSet<_> = data.map(ResourceInstance::config).collect();
    let keeps_object = plan.effective_changes().filter(|change| !change.after.is_null());
    let awaited: BTreeSet<_> = keeps_object.flat_map(|change| change.dependencies.iter()).collect();
    let written = plan.refreshed.iter().filter_map(|(address, planned)| {
        let argument = written_path(address, planned.configuration.as_ref()?)?;
        let (path, block) = (argument.as_str()?.to_owned(), address.config());
        let is_awaited = awaited.contains(&block) && !read_blocks.contains(&block);
        let reaches_change = read.contains_key(address) || is_awaited;
        let is_read_by_function = digests.has_content(&path);
        let content = (reaches_change || is_read_by_function).then(|| files.read(Path::new(&path)));
        let (digest, is_sensitive) = (of_bytes(&content?.ok()?), argument.marks().is_secret());
        let file = WrittenFile { path, digest, is_sensitive, reaches_change, is_read_by_function };
        Some((address.to_string(), file))
    });
    written.collect()
}

/// Whether the apply will have a data source write a file, from sources that the plan has not read.
pub fn writes_during_apply(plan: &Plan) -> bool {
    let mut reads = plan.effective_changes().filter(|change| change.action == Action::Read);
    reads.any(|change| written_path(&change.address, &change.after).is_some())
}

impl PlanInputs {
    /// Whether reading a data source with these arguments has effects.
    pub fn has_effects(&self, address: &ResourceInstance, arguments: &Value) -> bool {
        let is_listed = match row(address) {
            Some(["unless", argument, harmless @ ..]) => {
                let value = arguments.attribute(argument);
                let value = value.as_ref().and_then(Value::as_str);
                value.is_some_and(|value| !harmless.iter().any(|it| it.eq_ignore_ascii_case(value)))
            }
            row => row.is_some(),
        };
        is_listed || self.read_once.contains(&*address.resource.ty)
    }

    /// Whether a data source must be read again after all, because these arguments write a planned file that is missing.
    pub fn needs_rebuilding(
        &self,
        address: &ResourceInstance,
        arguments: &Value,
        files: &dyn FileSystem,
        is_within_apply: bool,
    ) -> bool {
        self.written.get(&address.to_string()).is_some_and(|file| {
            arguments.is_wholly_known()
                && written_path(address, arguments)
                    .is_some_and(|it| it.as_str() == Some(&file.path))
                && file.is_needed(files, is_within_apply)
        })
    }
}
