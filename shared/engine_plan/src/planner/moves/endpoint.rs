//! The endpoints of a move: the addresses that they select, and how two of them relate.

use language::module::MoveSubject;
use std::fmt;
use std::sync::Arc;
use values::address::{
    AbsoluteResource, InstanceKey, ModuleInstance, ModulePath, ModuleStep, Resource,
    ResourceInstance,
};

/// One end of a move, relative to the module that declares the move or absolute.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Endpoint {
    /// All instances of a module call.
    Call(ModuleInstance, Arc<str>),
    /// One instance of a module.
    Module(ModuleInstance),
    /// All instances of a resource.
    Resource(AbsoluteResource),
    /// One instance of a resource.
    Instance(ResourceInstance),
}

/// The path to a module. A step without a key matches any instance.
pub(super) type Steps = Vec<(Arc<str>, Option<InstanceKey>)>;

impl Endpoint {
    /// The endpoints of a `moved` block. They select whole resources or calls only if neither has a
    /// final key, and instances otherwise.
    pub(super) fn unify(from: &MoveSubject, to: &MoveSubject) -> Option<(Endpoint, Endpoint)> {
        match (from, to) {
            (MoveSubject::Module(from), MoveSubject::Module(to)) => {
                match (Endpoint::whole_call(from), Endpoint::whole_call(to)) {
                    (Some(from), Some(to)) => Some((from, to)),
                    _ => Some((Endpoint::Module(from.clone()), Endpoint::Module(to.clone()))),
                }
            }
            (MoveSubject::Resource(from), MoveSubject::Resource(to)) => {
                Some((Endpoint::Resource(from.clone()), Endpoint::Resource(to.clone())))
            }
            (from, to) => {
                Some((Endpoint::resource_instance(from)?, Endpoint::resource_instance(to)?))
            }
        }
    }

    /// The call that a module address names, if it has no final key.
    fn whole_call(module: &ModuleInstance) -> Option<Endpoint> {
        let last = module.0.last()?;
        if last.key != InstanceKey::None {
            return None;
        }
        Some(Endpoint::Call(module.parent()?, last.name.clone()))
    }

    fn resource_instance(subject: &MoveSubject) -> Option<Endpoint> {
        match subject {
            MoveSubject::Resource(resource) => {
                Some(Endpoint::Instance(resource.instance(InstanceKey::None)))
            }
            MoveSubject::Instance(instance) => Some(Endpoint::Instance(instance.clone())),
            MoveSubject::Module(_) => None,
        }
    }

    /// This endpoint made absolute within one instance of the declaring module.
    pub(super) fn within(&self, module: &ModuleInstance) -> Endpoint {
        let inside = |rest: &ModuleInstance| join_steps(&module.0, &rest.0);
        match self {
            Endpoint::Call(caller, name) => Endpoint::Call(inside(caller), name.clone()),
            Endpoint::Module(rest) => Endpoint::Module(inside(rest)),
            Endpoint::Resource(r) => Endpoint::Resource(r.resource.absolute(&inside(&r.module))),
            Endpoint::Instance(i) => {
                Endpoint::Instance(i.resource.absolute(&inside(&i.module)).instance(i.key.clone()))
            }
        }
    }

    pub(super) fn is_module(&self) -> bool {
        matches!(self, Endpoint::Call(..) | Endpoint::Module(_))
    }

    /// The resource, if this is a resource or one of its instances.
    pub(super) fn resource(&self) -> Option<&Resource> {
        match self {
            Endpoint::Resource(r) => Some(&r.resource),
            Endpoint::Instance(i) => Some(&i.resource),
            Endpoint::Call(..) | Endpoint::Module(_) => None,
        }
    }

    /// The path from the declaring module to the endpoint's module, or to the module that contains
    /// its resource.
    fn module_steps(&self) -> Steps {
        let exact = |module: &ModuleInstance| -> Steps {
            module.0.iter().map(|step| (step.name.clone(), Some(step.key.clone()))).collect()
        };
        match self {
            Endpoint::Call(caller, name) => {
                let mut steps = exact(caller);
                steps.push((name.clone(), None));
                steps
            }
            Endpoint::Module(module) => exact(module),
            Endpoint::Resource(r) => exact(&r.module),
            Endpoint::Instance(i) => exact(&i.module),
        }
    }

    /// The module steps from the root, for an endpoint that is declared in `declaring`.
    pub(super) fn steps(&self, declaring: &ModulePath) -> Steps {
        declaring.0.iter().map(|name| (name.clone(), None)).chain(self.module_steps()).collect()
    }

    /// The name of this kind of endpoint for messages, in a long and a short form.
    pub(super) fn nouns(&self) -> (&'static str, &'static str) {
        match self {
            Endpoint::Call(..) => ("module call", "call"),
            Endpoint::Module(_) => ("module instance", "instance"),
            Endpoint::Resource(_) => ("resource", "resource"),
            Endpoint::Instance(_) => ("resource instance", "instance"),
        }
    }

    /// Whether the other end is the same module call or an instance of it.
    pub(super) fn is_same_call(&self, other: &Endpoint) -> bool {
        match (self, other) {
            (Endpoint::Call(..), Endpoint::Call(..)) => false,
            (a, b) if a.is_module() && b.is_module() => {
                let names = |e: &Endpoint| -> Vec<Arc<str>> {
                    e.module_steps().into_iter().map(|(name, _)| name).collect()
                };
                names(a) == names(b)
            }
            _ => false,
        }
    }
}

fn join_steps(before: &[ModuleStep], after: &[ModuleStep]) -> ModuleInstance {
    ModuleInstance(before.iter().chain(after).cloned().collect())
}

/// Whether some module instance that `outer` selects is, or contains, one that `inner` selects.
pub(super) fn can_contain(outer: &Steps, inner: &Steps) -> bool {
    outer.len() <= inner.len()
        && outer.iter().zip(inner).all(|((name, key), (other_name, other_key))| {
            let keys = match (key, other_key) {
                (Some(a), Some(b)) => a == b,
                _ => true,
            };
            name == other_name && keys
        })
}

/// Whether the steps select this module instance or one of its ancestors.
pub(super) fn selects_prefix(steps: &Steps, module: &[ModuleStep]) -> bool {
    steps.len() <= module.len()
        && steps.iter().zip(module).all(|((name, key), step)| {
            *name == step.name && key.as_ref().is_none_or(|key| *key == step.key)
        })
}

/// Uses address syntax, for messages.
impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Endpoint::Call(caller, name) if caller.is_root() => write!(f, "module.{name}"),
            Endpoint::Call(caller, name) => write!(f, "{caller}.module.{name}"),
            Endpoint::Module(module) => write!(f, "{module}"),
            Endpoint::Resource(resource) => write!(f, "{resource}"),
            Endpoint::Instance(instance) => write!(f, "{instance}"),
        }
    }
}
