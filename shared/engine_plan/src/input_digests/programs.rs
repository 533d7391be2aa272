//! Finds the data sources whose programs must not run again after planning.

use engine_evaluate::evaluation::EvalContext;
use engine_evaluate::graph::Graph;
use engine_evaluate::graph::vertex::{ConfigurationEdges, Vertex};
use engine_model::plan::Plan;
use engine_model::saved_plan::inputs::effects::runs_program;
use language::module::{Configuration, ResourceBlock};
use std::collections::BTreeSet;
use values::address::{ConfigResource, ResourceMode};

/// The addresses of the blocks that run a program, except those that only provider blocks and
/// ephemeral resources use. Such a program usually returns a token, which may have expired by the
/// time of the apply.
pub(crate) fn read_once(context: &EvalContext, plan: &Plan) -> BTreeSet<String> {
    let configuration = &*context.configuration;
    let programs: Vec<ConfigResource> = resource_blocks(configuration)
        .filter(|(_, block)| runs_program(block))
        .map(|(address, _)| address)
        .collect();
    if programs.is_empty() {
        return BTreeSet::new();
    }
    let mut graph = Graph::new();
    let mut edges = ConfigurationEdges { configuration, graph: &mut graph };
    edges.add_named_values();
    for (address, _) in resource_blocks(configuration) {
        if address.resource.mode == ResourceMode::Ephemeral {
            continue;
        }
        let id = edges.graph.add(Vertex::Resource(address.clone()));
        edges.add_resource_edges(id, &address);
    }
    // Waiting for a module is no use of the programs in it.
    for id in graph.ids() {
        if matches!(graph.vertex(id), Vertex::WholeModule(_)) {
            let dependencies: Vec<_> = graph.dependencies(id).collect();
            for dependency in dependencies {
                graph.disconnect(id, dependency);
            }
        }
    }
    let users = graph.ids().filter(|id| match graph.vertex(*id) {
        Vertex::Resource(address) => address.resource.mode == ResourceMode::Managed,
        Vertex::Output(module, _) => module.is_root(),
        vertex => matches!(vertex, Vertex::Check(..)),
    });
    let is_used = graph.reachable(users);
    // The read set adds what actions and imports use, and what is read through a whole module.
    let read: BTreeSet<_> = plan
        .reads
        .instances
        .iter()
        .filter(|(_, looked_at)| looked_at.is_compared())
        .map(|(address, _)| address.config())
        .collect();
    let is_once = |address: &ConfigResource| {
        read.contains(address)
            || graph.id(&Vertex::Resource(address.clone())).is_some_and(|id| is_used[id.index()])
    };
    programs.into_iter().filter(is_once).map(|address| address.to_string()).collect()
}

/// The resource blocks of all modules, with their addresses.
fn resource_blocks(
    configuration: &Configuration,
) -> impl Iterator<Item = (ConfigResource, &ResourceBlock)> {
    configuration.modules().flat_map(|node| {
        node.module
            .resources
            .values()
            .map(move |block| (block.address.in_module(&node.path), block))
    })
}
