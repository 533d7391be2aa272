//! The graph of a plan or an apply, in a form for display.

use engine_evaluate::graph::Graph;
use engine_evaluate::graph::vertex::Vertex;
use engine_model::hashing::HashMap;
use engine_model::plan::Plan;
use language::module::Configuration;

/// The steps of an operation.
#[derive(Clone, Debug)]
pub struct OperationGraph {
    /// The steps, in no particular order.
    pub steps: Vec<Step>,
}

/// One vertex of the graph.
#[derive(Clone, Debug)]
pub struct Step {
    /// Its unique name.
    pub name: String,
    /// The kind of thing that it works on.
    pub subject: StepSubject,
    /// The indices of the steps that it waits for.
    pub after: Vec<usize>,
    /// The number of the cycle that it is part of, if any.
    pub cycle: Option<usize>,
}

/// The kind of thing that a step works on.
#[derive(Clone, Debug)]
pub enum StepSubject {
    /// The resource, or the instance, of this address.
    Resource(String),
    /// The configuration of a provider.
    Provider,
    /// A variable of the root module.
    Variable,
    /// An intermediate value, or a step that only orders others.
    Other,
}

impl OperationGraph {
    /// The steps that apply a plan.
    pub fn of_apply(configuration: &Configuration, plan: &Plan) -> OperationGraph {
        OperationGraph::new(&crate::applying::rehearse(configuration, plan, &[]), "values")
    }

    pub(crate) fn from_plan_graph(graph: &Graph<Vertex>) -> OperationGraph {
        OperationGraph::new(graph, "expand")
    }

    /// `whole` is the suffix for a vertex of a whole resource, whose address may equal that of its
    /// only instance.
    fn new(graph: &Graph<Vertex>, whole: &str) -> OperationGraph {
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
}
