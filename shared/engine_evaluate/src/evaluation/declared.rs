//! A declared resource with its provider and schema.

use crate::evaluation::provider_meta::running_for;
use crate::evaluation::{
    EvalContext, Expansion, Reader, RepetitionData, evaluating, provider_instances,
};
use crate::graph::vertex::{Vertex, provider_exists};
use crate::provider::schemas::resource_schema;
use language::diagnostics::Diagnostic;
use language::module::{ModuleNode, ResourceBlock};
use language::source::Span;
use language::syntax::ast::Body;
use language::syntax::suggest;
use providers::{Provider, ProviderSchema, TypedSchema};
use std::sync::Arc;
use values::address::{
    ConfigResource, ModuleInstance, ProviderAddress, ProviderConfigAddress, Resource,
    ResourceInstance, ResourceMode,
};

/// The data shared by all instances of a declared resource.
pub struct Declared {
    pub resource: ConfigResource,
    pub node: Arc<ModuleNode>,
    pub provider_address: ProviderConfigAddress,
    pub provider: Arc<dyn Provider>,
    pub schema: TypedSchema,
}

impl Declared {
    /// Looks up a resource with its running provider and its schema. Returns `None` after reporting
    /// an error.
    pub fn look_up(context: &EvalContext, resource: &ConfigResource) -> Option<Declared> {
        let block = context.node(&resource.module)?.module.resources.get(&resource.resource)?;
        let provider = context.configuration.provider_for(resource)?;
        Declared::with_provider(context, resource, provider, block.type_span)
    }

    /// Like `look_up`, for a resource that may have no block. `named` is the span of its type name.
    pub fn with_provider(
        context: &EvalContext,
        resource: &ConfigResource,
        provider_address: ProviderConfigAddress,
        named: Span,
    ) -> Option<Declared> {
        let node = context.node(&resource.module)?.clone();
        if !provider_is_configured(context, &provider_address, resource) {
            return None;
        }
        let provider = running_for(context, &provider_address, &resource.module)?;
        let schemas = context.pool.schema(&provider_address.provider)?;
        let Resource { mode, ty, .. } = &resource.resource;
        let Some(schema) = resource_schema(&schemas, *mode, ty).cloned() else {
            let error = unsupported(&resource.resource, &provider_address.provider, &schemas);
            context.report([error.at(named)]);
            return None;
        };
        Some(Declared { resource: resource.clone(), node, provider_address, provider, schema })
    }

    /// The provider to call for one instance, with any test mocks or overrides applied.
    pub fn provider_of(
        &self,
        context: &EvalContext,
        instance: &ResourceInstance,
    ) -> Arc<dyn Provider> {
        context.pool.doubled(&self.provider_address, &self.provider, instance)
    }

    /// Selects the provider instance for one resource instance, if the provider has `for_each`.
    /// Before this selection, `provider` is an unconfigured process. `None` after an error.
    pub async fn for_instance(
        self: &Arc<Self>,
        context: &Arc<EvalContext>,
        address: &ResourceInstance,
        data: &RepetitionData,
    ) -> Option<Arc<Declared>> {
        if !context.configuration.has_provider_instances(&self.provider_address) {
            return Some(self.clone());
        }
        let this = self.clone();
        let context = context.clone();
        let address = address.clone();
        let data = data.clone();
        evaluating(move || {
            let provider =
                provider_instances::select(&context, &this.provider_address, &address, &data)?;
            Declared::with_provider(&context, &this.resource, provider, this.block()?.type_span)
                .map(Arc::new)
        })
        .await
    }

    pub fn block(&self) -> Option<&ResourceBlock> {
        self.node.module.resources.get(&self.resource.resource)
    }

    /// The body and span for the provider's diagnostics.
    pub fn place(&self) -> (Option<&Body>, Option<Span>) {
        let block = self.block();
        (block.map(|block| &*block.config), block.map(|block| block.span))
    }

    /// The instances in one instance of the module; `None` after an error.
    pub async fn expand(
        self: &Arc<Self>,
        context: &Arc<EvalContext>,
        module: &ModuleInstance,
    ) -> Option<Expansion> {
        let declared = self.clone();
        let context = context.clone();
        let module = module.clone();
        evaluating(move || {
            let block = declared.block()?;
            let reader = Reader::Expansion(declared.resource.resource.absolute(&module));
            context.expand(
                Vertex::Resource(declared.resource.clone()),
                reader,
                &module,
                &block.repetition,
            )
        })
        .await
    }
}

/// The error for a type that the provider does not support.
fn unsupported(
    resource: &Resource,
    provider: &ProviderAddress,
    schemas: &ProviderSchema,
) -> Diagnostic {
    let ty = &resource.ty;
    let (summary, noun, other) = match resource.mode {
        ResourceMode::Managed => (
            "Invalid resource type",
            "resource type",
            schemas.data_sources.contains_key(ty).then_some(("data source", "data", "resource")),
        ),
        ResourceMode::Data => (
            "Invalid data source",
            "data source",
            schemas.resources.contains_key(ty).then_some((
                "managed resource type",
                "resource",
                "data",
            )),
        ),
        ResourceMode::Ephemeral => ("Invalid ephemeral resource", "ephemeral resource", None),
        ResourceMode::List => ("Invalid list resource", "list resource", None),
    };
    let name = provider.for_display();
    let mut detail = format!("The provider {name} does not support {noun} {:?}.", &**ty);
    let near = match resource.mode {
        ResourceMode::Managed => suggest(ty, schemas.resources.keys().map(|name| &**name)),
        ResourceMode::Data => suggest(ty, schemas.data_sources.keys().map(|name| &**name)),
        ResourceMode::Ephemeral | ResourceMode::List => None,
    };
    if let (None, Some(near)) = (other, near) {
        detail.push_str(&format!(" Did you mean {near:?}?"));
    }
    if let Some((kind, right, wrong)) = other {
        detail.push_str(&format!(
            "\n\nDid you intend to use the {kind} {:?}? If so, declare this using a \
             {right:?} block instead of a {wrong:?} block.",
            &**ty
        ));
    }
    Diagnostic::error(summary, detail)
}

/// Whether a provider configuration [exists](provider_exists). Reports an error if not.
pub fn provider_is_configured(
    context: &EvalContext,
    address: &ProviderConfigAddress,
    needed_by: &dyn std::fmt::Display,
) -> bool {
    if provider_exists(&context.configuration, address) {
        return true;
    }
    context.report([Diagnostic::error(
        "Provider configuration not present",
        format!("To work with {needed_by} its original provider configuration at {address} is required, but it has been removed. This occurs when a provider configuration is removed while objects created by that provider still exist in the state. Re-add the provider configuration to destroy {needed_by}, after which you can remove the provider configuration again."),
    )]);
    false
}
