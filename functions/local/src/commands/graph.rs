//! `plumb graph`: prints the dependency graph in DOT or Mermaid format.

use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::parallelism::Parallelism;
use crate::session::Session;
use engine_apply::context::Context;
use engine_apply::operation_graph::apply_graph;
use engine_evaluate::inspection::resource_dependencies;
use engine_model::environment::stop::Stop;
use engine_model::operation_graph::OperationGraph;
use engine_model::plan::PlanMode;
use language::module::Configuration;
use std::sync::Arc;
use views::dependency_graph::{self, Cycles};
use views::mermaid;

/// The language that a graph is written in.
#[derive(Clone, Copy)]
enum Format {
    Dot,
    Mermaid,
}

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, graph).await
}

async fn graph(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    flags.at_most(0, "To specify a working directory, use the global -chdir flag.")?;
    let format = match flags.value("format") {
        None | Some("" | "dot") => Format::Dot,
        Some("mermaid") => Format::Mermaid,
        Some(other) => {
            let summary = format!("Unsupported graph format: {other}");
            return Err(UsageError::other(&summary, "Use -format=dot or -format=mermaid.").into());
        }
    };
    let graph = match (flags.value("type"), flags.value("plan")) {
        (None, None) => {
            let dependencies = resource_dependencies(&*configuration(session)?);
            session.reporter.write(|out| match format {
                Format::Dot => dependency_graph::write_dependency_graph(&dependencies, out),
                Format::Mermaid => mermaid::write_dependency_graph(&dependencies, out),
            });
            return Ok(0);
        }
        (Some("plan"), None) => planning(session, PlanMode::Normal).await?,
        (Some("plan-refresh-only"), None) => planning(session, PlanMode::RefreshOnly).await?,
        (Some("plan-destroy"), None) => planning(session, PlanMode::Destroy).await?,
        (Some("apply") | None, Some(path)) => applying(path)?,
        (Some(_), _) => {
            let detail = "The -type=... argument must be \"plan\", \"plan-refresh-only\" or \"plan-destroy\" for the working directory, or \"apply\" together with -plan=FILE.";
            return Err(UsageError::other("Unsupported graph type", detail).into());
        }
    };
    let cycles =
        if flags.switch("draw-cycles", false) { Cycles::Highlighted } else { Cycles::Plain };
    session.reporter.write(|out| match format {
        Format::Dot => dependency_graph::write_operation_graph(&graph, cycles, out),
        Format::Mermaid => mermaid::write_operation_graph(&graph, cycles, out),
    });
    Ok(0)
}

fn configuration(session: &Session) -> Result<Arc<Configuration>, Failure> {
    let (source, warnings) = session.configuration()?;
    session.reporter.diagnostics(&warnings, &source.configuration.sources);
    Ok(source.configuration)
}

async fn planning(session: &Session, mode: PlanMode) -> Result<OperationGraph, Failure> {
    let configuration = configuration(session)?;
    let recorded = super::console::recorded(session).await?;
    let providers = session.providers(&session.directory.locks()?)?;
    let context =
        Context::new(session.engine(providers, Vec::new(), Parallelism::Default), Stop::new());
    Ok(context.plan_graph(&configuration, &recorded, mode))
}

fn applying(path: &str) -> Result<OperationGraph, Failure> {
    let plan = super::show::saved_plan(path)?;
    let saved = plan.contents_for_showing();
    let (source, _) = engine_model::source::from_bundle(&saved.bundle);
    Ok(apply_graph(&source.configuration, &saved.plan))
}
