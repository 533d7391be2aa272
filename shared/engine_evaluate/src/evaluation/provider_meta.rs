//! `provider_meta`, which a module sends to a provider with every request about its resources.

use crate::evaluation::provider_instances::matches_block;
use crate::evaluation::{EvalContext, Operation, RepetitionData};
use async_trait::async_trait;
use language::diagnostics::Diagnostic;
use language::module::ProviderMeta;
use providers::{
    ApplyResourceRequest, ApplyResourceResponse, PlanResourceRequest, PlanResourceResponse,
    Provider, ProviderError, ProviderSchema, ReadDataSourceRequest, ReadDataSourceResponse,
    ReadResourceRequest, ReadResourceResponse, Response,
};
use std::collections::BTreeMap;
use std::sync::Arc;
use values::Value;
use values::address::{
    ConfigResource, ModuleInstance, ModulePath, ProviderAddress, ProviderConfigAddress,
    ResourceInstance,
};

/// A running provider that adds the module's `provider_meta` to its requests.
pub fn running_for(
    context: &EvalContext,
    address: &ProviderConfigAddress,
    module: &ModulePath,
) -> Option<Arc<dyn Provider>> {
    let provider = context.provider(address)?;
    Some(match evaluate_meta(context, module, &address.provider) {
        Some(meta) => Arc::new(WithMeta { provider, meta }),
        None => provider,
    })
}

/// Like `running_for`, for one instance, with any test mocks or overrides applied.
pub fn running_at(
    context: &EvalContext,
    address: &ProviderConfigAddress,
    instance: &ResourceInstance,
) -> Option<Arc<dyn Provider>> {
    let running = running_for(context, address, &instance.module.path())?;
    if !matches_block(context, address) {
        return None;
    }
    Some(context.pool.doubled(address, &running, instance))
}

/// An error if a resource's module sets `provider_meta` for a provider that does not support it.
pub fn unwanted(
    context: &EvalContext,
    resource: &ConfigResource,
    provider: &ProviderAddress,
) -> Option<Diagnostic> {
    let meta = declared(context, &resource.module, provider)?;
    let schemas = context.pool.schema(provider)?;
    if schemas.provider_meta.is_some() {
        return None;
    }
    let summary = format!("Provider {provider} doesn't support provider_meta");
    let detail = format!(
        "The resource {resource} belongs to a provider that doesn't support provider_meta blocks"
    );
    Some(Diagnostic::error(summary, detail).at(meta.span))
}

fn declared<'c>(
    context: &'c EvalContext,
    module: &ModulePath,
    provider: &ProviderAddress,
) -> Option<&'c ProviderMeta> {
    let declared = &context.node(module)?.module;
    declared
        .settings
        .provider_metas
        .values()
        .find(|meta| declared.provider_for_local_name(&meta.local_name) == *provider)
}

/// Evaluates a module's `provider_meta`. Returns `None` if there is none, if the provider does not
/// support it, or after reporting an error.
pub fn evaluate_meta(
    context: &EvalContext,
    module: &ModulePath,
    provider: &ProviderAddress,
) -> Option<Value> {
    if context.operation == Operation::Validate {
        return None;
    }
    let meta = declared(context, module, provider)?;
    let schemas = context.pool.schema(provider)?;
    let schema = schemas.provider_meta.as_ref()?;
    // `provider_meta` contains only constants, so any scope will do.
    let scope = ModuleInstance::root();
    let data = RepetitionData::default();
    context.evaluate(&scope, &data, None, |evaluation| evaluation.body(&meta.config, &schema.block))
}

/// A provider wrapper that adds one module's `provider_meta` to requests.
struct WithMeta {
    provider: Arc<dyn Provider>,
    meta: Value,
}

impl WithMeta {
    /// The module's `provider_meta`, overridden by the attributes that a request already has.
    fn with(&self, request_meta: Option<Value>) -> Option<Value> {
        let Some(request_meta) = request_meta else { return Some(self.meta.clone()) };
        let mut attributes: BTreeMap<Arc<str>, Value> =
            self.meta.as_map().cloned().unwrap_or_default();
        let non_null =
            request_meta.as_map().into_iter().flatten().filter(|(_, value)| !value.is_null());
        attributes.extend(non_null.map(|(name, value)| (name.clone(), value.clone())));
        Some(Value::object(attributes))
    }
}

#[async_trait]
impl Provider for WithMeta {
    fn address(&self) -> &ProviderAddress {
        self.provider.address()
    }

    fn beneath(&self) -> Option<&dyn Provider> {
        Some(&*self.provider)
    }

    async fn schema(&self) -> Result<Response<Arc<ProviderSchema>>, ProviderError> {
        self.provider.schema().await
    }

    async fn read_resource(
        &self,
        request: ReadResourceRequest,
    ) -> Result<Response<ReadResourceResponse>, ProviderError> {
        let provider_meta = self.with(request.provider_meta);
        self.provider.read_resource(ReadResourceRequest { provider_meta, ..request }).await
    }

    async fn plan_resource(
        &self,
        request: PlanResourceRequest,
    ) -> Result<Response<PlanResourceResponse>, ProviderError> {
        let provider_meta = self.with(request.provider_meta);
        self.provider.plan_resource(PlanResourceRequest { provider_meta, ..request }).await
    }

    async fn apply_resource(
        &self,
        request: ApplyResourceRequest,
    ) -> Result<Response<ApplyResourceResponse>, ProviderError> {
        let provider_meta = self.with(request.provider_meta);
        self.provider.apply_resource(ApplyResourceRequest { provider_meta, ..request }).await
    }

    async fn read_data_source(
        &self,
        request: ReadDataSourceRequest,
    ) -> Result<Response<ReadDataSourceResponse>, ProviderError> {
        let provider_meta = self.with(request.provider_meta);
        self.provider.read_data_source(ReadDataSourceRequest { provider_meta, ..request }).await
    }

    async fn stop(&self) -> Result<(), ProviderError> {
        self.provider.stop().await
    }

    async fn close(&self) {
        self.provider.close().await;
    }
}
