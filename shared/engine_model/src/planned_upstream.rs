//! The outputs that other estates are about to change, as one preview sees them.
//!
//! The reader of remote states notes which reads have returned planned outputs, and the planner
//! notes their effects. A plan that is made from planned outputs must never be applied.

use crate::locking::{read, write};
use crate::record_format::key::EstateName;
use crate::state::existing_state::DEFAULT_WORKSPACE;
use providers::RemoteStateRequest;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, RwLock};
use values::Value;
use values::address::{ConfigResource, Resource};

/// The arguments with which a data source selects another state.
#[derive(Clone, Debug, PartialEq)]
pub struct StateSelector([Value; 3]);

impl StateSelector {
    pub fn from_request(request: &RemoteStateRequest) -> StateSelector {
        let RemoteStateRequest { backend, workspace, config } = request;
        StateSelector([Value::string(backend), Value::string(workspace), config.clone()])
    }

    pub fn from_tfe_outputs(config: &Value) -> StateSelector {
        let workspace = argument(config, "workspace");
        let organization = argument(config, "organization");
        StateSelector([Value::dynamic_null(), workspace, organization])
    }

    /// `None` if the data source does not read outputs.
    pub fn from_data_source(resource: &Resource, config: &Value) -> Option<StateSelector> {
        match &*resource.ty {
            "terraform_remote_state" => {
                let workspace = argument(config, "workspace");
                Some(StateSelector::from_request(&RemoteStateRequest {
                    backend: argument(config, "backend").as_str()?.into(),
                    workspace: workspace.as_str().unwrap_or(DEFAULT_WORKSPACE).into(),
                    config: argument(config, "config"),
                }))
            }
            "tfe_outputs" => Some(StateSelector::from_tfe_outputs(config)),
            _ => None,
        }
    }
}

fn argument(config: &Value, name: &str) -> Value {
    config.attribute(name).map_or_else(Value::dynamic_null, |value| value.unmark_deep())
}

/// The outputs that one estate adds, changes or removes.
#[derive(Debug)]
pub struct UpstreamChange {
    pub estate: EstateName,
    /// `None` if the estate could not be planned, so that not even their names are known.
    pub outputs: Option<BTreeSet<String>>,
}

/// The effects of planned outputs on a plan.
#[derive(Clone, Debug, Default)]
pub struct UpstreamEffects {
    /// By upstream estate, the resources whose changes use its changed outputs.
    pub following: BTreeMap<EstateName, BTreeSet<ConfigResource>>,
    /// The estates that must be applied before the rest can be planned.
    pub awaited: BTreeSet<EstateName>,
}

#[derive(Debug, Default)]
pub struct PlannedUpstream {
    reads: RwLock<Vec<(StateSelector, Arc<UpstreamChange>)>>,
    effects: RwLock<UpstreamEffects>,
}

impl PlannedUpstream {
    pub fn record_read(&self, state: StateSelector, change: UpstreamChange) {
        if self.change_of(&state).is_none() {
            write(&self.reads).push((state, Arc::new(change)));
        }
    }

    /// `None` unless a read of this state has returned planned outputs.
    pub fn change_of(&self, state: &StateSelector) -> Option<Arc<UpstreamChange>> {
        let reads = read(&self.reads);
        reads.iter().find(|(location, _)| location == state).map(|(_, change)| change.clone())
    }

    /// The changes of all states that were read, by estate.
    pub fn changes(&self) -> BTreeMap<EstateName, Arc<UpstreamChange>> {
        read(&self.reads)
            .iter()
            .map(|(_, change)| (change.estate.clone(), change.clone()))
            .collect()
    }

    pub fn record_following(&self, estate: &EstateName, resource: ConfigResource) {
        write(&self.effects).following.entry(estate.clone()).or_default().insert(resource);
    }

    pub fn record_awaited(&self, estates: impl IntoIterator<Item = EstateName>) {
        write(&self.effects).awaited.extend(estates);
    }

    pub fn effects(&self) -> UpstreamEffects {
        read(&self.effects).clone()
    }
}
