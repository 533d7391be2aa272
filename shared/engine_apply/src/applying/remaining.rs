//! Finds the calls that earlier invocations have left at each vertex of the apply graph.

use super::instance_records::InstanceRecords;
use super::members::{Members, Part, StepProgress};
use super::planned_calls::PlannedCalls;
use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::graph::{Graph, VertexId};
use engine_model::durations::PlannedCall;
use engine_model::hashing::HashSet;
use engine_model::plan::changes::ResourceInstanceChange;
use engine_model::record_format::body::transaction::InvocationStanding;
use engine_transaction::recorder::Recorder;

/// The remaining work at one vertex.
#[derive(Default)]
pub(super) struct Remaining<'a> {
    /// The calls that this invocation may make.
    pub(super) calls: Vec<PlannedCall>,
    /// Set if an object is still to be changed, or a data source to be read.
    pub(super) change: Option<&'a ResourceInstanceChange>,
    /// Whether an earlier invocation has started one of its calls.
    pub(super) has_begun: bool,
}

/// The remaining work, by vertex. Vertices that depend on a failure have none.
pub(super) async fn remaining<'a>(
    graph: &Graph<Vertex>,
    planned: &PlannedCalls<'a>,
    members: &Members,
    records: &InstanceRecords,
    recorder: &dyn Recorder,
) -> Vec<Remaining<'a>> {
    let mut by_vertex = Vec::new();
    let mut failed = Vec::new();
    for id in graph.ids() {
        let vertex = graph.vertex(id);
        let mut vertex_work = Remaining::default();
        for invocation in planned.invocations(vertex) {
            let standing = recorder.invocation(&invocation.id()).await;
            vertex_work.has_begun |= standing.is_some();
            match standing {
                None if recorder.is_invocation_skipped(&invocation.id()).await => {}
                None => vertex_work.calls.push(PlannedCall::for_action(&invocation)),
                Some(InvocationStanding::Done) => {}
                Some(InvocationStanding::Failed) if planned.continues_after(&invocation) => {}
                Some(_) => failed.push(id),
            }
        }
        if let Some(change) = planned.change(vertex) {
            let part = match vertex {
                Vertex::Destroy(_, deposed) => Part::Destroy(deposed.as_ref()),
                _ => Part::Change,
            };
            let progress = members.progress(change, part, || records.at_first(&change.address));
            vertex_work.has_begun |= !matches!(progress, StepProgress::ToDo { .. });
            match progress {
                StepProgress::Done => {}
                StepProgress::Failed => failed.push(id),
                _ => {
                    vertex_work.calls.extend(planned.resource_call(vertex));
                    vertex_work.change = planned.limited_change(vertex);
                }
            }
        }
        by_vertex.push(vertex_work);
    }
    for (vertex_work, is_skipped) in by_vertex.iter_mut().zip(graph.depending(failed)) {
        if is_skipped {
            vertex_work.calls.clear();
            vertex_work.change = None;
        }
    }
    by_vertex
}

/// The vertices with work left that refer to `source` or wait for it, directly or through named
/// values.
pub(super) fn remaining_users(
    graph: &Graph<Vertex>,
    dependents: &[Vec<VertexId>],
    remaining: &[Remaining<'_>],
    source: &Vertex,
) -> Vec<VertexId> {
    let mut pending = Vec::from_iter(graph.id(source));
    let mut seen = HashSet::default();
    let mut users = Vec::new();
    while let Some(id) = pending.pop() {
        for dependent in dependents[id.index()].iter().copied().filter(|id| seen.insert(*id)) {
            match graph.vertex(dependent) {
                Vertex::Change(_) | Vertex::InvokedAfter(_) | Vertex::Invoked(_) => {
                    let Remaining { calls, change, .. } = &remaining[dependent.index()];
                    if !calls.is_empty() || change.is_some() {
                        users.push(dependent);
                    }
                }
                Vertex::Resource(_)
                | Vertex::Provider(_)
                | Vertex::Destroy(..)
                | Vertex::InvokedAfterDeletion(_) => {}
                _ => pending.push(dependent),
            }
        }
    }
    users
}
