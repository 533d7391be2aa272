//! Finds the uses of undefined outputs in deferred blocks, which the walk does not evaluate.

use super::obstacles::{call_of, trial};
use crate::planner::PlanWalk;
use crate::planner::read_set::Sources;
use engine_evaluate::evaluation::{Expansion, RepetitionData, evaluate_expansion};
use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::provider::schemas::resource_schema;
use engine_model::upstream_secrets::is_upstream;
use language::diagnostics::Diagnostic;
use language::module::Repetition;
use language::syntax::ast::{Body, Expression};
use providers::TypedSchema;
use values::address::{InstanceKey, ModuleInstance, ModulePath};

/// The expressions of a block.
struct Expressions<'w> {
    module: ModulePath,
    repetition: Repetition,
    content: Vec<Content<'w>>,
}

enum Content<'w> {
    Expression(&'w Expression),
    Body(&'w Body, TypedSchema),
}

/// Reports no other errors: those may be in a block that will have no instances.
pub(crate) fn report_undefined_outputs(walk: &PlanWalk, deferred: &[Vertex]) {
    for block in deferred.iter().filter_map(|vertex| expressions_of(walk, vertex)) {
        let data = Expansion::unknown(&block.repetition).data(&InstanceKey::None);
        let keys = block.repetition.expression().map(Content::Expression);
        for module in walk.modules(&block.module).iter() {
            let expansion = trial(walk, module, &data, |evaluation| {
                evaluate_expansion(evaluation, &block.repetition, true)
            });
            let has_instances = match expansion.and_then(|trial| trial.result) {
                None | Some(Expansion::Disabled | Expansion::Count(0)) => false,
                Some(Expansion::ForEach(elements)) => !elements.is_empty(),
                Some(_) => true,
            };
            let content = if has_instances { block.content.as_slice() } else { &[] };
            let mut errors: Vec<Diagnostic> = content
                .iter()
                .chain(&keys)
                .flat_map(|content| check(walk, module, &data, content))
                .collect();
            errors.sort_by_key(|error| error.subject.map(|at| at.start));
            errors.dedup_by_key(|error| error.subject);
            walk.context.report(errors);
        }
    }
}

fn check(
    walk: &PlanWalk,
    module: &ModuleInstance,
    data: &RepetitionData,
    content: &Content<'_>,
) -> Vec<Diagnostic> {
    let attempt = trial(walk, module, data, |evaluation| match content {
        Content::Expression(expression) => evaluation.expression(expression),
        Content::Body(body, schema) => evaluation.body(body, &schema.block),
    });
    let Some(attempt) = attempt else { return Vec::new() };
    let is_undefined_output = |error: &&Diagnostic| {
        // The error points at a step after the reference.
        let earlier = attempt
            .reads
            .iter()
            .filter(|read| error.subject.is_some_and(|at| read.span.start < at.start));
        let sources = Sources::from_reads(walk, module, earlier.max_by_key(|read| read.span.start));
        sources.0.iter().any(|(address, path)| {
            let working = &walk.context.working;
            is_upstream(address)
                && working.instance(address).is_some_and(|state| path.get(&state).is_none())
        })
    };
    attempt.diagnostics.iter().filter(is_undefined_output).cloned().collect()
}

fn expressions_of<'w>(walk: &'w PlanWalk, vertex: &Vertex) -> Option<Expressions<'w>> {
    let context = &walk.context;
    let single = |module: &ModulePath, expression: &'w Expression| Expressions {
        module: module.clone(),
        repetition: Repetition::Single,
        content: vec![Content::Expression(expression)],
    };
    Some(match vertex {
        Vertex::Resource(resource) => {
            let block = context.configuration.resource(resource)?;
            let module = resource.module.clone();
            let repetition = block.repetition.clone();
            let provider = context.configuration.provider_for(resource)?;
            let schemas = context.pool.schema(&provider.provider)?;
            let schema = resource_schema(&schemas, resource.resource.mode, &resource.resource.ty)?;
            // Only decoding expands dynamic blocks. But if one has unknown elements, decoding
            // skips the later blocks of its type.
            let mut content = vec![Content::Body(&block.config, schema.clone())];
            content.extend(in_body(&block.config).into_iter().map(Content::Expression));
            Expressions { module, repetition, content }
        }
        Vertex::Module(path) => {
            let (module, call) = call_of(walk, path)?;
            Expressions { module, repetition: call.repetition.clone(), content: Vec::new() }
        }
        Vertex::Variable(path, name) => {
            let (module, call) = call_of(walk, path)?;
            let content = vec![Content::Expression(&call.config.attribute(name)?.expression)];
            Expressions { module, repetition: call.repetition.clone(), content }
        }
        Vertex::Local(path, name) => {
            single(path, &context.node(path)?.module.locals.get(name)?.expression)
        }
        Vertex::Output(path, name) => {
            single(path, &context.node(path)?.module.outputs.get(name)?.expression)
        }
        _ => return None,
    })
}

/// Leaves out the content of dynamic blocks, which may have no instances.
fn in_body(body: &Body) -> Vec<&Expression> {
    let mut expressions = Vec::new();
    let mut open = vec![body];
    while let Some(body) = open.pop() {
        expressions.extend(body.attributes.iter().map(|attribute| &attribute.expression));
        open.extend(
            body.blocks
                .iter()
                .filter(|block| &*block.type_name != "content")
                .map(|block| &block.body),
        );
    }
    expressions
}
