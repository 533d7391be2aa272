//! The addresses by which commands select instances.

use language::module::{is_reserved, reserved};
use std::fmt;
use std::str::FromStr;
use values::address::{
    AbsoluteResource, AddressError, ConfigResource, InstanceKey, ModuleInstance, ResourceInstance,
    Spelling, WrittenInstance,
};

/// An address given to `-target` or `-exclude`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// A module and everything in it. Without a final key, it means every instance of the module.
    Module(ModuleInstance),
    /// All instances of a resource.
    Resource(AbsoluteResource),
    /// One instance.
    Instance(ResourceInstance),
}

impl FromStr for Target {
    type Err = AddressError;
    fn from_str(text: &str) -> Result<Target, AddressError> {
        if let Ok(module) = text.parse::<ModuleInstance>()
            && !module.is_root()
        {
            return Ok(Target::Module(module));
        }
        let WrittenInstance { address: instance, spelling } = text.parse()?;
        let word = &*instance.resource.ty;
        if spelling == Spelling::Short && is_reserved(word) {
            let reason = reserved(word).trim_end_matches('.').to_owned();
            return Err(AddressError { text: text.into(), reason });
        }
        Ok(match instance.key {
            InstanceKey::None => Target::Resource(instance.containing()),
            _ => Target::Instance(instance),
        })
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Target::Module(module) => write!(f, "{module}"),
            Target::Resource(resource) => write!(f, "{resource}"),
            Target::Instance(instance) => write!(f, "{instance}"),
        }
    }
}

impl Target {
    /// Whether an instance is the target or a part of it.
    pub fn contains(&self, address: &ResourceInstance) -> bool {
        match self {
            Target::Module(module) => {
                let Some((last, callers)) = module.0.split_last() else { return true };
                let mut steps = address.module.0.iter();
                callers.iter().all(|caller| steps.next() == Some(caller))
                    && steps.next().is_some_and(|step| {
                        let every = last.key == InstanceKey::None;
                        step.name == last.name && (every || step.key == last.key)
                    })
            }
            Target::Resource(resource) => address.containing() == *resource,
            Target::Instance(instance) => address == instance,
        }
    }

    /// Whether the target includes every instance of the resource, in every instance of its module.
    pub fn covers(&self, resource: &ConfigResource) -> bool {
        let module = match self {
            Target::Module(module) => module,
            Target::Resource(resource) => &resource.module,
            Target::Instance(_) => return false,
        };
        self.concerns(resource) && module.0.iter().all(|step| step.key == InstanceKey::None)
    }

    /// Whether the target may include some instance of the resource.
    pub fn concerns(&self, resource: &ConfigResource) -> bool {
        match self {
            Target::Module(module) => resource.module.0.starts_with(&module.path().0),
            Target::Resource(address) => address.config() == *resource,
            Target::Instance(address) => address.config() == *resource,
        }
    }
}
