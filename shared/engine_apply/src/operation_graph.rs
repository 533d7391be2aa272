//! Builds the graph of a plan or an apply in its form for display.

use engine_evaluate::graph::Graph;
use engine_evaluate::graph::vertex::Vertex;
use engine_model::hashing::HashMap;
use engine_model::operation_graph::{OperationGraph, Step, StepSubject};
use engine_model::plan::Plan;
use language::module::Configuration;

/// The steps that apply a plan.
pub fn apply_graph(configuration: &Configuration, plan: &Plan) -> OperationGraph {
    for_display(&crate::applying::rehearse(configuration, plan, &[]), "values")
}

pub(crate) fn plan_graph(graph: &Graph<Vertex>) -> OperationGraph {
    for_display(graph, "expand")
}

/// `whole` is the suffix for a vertex of a whole resource, whose address may equal that of its
/// only instance.
fn for_display(graph: &Graph<Vertex>, whole: &str) -> OperationGraph {
    let step = |id| {
        let vertex = graph.vertex(id);
        let name = match vertex {
            Vertex::Resource(_) => format!("{vertex} ({whole})"),
            _ => vertex.to_string(),
        };
        let subject = match vertex {
            Vertex::Resource(_) | Vertex::Change(_) | Vertex::Destroy(..) => {
                StepSubject::Resource(vertex.to_string())
            }
            Vertex::Provider(_) => StepSubject::Provider,
            Vertex::Variable(module, _) if module.is_root() => StepSubject::Variable,
            _ => StepSubject::Other,
        };
        let after = graph.dependencies(id).map(|on| on.index()).collect();
        Step { name, subject, after, cycle: None }
    };
    let mut steps: Vec<Step> = graph.ids().map(step).collect();
    // Join vertices can have the same name, so repeats are numbered.
    let mut times = HashMap::<String, usize>::default();
    for step in &mut steps {
        let times = times.entry(step.name.clone()).or_default();
        *times += 1;
        if *times > 1 {
            step.name = format!("{} {times}", step.name);
        }
    }
    for (number, cycle) in graph.cycles().into_iter().enumerate() {
        for id in cycle {
            steps[id.index()].cycle = Some(number);
        }
    }
    OperationGraph { steps }
}
