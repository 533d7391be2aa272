//! The outputs that keep their planned values during an apply.

use super::{Named, Working};
use crate::graph::Graph;
use crate::graph::vertex::Vertex;
use engine_model::hashing::HashMap;
use std::sync::Arc;
use values::Value;
use values::address::{ConfigResource, ModuleInstance, ModulePath};

/// Planned values by the output's vertex and the module instance.
#[derive(Default)]
pub struct KeptOutputs(HashMap<Vertex, Arc<HashMap<ModuleInstance, Value>>>);

impl KeptOutputs {
    /// The values of `outputs` that are wholly known and not ephemeral.
    pub fn known_in(working: &Working, outputs: Vec<Vertex>) -> KeptOutputs {
        let kept = outputs.into_iter().filter_map(|vertex| {
            let Vertex::Output(path, name) = &vertex else { return None };
            let modules = working.module_instances(path);
            let values: HashMap<_, _> = modules
                .iter()
                .filter_map(|module| {
                    let value = working.named(module, Named::Output(name.clone()))?;
                    let is_kept = value.is_wholly_known() && !value.deep_marks().is_ephemeral();
                    is_kept.then(|| (module.clone(), value))
                })
                .collect();
            (!values.is_empty()).then(|| (vertex, Arc::new(values)))
        });
        KeptOutputs(kept.collect())
    }

    /// Adds the planned value of a root output.
    pub fn keep_root(&mut self, name: &Arc<str>, value: Value) {
        let values = HashMap::from_iter([(ModuleInstance::root(), value)]);
        self.0.insert(Vertex::Output(ModulePath::root(), name.clone()), Arc::new(values));
    }

    /// The outputs of `graph` that depend on no resource that is read again.
    #[must_use]
    pub fn unaffected(
        &self,
        graph: &Graph<Vertex>,
        is_read_again: impl Fn(&ConfigResource) -> bool,
    ) -> KeptOutputs {
        let read = graph.ids().filter(
            |id| matches!(graph.vertex(*id), Vertex::Resource(resource) if is_read_again(resource)),
        );
        let affected = graph.depending(read.collect());
        let kept = graph
            .ids()
            .filter(|id| !affected[id.index()])
            .map(|id| graph.vertex(id))
            .filter_map(|vertex| self.0.get_key_value(vertex));
        KeptOutputs(kept.map(|(vertex, values)| (vertex.clone(), values.clone())).collect())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn get(&self, output: &Vertex) -> Option<&HashMap<ModuleInstance, Value>> {
        self.0.get(output).map(Arc::as_ref)
    }
}
