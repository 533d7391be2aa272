//! Finds the vertices of the apply graph that must run in one invocation, with no pause between
//! them.
//!
//! The result is the apply graph with edges added in the opposite direction. Its cycles are the
//! groups: each also contains whatever lies between two such vertices, and groups that wait for
//! each other become one.

use super::shared_values;
use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::graph::{Graph, VertexId};
use engine_model::durations::Bond;
use engine_model::plan::Plan;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::saved_plan::inputs::effects::may_write_files;
use language::module::{Configuration, ProvisionerWhen};
use values::address::ResourceMode;

/// Providers whose resources are files on the machine that applies them.
const FILE_PROVIDERS: [&str; 2] = ["archive", "local"];

pub(super) struct Ties {
    /// Vertex `n` is vertex `n` of the apply graph. Any further vertices exist only to connect
    /// those.
    pub(super) graph: Graph<usize>,
    /// For each set of vertices that must run in one invocation, one of the vertices and the
    /// reason.
    pub(super) bonds: Vec<(VertexId, Bond)>,
}

impl Ties {
    pub(super) fn from_plan(
        configuration: &Configuration,
        plan: &Plan,
        apply: &Graph<Vertex>,
    ) -> Ties {
        let mut ties = Ties { graph: Graph::new(), bonds: Vec::new() };
        for id in apply.ids() {
            ties.graph.add(id.index());
        }
        for id in apply.ids() {
            for on in apply.dependencies(id) {
                ties.graph.connect(id, on);
            }
        }
        ties.tie_written_files(configuration, plan, apply);
        for value in shared_values(configuration, apply) {
            ties.join(&value.users, Bond::EphemeralValue(value.sources.join(", ")));
        }
        ties.tie_replacements(plan, apply);
        ties
    }

    fn join(&mut self, vertices: &[VertexId], bond: Bond) -> VertexId {
        let joint = self.graph.add(self.graph.len());
        for id in vertices {
            self.graph.connect(joint, *id);
            self.graph.connect(*id, joint);
        }
        self.bonds.push((joint, bond));
        joint
    }

    /// Every invocation evaluates locals, outputs and provider blocks again, and any of them may
    /// read the file. So a file is written only by the invocation that ends the apply.
    fn tie_written_files(
        &mut self,
        configuration: &Configuration,
        plan: &Plan,
        apply: &Graph<Vertex>,
    ) {
        let dependents = apply.dependents();
        let writers: Vec<_> = plan
            .changes
            .resources
            .iter()
            .filter(|change| writes_files(configuration, change))
            .filter_map(|writer| {
                Some((apply.id(&Vertex::Change(writer.address.clone()))?, &writer.address))
            })
            .filter(|(id, _)| !dependents[id.index()].is_empty())
            .collect();
        let Some((_, first)) = writers.first() else { return };
        let ids: Vec<VertexId> = writers.iter().map(|(id, _)| *id).collect();
        let end = self.join(&ids, Bond::WrittenFile(first.to_string()));
        for id in apply.ids() {
            self.graph.connect(end, id);
        }
    }

    /// From its first call until everything that waits for it has ended, a replacement leaves
    /// infrastructure broken.
    fn tie_replacements(&mut self, plan: &Plan, apply: &Graph<Vertex>) {
        let mut starts = Vec::new();
        for change in &plan.changes.resources {
            let start = match change.action {
                Action::DeleteThenCreate => Vertex::Destroy(change.address.clone(), None),
                Action::CreateThenDelete => Vertex::Change(change.address.clone()),
                _ => continue,
            };
            if let Some(id) = apply.id(&start) {
                starts.push(id);
                self.bonds.push((id, Bond::Replacement(change.address.to_string())));
            }
        }
        let waits = apply.depending(starts);
        // Follow only paths that lead to a call, so that an output which lists two replacements
        // does not force them into one invocation.
        let leads_to_call =
            apply.reachable(apply.ids().filter(|id| has_effects(apply.vertex(*id))));
        for id in apply.ids().filter(|id| leads_to_call[id.index()]) {
            for on in apply.dependencies(id).filter(|on| waits[on.index()]) {
                self.graph.connect(on, id);
            }
        }
    }
}

/// Whether a vertex changes a managed object or invokes an action.
pub(super) fn has_effects(vertex: &Vertex) -> bool {
    match vertex {
        Vertex::Change(address) => address.resource.mode == ResourceMode::Managed,
        vertex => vertex.makes_calls(),
    }
}

/// Whether the object of a change is a local file.
pub(in crate::applying) fn is_file(change: &ResourceInstanceChange) -> bool {
    change.address.resource.mode == ResourceMode::Managed
        && FILE_PROVIDERS.contains(&&*change.provider.provider.ty)
}

fn writes_files(configuration: &Configuration, change: &ResourceInstanceChange) -> bool {
    let runs_command = || {
        let block = configuration.resource(&change.address.config());
        block.is_some_and(|block| {
            block.provisioners.iter().any(|provisioner| provisioner.when == ProvisionerWhen::Create)
        })
    };
    match change.action {
        Action::Read => {
            configuration.resource(&change.address.config()).is_some_and(may_write_files)
        }
        Action::Update => is_file(change),
        action => action.creates() && (is_file(change) || runs_command()),
    }
}
