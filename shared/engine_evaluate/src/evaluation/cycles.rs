//! Reports the cycles of a walk's graph.

use crate::evaluation::EvalContext;
use crate::graph::Graph;
use crate::graph::references::references_of_block;
use crate::graph::vertex::Vertex;
use engine_model::hashing::HashSet;
use language::diagnostics::Diagnostic;
use language::module::Configuration;
use language::reference::{Subject, references_in};

/// Reports the graph's cycles, and returns whether it has any.
pub fn has_cycles(context: &EvalContext, graph: &Graph<Vertex>) -> bool {
    let errors = graph.cycles().into_iter().map(|cycle| match cycle.as_slice() {
        [id] => refers_to_itself(&context.configuration, graph.vertex(*id)),
        cycle => {
            // Internal join vertices would mean nothing to the user.
            let steps = cycle
                .iter()
                .map(|id| graph.vertex(*id))
                .filter(|step| !matches!(step, Vertex::Join(_) | Vertex::Keyed(..)));
            let mut seen = HashSet::default();
            let names: Vec<String> =
                steps.map(Vertex::to_string).filter(|name| seen.insert(name.clone())).collect();
            Diagnostic::error(format!("Cycle: {}", names.join(", ")), "")
        }
    });
    context.report(errors.collect::<Vec<_>>())
}

fn refers_to_itself(configuration: &Configuration, vertex: &Vertex) -> Diagnostic {
    let (error, references, subject) = match vertex {
        Vertex::Local(module, name) => {
            let detail = format!(
                "Local value local.{name} cannot use its own result as part of its expression."
            );
            let local = configuration.get(module).and_then(|node| node.module.locals.get(name));
            let references = local
                .map(|local| references_in(&local.expression))
                .into_iter()
                .flatten()
                .flatten()
                .collect();
            let error = Diagnostic::error("Self-referencing local value", detail);
            (error, references, Some(Subject::Local(name.clone())))
        }
        vertex => {
            let detail = format!("Configuration for {vertex} may not refer to itself.");
            let error = Diagnostic::error("Self-referential block", detail);
            match vertex {
                Vertex::Resource(resource) => {
                    let block = configuration.resource(resource);
                    let references = block.map(references_of_block).unwrap_or_default();
                    (error, references, Some(Subject::Resource(resource.resource.clone())))
                }
                _ => (error, Vec::new(), None),
            }
        }
    };
    let reference =
        references.iter().find(|reference| Some(&reference.subject) == subject.as_ref());
    match reference {
        Some(reference) => error.at(reference.span),
        None => error,
    }
}
