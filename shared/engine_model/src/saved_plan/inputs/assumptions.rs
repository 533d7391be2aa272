//! A plan's assumptions about the estate, beyond the records of its write set and read set.

use super::object_keys::ObjectKeys;
use crate::address_prefix::AddressPrefix;
use crate::record_format::body::fields::{Footprint, RecordedDefinition};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use values::address::{InstanceKey, ModuleInstance, ResourceInstance};

/// The facts by which a plan recognises that it would undo another plan's work.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Assumptions {
    /// The root outputs that the plan has evaluated or removes.
    pub outputs: BTreeMap<String, OutputDefinition>,
    /// By address of a new instance: the other names under which another plan may record its
    /// object. They are the [names](object_name) of the addresses that `moved` blocks lead from,
    /// and the type and id of an imported object.
    pub aliases: BTreeMap<String, Vec<String>>,
    /// The last revisions of the objects that had been removed when the plan was made.
    pub removed: BTreeSet<String>,
    /// The footprints of the write set, by address.
    #[serde(default)]
    pub footprints: BTreeMap<String, Footprint>,
    /// By address of a change, the prefixes of all instances that its object may refer to. A change
    /// without an entry may refer to any instance of its dependencies.
    #[serde(default)]
    pub references: BTreeMap<String, BTreeSet<AddressPrefix>>,
    /// The keys of new objects, by type.
    #[serde(default)]
    pub keys: BTreeMap<String, Vec<ObjectKeys>>,
    /// The module calls whose set of instances a change has read, with those instances.
    #[serde(default)]
    pub module_sets: BTreeMap<AddressPrefix, BTreeSet<AddressPrefix>>,
    /// The recorded instances behind each output that gets a new definition and a new value.
    #[serde(default)]
    pub output_uses: BTreeMap<String, BTreeMap<AddressPrefix, Reliance>>,
}

/// The condition under which a value that uses an instance stays right, from weak to strong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reliance {
    /// Its resource has instances. The apply evaluates the value again from all of them.
    Resource,
    /// The instance exists. The apply evaluates the value again from its current object.
    Instance,
    /// The instance has the same object, because the value has a copy of its attributes.
    Object,
}

/// Digests of an output's expression, with all that it uses except resources and data sources.
/// A second pair includes the arguments of data sources, and is compared if both sides have it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct OutputDefinition {
    /// As the estate had it when the plan was made. `None` if it had none.
    pub recorded: Option<String>,
    /// As the plan's configuration has it. `None` if the plan removes the output.
    pub planned: Option<String>,
    /// Whether the transaction that set `recorded` was still under way, so that the plan may have
    /// seen an earlier definition's value.
    pub is_pending: bool,
    #[serde(default)]
    pub recorded_with_data: Option<String>,
    #[serde(default)]
    pub planned_with_data: Option<String>,
}

impl OutputDefinition {
    /// Whether the plan is known to change the definition.
    pub fn is_changed(&self) -> bool {
        self.recorded.is_some()
            && (self.recorded != self.planned
                || differ(&self.recorded_with_data, &self.planned_with_data))
    }

    /// Whether the estate has the plan's definition.
    pub fn is_planned(&self, now: Option<&RecordedDefinition>) -> bool {
        now.map(|now| &now.digest) == self.planned.as_ref()
            && now.is_none_or(|now| !differ(&now.with_data, &self.planned_with_data))
    }

    /// Whether the estate still has the definition that the plan saw.
    pub fn is_recorded(&self, now: &RecordedDefinition) -> bool {
        self.recorded.as_ref() == Some(&now.digest)
            && !differ(&now.with_data, &self.recorded_with_data)
    }

    /// Whether the plan cannot tell if it changes the definition, because the estate had none, or
    /// one without the arguments of data sources.
    pub fn is_incomparable(&self) -> bool {
        let lacks_data = self.recorded_with_data.is_none() && self.planned_with_data.is_some();
        self.recorded.is_none() || self.recorded == self.planned && lacks_data
    }
}

fn differ(first: &Option<String>, other: &Option<String>) -> bool {
    first.is_some() && other.is_some() && first != other
}

/// An address without its keys `[0]`, because adding or removing `count` moves an object between
/// the two forms.
pub fn object_name(address: &ResourceInstance) -> String {
    let plain = |key: &InstanceKey| match key {
        InstanceKey::Int(0) => InstanceKey::None,
        key => key.clone(),
    };
    let module = address.module.0.iter().fold(ModuleInstance::root(), |module, step| {
        module.child(step.name.clone(), plain(&step.key))
    });
    address.resource.absolute(&module).instance(plain(&address.key)).to_string()
}
