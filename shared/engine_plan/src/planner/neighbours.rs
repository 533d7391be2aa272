//! A digest of the writes that may have changed a resource's objects, other than its own.
//!
//! Replacing a bucket deletes its policy, and deleting a rule changes its security group. An
//! instance is therefore clean only while the records of its *neighbours* stay the same: all that
//! it depends on, all that depends on it, and its siblings. Every call is preceded by a claim in a
//! record, so no writer has to know about this.
//!
//! Dependencies name resources, not instances. Digests are therefore computed once for each
//! resource and passed along the edges, which takes linear time.

use super::graph::PlanGraph;
use engine_evaluate::graph::{Graph, VertexId};
use engine_model::hashing::{HashMap, HashSet};
use engine_model::record_format::body::ClaimState;
use engine_transaction::estate::{EstateReading, RecordFacts};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use std::ops::AddAssign;
use values::address::{ConfigResource, InstanceKey, ModuleStep, ResourceInstance, ResourceMode};

/// If at most this many instances depend directly on one resource, a write to any of them makes the
/// next plan read all of them. A resource with more dependents is shared, like a network or a key,
/// and a write to one must not have all the others read.
const MAX_SIBLINGS: usize = 16;

/// The instances of a resource within one instance of a repeated module, or in the whole estate if
/// `scope` is empty.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Group {
    resource: ConfigResource,
    scope: Vec<ModuleStep>,
}

impl Group {
    fn new(resource: ConfigResource, module: &[ModuleStep]) -> Group {
        let repeated = module.iter().rposition(|step| step.key != InstanceKey::None);
        Group { resource, scope: module[..repeated.map_or(0, |at| at + 1)].to_vec() }
    }

    fn for_instance(address: &ResourceInstance) -> Group {
        Group::new(address.config(), &address.module.0)
    }

    /// The instances that a dependency of this group may mean.
    fn dependency(&self, on: &ConfigResource, plan_graph: &PlanGraph) -> Group {
        let isolated = plan_graph.self_referring_modules.depth_of_first(&on.module);
        let shared = self
            .scope
            .iter()
            .zip(on.module.0.iter())
            .take(isolated)
            .take_while(|(step, name)| step.name == **name)
            .count();
        Group::new(on.clone(), &self.scope[..shared])
    }

    /// Whether the type is named as a part of another, as `aws_s3_bucket_acl` is of
    /// `aws_s3_bucket`.
    fn is_part_of(&self, parent: &Group) -> bool {
        let rest = self.resource.resource.ty.strip_prefix(&*parent.resource.resource.ty);
        rest.is_some_and(|rest| rest.starts_with('_'))
    }
}

/// A digest of a set of record writes. It is a sum of digests, so the order does not matter and a
/// subset can be subtracted.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Writes {
    sum: u128,
    /// Greater than zero if a call may still take effect without another write.
    unsettled: usize,
}

impl Writes {
    const UNSETTLED: Writes = Writes { sum: 0, unsettled: 1 };

    fn digest(content: &[u8]) -> Writes {
        let digest = Sha256::digest(content);
        Writes { sum: digest.first_chunk().copied().map_or(0, u128::from_be_bytes), unsettled: 0 }
    }

    fn from_record(address: &ResourceInstance, record: &RecordFacts) -> Writes {
        // A claim stays in its record until the next claim replaces it, so the claim and the
        // revision together show every provider call, even a failed one. The record's version would
        // not do: it also changes when an apply only records what it has read.
        let write = match record.claim.as_ref().and_then(|claim| serde_json::to_string(claim).ok())
        {
            Some(claim) => format!("{address} {} {claim}", record.revision.0),
            None => format!("{address} {}", record.version.as_str()),
        };
        let is_in_flight = record.claim.as_ref().is_some_and(|claim| {
            matches!(claim.state, ClaimState::Applying | ClaimState::Unfinished)
        });
        let unsettled = usize::from(is_in_flight || record.doubt.is_some());
        Writes { unsettled, ..Writes::digest(write.as_bytes()) }
    }

    /// Hashes the sum before it is passed along an edge. A plain sum would double wherever two
    /// paths of the graph meet again, and overflow to zero after 128 such places.
    fn sealed(self) -> Writes {
        let sum = if self.sum == 0 { 0 } else { Writes::digest(&self.sum.to_be_bytes()).sum };
        Writes { sum, unsettled: self.unsettled.min(1) }
    }

    fn without(self, part: Writes) -> Writes {
        Writes { sum: self.sum.wrapping_sub(part.sum), unsettled: self.unsettled - part.unsettled }
    }
}

impl AddAssign for Writes {
    fn add_assign(&mut self, other: Writes) {
        self.sum = self.sum.wrapping_add(other.sum);
        self.unsettled += other.unsettled;
    }
}

/// The records of one group.
#[derive(Default)]
struct Records<'a> {
    writes: Writes,
    /// How many managed instances exist.
    instances: usize,
    dependencies: HashSet<&'a ConfigResource>,
    /// The dependencies listed in claims, doubts and results stored after a write conflict. A
    /// deleted instance has only these.
    named_dependencies: HashSet<&'a String>,
}

/// The writes around each resource of an estate.
pub(super) struct Neighbours {
    graph: Graph<Group>,
    /// Indexed by vertex.
    writes: Vec<Writes>,
}

impl Neighbours {
    pub(super) fn new(reading: &EstateReading, plan_graph: &PlanGraph) -> Neighbours {
        let records = records_by_group(reading);
        let graph = connect(&records, plan_graph);
        let none = Records::default();
        let records: Vec<&Records<'_>> =
            graph.ids().map(|id| records.get(graph.vertex(id)).unwrap_or(&none)).collect();
        let own_writes: Vec<Writes> = records.iter().map(|records| records.writes).collect();
        let component = components(&graph);
        let edges = graph
            .ids()
            .flat_map(|id| graph.dependencies(id).map(move |on| (id, on)))
            .map(|(id, on)| (component[id.index()], component[on.index()]));
        let upwards: BTreeSet<_> = edges.filter(|(from, to)| from != to).collect();
        let downwards = upwards.iter().map(|&(from, to)| (to, from)).collect();
        let mut writes = sibling_writes(&graph, &records);
        for edges in [upwards, downwards] {
            let reached = spread(&own_writes, &component, &edges);
            for (at, writes) in writes.iter_mut().enumerate() {
                *writes += reached[component[at]].without(own_writes[at]);
            }
        }
        Neighbours { graph, writes }
    }

    /// The digest of the writes to an instance's dependencies, dependents and siblings. `None`
    /// while a call on one of those is in flight or in doubt.
    pub(super) fn digest(&self, address: &ResourceInstance) -> Option<[u8; 16]> {
        let writes = self.writes[self.graph.id(&Group::for_instance(address))?.index()];
        (writes.unsettled == 0).then(|| writes.sum.to_be_bytes())
    }
}

fn records_by_group(reading: &EstateReading) -> HashMap<Group, Records<'_>> {
    let mut groups = HashMap::<Group, Records<'_>>::default();
    // Reading a data source changes nothing, so it only passes dependencies on.
    let is_managed = |address: &ResourceInstance| address.resource.mode == ResourceMode::Managed;
    for (address, instance) in &reading.state.instances {
        let group = groups.entry(Group::for_instance(address)).or_default();
        group.instances += usize::from(is_managed(address));
        let objects = instance.current.iter().chain(instance.deposed.values());
        group.dependencies.extend(objects.flat_map(|object| object.dependencies.iter()));
        if is_managed(address) && !reading.records.contains_key(address) {
            let version = instance.version.as_ref().map_or("", |version| version.as_str());
            group.writes += Writes::digest(format!("{address} {version}").as_bytes());
        }
    }
    for (address, record) in reading.records.iter().filter(|(address, _)| is_managed(address)) {
        let group = groups.entry(Group::for_instance(address)).or_default();
        group.writes += Writes::from_record(address, record);
        group.named_dependencies.extend(record.claim.iter().flat_map(|claim| &claim.dependencies));
        group.named_dependencies.extend(record.doubt.iter().flat_map(|doubt| &doubt.dependencies));
    }
    for stray in &reading.strays {
        let group = groups.entry(Group::for_instance(&stray.address)).or_default();
        group.writes += Writes::UNSETTLED;
        group.named_dependencies.extend(&stray.dependencies);
    }
    groups
}

/// Connects groups by both their recorded and their configured dependencies. The two can differ,
/// because a record keeps its dependencies until its object changes.
fn connect(records: &HashMap<Group, Records<'_>>, plan_graph: &PlanGraph) -> Graph<Group> {
    let mut graph = Graph::new();
    let mut pending = Vec::new();
    for group in records.keys() {
        let id = graph.add(group.clone());
        pending.push(id);
        // From outside a repeated module, a dependency means the resource in all of the module's
        // instances.
        for depth in 0..group.scope.len() {
            let wider = graph.add(Group::new(group.resource.clone(), &group.scope[..depth]));
            graph.connect(wider, id);
        }
    }
    let mut seen: HashSet<VertexId> = pending.iter().copied().collect();
    while let Some(id) = pending.pop() {
        let group = graph.vertex(id).clone();
        let recorded = records.get(&group).into_iter();
        let named_dependencies: Vec<ConfigResource> = recorded
            .clone()
            .flat_map(|records| &records.named_dependencies)
            .filter_map(|name| name.parse().ok())
            .collect();
        let recorded = recorded.flat_map(|records| records.dependencies.iter().copied());
        let configured = plan_graph.dependencies.get(&group.resource).into_iter();
        for on in configured
            .flat_map(|resources| resources.iter())
            .chain(recorded)
            .chain(&named_dependencies)
        {
            let on = graph.add(group.dependency(on, plan_graph));
            graph.connect(id, on);
            if seen.insert(on) {
                pending.push(on);
            }
        }
    }
    graph
}

/// For each vertex, one index that its whole cycle shares. Old records and a new configuration
/// together may form cycles.
fn components(graph: &Graph<Group>) -> Vec<usize> {
    let mut component = Vec::from_iter(0..graph.len());
    for cycle in graph.cycles() {
        for id in &cycle {
            component[id.index()] = cycle[0].index();
        }
    }
    component
}

/// For each component, its own writes and all that reach it along `edges`.
fn spread(
    own_writes: &[Writes],
    component: &[usize],
    edges: &BTreeSet<(usize, usize)>,
) -> Vec<Writes> {
    let mut reached = vec![Writes::default(); own_writes.len()];
    for (writes, at) in own_writes.iter().zip(component) {
        reached[*at] += *writes;
    }
    let mut waiting = vec![0_usize; own_writes.len()];
    for (_, to) in edges {
        waiting[*to] += 1;
    }
    let mut ready = Vec::from_iter((0..own_writes.len()).filter(|at| waiting[*at] == 0));
    while let Some(from) = ready.pop() {
        let passed = reached[from].sealed();
        for &(_, to) in edges.range((from, 0)..(from + 1, 0)) {
            reached[to] += passed;
            waiting[to] -= 1;
            if waiting[to] == 0 {
                ready.push(to);
            }
        }
    }
    reached
}

/// For each vertex, the writes of those that share a direct dependency with it.
fn sibling_writes(graph: &Graph<Group>, records: &[&Records<'_>]) -> Vec<Writes> {
    let mut writes = vec![Writes::default(); graph.len()];
    for (parent, mut siblings) in graph.ids().zip(graph.dependents()) {
        let instances: usize = siblings.iter().map(|id| records[id.index()].instances).sum();
        let is_shared = instances > MAX_SIBLINGS;
        if is_shared {
            siblings.retain(|id| graph.vertex(*id).is_part_of(graph.vertex(parent)));
        }
        let mut total = Writes::default();
        for id in &siblings {
            total += records[id.index()].writes;
        }
        for at in siblings.into_iter().map(VertexId::index) {
            writes[at] +=
                if is_shared { total.without(records[at].writes) } else { total }.sealed();
        }
    }
    writes
}
