//! Writes dependency graphs in the DOT language: of a configuration's resources, or of the steps of
//! an operation.

use engine_model::operation_graph::{OperationGraph, Step, StepSubject};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use values::address::{ConfigResource, ResourceMode};

/// Writes a graph with a box for each resource, grouped by module, and an arrow to each of its
/// dependencies.
///
/// # Errors
/// If the writer fails.
pub fn write_dependency_graph(
    dependencies: &BTreeMap<ConfigResource, BTreeSet<ConfigResource>>,
    out: &mut dyn Write,
) -> io::Result<()> {
    out.write_all(
        b"digraph G {\n  rankdir = \"RL\";\n  node [shape = rect, fontname = \"sans-serif\"];\n",
    )?;
    if dependencies.is_empty() {
        out.write_all(b"  /* This configuration does not contain any resources. */\n")?;
    }
    let modules = by_module(dependencies.keys());
    for (module, resources) in &modules {
        if module.is_empty() {
            boxes(resources, "  ", out)?;
            continue;
        }
        writeln!(out, "  subgraph {} {{", quoted(&format!("cluster_{module}")))?;
        writeln!(out, "    label = {}\n    fontname = \"sans-serif\"", quoted(module))?;
        boxes(resources, "    ", out)?;
        out.write_all(b"  }\n")?;
    }
    for (from, to) in arrows(dependencies) {
        writeln!(out, "  {} -> {};", quoted(&from.to_string()), quoted(&to.to_string()))?;
    }
    out.write_all(b"}\n")
}

/// Groups resources by their module's address. Each group is in Terraform's order: data sources
/// first, then by type and name.
pub(crate) fn by_module<'a>(
    resources: impl IntoIterator<Item = &'a ConfigResource>,
) -> BTreeMap<String, Vec<&'a ConfigResource>> {
    let mut modules = BTreeMap::<String, Vec<&ConfigResource>>::new();
    for resource in resources {
        modules.entry(resource.module.to_string()).or_default().push(resource);
    }
    for resources in modules.values_mut() {
        resources.sort_by_key(|&address| {
            let resource = &address.resource;
            (resource.mode != ResourceMode::Data, &resource.ty, &resource.name)
        });
    }
    modules
}

/// Each resource with each of its dependencies, both in the order of [`by_module`].
pub(crate) fn arrows(
    dependencies: &BTreeMap<ConfigResource, BTreeSet<ConfigResource>>,
) -> Vec<(&ConfigResource, &ConfigResource)> {
    let mut arrows = Vec::new();
    for from in by_module(dependencies.keys()).into_values().flatten() {
        let targets = by_module(dependencies.get(from).into_iter().flatten());
        arrows.extend(targets.into_values().flatten().map(|to| (from, to)));
    }
    arrows
}

/// How the edges of a dependency cycle are drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cycles {
    /// Like any other edge.
    Plain,
    /// Red and thick.
    Highlighted,
}

/// Writes the steps of an operation, with an arrow from each step to the steps that it waits for.
///
/// # Errors
/// If the writer fails.
pub fn write_operation_graph(
    graph: &OperationGraph,
    cycles: Cycles,
    out: &mut dyn Write,
) -> io::Result<()> {
    let id = |step: &Step| quoted(&format!("[root] {}", step.name));
    let awaited: BTreeSet<usize> =
        graph.steps.iter().flat_map(|step| &step.after).copied().collect();
    let mut nodes = BTreeSet::new();
    let mut arrows = BTreeSet::new();
    for (position, step) in graph.steps.iter().enumerate() {
        let drawn = match &step.subject {
            StepSubject::Resource(address) => Some((address, "box")),
            StepSubject::Provider => Some((&step.name, "diamond")),
            StepSubject::Variable => Some((&step.name, "note")),
            StepSubject::Other => None,
        };
        if let Some((label, shape)) = drawn {
            nodes.insert(format!("{} [label = {}, shape = \"{shape}\"]", id(step), quoted(label)));
        }
        for on in step.after.iter().filter_map(|on| graph.steps.get(*on)) {
            let red =
                cycles == Cycles::Highlighted && step.cycle.is_some() && step.cycle == on.cycle;
            let style = if red { " [color = \"red\", penwidth = \"2.0\"]" } else { "" };
            arrows.insert(format!("{} -> {}{style}", id(step), id(on)));
        }
        if !awaited.contains(&position) {
            arrows.insert(format!("\"[root] root\" -> {}", id(step)));
        }
    }
    out.write_all(
        b"digraph {\n\tcompound = \"true\"\n\tnewrank = \"true\"\n\tsubgraph \"root\" {\n",
    )?;
    for line in nodes.iter().chain(&arrows) {
        writeln!(out, "\t\t{line}")?;
    }
    out.write_all(b"\t}\n}\n")
}

fn boxes(resources: &[&ConfigResource], indent: &str, out: &mut dyn Write) -> io::Result<()> {
    for resource in resources {
        let address = quoted(&resource.to_string());
        let name = quoted(&resource.resource.to_string());
        writeln!(out, "{indent}{address} [label={name}];")?;
    }
    Ok(())
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}
