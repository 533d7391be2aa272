//! The dependency graph, its vertices, and the parallel walk over it.

pub mod lifetimes;
pub mod references;
pub mod vertex;
mod walk;

pub(crate) use walk::{Role, Width};
pub use walk::{Visit, Walked, walk};

use engine_model::hashing::{HashMap, HashSet};
use std::collections::BTreeSet;
use std::hash::Hash;

/// Index of a vertex in its graph.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct VertexId(u32);

impl VertexId {
    pub fn index(self) -> usize {
        self.0 as usize
    }
}

/// A graph whose edges lead from a vertex to what it depends on.
#[derive(Debug)]
pub struct Graph<V> {
    vertices: Vec<V>,
    ids: HashMap<V, VertexId>,
    dependencies: Vec<BTreeSet<VertexId>>,
}

impl<V> Default for Graph<V> {
    fn default() -> Graph<V> {
        Graph { vertices: Vec::new(), ids: HashMap::default(), dependencies: Vec::new() }
    }
}

impl<V: Clone + Eq + Hash> Graph<V> {
    pub fn new() -> Graph<V> {
        Graph::default()
    }

    /// Adds a vertex; the same vertex again gives the same id.
    pub fn add(&mut self, vertex: V) -> VertexId {
        if let Some(id) = self.ids.get(&vertex) {
            return *id;
        }
        let id = VertexId(self.vertices.len() as u32);
        self.ids.insert(vertex.clone(), id);
        self.vertices.push(vertex);
        self.dependencies.push(BTreeSet::new());
        id
    }

    pub fn id(&self, vertex: &V) -> Option<VertexId> {
        self.ids.get(vertex).copied()
    }

    pub fn vertex(&self, id: VertexId) -> &V {
        &self.vertices[id.index()]
    }

    pub fn len(&self) -> usize {
        self.vertices.len()
    }

    pub fn is_empty(&self) -> bool {
        self.vertices.is_empty()
    }

    pub fn ids(&self) -> impl Iterator<Item = VertexId> + use<V> {
        (0..self.vertices.len() as u32).map(VertexId)
    }

    /// Makes `from` wait for `on`.
    pub fn connect(&mut self, from: VertexId, on: VertexId) {
        self.dependencies[from.index()].insert(on);
    }

    /// Whether an edge makes `from` wait for `on`.
    pub fn is_connected(&self, from: VertexId, on: VertexId) -> bool {
        self.dependencies[from.index()].contains(&on)
    }

    /// Adds these edges, except those that would create a cycle. Earlier edges take priority.
    pub fn connect_where_acyclic(&mut self, edges: &[(VertexId, VertexId)]) {
        self.connect_joins_where_acyclic(edges, |_| false);
    }

    /// Like [`Graph::connect_where_acyclic`], but an awaited join stands for its dependencies, and
    /// a waiting one for its dependents. Those that are not in the cycle keep the wait.
    pub fn connect_joins_where_acyclic(
        &mut self,
        edges: &[(VertexId, VertexId)],
        is_join: impl Fn(&V) -> bool,
    ) {
        let mut distinct = HashSet::default();
        let edges: Vec<_> = edges
            .iter()
            .filter(|edge| distinct.insert(**edge))
            .filter(|(from, on)| !self.dependencies[from.index()].contains(on))
            .collect();
        if edges.is_empty() {
            return;
        }
        for (from, on) in &edges {
            self.connect(*from, *on);
        }
        // Only edges that lie in a cycle need a reachability search each.
        let mut cycle_of = vec![None; self.len()];
        for (number, cycle) in self.cycles().iter().enumerate() {
            for id in cycle {
                cycle_of[id.index()] = Some(number);
            }
        }
        let within = edges.iter().filter(|(from, on)| {
            cycle_of[from.index()].is_some() && cycle_of[from.index()] == cycle_of[on.index()]
        });
        for (from, on) in within.clone() {
            self.dependencies[from.index()].remove(on);
        }
        if within.clone().next().is_none() {
            return;
        }
        let mut dependents = self.dependents();
        for edge in within {
            for (from, on) in self.acyclic_part(**edge, &dependents, &is_join) {
                self.connect(from, on);
                dependents[on.index()].push(from);
            }
        }
    }

    /// The edge itself, or else the edges between the members of its joins that create no cycle.
    fn acyclic_part(
        &self,
        (from, on): (VertexId, VertexId),
        dependents: &[Vec<VertexId>],
        is_join: &impl Fn(&V) -> bool,
    ) -> Vec<(VertexId, VertexId)> {
        let awaited = self.reachable([on]);
        if !awaited[from.index()] {
            return vec![(from, on)];
        }
        let mut edges = Vec::new();
        if is_join(self.vertex(from)) {
            let free = dependents[from.index()].iter().filter(|id| !awaited[id.index()]);
            edges.extend(free.map(|id| (*id, on)));
        }
        if is_join(self.vertex(on)) {
            let mut pending = vec![from];
            let mut in_cycle = HashSet::default();
            while let Some(id) = pending.pop() {
                if awaited[id.index()] && in_cycle.insert(id) {
                    pending.extend(&dependents[id.index()]);
                }
            }
            let mut pending = vec![on];
            let mut seen = HashSet::default();
            while let Some(id) = pending.pop() {
                if !in_cycle.contains(&id) {
                    edges.push((from, id));
                } else if is_join(self.vertex(id)) {
                    pending.extend(
                        self.dependencies(id).filter(|dependency| seen.insert(*dependency)),
                    );
                }
            }
        }
        edges
    }

    /// Removes the edge that makes `from` wait for `on`.
    pub fn disconnect(&mut self, from: VertexId, on: VertexId) {
        self.dependencies[from.index()].remove(&on);
    }

    pub fn dependencies(&self, id: VertexId) -> impl Iterator<Item = VertexId> + '_ {
        self.dependencies[id.index()].iter().copied()
    }

    /// For each vertex, those that depend on it.
    pub fn dependents(&self) -> Vec<Vec<VertexId>> {
        let mut dependents = vec![Vec::new(); self.vertices.len()];
        for (from, on) in self.dependencies.iter().enumerate() {
            for dependency in on {
                dependents[dependency.index()].push(VertexId(from as u32));
            }
        }
        dependents
    }

    /// Marks the given vertices and their transitive dependents, by index.
    pub fn depending(&self, mut pending: Vec<VertexId>) -> Vec<bool> {
        let dependents = self.dependents();
        let mut seen = vec![false; self.len()];
        while let Some(id) = pending.pop() {
            if !std::mem::replace(&mut seen[id.index()], true) {
                pending.extend(&dependents[id.index()]);
            }
        }
        seen
    }

    /// Marks the given vertices and their transitive dependencies, by index.
    pub fn reachable(&self, from: impl IntoIterator<Item = VertexId>) -> Vec<bool> {
        let mut seen = vec![false; self.vertices.len()];
        let mut pending: Vec<VertexId> = from.into_iter().collect();
        while let Some(id) = pending.pop() {
            if std::mem::replace(&mut seen[id.index()], true) {
                continue;
            }
            pending.extend(self.dependencies(id).filter(|dependency| !seen[dependency.index()]));
        }
        seen
    }

    /// Like `reachable`, but as an iterator whose cost does not depend on the rest of the graph.
    pub fn reached(&self, from: impl IntoIterator<Item = VertexId>) -> impl Iterator<Item = &V> {
        let mut pending = Vec::from_iter(from);
        let mut seen = HashSet::default();
        std::iter::from_fn(move || {
            let id = std::iter::from_fn(|| pending.pop()).find(|id| seen.insert(*id))?;
            pending.extend(self.dependencies(id));
            Some(self.vertex(id))
        })
    }

    /// The graph of the vertices for which `keep` is true.
    pub fn retain(self, keep: &[bool]) -> Graph<V> {
        let mut kept = Graph::new();
        let new_ids: Vec<Option<VertexId>> = self
            .vertices
            .into_iter()
            .zip(keep)
            .map(|(vertex, keep)| keep.then(|| kept.add(vertex)))
            .collect();
        for (from, on) in self.dependencies.iter().enumerate() {
            let Some(from) = new_ids[from] else { continue };
            for dependency in on {
                if let Some(on) = new_ids[dependency.index()] {
                    kept.connect(from, on);
                }
            }
        }
        kept
    }

    /// The cycles: strongly connected components of more than one vertex, and vertices that depend
    /// on themselves. This is Tarjan's algorithm, made iterative so that long chains do not
    /// overflow the stack.
    pub fn cycles(&self) -> Vec<Vec<VertexId>> {
        let n = self.vertices.len();
        let mut index = vec![u32::MAX; n];
        let mut low = vec![0u32; n];
        let mut on_stack = vec![false; n];
        let mut stack = Vec::new();
        let mut next = 0u32;
        let mut cycles = Vec::new();
        for root in 0..n {
            if index[root] != u32::MAX {
                continue;
            }
            let mut frames = vec![(root, self.dependencies[root].iter())];
            index[root] = next;
            low[root] = next;
            next += 1;
            stack.push(root);
            on_stack[root] = true;
            while let Some((v, edges)) = frames.last_mut() {
                let v = *v;
                match edges.next() {
                    Some(w) => {
                        let w = w.index();
                        if index[w] == u32::MAX {
                            index[w] = next;
                            low[w] = next;
                            next += 1;
                            stack.push(w);
                            on_stack[w] = true;
                            frames.push((w, self.dependencies[w].iter()));
                        } else if on_stack[w] {
                            low[v] = low[v].min(index[w]);
                        }
                    }
                    None => {
                        frames.pop();
                        if let Some((parent, _)) = frames.last() {
                            low[*parent] = low[*parent].min(low[v]);
                        }
                        if low[v] == index[v] {
                            let mut group = Vec::new();
                            while let Some(w) = stack.pop() {
                                on_stack[w] = false;
                                group.push(VertexId(w as u32));
                                if w == v {
                                    break;
                                }
                            }
                            let to_itself = self.dependencies[v].contains(&VertexId(v as u32));
                            if group.len() > 1 || to_itself {
                                cycles.push(group);
                            }
                        }
                    }
                }
            }
        }
        cycles
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cycles_are_found_and_chains_are_not() {
        let mut g = Graph::new();
        let ids: Vec<_> = (0..100_000).map(|i| g.add(i)).collect();
        for pair in ids.windows(2) {
            g.connect(pair[1], pair[0]);
        }
        assert!(g.cycles().is_empty());
        g.connect(ids[0], ids[2]);
        assert_eq!(g.cycles().len(), 1);
        assert_eq!(g.cycles()[0].len(), 3);
        g.connect(ids[50], ids[50]);
        assert_eq!(g.cycles().len(), 2);
    }

    #[test]
    fn reachable_and_retained() {
        let mut g = Graph::new();
        let a = g.add("a");
        let b = g.add("b");
        let c = g.add("c");
        g.connect(a, b);
        let keep = g.reachable([a]);
        assert_eq!(keep, [true, true, false]);
        assert_eq!(g.id(&"c"), Some(c));
        let g = g.retain(&keep);
        assert_eq!(g.len(), 2);
        assert_eq!(g.id(&"c"), None);
        let a = g.id(&"a").unwrap();
        let b = g.id(&"b").unwrap();
        assert_eq!(g.dependencies(a).collect::<Vec<_>>(), [b]);
    }
}
