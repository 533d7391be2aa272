//! Adds join vertices, so that m vertices can wait for n with m + n edges.

use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::graph::{Graph, VertexId};
use engine_model::hashing::HashMap;

/// The joins of a graph. The same vertices always get the same join, and one vertex needs none.
pub(super) struct Joins<'g> {
    graph: &'g mut Graph<Vertex>,
    known: HashMap<(Side, Vec<VertexId>), VertexId>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Side {
    Before,
    After,
}

impl<'g> Joins<'g> {
    pub(super) fn new(graph: &'g mut Graph<Vertex>) -> Self {
        Joins { graph, known: HashMap::default() }
    }

    /// A vertex that waits for all of these. `None` if there are none.
    pub(super) fn after(&mut self, vertices: Vec<VertexId>) -> Option<VertexId> {
        self.join(Side::After, vertices)
    }

    /// A vertex that all of these wait for. `None` if there are none.
    pub(super) fn before(&mut self, vertices: Vec<VertexId>) -> Option<VertexId> {
        self.join(Side::Before, vertices)
    }

    fn join(&mut self, side: Side, mut vertices: Vec<VertexId>) -> Option<VertexId> {
        vertices.sort_unstable();
        vertices.dedup();
        if vertices.len() < 2 {
            return vertices.pop();
        }
        let graph = &mut *self.graph;
        let join = self.known.entry((side, vertices)).or_insert_with_key(|(_, vertices)| {
            let join = graph.add(Vertex::Join(graph.len()));
            for id in vertices {
                match side {
                    Side::Before => graph.connect(*id, join),
                    Side::After => graph.connect(join, *id),
                }
            }
            join
        });
        Some(*join)
    }
}
