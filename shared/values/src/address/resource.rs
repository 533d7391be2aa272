use super::{InstanceKey, ModuleInstance, ModulePath};
use std::fmt;
use std::sync::Arc;

/// The kind of block that declares a resource.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Debug)]
pub enum ResourceMode {
    /// `resource`
    Managed,
    /// `data`
    Data,
    /// `ephemeral`
    Ephemeral,
    /// `list`, allowed only in query files
    List,
}

/// A resource's address relative to its module: `aws_instance.web`, `data.aws_ami.ubuntu`.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Resource {
    /// Kind of block.
    pub mode: ResourceMode,
    /// Resource type, e.g. `aws_instance`.
    pub ty: Arc<str>,
    pub name: Arc<str>,
}

/// The address of a resource block in the configuration, without instance keys.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ConfigResource {
    /// The module that declares it.
    pub module: ModulePath,
    pub resource: Resource,
}

/// A resource in one instance of its module, before its own `count` or `for_each` is expanded.
/// Terraform calls this an "absolute resource".
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct AbsoluteResource {
    pub module: ModuleInstance,
    pub resource: Resource,
}

/// The address of one resource instance. The state of each instance is stored in its own record.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ResourceInstance {
    pub module: ModuleInstance,
    pub resource: Resource,
    /// The `count` index or `for_each` key.
    pub key: InstanceKey,
}

/// A resource instance's address, together with the form in which the user wrote it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrittenInstance {
    pub address: ResourceInstance,
    /// Whether it was written with a keyword.
    pub spelling: Spelling,
}

/// Whether an address names its kind of block with a keyword.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Spelling {
    /// No keyword, which means a managed resource: `aws_instance.web`.
    Short,
    /// A keyword comes first: `resource.aws_instance.web`, `data.aws_ami.ubuntu`.
    Keyword,
}

impl Resource {
    /// A managed resource.
    pub fn managed(ty: impl Into<Arc<str>>, name: impl Into<Arc<str>>) -> Resource {
        Resource { mode: ResourceMode::Managed, ty: ty.into(), name: name.into() }
    }
    /// A data source.
    pub fn data(ty: impl Into<Arc<str>>, name: impl Into<Arc<str>>) -> Resource {
        Resource { mode: ResourceMode::Data, ty: ty.into(), name: name.into() }
    }
    /// The provider's local name that the type implies: the part before the first `_`.
    pub fn implied_provider(&self) -> &str {
        self.ty.split('_').next().unwrap_or(&self.ty)
    }
    /// Returns this resource's address in the given module instance.
    pub fn absolute(&self, module: &ModuleInstance) -> AbsoluteResource {
        AbsoluteResource { module: module.clone(), resource: self.clone() }
    }
    /// Returns this resource's address in the given module.
    pub fn in_module(&self, module: &ModulePath) -> ConfigResource {
        ConfigResource { module: module.clone(), resource: self.clone() }
    }
}

impl AbsoluteResource {
    /// Returns the address of the instance with this key.
    pub fn instance(&self, key: InstanceKey) -> ResourceInstance {
        ResourceInstance { module: self.module.clone(), resource: self.resource.clone(), key }
    }
    /// Returns the block's address, with the module instance keys removed.
    pub fn config(&self) -> ConfigResource {
        ConfigResource { module: self.module.path(), resource: self.resource.clone() }
    }
}

impl ResourceInstance {
    /// The resource that this is an instance of.
    pub fn containing(&self) -> AbsoluteResource {
        AbsoluteResource { module: self.module.clone(), resource: self.resource.clone() }
    }
    /// Returns the block's address, with all instance keys removed.
    pub fn config(&self) -> ConfigResource {
        ConfigResource { module: self.module.path(), resource: self.resource.clone() }
    }
}

impl ResourceMode {
    /// The mode's name in Terraform's JSON: `managed`, `data`, `ephemeral` or `list`.
    pub fn as_str(self) -> &'static str {
        match self {
            ResourceMode::Managed => "managed",
            ResourceMode::Data => "data",
            ResourceMode::Ephemeral => "ephemeral",
            ResourceMode::List => "list",
        }
    }
}

impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.mode {
            ResourceMode::Managed => write!(f, "{}.{}", self.ty, self.name),
            ResourceMode::Data => write!(f, "data.{}.{}", self.ty, self.name),
            ResourceMode::Ephemeral => write!(f, "ephemeral.{}.{}", self.ty, self.name),
            ResourceMode::List => write!(f, "list.{}.{}", self.ty, self.name),
        }
    }
}
impl fmt::Display for ConfigResource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.module.is_root() {
            write!(f, "{}", self.resource)
        } else {
            write!(f, "{}.{}", self.module, self.resource)
        }
    }
}
impl fmt::Display for AbsoluteResource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.module.is_root() {
            write!(f, "{}", self.resource)
        } else {
            write!(f, "{}.{}", self.module, self.resource)
        }
    }
}
impl fmt::Display for ResourceInstance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.module.is_root() {
            write!(f, "{}{}", self.resource, self.key)
        } else {
            write!(f, "{}.{}{}", self.module, self.resource, self.key)
        }
    }
}

macro_rules! debug_as_display {
    ($($t:ty),*) => {$(
        impl fmt::Debug for $t {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        }
    )*};
}
debug_as_display!(Resource, ConfigResource, AbsoluteResource, ResourceInstance);
