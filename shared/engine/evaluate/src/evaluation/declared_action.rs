//! A declared action with its provider and schema.

use crate::change_rules::without_write_only;
use crate::evaluation::declared::provider_is_configured;
use crate::evaluation::{EvalContext, Expansion, Reader, RepetitionData, evaluating};
use crate::graph::Walked;
use crate::graph::vertex::Vertex;
use crate::provider::diagnostics::{failed_call, in_body, locate};
use language::diagnostics::Diagnostic;
use language::module::{ActionBlock, ModuleNode};
use language::syntax::suggest;
use providers::{Provider, ProviderDiagnostic, ProviderError, TypedSchema};
use std::collections::BTreeSet;
use std::sync::Arc;
use values::address::{ActionInstance, ConfigAction, ModuleInstance, ProviderConfigAddress};
use values::{PathStep, Value};

/// The data shared by all instances of a declared action.
pub struct DeclaredAction {
    pub(crate) address: ConfigAction,
    node: Arc<ModuleNode>,
    pub provider_address: ProviderConfigAddress,
    pub provider: Arc<dyn Provider>,
    pub schema: TypedSchema,
}

impl DeclaredAction {
    /// Looks up an action with its running provider and its schema. Returns `None` after reporting
    /// an error.
    pub fn look_up(context: &EvalContext, address: &ConfigAction) -> Option<DeclaredAction> {
        let node = context.node(&address.module)?.clone();
        let block = node.module.actions.get(&address.action)?;
        let provider_address = context.configuration.provider_for_action(address)?;
        if !provider_is_configured(context, &provider_address, address) {
            return None;
        }
        let provider = context.provider(&provider_address)?;
        let schemas = context.pool.schema(&provider_address.provider)?;
        let ty = &address.action.ty;
        let Some(schema) = schemas.actions.get(ty).cloned() else {
            let hint = suggest(ty, schemas.actions.keys().map(|name| &**name))
                .map_or_else(String::new, |near| format!(" Did you mean {near:?}?"));
            let name = provider_address.provider.for_display();
            let detail = format!("The provider {name} has no action {:?}.{hint}", &**ty);
            context.report([Diagnostic::error("Invalid action", detail).at(block.type_span)]);
            return None;
        };
        Some(DeclaredAction { address: address.clone(), node, provider_address, provider, schema })
    }

    pub fn block(&self) -> Option<&ActionBlock> {
        self.node.module.actions.get(&self.address.action)
    }

    /// The instances in one instance of the module; `None` after an error.
    async fn expand(
        self: &Arc<Self>,
        context: &Arc<EvalContext>,
        module: &ModuleInstance,
    ) -> Option<Expansion> {
        let declared = self.clone();
        let context = context.clone();
        let module = module.clone();
        evaluating(move || {
            let block = declared.block()?;
            let reader = Reader::ActionExpansion(declared.address.action.absolute(&module));
            context.expand(
                Vertex::Action(declared.address.clone()),
                reader,
                &module,
                &block.repetition,
            )
        })
        .await
    }

    /// Evaluates an instance's configuration to a marked object of the schema's type. `None` after
    /// an error.
    pub fn configuration(
        &self,
        context: &EvalContext,
        address: &ActionInstance,
        data: &RepetitionData,
    ) -> Option<Value> {
        let block = self.block()?;
        let reader = Reader::Action(address.clone());
        let config = context.evaluate_for(&reader, &address.module, data, None, |evaluation| {
            evaluation.body(&block.config, &self.schema.block)
        })?;
        let storable = context.can_be_stored(&config, block.span)
            && self.keeps_nothing_ephemeral(context, address, &config);
        storable.then(|| self.schema.block.mark_sensitive(&config))
    }

    /// Reports ephemeral values outside write-only attributes, because the plan stores all other
    /// attributes.
    fn keeps_nothing_ephemeral(
        &self,
        context: &EvalContext,
        address: &ActionInstance,
        config: &Value,
    ) -> bool {
        let Some(block) = self.block() else { return false };
        let write_only = self.schema.block.write_only_paths(&config.unmark_deep());
        let kept = config.marked_paths().into_iter().filter(|(path, marks)| {
            marks.is_ephemeral() && !write_only.iter().any(|allowed| path.starts_with(allowed))
        });
        let mut reported = BTreeSet::new();
        for (path, _) in kept {
            let Some(PathStep::Attribute(name)) = path.0.first() else { continue };
            if !reported.insert(name.clone()) {
                continue;
            }
            let detail = format!(
                "Ephemeral values are not valid for {:?}, because it is not a write-only attribute \
                 and must be saved in the plan.",
                &**name
            );
            let error = Diagnostic::error("Invalid use of ephemeral value", detail);
            let span = locate(&block.config, &path).unwrap_or(block.span);
            context.report([error.at(span).for_address(address.to_string())]);
        }
        reported.is_empty()
    }

    /// The configuration as a plan stores it, without write-only values.
    pub fn without_write_only(&self, config: &Value) -> Value {
        without_write_only(&self.schema.block, config)
    }

    /// Reports the provider's diagnostics at their source locations. Returns whether any is an
    /// error.
    pub fn report(
        &self,
        context: &EvalContext,
        address: &ActionInstance,
        provider_diagnostics: Vec<ProviderDiagnostic>,
    ) -> bool {
        let block = self.block();
        let body = block.map(|block| &*block.config);
        let span = block.map(|block| block.span);
        context.report(in_body(provider_diagnostics, body, span, &address.to_string()))
    }

    pub fn report_failure(
        &self,
        context: &EvalContext,
        address: &ActionInstance,
        error: &ProviderError,
    ) {
        let span = self.block().map(|block| block.span);
        context.report([failed_call(error, span, &address.to_string())]);
    }
}

/// Expands an action in every instance of its module. `None` after an error.
pub async fn expand(
    context: &Arc<EvalContext>,
    address: &ConfigAction,
) -> Option<Arc<DeclaredAction>> {
    let declared = Arc::new(DeclaredAction::look_up(context, address)?);
    let mut ok = true;
    for module in context.working.module_instances(&address.module).iter() {
        match declared.expand(context, module).await {
            Some(expansion) => {
                let action = address.action.absolute(module);
                context.working.set_action_expansion(action, expansion);
            }
            None => ok = false,
        }
    }
    ok.then_some(declared)
}

/// Visits an action's vertex in a walk that only needs to expand it.
pub async fn visit(context: &Arc<EvalContext>, address: &ConfigAction) -> Walked {
    match expand(context, address).await {
        Some(_) => Walked::Done,
        None => Walked::Failed,
    }
}
