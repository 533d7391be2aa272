//! Finds the blocks that wait for a data source's files with `depends_on`.

use engine_evaluate::graph::Graph;
use engine_evaluate::graph::vertex::{ConfigurationEdges, Vertex};
use engine_model::hashing::HashSet;
use engine_model::saved_plan::inputs::effects::may_write_files;
use engine_model::saved_plan::inputs::written::Waiters;
use language::module::Configuration;

/// A block waits through its own `depends_on`, or through that of a module call or an output.
pub(super) fn waiters(configuration: &Configuration) -> Waiters {
    let sources = configuration.modules().flat_map(|node| {
        node.module
            .resources
            .values()
            .filter(|block| may_write_files(block))
            .map(|block| block.address.in_module(&node.path))
    });
    let sources = Vec::from_iter(sources);
    let mut waiters = Waiters::new();
    if sources.is_empty() {
        return waiters;
    }
    let (graph, explicit) = graph_with_explicit_edges(configuration);
    let dependents = graph.dependents();
    for source in sources {
        let start = graph.id(&Vertex::Resource(source.clone()));
        let mut pending = Vec::from_iter(start.map(|id| (id, false)));
        let blocks = waiters.entry(source).or_default();
        let mut seen = HashSet::default();
        while let Some((on, waits)) = pending.pop() {
            for &id in &dependents[on.index()] {
                let edge = (graph.vertex(id).clone(), graph.vertex(on).clone());
                let waits = waits || explicit.contains(&edge);
                if let Vertex::Resource(block) = edge.0 {
                    if waits {
                        blocks.insert(block);
                    }
                } else if seen.insert((id, waits)) {
                    pending.push((id, waits));
                }
            }
        }
    }
    waiters
}

/// The configuration's graph, and its edges that come from a `depends_on`.
fn graph_with_explicit_edges(
    configuration: &Configuration,
) -> (Graph<Vertex>, HashSet<(Vertex, Vertex)>) {
    let mut graph = Graph::new();
    let mut explicit = HashSet::default();
    let mut edges = ConfigurationEdges { configuration, graph: &mut graph };
    edges.add_named_values();
    for node in configuration.modules() {
        let path = &node.path;
        let module = &node.module;
        let mut lists = Vec::new();
        for block in module.resources.values() {
            let address = block.address.in_module(path);
            let id = edges.graph.add(Vertex::Resource(address.clone()));
            edges.add_resource_edges(id, &address);
            lists.push((Vertex::Resource(address), &block.depends_on));
        }
        for (name, output) in &module.outputs {
            lists.push((Vertex::Output(path.clone(), name.clone()), &output.depends_on));
        }
        for (name, call) in &module.module_calls {
            lists.push((Vertex::Module(path.child(name.clone())), &call.depends_on));
        }
        for (vertex, depends_on) in lists {
            let targets = edges.depended(node, depends_on);
            explicit.extend(targets.into_iter().map(|on| (vertex.clone(), on)));
        }
    }
    (graph, explicit)
}
