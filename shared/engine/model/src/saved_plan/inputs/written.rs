//! The files that data sources write: archives, and the files that a program's result names.

use super::effects::{may_write_files, path_argument, runs_program};
use super::files::{FileDigests, of_bytes};
use super::named_files::NamedFiles;
use crate::plan::Plan;
use crate::plan::changes::Action;
use crate::saved_plan::input_digest::InputDigest;
use language::files::{FileKind, FileSystem};
use language::module::{Configuration, ResourceBlock};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;
use values::Value;
use values::address::{ConfigResource, ResourceInstance, ResourceMode};

/// A file that a data source has written.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WrittenFile {
    path: String,
    digest: InputDigest,
    /// Whether the path must not be shown.
    is_sensitive: bool,
    /// Whether a change depends on the file. If not, only a function reads it, and it matters only if an output differs.
    pub reaches_change: bool,
    pub is_read_by_function: bool,
    /// Whether that function is in an expression that every invocation of an apply evaluates, such as a local or an output.
    #[serde(default)]
    pub is_read_by_every_invocation: bool,
    /// A directory only has to exist.
    #[serde(default)]
    is_directory: bool,
}

/// How a written file compares with the plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WrittenState {
    Same,
    Missing,
    Different,
}

impl WrittenFile {
    /// The file as it is now. `None` if it cannot be read.
    fn read(files: &dyn FileSystem, path: &str, is_sensitive: bool) -> Option<WrittenFile> {
        let (digest, is_directory) = content_digest(files, path)?;
        Some(WrittenFile {
            path: path.to_owned(),
            digest,
            is_sensitive,
            reaches_change: true,
            is_read_by_function: false,
            is_read_by_every_invocation: false,
            is_directory,
        })
    }

    /// The files in the private data that [`private_data`] has made.
    pub fn of_private_data(private: &[u8]) -> Vec<WrittenFile> {
        serde_json::from_slice(private).unwrap_or_default()
    }

    pub(super) fn digest(&self) -> &InputDigest {
        &self.digest
    }

    pub fn is_missing(&self, files: &dyn FileSystem) -> bool {
        files.kind(Path::new(&self.path)).is_err_and(|error| error.kind() == ErrorKind::NotFound)
    }

    pub fn state(&self, files: &dyn FileSystem) -> WrittenState {
        match content_digest(files, &self.path) {
            Some(now) if now == (self.digest.clone(), self.is_directory) => WrittenState::Same,
            _ if self.is_missing(files) => WrittenState::Missing,
            _ => WrittenState::Different,
        }
    }

    /// How the file differs from its record, as a clause. `is_rebuilt` says whether its data source has just been read again.
    pub fn problem(&self, files: &dyn FileSystem, is_rebuilt: bool) -> Option<String> {
        const OTHER: &str = "other content than the plan expects";
        let path = if self.is_sensitive { "(sensitive path)" } else { &self.path };
        Some(match (self.state(files), is_rebuilt) {
            (WrittenState::Same, _) => return None,
            (WrittenState::Missing, false) => format!("{path} is missing"),
            (WrittenState::Missing, true) => {
                format!("{path} is missing, and could not be built again")
            }
            (WrittenState::Different, false) => format!("{path} has {OTHER}"),
            (WrittenState::Different, true) => format!("{path} was built again with {OTHER}"),
        })
    }
}

/// The digest of a file, and whether it is a directory.
fn content_digest(files: &dyn FileSystem, path: &str) -> Option<(InputDigest, bool)> {
    match files.kind(Path::new(path)).ok()? {
        FileKind::File => Some((of_bytes(&files.read(Path::new(path)).ok()?), false)),
        FileKind::Directory => Some((of_bytes(&[]), true)),
        FileKind::Other => None,
    }
}

/// Finds the written files of a plan that was just made: those that changes read or wait for with `depends_on`, and those that
/// functions have read.
pub struct WrittenFiles<'a> {
    pub configuration: &'a Configuration,
    pub plan: &'a Plan,
    pub files: &'a dyn FileSystem,
    pub working_directory: &'a Path,
    pub digests: &'a FileDigests,
}

impl WrittenFiles<'_> {
    /// The file of each archive.
    pub fn archives(&self) -> BTreeMap<String, WrittenFile> {
        let awaited = self.only_awaited();
        let written = self.plan.refreshed.iter().filter_map(|(address, planned)| {
            let arguments = planned.configuration.as_ref()?;
            let path = arguments.attribute(path_argument(&address.resource)?)?;
            let reaches_change = self.plan.reads.instances.contains_key(address)
                || awaited.contains(&address.config());
            let file = self.file(path.as_str()?, path.marks().is_secret(), reaches_change)?;
            Some((address.to_string(), file))
        });
        written.collect()
    }

    /// The files that the result of each program names. `read_once` is [`PlanInputs::programs`](super::PlanInputs::programs). Other
    /// programs run again for providers, and may rewrite a file that holds a token.
    pub fn of_programs(&self, read_once: &BTreeSet<String>) -> BTreeMap<String, Vec<WrittenFile>> {
        let is_program = |at: &ResourceInstance| {
            self.configuration.resource(&at.config()).is_some_and(runs_program)
        };
        let programs = Vec::from_iter(self.plan.refreshed.iter().filter(|(at, _)| is_program(at)));
        if programs.is_empty() {
            return BTreeMap::new();
        }
        let (awaited, needed) = (self.only_awaited(), self.needed_blocks());
        let named =
            NamedFiles::new(self.files, self.working_directory).used_by(self.plan, self.digests);
        let has_actions = !self.plan.changes.actions.all.is_empty();
        let written = programs.into_iter().filter_map(|(address, planned)| {
            let block = address.config();
            let is_awaited = awaited.contains(&block);
            if !is_awaited && !read_once.contains(&block.to_string()) {
                return None;
            }
            let is_needed = has_actions || needed.contains(&block);
            let read = self.plan.reads.instances.get(address);
            // By path: whether it is secret, and whether the plan is seen to use it.
            let mut paths = BTreeMap::<String, (bool, bool)>::new();
            let result = &planned.current.as_ref()?.value;
            for found in named.in_result(planned.configuration.as_ref()?, result) {
                let is_read = read.is_some_and(|read| read.covers(&found.place));
                let path = match is_read || named.is_used(&found.path) {
                    true => Some(found.path),
                    false => named.in_any_checkout(&found.path),
                };
                let Some(path) = path else { continue };
                let is_seen = is_read || named.is_used(&path);
                let (is_secret, is_used) = paths.entry(path).or_default();
                *is_secret |=
                    found.is_secret || read.is_some_and(|read| read.is_sensitive(&found.place));
                *is_used |= is_seen;
            }
            // A change may also open a file under another name, or in a provisioner's command.
            let may_use_any = (is_awaited || read.is_some_and(|read| read.is_compared()))
                && !paths.iter().any(|(path, (_, is_used))| *is_used && named.is_file(path));
            let files = paths.iter().filter_map(|(path, (is_secret, is_used))| {
                self.file(path, *is_secret, is_needed && (*is_used || may_use_any))
            });
            Some((address.to_string(), Vec::from_iter(files))).filter(|(_, all)| !all.is_empty())
        });
        written.collect()
    }

    fn file(&self, path: &str, is_sensitive: bool, reaches_change: bool) -> Option<WrittenFile> {
        let is_read_by_function = self.digests.has_content(path);
        if !reaches_change && !is_read_by_function {
            return None;
        }
        Some(WrittenFile {
            reaches_change,
            is_read_by_function,
            is_read_by_every_invocation: self.digests.is_read_by_every_invocation(path),
            ..WrittenFile::read(self.files, path, is_sensitive)?
        })
    }

    /// The blocks that changes which leave an object depend on.
    fn dependencies(&self) -> impl Iterator<Item = &ConfigResource> {
        let keeps_object = self.plan.effective_changes().filter(|change| !change.after.is_null());
        keeps_object.flat_map(|change| change.dependencies.iter())
    }

    /// The blocks that changes depend on without reading them.
    fn only_awaited(&self) -> BTreeSet<&ConfigResource> {
        let read = self.plan.reads.instances.keys();
        let read: BTreeSet<_> = read.map(ResourceInstance::config).collect();
        self.dependencies().filter(|block| !read.contains(*block)).collect()
    }

    /// The data sources that changes depend on, directly or through data sources that write no files. A change that uploads an
    /// archive does not need the files in it.
    fn needed_blocks(&self) -> BTreeSet<&ConfigResource> {
        let writes = |block: &_| self.configuration.resource(block).is_some_and(may_write_files);
        data_sources_behind(self.plan, self.dependencies(), |block| !writes(block))
    }
}

/// The data sources among `blocks`, and those that they depend on. The search continues only through those that `passes` selects.
pub fn data_sources_behind<'a>(
    plan: &'a Plan,
    blocks: impl IntoIterator<Item = &'a ConfigResource>,
    passes: impl Fn(&ConfigResource) -> bool,
) -> BTreeSet<&'a ConfigResource> {
    let data = plan.refreshed.iter().filter(|(at, _)| at.resource.mode == ResourceMode::Data);
    let dependencies: BTreeMap<_, _> = data
        .filter_map(|(at, read)| Some((at.config(), &*read.current.as_ref()?.dependencies)))
        .collect();
    let (mut pending, mut found) = (Vec::from_iter(blocks), BTreeSet::new());
    while let Some(block) = pending.pop() {
        if let Some(behind) = dependencies.get(block)
            && found.insert(block)
            && passes(block)
        {
            pending.extend(*behind);
        }
    }
    found
}

/// The private data of a data source that was read during an apply: the files that it has written, for later invocations.
pub fn private_data(
    block: &ResourceBlock,
    arguments: &Value,
    result: &Value,
    files: &dyn FileSystem,
    working_directory: &Path,
) -> Arc<[u8]> {
    let mut written = Vec::new();
    if let Some(path) = path_argument(&block.address).and_then(|name| arguments.attribute(name)) {
        written.extend(
            path.as_str().and_then(|it| WrittenFile::read(files, it, path.marks().is_secret())),
        );
    } else if runs_program(block) {
        let named = NamedFiles::new(files, working_directory).in_result(arguments, result);
        written
            .extend(named.iter().filter_map(|it| WrittenFile::read(files, &it.path, it.is_secret)));
    }
    match written.is_empty() {
        true => Arc::default(),
        // Strings and flags always have a JSON form.
        false => serde_json::to_vec(&written).unwrap_or_default().into(),
    }
}

/// Whether the apply will have a data source write a file, from sources that the plan has not read.
pub fn writes_during_apply(plan: &Plan) -> bool {
    let mut reads = plan.effective_changes().filter(|change| change.action == Action::Read);
    reads.any(|change| path_argument(&change.address.resource).is_some())
}
