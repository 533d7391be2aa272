//! A plan's assumptions about the estate, beyond the records of its write set and read set.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use values::address::{InstanceKey, ModuleInstance, ResourceInstance};

/// The facts by which a plan recognises that it would undo another plan's work.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Assumptions {
    /// The root outputs that the plan has evaluated or removes.
    pub outputs: BTreeMap<String, OutputDefinition>,
    /// By address of a new instance: the other names under which another plan may record its object. They are the [names](object_name)
    /// of the addresses that `moved` blocks lead from, and the type and id of an imported object.
    pub aliases: BTreeMap<String, Vec<String>>,
    /// The last revisions of the objects that had been removed when the plan was made.
    pub removed: BTreeSet<String>,
}

/// Digests of an output's expression, with all that it uses except resources and data sources.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct OutputDefinition {
    /// As the estate had it when the plan was made. `None` if it had none.
    pub recorded: Option<String>,
    /// As the plan's configuration has it. `None` if the plan removes the output.
    pub planned: Option<String>,
    /// Whether the transaction that set `recorded` was still under way, so that the plan may have seen an earlier definition's value.
    pub is_pending: bool,
}

impl OutputDefinition {
    /// Whether the plan is known to change the definition.
    pub fn is_changed(&self) -> bool {
        self.recorded.is_some() && self.recorded != self.planned
    }
}

/// An address without its keys `[0]`, because adding or removing `count` moves an object between the two forms.
pub fn object_name(address: &ResourceInstance) -> String {
    let plain = |key: &InstanceKey| match key {
        InstanceKey::Int(0) => InstanceKey::None,
        key => key.clone(),
    };
    let steps = address.module.0.iter();
    let module = steps.fold(ModuleInstance::root(), |module, step| {
        module.child(step.name.clone(), plain(&step.key))
    });
    address.resource.absolute(&module).instance(plain(&address.key)).to_string()
}
