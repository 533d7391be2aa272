//! The state of an estate at one time, and the Terraform state that it may replace.

pub mod backend_location;
pub mod existing_state;
pub mod inherited_dependencies;
pub mod recorded_objects;

use crate::checks::CheckResults;
use crate::object::terraform_data::{NullStore, has_null_store, is_data};
use crate::object::{DeposedKey, StoredObject};
use language::Dialect;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::Value;
use values::address::{ConfigResource, ResourceInstance};

/// All instances and outputs of an estate.
#[derive(Clone, Debug, Default)]
pub struct State {
    /// The estate's identity; `None` before anything was written.
    pub lineage: Option<Lineage>,
    /// Raised whenever a transaction begins to write and when it ends.
    pub serial: u64,
    /// Instances by address.
    pub instances: BTreeMap<ResourceInstance, Arc<InstanceState>>,
    /// Root outputs by name.
    pub outputs: BTreeMap<Arc<str>, OutputState>,
    /// The check results of the last apply.
    pub checks: ChecksState,
}

/// Identity of an estate.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Lineage(pub Arc<str>);

/// The random id in a record's body that changes only when a run changes the instance. Empty if the
/// record is absent or holds no object.
///
/// Its first half identifies the object. Only a write that knows the record to describe the same
/// object keeps that half. Every other change, such as a replacement under the same name or an
/// update without a response, renews both.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Default)]
pub struct Revision(pub Arc<str>);

impl Revision {
    /// The number of digits in each half.
    const HALF: usize = 16;

    /// Whether nothing but successful updates in place lie between the two.
    pub fn is_of_same_object(&self, other: &Revision) -> bool {
        self.0.get(..Self::HALF).is_some_and(|object| other.0.starts_with(object))
    }

    /// The next revision of the same object, from a new random one.
    pub fn updated(&self, random: String) -> String {
        match self.0.get(..Self::HALF).zip(random.get(..Self::HALF)) {
            Some((object, change)) => format!("{object}{change}"),
            None => random,
        }
    }
}

/// The stored objects of one instance.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct InstanceState {
    /// The current object.
    pub current: Option<StoredObject>,
    /// Objects that were replaced and are not deleted yet, by key.
    pub deposed: BTreeMap<DeposedKey, StoredObject>,
    /// The store's version of the record that this was read from.
    pub version: Option<records::Version>,
    /// The record's revision.
    pub revision: Revision,
}

/// One root output.
#[derive(Clone, Debug, PartialEq)]
pub struct OutputState {
    /// The value, which is marked sensitive if the output is.
    pub value: Value,
    /// The store's version of its record.
    pub version: Option<records::Version>,
}

/// The stored results of conditions and `check` blocks.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ChecksState {
    /// The results, by block.
    pub results: CheckResults,
    /// The store's version of their record.
    pub version: Option<records::Version>,
}

impl State {
    /// Whether nothing is recorded.
    pub fn is_empty(&self) -> bool {
        self.instances.is_empty() && self.outputs.is_empty()
    }
    /// OpenTofu's dialect, if an object has a provider from its registry. Terraform's registry
    /// shows nothing, because OpenTofu's configurations also name it.
    pub fn evident_dialect(&self) -> Option<Dialect> {
        let instances = self.instances.values();
        let mut objects =
            instances.flat_map(|instance| instance.current.iter().chain(instance.deposed.values()));
        let registry = Dialect::OpenTofu.registry();
        objects
            .any(|object| &*object.provider.provider.host == registry)
            .then_some(Dialect::OpenTofu)
    }
    /// Instances of one resource, in all instances of its module, in order.
    pub fn by_resource(&self) -> BTreeMap<ConfigResource, Vec<&ResourceInstance>> {
        let mut by = BTreeMap::<ConfigResource, Vec<&ResourceInstance>>::new();
        for address in self.instances.keys() {
            by.entry(address.config()).or_default().push(address);
        }
        by
    }
}

/// The form in which the state's `terraform_data` objects are recorded.
pub fn null_store(state: &State) -> NullStore {
    for (address, instance) in &state.instances {
        for object in instance.current.iter().chain(instance.deposed.values()) {
            if is_data(&object.provider.provider, &address.resource)
                && has_null_store(&object.attributes)
            {
                return NullStore::Present;
            }
        }
    }
    NullStore::Omitted
}

impl InstanceState {
    /// Whether the current or a deposed object is [marked as kept](crate::object::kept).
    pub fn is_kept(&self, deposed: Option<&DeposedKey>) -> bool {
        let object = match deposed {
            Some(key) => self.deposed.get(key),
            None => self.current.as_ref(),
        };
        object.is_some_and(|object| object.is_kept)
    }
    /// Whether both consist of the same objects, versions and revisions aside.
    pub fn same_objects(&self, other: &InstanceState) -> bool {
        self.current == other.current && self.deposed == other.deposed
    }
}
