//! Evaluates the values that must be known before a vertex can be planned: instance keys, import
//! IDs and the arguments of providers.

use super::influence::Influence;
use crate::planner::PlanWalk;
use crate::planner::read_set::Sources;
use engine_evaluate::evaluation::provider_instances::module_of_provider;
use engine_evaluate::evaluation::{Expansion, ModuleScope, RepetitionData, evaluate_expansion};
use engine_evaluate::graph::vertex::Vertex;
use engine_model::plan::deferral::DeferralReason;
use language::diagnostics::Diagnostics;
use language::evaluate::Evaluation;
use language::module::{ModuleCall, Repetition};
use language::reads::ReadLog;
use language::syntax::ast::Expression;
use values::address::{
    ConfigResource, InstanceKey, ModuleInstance, ModulePath, ProviderConfigAddress,
};

/// The influence on the values that a vertex needs, and the reason to give if it is deferred.
pub(super) struct Needs {
    pub(super) influence: Influence,
    pub(super) reason: DeferralReason,
}

/// An evaluation that the walk has neither reported nor logged.
pub(super) struct Trial<T> {
    pub(super) result: T,
    pub(super) reads: ReadLog,
    pub(super) diagnostics: Diagnostics,
}

pub(super) fn trial<T>(
    walk: &PlanWalk,
    module: &ModuleInstance,
    data: &RepetitionData,
    evaluate: impl FnOnce(&mut Evaluation<'_>) -> T,
) -> Option<Trial<T>> {
    let node = walk.context.node(&module.path())?;
    let scope = ModuleScope::new(&walk.context, node, module, data, None);
    let mut evaluation = Evaluation::new(&scope);
    let result = evaluate(&mut evaluation);
    Some(Trial { result, reads: evaluation.reads, diagnostics: evaluation.diagnostics })
}

/// The block that calls a module, and the module that it is in.
pub(super) fn call_of<'w>(
    walk: &'w PlanWalk,
    path: &ModulePath,
) -> Option<(ModulePath, &'w ModuleCall)> {
    let parent = path.parent()?;
    let call = walk.context.node(&parent)?.module.module_calls.get(path.0.last()?)?;
    Some((parent, call))
}

pub(super) fn needs(walk: &PlanWalk, vertex: &Vertex) -> Needs {
    let mut needs =
        Needs { influence: Influence::default(), reason: DeferralReason::InstanceCountUnknown };
    let configuration = &walk.context.configuration;
    match vertex {
        Vertex::Resource(resource) => {
            if let Some(block) = configuration.resource(resource) {
                needs.add_keys(walk, &resource.module, &block.repetition);
            }
            if needs.influence.awaited.is_empty() {
                needs.reason = DeferralReason::ResourceConfigUnknown;
                needs.add_imports(walk, resource);
            }
        }
        Vertex::Action(action) => {
            if let Some(block) = configuration.action(action) {
                needs.add_keys(walk, &action.module, &block.repetition);
            }
        }
        Vertex::Module(path) => {
            if let Some((parent, call)) = call_of(walk, path) {
                needs.add_keys(walk, &parent, &call.repetition);
            }
        }
        Vertex::Provider(address) => {
            needs.reason = DeferralReason::ProviderConfigUnknown;
            needs.add_provider(walk, address);
        }
        _ => {}
    }
    needs
}

impl Needs {
    fn add_keys(&mut self, walk: &PlanWalk, path: &ModulePath, repetition: &Repetition) {
        let Some(keys) = repetition.expression() else { return };
        for module in walk.modules(path).iter() {
            self.add(walk, module, &RepetitionData::default(), |evaluation| {
                // Only this call leaves its reads in `evaluation`.
                evaluation.expression(keys);
                !matches!(
                    evaluate_expansion(evaluation, repetition, true),
                    Some(Expansion::Unknown(_))
                )
            });
        }
    }

    fn add_imports(&mut self, walk: &PlanWalk, resource: &ConfigResource) {
        for block in walk.plan_graph.imports(resource) {
            let import = &block.import;
            let data = any_instance(import.for_each.as_ref());
            for module in walk.modules(&block.module).iter() {
                for expression in import.for_each.iter().chain([import.by.expression()]) {
                    self.add(walk, module, &data, |evaluation| {
                        evaluation.expression(expression).is_wholly_known()
                    });
                }
            }
        }
    }

    /// Most providers take an unknown argument as unset, and would then call the wrong server.
    fn add_provider(&mut self, walk: &PlanWalk, address: &ProviderConfigAddress) {
        let Some(block) = walk.context.configuration.provider_config(address) else { return };
        let Some(schema) = walk.context.pool.schema(&address.provider) else { return };
        let data = any_instance(block.for_each.as_ref());
        self.add(walk, &module_of_provider(address), &data, |evaluation| {
            block.for_each.iter().all(|for_each| evaluation.expression(for_each).is_wholly_known())
                && evaluation.body(&block.config, &schema.provider.block).is_wholly_known()
        });
    }

    /// Adds nothing after an error, which the vertex's own visit reports.
    fn add(
        &mut self,
        walk: &PlanWalk,
        module: &ModuleInstance,
        data: &RepetitionData,
        is_known: impl FnOnce(&mut Evaluation<'_>) -> bool,
    ) {
        let clean_trial =
            trial(walk, module, data, is_known).filter(|trial| !trial.diagnostics.has_errors());
        let Some(Trial { result: is_known, reads, .. }) = clean_trial else { return };
        let influence =
            walk.influences.for_sources(walk, Sources::from_reads(walk, module, reads.iter()));
        self.influence.changed.extend(influence.changed);
        if !is_known {
            self.influence.awaited.extend(influence.awaited);
        }
    }
}

fn any_instance(for_each: Option<&Expression>) -> RepetitionData {
    let repetition = for_each.cloned().map_or(Repetition::Single, Repetition::ForEach);
    Expansion::unknown(&repetition).data(&InstanceKey::None)
}
