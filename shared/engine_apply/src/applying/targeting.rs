//! Selects the part of a targeted plan that is applied.
//!
//! A plan has all instances of a target's dependencies. As in Terraform, the apply makes only the
//! changes of the targets, and those that the targets or their blocks wait for. Untargeted
//! resources may still use the other objects.

use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::graph::{Graph, VertexId};
use engine_model::hashing::{HashMap, HashSet};
use engine_model::object::DeposedKey;
use engine_model::plan::Plan;
use engine_model::plan::changes::Action;
use engine_model::target::Target;
use language::Dialect;
use language::diagnostics::Diagnostic;
use language::module::Configuration;
use std::collections::BTreeSet;
use values::address::{ResourceInstance, ResourceMode};
use values::remedy::PLUMB;

/// The differences between a targeted plan and its apply.
#[derive(Default)]
pub(super) struct Selection {
    /// The work that no target waits for, and the values that depend on it.
    pub(super) skipped: HashSet<Vertex>,
    /// The root outputs that the plan left out only because of an untargeted, removed resource.
    /// That resource has no part in the apply, so they are evaluated.
    pub(super) unplanned_outputs: HashSet<Vertex>,
}

impl Selection {
    /// `graph` has all work of the plan, and the references of unchanged resources too.
    pub(super) fn new(
        mut graph: Graph<Vertex>,
        configuration: &Configuration,
        plan: &Plan,
        targets: &[Target],
    ) -> Selection {
        join_steps(&mut graph);
        let named = graph.ids().filter(|id| is_named(graph.vertex(*id), targets));
        let mut roots: Vec<VertexId> = named.collect();
        if configuration.dialect() == Dialect::OpenTofu {
            let forgetting = forgetting_behind_changes(&graph, plan, &roots);
            roots.extend(forgetting);
        }
        let needed = graph.reachable(roots);
        let work = graph.ids().filter(|id| match graph.vertex(*id) {
            Vertex::Expansion(_) => true,
            Vertex::Resource(resource) => resource.resource.mode == ResourceMode::Ephemeral,
            vertex => vertex.makes_calls(),
        });
        let (done, skipped): (Vec<_>, Vec<_>) = work.partition(|id| needed[id.index()]);
        let after_done = graph.depending(done);
        let after_skipped = graph.depending(skipped);
        let after_removed = graph.depending(modules_with_leftovers(&graph, configuration, plan));
        let mut selection = Selection::default();
        for id in graph.ids() {
            let vertex = graph.vertex(id);
            let at = id.index();
            let is_output = matches!(vertex, Vertex::Output(module, _) if module.is_root());
            if after_skipped[at] {
                selection.skipped.insert(vertex.clone());
            } else if is_output && after_done[at] && after_removed[at] {
                selection.unplanned_outputs.insert(vertex.clone());
            }
        }
        selection
    }

    /// The names of the skipped changes and actions. They omit the keys of the objects that
    /// replacements will depose, which are not known while planning.
    pub(super) fn skipped_calls(
        &self,
        deposed: &HashMap<ResourceInstance, DeposedKey>,
    ) -> BTreeSet<String> {
        let name = |vertex: &Vertex| match vertex {
            Vertex::Destroy(address, Some(key)) if deposed.get(address) == Some(key) => {
                format!("{address} (destroy the replaced object)")
            }
            _ => vertex.to_string(),
        };
        self.skipped.iter().filter(|vertex| vertex.makes_calls()).map(name).collect()
    }
}

fn is_named(vertex: &Vertex, targets: &[Target]) -> bool {
    match vertex {
        Vertex::Change(address)
        | Vertex::Destroy(address, _)
        | Vertex::InvokedAfter(address)
        | Vertex::InvokedAfterDeletion(address) => {
            targets.iter().any(|target| target.contains(address))
        }
        Vertex::Expansion(resource) => targets.iter().any(|target| target.concerns(resource)),
        Vertex::Invoked(_) => true,
        _ => false,
    }
}

/// Makes a change bring its later actions with it, and the deletion of a replaced object its
/// creation. Terraform can delete such an object without creating its replacement.
fn join_steps(graph: &mut Graph<Vertex>) {
    for id in graph.ids() {
        let next = match graph.vertex(id) {
            Vertex::Destroy(address, None) => Vertex::Change(address.clone()),
            Vertex::Change(address) => Vertex::InvokedAfter(address.clone()),
            _ => continue,
        };
        if let Some(next) = graph.id(&next) {
            graph.connect(id, next);
        }
    }
}

/// The steps that forget objects of the resources and modules that a needed change refers to. In
/// OpenTofu's dialect nothing waits for those steps, so no edge leads to them.
fn forgetting_behind_changes(
    graph: &Graph<Vertex>,
    plan: &Plan,
    named: &[VertexId],
) -> Vec<VertexId> {
    let needed = graph.reachable(named.iter().copied());
    let changes = graph
        .ids()
        .filter(|id| needed[id.index()] && matches!(graph.vertex(*id), Vertex::Change(_)));
    let used = graph.reachable(changes);
    let is_used = |vertex: Vertex| graph.id(&vertex).is_some_and(|id| used[id.index()]);
    let mut steps = Vec::new();
    for change in plan.changes.resources.iter().filter(|change| change.action == Action::Forget) {
        let address = &change.address;
        if is_used(Vertex::Resource(address.config()))
            || is_used(Vertex::WholeModule(address.module.path()))
        {
            steps.extend(graph.id(&Vertex::Destroy(address.clone(), change.deposed.clone())));
        }
    }
    steps
}

/// The modules that have a record which is neither declared nor planned.
fn modules_with_leftovers(
    graph: &Graph<Vertex>,
    configuration: &Configuration,
    plan: &Plan,
) -> Vec<VertexId> {
    // An output may also be missing from the plan because it was deferred.
    if !plan.changes.deferred.is_empty() {
        return Vec::new();
    }
    plan.prior
        .instances
        .keys()
        .filter(|address| {
            !plan.refreshed.contains_key(*address)
                && configuration.resource(&address.config()).is_none()
        })
        .filter_map(|address| graph.id(&Vertex::WholeModule(address.module.path())))
        .collect()
}

fn listed(skipped: &BTreeSet<String>) -> String {
    skipped.iter().map(|step| format!("\n  - {step}")).collect()
}

/// The warning for a plan that shows more changes than its apply makes.
pub(super) fn will_skip(skipped: &BTreeSet<String>) -> Option<Diagnostic> {
    if skipped.is_empty() {
        return None;
    }
    let detail = format!(
        "The plan shows and counts these changes, but the apply skips them, because no target \
         waits for them:{}\n\nTo apply them, target them too, or plan without -target.",
        listed(skipped)
    );
    Some(Diagnostic::warning("Some planned changes will not be applied", detail))
}

/// The warning after applying a targeted plan.
pub(super) fn incomplete(skipped: &BTreeSet<String>) -> Diagnostic {
    let mut list = listed(skipped);
    if !list.is_empty() {
        list.insert_str(
            0,
            "\n\nThese planned changes were skipped, because no target waits for them:",
        );
    }
    Diagnostic::warning(
        "Applied changes may be incomplete",
        format!(
            "The plan was created with the -target or -exclude option in effect, so some changes requested in the configuration may have been ignored and the output values may not be fully updated. Run the following command to verify that no other changes are pending:\n    {PLUMB} plan{list}\n\nNote that the -target option is not suitable for routine use, and is provided only for exceptional situations such as recovering from errors or mistakes, or when Plumbline specifically suggests to use it as part of an error message."
        ),
    )
}
