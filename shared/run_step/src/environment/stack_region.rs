//! Keeps the stack's region from an estate's programs.
//!
//! Lambda and CodeBuild set `AWS_REGION`, but the estate's objects may be in any region. An AWS
//! provider that took the stack's would create new objects apart from the old ones.

use super::estate_inputs::EstateInputs;
use super::function::FunctionEnvironment;
use super::google_federation;
use async_trait::async_trait;
use providers::plugin::PluginHost;
use providers::{
    ConfigureRequest, Provider, ProviderDiagnostic, ProviderError, ProviderSchema, Providers,
    Response,
};
use run_model::deployment::REGION_VARIABLES;
use std::sync::Arc;
use values::Value;
use values::address::ProviderAddress;

/// The providers that work in the region of `AWS_REGION`.
pub const AWS_PROVIDERS: [&str; 2] = ["aws", "awscc"];
/// The arguments of those providers that give them a region, or a file that may have one.
const ARGUMENTS: [&str; 3] = ["region", "profile", "shared_config_files"];

impl FunctionEnvironment {
    /// The region that AWS has given this process. `plumb serve` has none: its region is the
    /// operator's choice, as for Terraform.
    pub(super) fn stack_region(&self) -> Option<&str> {
        if self.local.is_some() { None } else { self.inherited_variable("AWS_REGION") }
    }
}

/// Gives Google's providers the stack's region, unless the estate sets one. To federate from AWS,
/// they sign a request in any region, which they read from the environment.
pub fn share_with_google(
    mut host: PluginHost,
    function: &FunctionEnvironment,
    inputs: &EstateInputs,
) -> PluginHost {
    if let Some(region) = function.stack_region()
        && !sets_region(inputs)
    {
        for provider in google_federation::PROVIDERS {
            host = host.with_variable_for(provider, "AWS_REGION", region);
        }
    }
    host
}

/// Makes an AWS provider that fails without a region name the line to add.
pub fn explain_failures(
    providers: Arc<dyn Providers>,
    function: &FunctionEnvironment,
    inputs: &EstateInputs,
) -> Arc<dyn Providers> {
    let Some(region) = function.stack_region() else { return providers };
    if sets_region(inputs) || inputs.has_profile_with_region() {
        return providers;
    }
    let mut advice = format!(
        "A provider does not take the stack's region, {region}, because its objects may be in \
         another. Add their region to the provider's block:\n  region = \"REGION\""
    );
    // The variable would replace the regions of the profiles.
    if !inputs.has_profiles() {
        advice.push_str(
            "\n\nOr add it to the estate's table in deployment.toml:\n  environment.AWS_REGION = \"REGION\"",
        );
    }
    Arc::new(ExplainingProviders { providers, advice })
}

fn sets_region(inputs: &EstateInputs) -> bool {
    REGION_VARIABLES.iter().any(|name| inputs.variable(name).is_some())
}

struct ExplainingProviders {
    providers: Arc<dyn Providers>,
    advice: String,
}

#[async_trait]
impl Providers for ExplainingProviders {
    async fn start(&self, address: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        let provider = self.providers.start(address).await?;
        if !AWS_PROVIDERS.contains(&&*address.ty) {
            return Ok(provider);
        }
        Ok(Arc::new(ExplainingProvider { provider, advice: self.advice.clone() }))
    }

    fn beneath(&self) -> Option<&dyn Providers> {
        Some(&*self.providers)
    }
}

struct ExplainingProvider {
    provider: Arc<dyn Provider>,
    advice: String,
}

#[async_trait]
impl Provider for ExplainingProvider {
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
        let may_have_region = ARGUMENTS.iter().any(|name| is_set(&request.config, name));
        let mut response = self.provider.configure(request).await?;
        if response.has_errors() && !may_have_region {
            let error = ProviderDiagnostic::error("The AWS provider has no region", &self.advice);
            response.diagnostics.push(error);
        }
        Ok(response)
    }

    async fn stop(&self) -> Result<(), ProviderError> {
        self.provider.stop().await
    }

    async fn close(&self) {
        self.provider.close().await;
    }
}

fn is_set(config: &Value, argument: &str) -> bool {
    config.attribute(argument).is_some_and(|value| !value.is_null() && value.as_str() != Some(""))
}
