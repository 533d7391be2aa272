//! The blocks that depend on a data source which writes files, and the paths that they mention.

use super::PlanInputs;
use super::named_files::strings;
use crate::plan::Plan;
use crate::saved_plan::ChangeKey;
use language::module::Configuration;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};
use values::Value;
use values::address::ConfigResource;

/// For every data source that may write files: the blocks that wait for it with `depends_on`.
pub type Waiters = BTreeMap<ConfigResource, BTreeSet<ConfigResource>>;

/// For every block: the arguments of the provisioners that its creates run, as far as known.
pub type ProvisionerArguments = BTreeMap<ConfigResource, Vec<Value>>;

/// A block with changes that leave an object, or a data source that such changes read.
#[derive(Default)]
pub(super) struct User {
    /// The words of its values and provisioners, each as a [`reversed`] path.
    words: BTreeSet<PathBuf>,
    /// Whether it has provisioners or arguments that the plan does not show.
    pub(super) has_hidden_inputs: bool,
    /// Whether an argument of a provisioner is unknown, so that `words` may lack a path.
    pub(super) has_unknown_command: bool,
    /// The data sources that its changes wait for with `depends_on`.
    pub(super) awaited: BTreeSet<ConfigResource>,
}

impl User {
    /// Whether the block names a file, perhaps from another directory.
    pub(super) fn mentions(&self, path: &str) -> bool {
        let path = reversed(path);
        let longer = self.words.range(path.clone()..).next();
        // A word without an extension, such as "app", is too common to stand for `build/app`.
        let has_extension =
            path.iter().next().is_some_and(|first| Path::new(first).extension().is_some());
        longer.is_some_and(|word| word.starts_with(&path))
            || has_extension && path.ancestors().any(|shorter| self.words.contains(shorter))
    }

    fn add_value(&mut self, value: &Value) {
        for (_, string) in strings(value) {
            if let Some(text) = string.as_str() {
                self.add_text(text);
            }
        }
    }

    fn add_text(&mut self, text: &str) {
        let paths = text
            .split(|character: char| {
                character.is_whitespace() || "\"'`\\,;:=@<>|&(){}".contains(character)
            })
            .chain([text])
            .map(reversed);
        self.words.extend(paths.filter(|path| path.file_name().is_some()));
    }
}

/// The names of a path from last to first, so that paths with the same ending sort together.
fn reversed(path: &str) -> PathBuf {
    Path::new(path)
        .components()
        .rev()
        .filter(|component| matches!(component, Component::Normal(_)))
        .collect()
}

#[derive(Default)]
pub(super) struct FileUsers {
    users: BTreeMap<ConfigResource, User>,
    by_source: BTreeMap<ConfigResource, BTreeSet<ConfigResource>>,
}

impl FileUsers {
    pub(super) fn find(
        configuration: &Configuration,
        plan: &Plan,
        inputs: &PlanInputs,
        waiters: &Waiters,
    ) -> FileUsers {
        let mut file_users = FileUsers::default();
        for change in plan.effective_changes().filter(|change| !change.after.is_null()) {
            let block = change.address.config();
            let Some(user) = file_users.add(&block, &change.dependencies, waiters) else {
                continue;
            };
            user.add_value(&change.after);
            user.has_hidden_inputs |=
                inputs.changes.contains_key(&ChangeKey::from_change(change).to_string());
            let waits = |on: &&ConfigResource| {
                waiters.get(*on).is_some_and(|waiting| waiting.contains(&block))
            };
            user.awaited.extend(change.dependencies.iter().filter(waits).cloned());
            if change.action.creates()
                && let Some(resource) = configuration.resource(&block)
            {
                for provisioner in resource.provisioners.iter() {
                    user.add_text(&configuration.sources.snippet(provisioner.config.span));
                }
            }
        }
        for address in plan.reads.instances.keys() {
            if let Some(read) = plan.refreshed.get(address)
                && let Some((arguments, object)) =
                    read.configuration.as_ref().zip(read.current.as_ref())
                && let Some(user) = file_users.add(&address.config(), &object.dependencies, waiters)
            {
                user.add_value(arguments);
            }
        }
        file_users
    }

    /// Adds the paths that provisioners get from variables, locals and other expressions.
    pub(super) fn with_provisioners(mut self, provisioners: &ProvisionerArguments) -> FileUsers {
        for (block, user) in &mut self.users {
            for arguments in provisioners.get(block).into_iter().flatten() {
                user.add_value(arguments);
                user.has_unknown_command |= !arguments.is_wholly_known();
            }
        }
        self
    }

    /// The users of a data source.
    pub(super) fn for_source(&self, source: &ConfigResource) -> Vec<&User> {
        self.by_source
            .get(source)
            .into_iter()
            .flatten()
            .filter_map(|block| self.users.get(block))
            .collect()
    }

    /// `None` if none of the block's dependencies writes files.
    fn add(
        &mut self,
        block: &ConfigResource,
        dependencies: &[ConfigResource],
        waiters: &Waiters,
    ) -> Option<&mut User> {
        for source in dependencies.iter().filter(|on| waiters.contains_key(*on)) {
            self.by_source.entry(source.clone()).or_default().insert(block.clone());
            self.users.entry(block.clone()).or_default();
        }
        self.users.get_mut(block)
    }
}
