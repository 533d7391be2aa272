use super::{InstanceKey, ModuleInstance, ModulePath};
use std::fmt;
use std::sync::Arc;

/// An action's address relative to its module: `action.aws_lambda_invoke.warm`.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Action {
    pub ty: Arc<str>,
    pub name: Arc<str>,
}

/// The address of an `action` block in the configuration, without instance keys.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ConfigAction {
    /// The module that declares it.
    pub module: ModulePath,
    pub action: Action,
}

/// An action in one instance of its module, before its own `count` or `for_each` is expanded.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct AbsoluteAction {
    pub module: ModuleInstance,
    pub action: Action,
}

/// One instance of an action.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ActionInstance {
    pub module: ModuleInstance,
    pub action: Action,
    /// The `count` index or `for_each` key.
    pub key: InstanceKey,
}

impl Action {
    /// The provider's local name that the type implies: the part before the first `_`.
    pub fn implied_provider(&self) -> &str {
        self.ty.split('_').next().unwrap_or(&self.ty)
    }
    /// Returns this action's address in the given module instance.
    pub fn absolute(&self, module: &ModuleInstance) -> AbsoluteAction {
        AbsoluteAction { module: module.clone(), action: self.clone() }
    }
    /// Returns this action's address in the given module.
    pub fn in_module(&self, module: &ModulePath) -> ConfigAction {
        ConfigAction { module: module.clone(), action: self.clone() }
    }
}

impl AbsoluteAction {
    /// Returns the address of the instance with this key.
    pub fn instance(&self, key: InstanceKey) -> ActionInstance {
        ActionInstance { module: self.module.clone(), action: self.action.clone(), key }
    }
}

impl ActionInstance {
    /// The action that this is an instance of.
    pub fn containing(&self) -> AbsoluteAction {
        AbsoluteAction { module: self.module.clone(), action: self.action.clone() }
    }
    /// Returns the block's address, with all instance keys removed.
    pub fn config(&self) -> ConfigAction {
        ConfigAction { module: self.module.path(), action: self.action.clone() }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "action.{}.{}", self.ty, self.name)
    }
}
impl fmt::Display for ConfigAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.module.is_root() {
            write!(f, "{}", self.action)
        } else {
            write!(f, "{}.{}", self.module, self.action)
        }
    }
}
impl fmt::Display for AbsoluteAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.module.is_root() {
            write!(f, "{}", self.action)
        } else {
            write!(f, "{}.{}", self.module, self.action)
        }
    }
}
impl fmt::Display for ActionInstance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.module.is_root() {
            write!(f, "{}{}", self.action, self.key)
        } else {
            write!(f, "{}.{}{}", self.module, self.action, self.key)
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
debug_as_display!(Action, ConfigAction, AbsoluteAction, ActionInstance);
