//! Adds the vertices that close ephemeral resources and stop providers.

use crate::graph::vertex::Vertex;
use crate::graph::{Graph, VertexId};
use values::address::{ConfigResource, ResourceMode};

/// Adds vertices that close each ephemeral resource after its last use. If there are more provider
/// processes than `parallelism`, also adds vertices that stop each after its last use.
pub fn end_after_use(graph: &mut Graph<Vertex>, parallelism: usize) {
    close_after_use(graph);
    let processes: Vec<_> = graph
        .ids()
        .filter_map(|id| match graph.vertex(id) {
            Vertex::Provider(address) if !address.provider.is_builtin() => {
                Some((id, address.clone()))
            }
            _ => None,
        })
        .collect();
    if processes.len() <= parallelism {
        return;
    }
    let dependents = graph.dependents();
    for (start, address) in processes {
        let retire = graph.add(Vertex::Retire(address));
        let mut users = vec![start];
        while let Some(user) = users.pop() {
            graph.connect(retire, user);
            match graph.vertex(user) {
                // Provider, expansion and action vertices make no calls themselves. Their
                // dependents use the provider.
                Vertex::Provider(_) | Vertex::Expansion(_) | Vertex::Action(_) => {
                    users.extend(&dependents[user.index()])
                }
                Vertex::Resource(resource) => {
                    users.extend(graph.id(&Vertex::Close(resource.clone())))
                }
                _ => {}
            }
        }
    }
}

/// Adds a vertex that closes each ephemeral resource of the graph after its users. Its users are
/// whatever references it, directly or through values, and every call of a provider that is
/// configured with it. The dependents of a user are not users. An ephemeral resource that uses
/// another is closed first.
fn close_after_use(graph: &mut Graph<Vertex>) {
    let opened: Vec<(VertexId, ConfigResource)> = graph
        .ids()
        .filter_map(|id| match graph.vertex(id) {
            Vertex::Resource(r) if is_ephemeral(r) => Some((id, r.clone())),
            _ => None,
        })
        .collect();
    if opened.is_empty() {
        return;
    }
    let dependents = graph.dependents();
    for (open, resource) in opened {
        let close = graph.add(Vertex::Close(resource));
        graph.connect(close, open);
        let mut seen = vec![false; dependents.len()];
        let mut pending: Vec<VertexId> = dependents[open.index()].clone();
        while let Some(user) = pending.pop() {
            if std::mem::replace(&mut seen[user.index()], true) {
                continue;
            }
            graph.connect(close, user);
            match graph.vertex(user) {
                Vertex::Resource(r) if is_ephemeral(r) => {
                    let other = graph.add(Vertex::Close(r.clone()));
                    graph.connect(close, other);
                }
                Vertex::Resource(_)
                | Vertex::Change(_)
                | Vertex::Destroy(..)
                | Vertex::Join(_)
                | Vertex::Settled => {}
                _ => pending.extend(&dependents[user.index()]),
            }
        }
    }
}

fn is_ephemeral(resource: &ConfigResource) -> bool {
    resource.resource.mode == ResourceMode::Ephemeral
}
