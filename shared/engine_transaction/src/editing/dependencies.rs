//! Rewrites recorded dependencies after a move, so that a destroy before the next apply still
//! deletes in the right order.

use super::{Edit, Edits};
use engine_model::object::StoredObject;
use engine_model::state::{InstanceState, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::address::{ConfigResource, ResourceInstance};

/// For each resource with moved instances, the resources that have its instances afterwards.
pub(super) struct Renames(BTreeMap<ConfigResource, BTreeSet<ConfigResource>>);

impl Renames {
    pub(super) fn from_edits(edits: &Edits, state: &State) -> Renames {
        let mut renames = BTreeMap::<ConfigResource, BTreeSet<ConfigResource>>::new();
        for (address, edit) in &edits.by_instance {
            if let Edit::Move(to) = edit {
                renames.entry(address.config()).or_default().insert(to.config());
            }
        }
        let stays = |address: &&ResourceInstance| !edits.by_instance.contains_key(*address);
        for address in state.instances.keys().filter(stays) {
            let resource = address.config();
            if let Some(names) = renames.get_mut(&resource) {
                // Some instances of the resource do not move, so it keeps its old name too.
                names.insert(resource);
            }
        }
        Renames(renames)
    }

    /// The same renames, with each resource keeping its old name in addition to the new ones.
    pub(super) fn with_former_names(&self) -> Renames {
        let mut merged = self.0.clone();
        for (former, names) in &mut merged {
            names.insert(former.clone());
        }
        Renames(merged)
    }

    /// The instance with its dependencies renamed, or `None` if none changes.
    pub(super) fn apply(&self, instance: &InstanceState) -> Option<InstanceState> {
        if self.0.is_empty() {
            return None;
        }
        let mut renamed = instance.clone();
        let mut changed = false;
        for object in renamed.current.iter_mut().chain(renamed.deposed.values_mut()) {
            changed |= self.rename(object);
        }
        changed.then_some(renamed)
    }

    fn rename(&self, object: &mut StoredObject) -> bool {
        if !object.dependencies.iter().any(|dependency| self.0.contains_key(dependency)) {
            return false;
        }
        let mut names = BTreeSet::new();
        for dependency in object.dependencies.iter() {
            match self.0.get(dependency) {
                None => {
                    names.insert(dependency.clone());
                }
                Some(now) => names.extend(now.iter().cloned()),
            }
        }
        let names: Arc<[ConfigResource]> = names.into_iter().collect();
        let changed = names != object.dependencies;
        object.dependencies = names;
        changed
    }
}
