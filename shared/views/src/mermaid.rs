//! Writes the graphs of [`crate::dependency_graph`] as Mermaid flowcharts.

use crate::dependency_graph::{Cycles, arrows, by_module};
use engine_model::operation_graph::{OperationGraph, StepSubject};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use values::address::ConfigResource;

/// Writes a flowchart with a box for each resource, grouped by module, and an arrow to each of its
/// dependencies.
///
/// # Errors
/// If the writer fails.
pub fn write_dependency_graph(
    dependencies: &BTreeMap<ConfigResource, BTreeSet<ConfigResource>>,
    out: &mut dyn Write,
) -> io::Result<()> {
    writeln!(out, "flowchart LR")?;
    if dependencies.is_empty() {
        writeln!(out, "  %% This configuration does not contain any resources.")?;
    }
    for (module, resources) in by_module(dependencies.keys()) {
        if module.is_empty() {
            boxes(&resources, "  ", out)?;
            continue;
        }
        writeln!(out, "  subgraph {module}")?;
        boxes(&resources, "    ", out)?;
        writeln!(out, "  end")?;
    }
    for (from, to) in arrows(dependencies) {
        writeln!(out, "  {from} --> {to}")?;
    }
    Ok(())
}

/// Writes the steps of an operation, with an arrow from each step to the steps that it waits for.
/// The nodes are numbered, because a step's name is not a valid identifier.
///
/// # Errors
/// If the writer fails.
pub fn write_operation_graph(
    graph: &OperationGraph,
    cycles: Cycles,
    out: &mut dyn Write,
) -> io::Result<()> {
    let mut steps: Vec<_> = graph.steps.iter().collect();
    steps.sort_by_key(|&step| &step.name);
    let numbers: BTreeMap<&str, usize> =
        steps.iter().enumerate().map(|(number, step)| (step.name.as_str(), number)).collect();
    writeln!(out, "flowchart LR")?;
    let mut edges = BTreeSet::new();
    for (number, step) in steps.iter().enumerate() {
        match &step.subject {
            StepSubject::Resource(address) => writeln!(out, "n{number}[{}]", quoted(address))?,
            StepSubject::Provider => writeln!(out, "n{number}{{{}}}", quoted(&step.name))?,
            StepSubject::Variable | StepSubject::Other => {
                writeln!(out, "n{number}[{}]", quoted(&step.name))?;
            }
        }
        for awaited in step.after.iter().filter_map(|index| graph.steps.get(*index)) {
            let Some(awaited_number) = numbers.get(awaited.name.as_str()) else { continue };
            let in_cycle = step.cycle.is_some() && step.cycle == awaited.cycle;
            edges.insert((number, *awaited_number, in_cycle && cycles == Cycles::Highlighted));
        }
    }
    for (from, to, is_highlighted) in &edges {
        let class = if *is_highlighted { ":::cycle" } else { "" };
        writeln!(out, "n{from} --> n{to}{class}")?;
    }
    if edges.iter().any(|(_, _, is_highlighted)| *is_highlighted) {
        writeln!(out, "classDef cycle stroke:#ff0000,stroke-width:2px;")?;
    }
    Ok(())
}

fn boxes(resources: &[&ConfigResource], indent: &str, out: &mut dyn Write) -> io::Result<()> {
    for address in resources {
        writeln!(out, "{indent}{address}[{}]", quoted(&address.resource.to_string()))?;
    }
    Ok(())
}

fn quoted(label: &str) -> String {
    format!("\"{}\"", label.replace('"', "&quot;"))
}
