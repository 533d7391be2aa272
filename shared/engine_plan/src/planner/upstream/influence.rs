//! Tracks which values come from the changed outputs of which estates.

use crate::planner::PlanWalk;
use crate::planner::read_set::Sources;
use engine_model::hashing::{HashMap, HashSet};
use engine_model::locking::{read, write};
use engine_model::plan::Plan;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::planned_upstream::{PlannedUpstream, UpstreamChange};
use engine_model::record_format::key::EstateName;
use language::diagnostics::Diagnostics;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::sync::{Arc, RwLock};
use values::address::{ConfigResource, ResourceInstance, ResourceMode};
use values::{Path, PathStep};

/// The estates whose changed outputs a value uses.
#[derive(Default)]
pub(super) struct Influence {
    pub(super) changed: BTreeSet<EstateName>,
    /// Those among them whose outputs may make the value unknown.
    pub(super) awaited: BTreeSet<EstateName>,
}

#[derive(Default)]
pub(crate) struct Influences(RwLock<KnownInfluences>);

#[derive(Default)]
struct KnownInfluences {
    /// The data sources that have returned planned outputs.
    states: HashMap<ResourceInstance, Arc<UpstreamChange>>,
    resources: HashMap<ConfigResource, Influence>,
    /// The addresses of the providers and imports that were deferred after an error.
    excused: HashSet<String>,
}

impl Influences {
    /// Whether the walk has read any planned outputs so far.
    pub(crate) fn has_any(&self) -> bool {
        !read(&self.0).states.is_empty()
    }

    pub(super) fn record_state(&self, address: &ResourceInstance, change: Arc<UpstreamChange>) {
        write(&self.0).states.insert(address.clone(), change);
    }

    /// Notes a resource after its visit, and so before that of any block that reads it.
    pub(super) fn record_resource(&self, walk: &PlanWalk, resource: &ConfigResource) {
        if resource.resource.mode == ResourceMode::Managed {
            let influence = self.for_sources(walk, Sources::for_resource(walk, resource));
            write(&self.0).resources.insert(resource.clone(), influence);
        }
    }

    pub(super) fn excuse(&self, address: &impl Display) {
        write(&self.0).excused.insert(address.to_string());
    }

    pub(super) fn for_sources(&self, walk: &PlanWalk, sources: Sources) -> Influence {
        let influences = read(&self.0);
        let mut influence = Influence::default();
        for (address, path) in sources.0 {
            let value = walk.context.working.instance(&address).and_then(|state| path.get(&state));
            let is_unknown = value.is_some_and(|value| !value.is_wholly_known());
            if let Some(change) = influences.states.get(&address) {
                // The first step is `outputs`.
                let output_read = name_at(&path, 1).zip(change.outputs.as_ref());
                if output_read.is_none_or(|(name, changed)| changed.contains(name)) {
                    influence.changed.insert(change.estate.clone());
                    if is_unknown {
                        influence.awaited.insert(change.estate.clone());
                    }
                }
            } else if let Some(earlier) = influences.resources.get(&address.config())
                && let Some(change) = walk.outcome.planned(&address)
                && path.get(&change.before) != path.get(&change.after)
            {
                influence.changed.extend(earlier.changed.iter().cloned());
                if is_unknown && !is_computed_on_create(walk, &change, &path) {
                    influence.awaited.extend(earlier.awaited.iter().cloned());
                }
            }
        }
        influence
    }

    /// Turns the errors of deferred providers and imports into warnings.
    pub(crate) fn soften(&self, diagnostics: Diagnostics) -> Diagnostics {
        let influences = read(&self.0);
        diagnostics
            .into_iter()
            .map(|diagnostic| {
                let is_excused = diagnostic
                    .address
                    .as_ref()
                    .is_some_and(|address| influences.excused.contains(address));
                if is_excused { diagnostic.as_warning() } else { diagnostic }
            })
            .collect()
    }

    /// Reports the changes that follow from each upstream estate.
    pub(crate) fn report(&self, plan: &Plan, upstream: &PlannedUpstream) {
        let influences = read(&self.0);
        for change in plan.changes.resources.iter().filter(|change| change.action != Action::NoOp) {
            let resource = change.address.config();
            for estate in influences
                .resources
                .get(&resource)
                .into_iter()
                .flat_map(|influence| &influence.changed)
            {
                upstream.record_following(estate, resource.clone());
            }
        }
    }
}

fn name_at(path: &Path, position: usize) -> Option<&str> {
    match path.0.get(position)? {
        PathStep::Attribute(name) | PathStep::Key(name) => Some(name),
        _ => None,
    }
}

/// Whether the path is in an attribute of a new object that its block does not set, such as an ID.
/// That stays unknown even if all outputs are known.
fn is_computed_on_create(walk: &PlanWalk, change: &ResourceInstanceChange, path: &Path) -> bool {
    let block = walk.context.configuration.resource(&change.address.config());
    change.action == Action::Create
        && block.zip(name_at(path, 0)).is_some_and(|(block, name)| {
            let mut nested = block.config.blocks.iter();
            block.config.attribute(name).is_none()
                && !nested.any(|block| {
                    &*block.type_name == name
                        || block.labels.iter().any(|label| &*label.text == name)
                })
        })
}
