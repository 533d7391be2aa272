//! Records the paths in the arguments that a plan does not show: those of providers, data sources, ephemeral resources, functions
//! and actions.

use super::recorder::Recorder;
use async_trait::async_trait;
use providers::{
    CallFunctionRequest, ConfigureRequest, FunctionError, PlanActionRequest, PlanActionResponse,
    Provider, ProviderError, ProviderSchema, Providers, Response,
};
use std::sync::Arc;
use values::Value;
use values::address::ProviderAddress;

pub(super) struct ObservedProviders {
    pub(super) providers: Arc<dyn Providers>,
    pub(super) recorder: Arc<Recorder>,
}

#[async_trait]
impl Providers for ObservedProviders {
    async fn start(&self, address: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        let provider = self.providers.start(address).await?;
        Ok(Arc::new(ObservedProvider { provider, recorder: self.recorder.clone() }))
    }

    fn beneath(&self) -> Option<&dyn Providers> {
        Some(&*self.providers)
    }
}

struct ObservedProvider {
    provider: Arc<dyn Provider>,
    recorder: Arc<Recorder>,
}

#[async_trait]
impl Provider for ObservedProvider {
    fn address(&self) -> &ProviderAddress {
        self.provider.address()
    }

    fn beneath(&self) -> Option<&dyn Provider> {
        Some(&*self.provider)
    }

    async fn schema(&self) -> Result<Response<Arc<ProviderSchema>>, ProviderError> {
        self.provider.schema().await
    }

    async fn configure(&self, request: ConfigureRequest) -> Result<Response<()>, ProviderError> {
        self.recorder.add_arguments(&request.config);
        self.provider.configure(request).await
    }

    async fn validate_data_config(
        &self,
        ty: &str,
        config: &Value,
    ) -> Result<Response<()>, ProviderError> {
        self.recorder.add_arguments(config);
        self.provider.validate_data_config(ty, config).await
    }

    async fn validate_ephemeral_config(
        &self,
        ty: &str,
        config: &Value,
    ) -> Result<Response<()>, ProviderError> {
        self.recorder.add_arguments(config);
        self.provider.validate_ephemeral_config(ty, config).await
    }

    async fn call_function(
        &self,
        request: CallFunctionRequest,
    ) -> Result<Result<Value, FunctionError>, ProviderError> {
        request.arguments.iter().for_each(|argument| self.recorder.add_arguments(argument));
        self.provider.call_function(request).await
    }

    async fn plan_action(
        &self,
        request: PlanActionRequest,
    ) -> Result<Response<PlanActionResponse>, ProviderError> {
        self.recorder.add_arguments(&request.config);
        self.provider.plan_action(request).await
    }

    async fn stop(&self) -> Result<(), ProviderError> {
        self.provider.stop().await
    }

    async fn close(&self) {
        self.provider.close().await;
    }
}
