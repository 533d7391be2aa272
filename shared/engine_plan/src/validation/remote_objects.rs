//! The current remote objects, with which validation compares a plan.

use crate::validation::Replanning;
use crate::validation::effects::Effects;
use engine_model::plan::RefreshedInstance;
use std::collections::BTreeMap;
use values::address::ResourceInstance;

/// The current state of the remote objects, if they were read.
#[derive(Clone, Copy)]
pub enum RemoteObjects<'a> {
    /// The remote objects were not read.
    NotRead,
    /// The instances of [`SavedPlan::read_again`], as far as their providers could read them. Every
    /// difference in the write set, and at the paths of the read set, refuses the plan.
    Read(&'a BTreeMap<ResourceInstance, RefreshedInstance>),
    /// The remote objects were read, and the changes were planned again from them. Only a
    /// difference that alters a change refuses the plan.
    Replanned(&'a Replanning),
}

impl<'a> RemoteObjects<'a> {
    pub(super) fn readings(self) -> Option<&'a BTreeMap<ResourceInstance, RefreshedInstance>> {
        match self {
            RemoteObjects::NotRead => None,
            RemoteObjects::Read(readings) => Some(readings),
            RemoteObjects::Replanned(replanning) => Some(&replanning.readings),
        }
    }

    pub(super) fn effects(self) -> Option<&'a Effects> {
        match self {
            RemoteObjects::Replanned(replanning) => Some(&replanning.effects),
            RemoteObjects::NotRead | RemoteObjects::Read(_) => None,
        }
    }
}
