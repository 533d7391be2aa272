//! Deferral, which leaves changes that cannot be planned yet to a later plan, together with their
//! dependents.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use values::address::{ConfigResource, ModulePath, ResourceInstance};

/// The changes that a plan defers, with the reason for each. The apply neither makes nor records
/// them.
pub type DeferredChanges = BTreeMap<Deferred, DeferralReason>;

/// Whether a plan may defer changes that cannot be planned yet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Deferral {
    /// A change that cannot be planned yet is an error.
    #[default]
    Refused,
    /// A change that cannot be planned yet is deferred.
    Allowed,
}

/// Something that is left to a later plan.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Deferred {
    /// A module whose instances are unknown. Each of its resources is also listed as deferred.
    Module(ModulePath),
    /// All instances of a resource, in all instances of its module.
    Resource(ConfigResource),
    /// One instance.
    Instance(ResourceInstance),
    /// The deletion of an instance's deposed objects, including one that this plan deposes.
    Deposed(ResourceInstance),
}

impl fmt::Display for Deferred {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Deferred::Module(path) => path.fmt(f),
            Deferred::Resource(resource) => resource.fmt(f),
            Deferred::Instance(address) | Deferred::Deposed(address) => address.fmt(f),
        }
    }
}

/// Why an instance is deferred, individually or with its resource. `None` if it is not.
pub fn reason_of(deferred: &DeferredChanges, address: &ResourceInstance) -> Option<DeferralReason> {
    deferred
        .get(&Deferred::Instance(address.clone()))
        .or_else(|| deferred.get(&Deferred::Resource(address.config())))
        .copied()
}

/// Why something is deferred.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeferralReason {
    /// Its `count` or `for_each`, or that of a module around it, is not known yet.
    InstanceCountUnknown,
    /// Its provider cannot plan it while its configuration has unknown values.
    ResourceConfigUnknown,
    /// Its provider's configuration is not known yet.
    ProviderConfigUnknown,
    /// Its provider needs something that does not exist yet.
    AbsentPrerequisite,
    /// It has to wait for something else that is deferred.
    DeferredPrerequisite,
    /// Its provider gave no reason.
    Unknown,
}

impl From<providers::Deferred> for DeferralReason {
    fn from(reason: providers::Deferred) -> DeferralReason {
        match reason {
            providers::Deferred::ResourceConfigUnknown => DeferralReason::ResourceConfigUnknown,
            providers::Deferred::ProviderConfigUnknown => DeferralReason::ProviderConfigUnknown,
            providers::Deferred::AbsentPrerequisite => DeferralReason::AbsentPrerequisite,
            _ => DeferralReason::Unknown,
        }
    }
}
