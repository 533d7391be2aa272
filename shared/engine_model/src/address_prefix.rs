//! Sets of instances, including those that do not exist yet.

use serde::{Deserialize, Serialize};
use std::fmt;
use values::address::{
    AbsoluteResource, InstanceKey, ModuleInstance, ModuleStep, ResourceInstance,
};

/// The start of an address. `[*]` stands for any key, `[count]` for any number, and `[for_each]`
/// for any string. The text is stored in plans and records. The default contains every address.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct AddressPrefix(String);

fn repetition(key: &InstanceKey) -> &'static str {
    match key {
        InstanceKey::None => "",
        InstanceKey::Int(_) => "[count]",
        InstanceKey::String(_) => "[for_each]",
    }
}

fn module_blocks(steps: &[ModuleStep]) -> Vec<String> {
    steps.iter().map(|step| format!("module.{}{}", step.name, repetition(&step.key))).collect()
}

impl AddressPrefix {
    pub fn instance(address: &ResourceInstance) -> AddressPrefix {
        AddressPrefix(address.to_string())
    }

    pub fn resource(resource: &AbsoluteResource) -> AddressPrefix {
        AddressPrefix(format!("{resource}[*]"))
    }

    pub fn module(module: &ModuleInstance) -> AddressPrefix {
        AddressPrefix(module.to_string())
    }

    /// All instances of a module call in one instance of its caller.
    pub fn call(parent: &ModuleInstance, name: &str) -> AddressPrefix {
        let dot = if parent.is_root() { "" } else { "." };
        AddressPrefix(format!("{parent}{dot}module.{name}[*]"))
    }

    /// All instances that the block of this module instance can declare, in any caller.
    pub fn module_block(module: &ModuleInstance) -> AddressPrefix {
        AddressPrefix(module_blocks(&module.0).join("."))
    }

    /// All instances that the block of this instance can declare, in any module instance.
    pub fn block(address: &ResourceInstance) -> AddressPrefix {
        let mut steps = module_blocks(&address.module.0);
        steps.push(format!("{}{}", address.resource, repetition(&address.key)));
        AddressPrefix(steps.join("."))
    }

    /// The block, if this is an instance.
    #[must_use]
    pub fn widened(&self) -> AddressPrefix {
        self.0
            .parse::<ResourceInstance>()
            .map_or_else(|_| self.clone(), |instance| Self::block(&instance))
    }

    /// Every prefix that contains an address, so that sets of prefixes need no scan.
    pub fn all_of(address: &ResourceInstance) -> Vec<AddressPrefix> {
        let mut prefixes = vec![AddressPrefix::default()];
        let mut module = ModuleInstance::root();
        for step in address.module.0.iter() {
            prefixes.push(Self::call(&module, &step.name));
            module = module.child(step.name.clone(), step.key.clone());
            prefixes.extend([Self::module_block(&module), Self::module(&module)]);
        }
        prefixes.extend([
            Self::block(address),
            Self::resource(&address.containing()),
            Self::instance(address),
        ]);
        prefixes
    }
}

/// For messages, which name a block without its keys.
impl fmt::Display for AddressPrefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = self.0.replace("[count]", "[*]").replace("[for_each]", "[*]");
        f.write_str(text.trim_end_matches("[*]"))
    }
}
