//! Records the paths in the arguments that a plan does not show: those of providers, data sources,
//! ephemeral resources, functions and actions, and those of resources that a provider has refused.

use super::recorder::Recorder;
use async_trait::async_trait;
use providers::{
    CallFunctionRequest, ConfigureRequest, FunctionError, PlanActionRequest, PlanActionResponse,
    PlanResourceRequest, PlanResourceResponse, Provider, ProviderError, ProviderSchema, Providers,
    Response,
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

impl ObservedProvider {
    /// A refused resource is not in the plan, although a file that it names may be the cause.
    fn add_if_refused<T>(&self, config: &Value, response: &Result<Response<T>, ProviderError>) {
        let is_accepted = response.as_ref().is_ok_and(|response| !response.has_errors());
        if !is_accepted {
            self.recorder.add_arguments(config);
        }
    }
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

    async fn validate_resource_config(
        &self,
        ty: &str,
        config: &Value,
        write_only_allowed: bool,
    ) -> Result<Response<()>, ProviderError> {
        let response = self.provider.validate_resource_config(ty, config, write_only_allowed).await;
        self.add_if_refused(config, &response);
        response
    }

    async fn plan_resource(
        &self,
        request: PlanResourceRequest,
    ) -> Result<Response<PlanResourceResponse>, ProviderError> {
        let config = request.config.clone();
        let response = self.provider.plan_resource(request).await;
        self.add_if_refused(&config, &response);
        response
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
        for argument in &request.arguments {
            self.recorder.add_arguments(argument);
        }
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
