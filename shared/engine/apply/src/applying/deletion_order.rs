//! Orders deletions against other work, by both recorded and configured dependencies, direct or
//! transitive.
//!
//! A dependent is deleted before its dependencies. A dependency is changed after its dependents are
//! deleted, and deleted before its dependents are changed. With `create_before_destroy`, the
//! deletion waits for those changes, unless they in turn wait for it.
//!
//! A wait is required only if it protects a dependency that the dependent's own records name. All
//! others are dropped if they would form a cycle, because Terraform may not have them.

use engine_evaluate::graph::vertex::{Instances, Replaced, Vertex, Work};
use engine_evaluate::graph::{Graph, VertexId};
use engine_model::hashing::{HashMap, HashSet};
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::plan::{Plan, PlanMode};
use language::module::Configuration;
use std::collections::{BTreeMap, BTreeSet};
use values::address::{
    ConfigResource, InstanceKey, ProviderConfigAddress, ResourceInstance, ResourceMode,
};

const DELETED_FIRST: Work = Work::Deletion(Replaced::After);
const DELETED_LAST: Work = Work::Deletion(Replaced::Before);

/// Pairs of (work on a dependency, work on its dependent that it waits for).
const DEPENDENCY_WAITS: [(Work, Work); 6] = [
    (DELETED_FIRST, DELETED_FIRST),
    (DELETED_FIRST, DELETED_LAST),
    (DELETED_LAST, DELETED_FIRST),
    (DELETED_LAST, DELETED_LAST),
    (DELETED_LAST, Work::Change),
    (Work::Change, DELETED_FIRST),
];

/// Pairs of (work on a dependent, work on its dependency that it waits for).
const DEPENDENT_WAITS: [(Work, Work); 1] = [(Work::Change, DELETED_FIRST)];

/// Pairs of (work on a dependent, work on its dependency that it waits for unless that creates a cycle). A dependent that has left the
/// configuration no longer makes its dependency `create_before_destroy`, so it has to be deleted before the dependency is replaced.
const DEPENDENT_PREFERS: [(Work, Work); 1] = [(DELETED_LAST, Work::Change)];

/// A vertex that changes or deletes an object.
pub(super) struct Part<'a> {
    pub(super) id: VertexId,
    pub(super) work: Work,
    pub(super) change: &'a ResourceInstanceChange,
}

/// The work on some instances of one resource.
struct Group<'a> {
    parts: BTreeMap<Work, Vec<VertexId>>,
    provider: &'a ProviderConfigAddress,
    /// The dependencies that the records of all parts name.
    named: HashSet<&'a ConfigResource>,
}

type Groups<'a> = BTreeMap<Instances, Group<'a>>;
type Edges = Vec<(VertexId, VertexId)>;
type Neighbours = HashMap<ConfigResource, BTreeSet<ConfigResource>>;

/// The dependencies between resources, in both directions.
#[derive(Default)]
struct Relations {
    dependencies: Neighbours,
    dependents: Neighbours,
}

impl Relations {
    /// The recorded dependencies, except those that a planned deletion has dropped as obsolete.
    fn recorded(plan: &Plan) -> Relations {
        let current = plan.changes.resources.iter().filter(|change| change.deposed.is_none());
        let deletions = current.filter(|change| change.action == Action::Delete);
        let planned: HashMap<_, _> = deletions.map(|it| (&it.address, &it.dependencies)).collect();
        let mut relations = Relations::default();
        for (address, instance) in &plan.prior.instances {
            for object in instance.deposed.values() {
                relations.add(address, &object.dependencies);
            }
            let Some(object) = &instance.current else { continue };
            if let Some(planned) = planned.get(address).filter(|it| ***it != object.dependencies) {
                let planned: HashSet<_> = planned.iter().collect();
                let kept = object.dependencies.iter().filter(|on| planned.contains(on));
                relations.add(address, &Vec::from_iter(kept.cloned()));
            } else {
                relations.add(address, &object.dependencies);
            }
        }
        relations
    }

    /// Adds dependencies, and returns whether any is new.
    fn add(&mut self, address: &ResourceInstance, dependencies: &[ConfigResource]) -> bool {
        let mut is_new = false;
        for dependency in dependencies {
            if self.dependencies.entry(address.config()).or_default().insert(dependency.clone()) {
                self.dependents.entry(dependency.clone()).or_default().insert(address.config());
                is_new = true;
            }
        }
        is_new
    }
}

/// Adds the edges that order deletions. The graph must already have all other edges.
pub(super) fn order(graph: &mut Graph<Vertex>, plan: &Plan, parts: &[Part<'_>]) {
    if parts.iter().all(|part| part.work == Work::Change) {
        return;
    }
    let (groups, mut relations) = (grouped(plan, parts), Relations::recorded(plan));
    let mut where_possible = deposed_after_change(graph, parts);
    let (mut protecting, mut following, mut preferred) = (Edges::new(), Edges::new(), Edges::new());
    let mut related = pairs(&relations, &groups);
    for &(dependent, dependency) in &related {
        let waits = waits(graph, &groups, dependent, dependency);
        // If a provider's configuration comes from a replaced resource, these edges may form a
        // cycle. The provider's own edges then take priority.
        if groups[dependent].provider.without_key() != groups[dependency].provider.without_key() {
            where_possible.extend(waits.all());
            continue;
        }
        // A destroy may follow records that Terraform has already updated from the configuration.
        if plan.mode != PlanMode::Destroy && groups[dependent].named.contains(&dependency.resource)
        {
            waits.protecting.into_iter().for_each(|(from, on)| graph.connect(from, on));
        } else {
            protecting.extend(waits.protecting);
        }
        following.extend(waits.following);
        preferred.extend(waits.preferred);
    }
    graph.connect_where_acyclic(&protecting);
    graph.connect_where_acyclic(&following);
    // The configuration may have reversed a dependency. The recorded direction then takes priority.
    let mut has_new = false;
    for change in &plan.changes.resources {
        has_new |= relations.add(&change.address, &change.dependencies);
    }
    if has_new {
        related = pairs(&relations, &groups);
        for &(dependent, dependency) in &related {
            where_possible.extend(waits(graph, &groups, dependent, dependency).all());
        }
    }
    preferred.extend(where_possible);
    if parts.iter().any(|part| part.work == Work::Change) {
        preferred.extend(through_deletions(graph, &groups, &related));
    }
    graph.connect_where_acyclic(&preferred);
}

/// Lets a dependent wait for the work behind a deleted dependency. The search for pairs stops at
/// that deletion, which does not pass the wait on, because deletions go in the opposite order.
fn through_deletions(
    graph: &mut Graph<Vertex>,
    groups: &Groups<'_>,
    related: &BTreeSet<(&Instances, &Instances)>,
) -> Edges {
    let dependents: HashSet<_> = related.iter().map(|(dependent, _)| *dependent).collect();
    let (mut joins, mut waits) = (Edges::new(), Edges::new());
    for (own, awaited) in DEPENDENT_WAITS.into_iter().chain(DEPENDENT_PREFERS) {
        let deletion = if own == Work::Change { awaited } else { own };
        for &(dependent, dependency) in related {
            let [near, far] = [dependent, dependency].map(|of| {
                let is_between =
                    dependents.contains(of) && groups[of].parts.contains_key(&deletion);
                is_between.then(|| graph.add(Vertex::DoneBehind(of.clone(), awaited)))
            });
            joins.extend(near.zip(far));
            if let Some((near, all)) = near.zip(groups[dependency].parts.get(&awaited)) {
                joins.push((near, joined(graph, Vertex::Done(dependency.clone(), awaited), all)));
            }
            if let Some((far, waiters)) = far.zip(groups[dependent].parts.get(&own)) {
                waits.extend(waiters.iter().map(|waiter| (*waiter, far)));
            }
        }
    }
    joins.extend(waits);
    joins
}

/// An object that an earlier apply deposed may be the only one that works, so it is kept until its
/// successor is in place.
fn deposed_after_change(graph: &Graph<Vertex>, parts: &[Part<'_>]) -> Vec<(VertexId, VertexId)> {
    let deposed = parts.iter().filter(|part| part.change.deposed.is_some());
    deposed
        .filter_map(|part| Some((part.id, graph.id(&Vertex::Change(part.change.address.clone()))?)))
        .collect()
}

/// Makes a resource that depends on a whole module wait for the deletion of the resources that were
/// removed from it. The module's outputs do not wait.
pub(super) fn wait_for_removed(
    configuration: &Configuration,
    graph: &mut Graph<Vertex>,
    parts: &[Part<'_>],
) {
    let mut removed = BTreeMap::<ConfigResource, Vec<VertexId>>::new();
    for part in parts.iter().filter(|part| part.work == DELETED_FIRST) {
        let resource = part.change.address.config();
        if !resource.module.is_root() && configuration.resource(&resource).is_none() {
            removed.entry(resource).or_default().push(part.id);
        }
    }
    let mut by_module = HashMap::<VertexId, Vec<VertexId>>::default();
    for (resource, deletions) in removed {
        let Some(module) = graph.id(&Vertex::WholeModule(resource.module.clone())) else {
            continue;
        };
        let done = Vertex::Done(Instances { resource, module: None }, DELETED_FIRST);
        by_module.entry(module).or_default().push(joined(graph, done, &deletions));
    }
    if by_module.is_empty() {
        return;
    }
    let mut edges = Edges::new();
    for block in graph.ids().filter(|id| matches!(graph.vertex(*id), Vertex::Expansion(_))) {
        let (mut pending, mut seen) = (vec![block], HashSet::default());
        while let Some(id) = pending.pop() {
            edges.extend(by_module.get(&id).into_iter().flatten().map(|done| (block, *done)));
            if !matches!(graph.vertex(id), Vertex::Resource(_) | Vertex::Keyed(..)) {
                pending.extend(graph.dependencies(id).filter(|on| seen.insert(*on)));
            }
        }
    }
    graph.connect_where_acyclic(&edges);
}

/// The edges between a dependent and its dependency, in order of priority.
struct Waits {
    /// See [`DEPENDENCY_WAITS`].
    protecting: Edges,
    /// See [`DEPENDENT_WAITS`].
    following: Edges,
    /// See [`DEPENDENT_PREFERS`].
    preferred: Edges,
}

impl Waits {
    fn all(self) -> impl Iterator<Item = (VertexId, VertexId)> {
        self.protecting.into_iter().chain(self.following).chain(self.preferred)
    }
}

fn waits(
    graph: &mut Graph<Vertex>,
    groups: &Groups<'_>,
    dependent: &Instances,
    dependency: &Instances,
) -> Waits {
    let mut between = |waiting: &Instances, awaited: &Instances, works: &[(Work, Work)]| {
        let mut edges = Edges::new();
        for (own, other) in works {
            if let (Some(waiters), Some(all)) =
                (groups[waiting].parts.get(own), groups[awaited].parts.get(other))
            {
                let done = joined(graph, Vertex::Done(awaited.clone(), *other), all);
                edges.extend(waiters.iter().map(|waiter| (*waiter, done)));
            }
        }
        edges
    };
    Waits {
        protecting: between(dependency, dependent, &DEPENDENCY_WAITS),
        following: between(dependent, dependency, &DEPENDENT_WAITS),
        preferred: between(dependent, dependency, &DEPENDENT_PREFERS),
    }
}

/// A join vertex for `parts`, so that m vertices can wait for n with m + n edges.
fn joined(graph: &mut Graph<Vertex>, vertex: Vertex, parts: &[VertexId]) -> VertexId {
    graph.id(&vertex).unwrap_or_else(|| {
        let id = graph.add(vertex);
        parts.iter().for_each(|part| graph.connect(id, *part));
        id
    })
}

/// Groups the changes and deletions by resource. Those in a module with `count` or `for_each` are also grouped by module instance.
fn grouped<'a>(plan: &'a Plan, parts: &[Part<'a>]) -> Groups<'a> {
    let mut groups = Groups::new();
    let modules = parts.iter().map(|part| &part.change.address.module);
    let keyed = modules.filter(|module| module.0.iter().any(|step| step.key != InstanceKey::None));
    let keyed: HashSet<_> = keyed.map(|module| module.path()).collect();
    for Part { id, work, change } in parts {
        let module = &change.address.module;
        let named = HashSet::from_iter(named_in_record(plan, change).unwrap_or_default());
        let repeated = keyed.contains(&module.path());
        for module in [None].into_iter().chain(repeated.then(|| Some(module.clone()))) {
            let group = groups
                .entry(Instances { resource: change.address.config(), module })
                .or_insert_with(|| Group {
                    parts: BTreeMap::new(),
                    provider: &change.provider,
                    named: named.clone(),
                });
            group.named.retain(|dependency| named.contains(dependency));
            group.parts.entry(*work).or_default().push(*id);
        }
    }
    groups
}

/// The dependencies in a managed object's record, before the plan's moves rename them.
fn named_in_record<'a>(
    plan: &'a Plan,
    change: &ResourceInstanceChange,
) -> Option<&'a [ConfigResource]> {
    let record = plan.recorded(&change.address)?;
    let object = match &change.deposed {
        Some(key) => record.deposed.get(key)?,
        None => record.current.as_ref()?,
    };
    (change.address.resource.mode == ResourceMode::Managed).then_some(&*object.dependencies)
}

/// Dependents with their dependencies, where one of the two has deletions.
fn pairs<'g>(
    relations: &Relations,
    groups: &'g Groups<'_>,
) -> BTreeSet<(&'g Instances, &'g Instances)> {
    let Relations { dependencies, dependents } = relations;
    let in_module_instances = groups.keys().filter(|instances| instances.module.is_some());
    let search = Search { groups, repeated: in_module_instances.map(|of| &of.resource).collect() };
    let mut pairs = BTreeSet::new();
    for (own, group) in groups {
        for work in group.parts.keys().filter(|work| **work != Work::Change) {
            pairs.extend(
                search.around(own, *work, dependencies).into_iter().map(|other| (own, other)),
            );
            pairs.extend(
                search.around(own, *work, dependents).into_iter().map(|other| (other, own)),
            );
        }
    }
    pairs
}

struct Search<'g, 'a> {
    groups: &'g Groups<'a>,
    /// Resources that have groups by module instance.
    repeated: HashSet<&'g ConfigResource>,
}

impl<'g> Search<'g, '_> {
    /// The groups reachable in one direction from a deletion. The search stops at deletions of the
    /// same kind, which have their own edges, so a chain of n costs O(n).
    fn around(
        &self,
        own: &Instances,
        deletion: Work,
        neighbours: &Neighbours,
    ) -> Vec<&'g Instances> {
        let next_to = |resource| neighbours.get(resource).into_iter().flatten();
        let mut seen = HashSet::from_iter([&own.resource]);
        let mut pending: Vec<&ConfigResource> = next_to(&own.resource).collect();
        let mut found = Vec::new();
        while let Some(resource) = pending.pop() {
            if !seen.insert(resource) {
                continue;
            }
            // Instances of one module do not depend on each other, so each is ordered separately.
            let repeated = self.repeated.contains(resource);
            let by_instance = repeated && resource.module == own.resource.module;
            let other = Instances { resource: resource.clone(), module: own.module.clone() };
            let met =
                self.groups.get_key_value(&other).filter(|_| by_instance == own.module.is_some());
            found.extend(met.map(|(other, _)| other));
            let leads_further = met.is_some_and(|(_, group)| group.parts.contains_key(&deletion));
            if !(leads_further && by_instance == repeated) {
                pending.extend(next_to(resource));
            }
        }
        found
    }
}
