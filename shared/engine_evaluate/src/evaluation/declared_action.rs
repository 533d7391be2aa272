//! A declared action with its provider and schema.

pub use super::expressions::Caller;

use crate::change_rules::without_write_only;
use crate::evaluation::declared::provider_is_configured;
use crate::evaluation::{EvalContext, Expansion, Reader, RepetitionData, evaluating};
use crate::graph::Walked;
use crate::graph::references::references_in_body;
use crate::graph::vertex::Vertex;
use crate::provider::diagnostics::{failed_call, in_body, locate};
use language::diagnostics::Diagnostic;
use language::module::{ActionBlock, ModuleNode};
use language::reference::{Reference, Subject};
use language::syntax::ast::Expression;
use language::syntax::suggest;
use providers::{Provider, ProviderDiagnostic, ProviderError, TypedSchema};
use std::collections::BTreeSet;
use std::sync::Arc;
use values::address::{
    ActionInstance, ConfigAction, ModuleInstance, ProviderConfigAddress, Resource, ResourceInstance,
};
use values::convert::convert;
use values::{PathStep, Type, Value};

/// Errors that are not reported yet, because they may count as warnings. Empty if the cause of the
/// failure has been reported.
pub type Errors = Vec<Diagnostic>;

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

    /// Evaluates an instance's configuration to a marked object of the schema's type.
    pub fn configuration(
        &self,
        context: &EvalContext,
        address: &ActionInstance,
        data: &RepetitionData,
        caller: Option<Caller>,
    ) -> Result<Value, Errors> {
        let block = self.block().ok_or_else(Errors::new)?;
        let reader = Reader::Action(address.clone());
        let config =
            context.try_evaluate(&reader, &address.module, data, caller, |evaluation| {
                evaluation.body(&block.config, &self.schema.block)
            })?;
        let storable = context.can_be_stored(&config, block.span)
            && self.keeps_nothing_ephemeral(context, address, &config);
        if storable { Ok(self.schema.block.mark_sensitive(&config)) } else { Err(Errors::new()) }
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

    /// The provider's diagnostics at their source locations.
    pub fn placed(
        &self,
        address: &ActionInstance,
        provider_diagnostics: Vec<ProviderDiagnostic>,
    ) -> Vec<Diagnostic> {
        let block = self.block();
        let body = block.map(|block| &*block.config);
        let span = block.map(|block| block.span);
        in_body(provider_diagnostics, body, span, &address.to_string())
    }

    /// The error for a call that got no response from the provider.
    pub fn failed_call(&self, address: &ActionInstance, error: &ProviderError) -> Diagnostic {
        failed_call(error, self.block().map(|block| block.span), &address.to_string())
    }
}

/// Whether an action's configuration refers to `caller`.
pub fn uses_caller(block: &ActionBlock) -> bool {
    let references = references_in_body(&block.config);
    references.iter().any(|reference| reference.subject == Subject::SelfObject)
}

/// The references in an action's configuration that name a resource.
pub fn references_to(block: &ActionBlock, resource: &Resource) -> Vec<Reference> {
    let subject = Subject::Resource(resource.clone());
    let mut references = references_in_body(&block.config);
    references.retain(|reference| reference.subject == subject);
    references
}

/// Evaluates the condition of an instance's `action_trigger` block. `None` if it is unknown.
pub fn condition(
    context: &EvalContext,
    address: &ResourceInstance,
    data: &RepetitionData,
    caller: Caller,
    expression: &Expression,
) -> Result<Option<bool>, Errors> {
    let reader = Reader::Instance(address.clone());
    let value =
        context.try_evaluate(&reader, &address.module, data, Some(caller), |evaluation| {
            evaluation.expression(expression)
        })?;
    let problem = match convert(&value.unmark(), &Type::Bool) {
        Ok(value) if value.is_null() => "a condition must be true or false, not null".to_owned(),
        Ok(value) => return Ok(value.as_bool()),
        Err(error) => error.message.to_string(),
    };
    let detail = format!("Invalid expression value: {problem}.");
    let error = Diagnostic::error("Incorrect value type", detail).at(expression.span);
    Err(vec![error.for_address(address.to_string())])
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
