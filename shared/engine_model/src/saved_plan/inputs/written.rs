//! The files that data sources write: archives, and the files that a program's result names.

pub use super::file_users::{ProvisionerArguments, Waiters};
pub use super::named_files::is_temporary;

use super::PlanInputs;
use super::effects::{may_write_files, path_argument, runs_program};
use super::file_users::FileUsers;
use super::files::digest_bytes;
use super::named_files::{Named, NamedFiles, disk_with};
use crate::environment::Environment;
use crate::plan::Plan;
use crate::plan::changes::Action;
use crate::plan::reads::LookedAt;
use crate::saved_plan::input_digest::InputDigest;
use language::files::{FileKind, FileSystem};
use language::module::{Configuration, ResourceBlock};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;
use values::Value;
use values::address::{ConfigResource, Resource, ResourceInstance, ResourceMode};

/// A file that a data source has written.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WrittenFile {
    path: String,
    digest: InputDigest,
    /// Whether the path must not be shown.
    is_sensitive: bool,
    /// Whether a change depends on the file. If not, only a function reads it, and it matters only
    /// if an output differs.
    pub reaches_change: bool,
    pub is_read_by_function: bool,
    /// Whether that function is in an expression that every invocation of an apply evaluates, such
    /// as a local or an output.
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
    pub fn from_private_data(private: &[u8]) -> Vec<WrittenFile> {
        serde_json::from_slice(private).unwrap_or_default()
    }

    /// The path, absolute or relative to the root module. It may be sensitive.
    pub fn path(&self) -> &Path {
        Path::new(&self.path)
    }

    pub(super) fn digest(&self) -> &InputDigest {
        &self.digest
    }

    pub fn is_missing(&self, files: &dyn FileSystem) -> bool {
        let kind = disk_with(files, self.path()).kind(self.path());
        kind.is_err_and(|error| error.kind() == ErrorKind::NotFound)
    }

    /// Whether the file is missing, or another run of a deployment has left its own file at this
    /// path outside the checkout.
    pub fn needs_building(&self, files: &dyn FileSystem) -> bool {
        self.is_missing(files)
            || files.unconfined(self.path()).is_some() && self.state(files) != WrittenState::Same
    }

    pub fn state(&self, files: &dyn FileSystem) -> WrittenState {
        match content_digest(files, &self.path) {
            Some(now) if now == (self.digest.clone(), self.is_directory) => WrittenState::Same,
            _ if self.is_missing(files) => WrittenState::Missing,
            _ => WrittenState::Different,
        }
    }

    /// How the file differs from its record, as a clause. `is_rebuilt` says whether its data source
    /// has just been read again.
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
    let files = disk_with(files, Path::new(path));
    match files.kind(Path::new(path)).ok()? {
        FileKind::File => Some((digest_bytes(&files.read(Path::new(path)).ok()?), false)),
        FileKind::Directory => Some((digest_bytes(&[]), true)),
        FileKind::Other => None,
    }
}

/// Finds the written files of a plan that was just made: those that changes read or wait for with
/// `depends_on`, and those that functions have read.
pub struct WrittenFiles<'a> {
    pub configuration: &'a Configuration,
    pub plan: &'a Plan,
    pub environment: &'a Environment,
    /// The plan's other inputs.
    pub inputs: &'a PlanInputs,
    pub waiters: &'a Waiters,
    pub provisioners: &'a ProvisionerArguments,
}

/// The signs that a plan's changes use a file.
struct Usage<'a> {
    named: NamedFiles<'a>,
    users: FileUsers,
    needed: BTreeSet<&'a ConfigResource>,
    has_actions: bool,
}

impl Usage<'_> {
    /// Whether a data source's result may reach a provider without showing in planned values.
    fn has_hidden_user(&self, source: &ConfigResource) -> bool {
        self.has_actions || self.users.for_source(source).iter().any(|user| user.has_hidden_inputs)
    }
}

impl WrittenFiles<'_> {
    /// The file of each archive and the files of each program, by data source instance.
    pub fn find(&self) -> (BTreeMap<String, WrittenFile>, BTreeMap<String, Vec<WrittenFile>>) {
        let mut archives = BTreeMap::new();
        let mut programs = BTreeMap::new();
        if self.waiters.is_empty() {
            return (archives, programs);
        }
        let named_files = NamedFiles::new(self.environment);
        let usage = Usage {
            named: named_files.used_by(self.plan, &self.inputs.files),
            users: FileUsers::find(self.configuration, self.plan, self.inputs, self.waiters)
                .with_provisioners(self.provisioners),
            needed: self.needed_blocks(),
            has_actions: !self.plan.changes.actions.all.is_empty(),
        };
        for address in self.plan.refreshed.keys() {
            if self.configuration.resource(&address.config()).is_some_and(runs_program) {
                let files = self.program_files(address, &usage).filter(|files| !files.is_empty());
                programs.extend(files.map(|files| (address.to_string(), files)));
            } else if let Some(file) = self.archive_file(address, &usage) {
                archives.insert(address.to_string(), file);
            }
        }
        (archives, programs)
    }

    fn archive_file(&self, address: &ResourceInstance, usage: &Usage<'_>) -> Option<WrittenFile> {
        let argument_path = values::Path::attribute(path_argument(&address.resource)?);
        let arguments = self.plan.refreshed.get(address)?.configuration.as_ref()?;
        let value = archive_path(&address.resource, arguments)?;
        let path = value.as_str()?;
        let block = address.config();
        let users = usage.users.for_source(&block);
        let is_used = match self.plan.reads.instances.get(address) {
            // If only the archive's hash is read, a provisioner's script may still upload it.
            Some(read) => {
                read.covers(&argument_path)
                    || !read.is_compared()
                    || usage.named.is_used(path)
                    || usage.named.is_in_used_directory(path)
                    || usage.has_hidden_user(&block)
            }
            None => usage.named.is_used(path) && !self.inputs.files.has_content(path),
        };
        let is_used = is_used
            || users.iter().any(|user| user.awaited.contains(&block) || user.mentions(path));
        self.file(path, value.marks().is_secret(), is_used)
    }

    fn program_files(
        &self,
        address: &ResourceInstance,
        usage: &Usage<'_>,
    ) -> Option<Vec<WrittenFile>> {
        let block = address.config();
        let named_files = &usage.named;
        let users = usage.users.for_source(&block);
        let waiting = Vec::from_iter(users.iter().filter(|user| user.awaited.contains(&block)));
        let read = self.plan.reads.instances.get(address);
        let is_only_awaited = read.is_none() && !waiting.is_empty();
        // A program that runs again for providers may rewrite a file that holds a token.
        if !is_only_awaited && !self.inputs.programs.contains(&block.to_string()) {
            return None;
        }
        let planned = self.plan.refreshed.get(address)?;
        let has_hidden_user = usage.has_hidden_user(&block);
        // By path: whether it is secret, and whether the plan is seen to use it.
        let mut paths = BTreeMap::<String, (bool, bool)>::new();
        let result = &planned.current.as_ref()?.value;
        for named_file in named_files.in_result(planned.configuration.as_ref()?, result) {
            let is_mentioned = users.iter().any(|user| user.mentions(&named_file.path));
            let is_read = read.is_some_and(|read| {
                read.covers(&named_file.place)
                    && (has_hidden_user || is_mentioned || reads_path_alone(read, &named_file))
            });
            let path = if is_read || named_files.is_used(&named_file.path) {
                Some(named_file.path)
            } else {
                named_files.in_any_checkout(&named_file.path)
            };
            let Some(path) = path else { continue };
            let is_seen = is_read || is_mentioned || named_files.is_used(&path);
            let (is_secret, is_used) = paths.entry(path).or_default();
            *is_secret |= named_file.is_secret
                || read.is_some_and(|read| read.is_sensitive(&named_file.place));
            *is_used |= is_seen;
        }
        // A change that waits for the program without naming one of its files may open any of them.
        let may_use_any = waiting
            .iter()
            .any(|user| !paths.keys().any(|path| user.mentions(path) && named_files.is_file(path)));
        // Weaker signs count only if changes read the result and name none of its files.
        let is_unclear = read.is_some_and(LookedAt::is_compared)
            && !paths.iter().any(|(path, (_, is_used))| *is_used && named_files.is_file(path));
        let may_use_any =
            may_use_any || is_unclear && users.iter().any(|user| user.has_unknown_command);
        let is_needed = usage.has_actions || usage.needed.contains(&block);
        let files = paths.iter().filter_map(|(path, (is_secret, is_used))| {
            let may_use = may_use_any || is_unclear && named_files.is_in_used_directory(path);
            self.file(path, *is_secret, is_needed && (*is_used || may_use))
        });
        Some(files.collect())
    }

    fn file(&self, path: &str, is_sensitive: bool, reaches_change: bool) -> Option<WrittenFile> {
        let is_read_by_function = self.inputs.files.has_content(path);
        if !reaches_change && !is_read_by_function {
            return None;
        }
        Some(WrittenFile {
            reaches_change,
            is_read_by_function,
            is_read_by_every_invocation: self.inputs.files.is_read_by_every_invocation(path),
            ..WrittenFile::read(&*self.environment.files, path, is_sensitive)?
        })
    }

    /// The blocks that changes which leave an object depend on.
    fn dependencies(&self) -> impl Iterator<Item = &ConfigResource> {
        let keeps_object = self.plan.effective_changes().filter(|change| !change.after.is_null());
        keeps_object.flat_map(|change| change.dependencies.iter())
    }

    /// The data sources that changes depend on, directly or through data sources that write no
    /// files. A change that uploads an archive does not need the files in it.
    fn needed_blocks(&self) -> BTreeSet<&ConfigResource> {
        let writes = |block: &_| self.configuration.resource(block).is_some_and(may_write_files);
        data_sources_behind(self.plan, self.dependencies(), |block| !writes(block))
    }
}

/// Whether changes read a file's path by itself, and not as a part of a larger value.
fn reads_path_alone(read: &LookedAt, file: &Named) -> bool {
    let LookedAt::Paths(paths) = read else { return false };
    file.is_whole_string && paths.iter().any(|read| read.path == file.place)
}

/// The path that a data source with these arguments writes, if it is an archive.
pub fn archive_path(resource: &Resource, arguments: &Value) -> Option<Value> {
    arguments.attribute(path_argument(resource)?)
}

/// The data sources among `blocks`, and those that they depend on. The search continues only
/// through those that `passes` selects.
pub fn data_sources_behind<'a>(
    plan: &'a Plan,
    blocks: impl IntoIterator<Item = &'a ConfigResource>,
    passes: impl Fn(&ConfigResource) -> bool,
) -> BTreeSet<&'a ConfigResource> {
    let dependencies: BTreeMap<_, _> = plan
        .refreshed
        .iter()
        .filter(|(at, _)| at.resource.mode == ResourceMode::Data)
        .filter_map(|(at, read)| Some((at.config(), &*read.current.as_ref()?.dependencies)))
        .collect();
    let mut pending = Vec::from_iter(blocks);
    let mut found = BTreeSet::new();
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

/// The private data of a data source that was read during an apply: the files that it has written,
/// for later invocations.
pub fn private_data(
    block: &ResourceBlock,
    arguments: &Value,
    result: &Value,
    environment: &Environment,
) -> Arc<[u8]> {
    let files = &*environment.files;
    let mut written = Vec::new();
    if let Some(path) = archive_path(&block.address, arguments) {
        written.extend(
            path.as_str().and_then(|text| WrittenFile::read(files, text, path.marks().is_secret())),
        );
    } else if runs_program(block) {
        let named_files = NamedFiles::new(environment).in_result(arguments, result);
        written.extend(
            named_files
                .iter()
                .filter_map(|file| WrittenFile::read(files, &file.path, file.is_secret)),
        );
    }
    if written.is_empty() {
        Arc::default()
    } else {
        // Strings and flags always have a JSON form.
        serde_json::to_vec(&written).unwrap_or_default().into()
    }
}

/// Whether the apply will have a data source write a file, from sources that the plan has not read.
pub fn writes_during_apply(plan: &Plan) -> bool {
    let mut reads = plan.effective_changes().filter(|change| change.action == Action::Read);
    reads.any(|change| path_argument(&change.address.resource).is_some())
}
