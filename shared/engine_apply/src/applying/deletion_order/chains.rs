//! Turns chains of dependencies into waits.
//!
//! A chain of n resources has n² pairs of a dependent and a dependency, so the pairs are never
//! listed. Each link of the chain gets a join that stands for all the work beyond it.

use super::dependencies::{Dependencies, List};
use super::joins::Joins;
use super::parts::{Part, Work};
use engine_evaluate::graph::{Graph, VertexId};
use engine_model::hashing::HashMap;
use std::collections::BTreeMap;
use values::address::{ConfigResource, ModuleInstance};

/// Pairs of a vertex and one that it waits for.
pub(super) type Edges = Vec<(VertexId, VertexId)>;

/// The module instance in which a chain began, until the chain leaves that module. Instances of one
/// module do not depend on each other.
type Scope = Option<ModuleInstance>;

#[derive(Clone, PartialEq, Eq, Hash)]
enum Link {
    /// The part with this index, at the start of its chains.
    Dependent(usize),
    List(List, Scope),
    /// The instances of a resource, and their dependencies.
    Resource(ConfigResource, Scope),
    /// The instances of a resource in one module instance, or in all.
    Instances(ConfigResource, Scope),
    /// The part with this index, at the end of chains.
    Dependency(usize),
}

/// A graph in which each part reaches the parts of its direct and indirect dependencies.
pub(super) struct Chains<'a> {
    parts: &'a [Part<'a>],
    links: Graph<Link>,
}

impl<'a> Chains<'a> {
    pub(super) fn new(parts: &'a [Part<'a>], dependencies: &Dependencies<'a>) -> Self {
        let mut links = Graph::new();
        let mut pending = Vec::new();
        let mut instances = HashMap::<_, Vec<_>>::default();
        for (index, part) in parts.iter().enumerate() {
            pending.push(links.add(Link::Dependent(index)));
            for scope in [None].into_iter().chain(scope_of(part).map(Some)) {
                let link = Link::Instances(part.change.address.config(), scope);
                instances.entry(link).or_default().push(Link::Dependency(index));
            }
        }
        while let Some(id) = pending.pop() {
            let next: Vec<Link> = match links.vertex(id) {
                Link::Dependent(index) => {
                    let part = &parts[*index];
                    let lists = dependencies.for_change(part.change);
                    lists.map(|list| Link::List(list.clone(), scope_of(part))).collect()
                }
                Link::List(list, scope) => {
                    let within = |on: &ConfigResource| {
                        scope.clone().filter(|module| on.module.0.starts_with(&module.path().0))
                    };
                    list.iter().map(|on| Link::Resource(on.clone(), within(on))).collect()
                }
                Link::Resource(resource, scope) => {
                    let module = scope.clone().filter(|module| module.path() == resource.module);
                    let lists = dependencies
                        .behind(resource)
                        .map(|list| Link::List(list.clone(), scope.clone()));
                    lists.chain([Link::Instances(resource.clone(), module)]).collect()
                }
                link @ Link::Instances(..) => instances.remove(link).unwrap_or_default(),
                Link::Dependency(_) => Vec::new(),
            };
            for link in next {
                let count_before = links.len();
                let on = links.add(link);
                if links.len() > count_before {
                    pending.push(on);
                }
                links.connect(id, on);
            }
        }
        merge_cycles(&mut links);
        Chains { parts, links }
    }

    /// For each pair, makes the first kind of work wait for the second kind on its dependencies.
    pub(super) fn after_dependencies(
        &self,
        joins: &mut Joins<'_>,
        pairs: &[(Work, Work)],
    ) -> Edges {
        let next: Vec<Vec<_>> =
            self.links.ids().map(|id| self.links.dependencies(id).collect()).collect();
        pairs.iter().flat_map(|pair| self.waits(joins, &next, *pair)).collect()
    }

    /// For each pair, makes the first kind of work wait for the second kind on its dependents.
    pub(super) fn after_dependents(&self, joins: &mut Joins<'_>, pairs: &[(Work, Work)]) -> Edges {
        let next = self.links.dependents();
        pairs.iter().flat_map(|pair| self.waits(joins, &next, *pair)).collect()
    }

    /// Makes the parts at one end of the chains wait for those at the other. `next` has the
    /// neighbours of each link in that direction.
    fn waits(&self, joins: &mut Joins<'_>, next: &[Vec<VertexId>], pair: (Work, Work)) -> Edges {
        let (waiting, awaited) = pair;
        if self.parts.iter().all(|part| part.work != awaited) {
            return Edges::new();
        }
        let starts: Vec<_> = self
            .links
            .ids()
            .filter(|id| !next[id.index()].is_empty())
            .filter_map(|id| Some((id, self.part(id, waiting)?)))
            .collect();
        let mut beyond: Vec<Option<VertexId>> = vec![None; next.len()];
        for id in farthest_first(next, starts.iter().map(|(id, _)| *id)) {
            let next = &next[id.index()];
            beyond[id.index()] = if next.is_empty() {
                self.part(id, awaited).map(|part| part.id)
            } else {
                joins.after(next.iter().filter_map(|on| beyond[on.index()]).collect())
            };
        }
        // The instances of a resource share an edge, so that it is checked for a cycle only once.
        let mut waiters = BTreeMap::<_, Vec<_>>::new();
        for (id, part) in starts {
            if let Some(on) = beyond[id.index()] {
                waiters.entry((part.change.address.config(), on)).or_default().push(part.id);
            }
        }
        waiters
            .into_iter()
            .filter_map(|((_, on), waiting_ids)| Some((joins.before(waiting_ids)?, on)))
            .collect()
    }

    /// The part that a link stands for, if it does this work.
    fn part(&self, id: VertexId, work: Work) -> Option<&Part<'a>> {
        let (Link::Dependent(index) | Link::Dependency(index)) = self.links.vertex(id) else {
            return None;
        };
        self.parts.get(*index).filter(|part| part.work == work)
    }
}

fn scope_of(part: &Part<'_>) -> Scope {
    Some(part.change.address.module.clone()).filter(|module| !module.0.is_empty())
}

/// Lets one link stand for each cycle, whose links all lead to the same work. Records can form a
/// cycle after a move, or if a dependency was reversed for only some objects.
fn merge_cycles(links: &mut Graph<Link>) {
    let mut merged = Vec::from_iter(links.ids());
    for cycle in links.cycles() {
        for id in &cycle {
            merged[id.index()] = cycle[0];
        }
    }
    for id in links.ids() {
        for dependency in links.dependencies(id).collect::<Vec<_>>() {
            let from = merged[id.index()];
            let on = merged[dependency.index()];
            links.disconnect(id, dependency);
            if from != on {
                links.connect(from, on);
            }
        }
    }
}

/// The links that `starts` reach, each after its neighbours.
fn farthest_first(next: &[Vec<VertexId>], starts: impl Iterator<Item = VertexId>) -> Vec<VertexId> {
    let mut order = Vec::new();
    let mut seen = vec![false; next.len()];
    let mut path: Vec<_> = starts.map(|id| (id, next[id.index()].iter())).collect();
    while let Some((id, rest)) = path.last_mut() {
        if let Some(&on) = rest.find(|on| !seen[on.index()]) {
            seen[on.index()] = true;
            path.push((on, next[on.index()].iter()));
        } else {
            order.push(*id);
            path.pop();
        }
    }
    order
}
