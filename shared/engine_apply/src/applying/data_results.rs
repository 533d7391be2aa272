//! Chooses between a data source's result in the plan and the one in its record.
//!
//! A read during planning claims nothing, so another run may have recorded its own. Both results
//! are compared with the one that was recorded when the plan was made. The one that differs more
//! is newer.

use super::ApplyWalk;
use super::resource::{decoded, schema};
use engine_evaluate::graph::Graph;
use engine_evaluate::graph::vertex::{ConfigurationEdges, Vertex};
use engine_model::plan::PlanMode;
use engine_model::state::{InstanceState, State};
use engine_transaction::recorder::RecordError;
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::Value;
use values::address::{ConfigResource, ResourceInstance, ResourceMode};

/// The side that has the newest result of a data source.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Newest {
    Planned,
    Recorded,
    /// The record has the plan's new result.
    Both,
    Unknown,
}

/// How a result differs from the one that was recorded when the plan was made.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Difference {
    None,
    Result,
    Arguments,
}

/// `None` unless the instance is a data source that this run has read only while planning.
pub(super) fn newest(walk: &ApplyWalk, address: &ResourceInstance, now: &State) -> Option<Newest> {
    compare(walk, address, now).map(|comparison| comparison.newest)
}

/// A plan's result in relation to the records.
pub(super) struct Comparison {
    pub(super) newest: Newest,
    /// Whether the plan saw no record for the same address and arguments.
    pub(super) has_new_arguments: bool,
    /// Whether another run has since recorded a result for other arguments.
    has_other_arguments: bool,
}

/// `None` in the same cases as [`newest`].
pub(super) fn compare(
    walk: &ApplyWalk,
    address: &ResourceInstance,
    now: &State,
) -> Option<Comparison> {
    if address.resource.mode != ResourceMode::Data || walk.records.is_touched(address) {
        return None;
    }
    let read = walk.plan.refreshed.get(address)?;
    let planned = Some(read.current.as_ref()?.value.unmark_deep());
    let [earlier, recorded] = [&*walk.plan.previous, now].map(|state| {
        let object = state.instances.get(address)?.current.as_ref()?;
        Some(decoded(walk, address, object)?.unmark_deep())
    });
    // Another configuration lacks the data source, or has another schema for it.
    let recorded = recorded.or_else(|| earlier.clone());
    let arguments = |result: Option<&Value>| {
        let (result, configured) = result.zip(read.configuration.as_ref()?.as_map())?;
        let set = configured.iter().filter(|(_, value)| !value.is_null());
        Some(Vec::from_iter(set.map(|(name, _)| result.attribute(name))))
    };
    let [ours, theirs] = [&planned, &recorded].map(|result| {
        if *result == earlier {
            Difference::None
        } else if arguments(result.as_ref()) == arguments(earlier.as_ref()) {
            Difference::Result
        } else {
            Difference::Arguments
        }
    });
    let newest = match ours.cmp(&theirs) {
        Ordering::Greater => Newest::Planned,
        Ordering::Less => Newest::Recorded,
        Ordering::Equal if ours == Difference::None => Newest::Recorded,
        Ordering::Equal if planned == recorded => Newest::Both,
        Ordering::Equal => Newest::Unknown,
    };
    Some(Comparison {
        newest,
        has_new_arguments: ours == Difference::Arguments,
        has_other_arguments: theirs == Difference::Arguments,
    })
}

/// Among the instances that other runs have `changed`, finds the data sources that they read with
/// another configuration: their arguments differ, although nothing that these use has changed.
pub(super) fn configured_differently<'a>(
    walk: &ApplyWalk,
    changed: impl Iterator<Item = &'a ResourceInstance>,
    now: &State,
) -> BTreeSet<ConfigResource> {
    let (results, inputs): (Vec<_>, Vec<_>) = changed.partition(|address| {
        compare(walk, address, now).is_some_and(|comparison| comparison.has_other_arguments)
    });
    let mut blocks = BTreeSet::from_iter(results.into_iter().map(ResourceInstance::config));
    if blocks.is_empty() {
        return blocks;
    }
    let configuration = &*walk.context.configuration;
    let mut graph = Graph::new();
    let mut edges = ConfigurationEdges { configuration, graph: &mut graph };
    edges.add_named_values();
    for block in &blocks {
        let id = edges.graph.add(Vertex::Resource(block.clone()));
        edges.add_resource_edges(id, block);
    }
    let id = |block: ConfigResource| graph.id(&Vertex::Resource(block));
    // A result that both runs have found changed is not in `changed`, but explains arguments too.
    let unclear = walk.plan.refreshed.keys().filter(|address| {
        compare(walk, address, now).is_some_and(|comparison| {
            comparison.newest == Newest::Unknown && !comparison.has_other_arguments
        })
    });
    let causes = inputs
        .into_iter()
        .map(ResourceInstance::config)
        .chain(unclear.map(ResourceInstance::config));
    let follows = graph.depending(causes.filter_map(id).collect());
    blocks.retain(|block| id(block.clone()).is_some_and(|id| !follows[id.index()]));
    blocks
}

/// The plan's results whose writes yielded to older ones, with the record that each last expected.
#[derive(Default)]
pub(super) struct LostResults(BTreeMap<ResourceInstance, Arc<InstanceState>>);

impl LostResults {
    /// Records them, so that other runs derive their outputs from them too. Returns whether it
    /// tried a write, which outdates `now`.
    pub(super) async fn write_again(
        &mut self,
        walk: &ApplyWalk,
        now: &State,
    ) -> Result<bool, RecordError> {
        if walk.plan.mode == PlanMode::Destroy {
            return Ok(false);
        }
        let mut has_tried = false;
        for (address, record) in &now.instances {
            let planned = walk.plan.previous.instances.get(address);
            if self.0.get(address).or(planned).is_some_and(|tried| tried.version != record.version)
                && newest(walk, address, now) == Some(Newest::Planned)
                && let Some(state) = with_planned_result(walk, address, record)
            {
                walk.recorder.refresh(address, &state).await?;
                self.0.insert(address.clone(), record.clone());
                has_tried = true;
            }
        }
        Ok(has_tried)
    }
}

/// The record with the plan's result, and with the dependencies of both.
fn with_planned_result(
    walk: &ApplyWalk,
    address: &ResourceInstance,
    record: &InstanceState,
) -> Option<InstanceState> {
    let read = walk.plan.refreshed.get(address)?;
    let schema = schema(walk, address, &read.provider.provider)?;
    let mut object = walk.records.encode(&read.provider, &schema, read.current.as_ref()?).ok()?;
    let recorded =
        record.current.as_ref().filter(|object| object.schema_version <= schema.version)?;
    let both_dependencies = object.dependencies.iter().chain(recorded.dependencies.iter());
    object.dependencies = BTreeSet::from_iter(both_dependencies.cloned()).into_iter().collect();
    Some(InstanceState { current: Some(object), ..record.clone() })
}
