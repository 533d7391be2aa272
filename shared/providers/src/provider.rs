use crate::{
    ApplyResourceRequest, ApplyResourceResponse, CallFunctionRequest, ConfigureRequest,
    EphemeralHandle, FunctionError, ImportResourceRequest, ImportResourceResponse,
    InvokeActionRequest, ListRequest, MoveResourceRequest, MoveResourceResponse,
    OpenEphemeralRequest, OpenEphemeralResponse, PlanActionRequest, PlanActionResponse,
    PlanResourceRequest, PlanResourceResponse, ProviderError, ProviderSchema,
    ReadDataSourceRequest, ReadDataSourceResponse, ReadResourceRequest, ReadResourceResponse,
    RenewEphemeralResponse, Response, ShowProgress, TakeListed, UpgradeIdentityRequest,
    UpgradeResourceStateRequest, ValidateListRequest,
};
use async_trait::async_trait;
use std::sync::Arc;
use values::Value;
use values::address::ProviderAddress;

/// One instance of a provider: unconfigured at first, then configured once.
///
/// A call that an implementation does not override is forwarded to the provider
/// [beneath](Provider::beneath) it, or is unsupported if there is none.
///
/// Calls may run concurrently. Marks on request values are dropped. Every value in a response has
/// its schema's type.
///
/// A call fails with a [`ProviderError`] if the provider could not be reached or violated its
/// protocol. Errors that the provider reports are in the [`Response`].
#[async_trait]
pub trait Provider: Send + Sync {
    /// The provider's address.
    fn address(&self) -> &ProviderAddress;

    /// The provider that this one wraps, which handles the calls that this one does not override.
    /// Most providers have none.
    fn beneath(&self) -> Option<&dyn Provider> {
        None
    }

    /// Whether an apply may change anything besides the stored state. If not, a call whose outcome
    /// is unknown can simply be repeated.
    fn reaches_outside(&self) -> bool {
        self.beneath().is_none_or(Provider::reaches_outside)
    }

    /// The provider's full schema. It is requested at most once.
    async fn schema(&self) -> Result<Response<Arc<ProviderSchema>>, ProviderError>;

    /// Validates the provider's configuration, and returns the value to pass to `configure`.
    async fn validate_provider_config(
        &self,
        config: &Value,
    ) -> Result<Response<Value>, ProviderError> {
        delegate_of(self, "ValidateProviderConfig")?.validate_provider_config(config).await
    }

    /// Checks a managed resource's configuration, unknowns included.
    async fn validate_resource_config(
        &self,
        ty: &str,
        config: &Value,
        write_only_allowed: bool,
    ) -> Result<Response<()>, ProviderError> {
        delegate_of(self, "ValidateResourceConfig")?
            .validate_resource_config(ty, config, write_only_allowed)
            .await
    }

    /// Checks a data source's configuration, unknowns included.
    async fn validate_data_config(
        &self,
        ty: &str,
        config: &Value,
    ) -> Result<Response<()>, ProviderError> {
        delegate_of(self, "ValidateDataResourceConfig")?.validate_data_config(ty, config).await
    }

    /// Checks an ephemeral resource's configuration, unknowns included.
    async fn validate_ephemeral_config(
        &self,
        ty: &str,
        config: &Value,
    ) -> Result<Response<()>, ProviderError> {
        delegate_of(self, "ValidateEphemeralResourceConfig")?
            .validate_ephemeral_config(ty, config)
            .await
    }

    /// Configures this instance.
    async fn configure(&self, request: ConfigureRequest) -> Result<Response<()>, ProviderError> {
        delegate_of(self, "ConfigureProvider")?.configure(request).await
    }

    /// Upgrades a stored object to the current schema.
    async fn upgrade_resource_state(
        &self,
        request: UpgradeResourceStateRequest,
    ) -> Result<Response<Value>, ProviderError> {
        delegate_of(self, "UpgradeResourceState")?.upgrade_resource_state(request).await
    }

    /// Upgrades a stored identity to the current identity schema.
    async fn upgrade_resource_identity(
        &self,
        request: UpgradeIdentityRequest,
    ) -> Result<Response<Value>, ProviderError> {
        delegate_of(self, "UpgradeResourceIdentity")?.upgrade_resource_identity(request).await
    }

    /// Reads the current state of a remote object.
    async fn read_resource(
        &self,
        request: ReadResourceRequest,
    ) -> Result<Response<ReadResourceResponse>, ProviderError> {
        delegate_of(self, "ReadResource")?.read_resource(request).await
    }

    /// Plans a change to one resource instance, without changing anything.
    async fn plan_resource(
        &self,
        request: PlanResourceRequest,
    ) -> Result<Response<PlanResourceResponse>, ProviderError> {
        delegate_of(self, "PlanResourceChange")?.plan_resource(request).await
    }

    /// Applies a planned change. The response has a value even if it has errors.
    async fn apply_resource(
        &self,
        request: ApplyResourceRequest,
    ) -> Result<Response<ApplyResourceResponse>, ProviderError> {
        delegate_of(self, "ApplyResourceChange")?.apply_resource(request).await
    }

    /// Imports an existing remote object.
    async fn import_resource(
        &self,
        request: ImportResourceRequest,
    ) -> Result<Response<ImportResourceResponse>, ProviderError> {
        delegate_of(self, "ImportResourceState")?.import_resource(request).await
    }

    /// Converts an object from another resource type, for a `moved` block.
    async fn move_resource(
        &self,
        request: MoveResourceRequest,
    ) -> Result<Response<MoveResourceResponse>, ProviderError> {
        delegate_of(self, "MoveResourceState")?.move_resource(request).await
    }

    /// Reads a data source.
    async fn read_data_source(
        &self,
        request: ReadDataSourceRequest,
    ) -> Result<Response<ReadDataSourceResponse>, ProviderError> {
        delegate_of(self, "ReadDataSource")?.read_data_source(request).await
    }

    /// Opens an ephemeral resource. The caller must close it.
    async fn open_ephemeral(
        &self,
        request: OpenEphemeralRequest,
    ) -> Result<Response<OpenEphemeralResponse>, ProviderError> {
        delegate_of(self, "OpenEphemeralResource")?.open_ephemeral(request).await
    }

    /// Renews an open ephemeral resource.
    async fn renew_ephemeral(
        &self,
        handle: EphemeralHandle,
    ) -> Result<Response<RenewEphemeralResponse>, ProviderError> {
        delegate_of(self, "RenewEphemeralResource")?.renew_ephemeral(handle).await
    }

    /// Closes an open ephemeral resource.
    async fn close_ephemeral(
        &self,
        handle: EphemeralHandle,
    ) -> Result<Response<()>, ProviderError> {
        delegate_of(self, "CloseEphemeralResource")?.close_ephemeral(handle).await
    }

    /// Validates a list query's configuration, which may contain unknowns.
    async fn validate_list_config(
        &self,
        request: ValidateListRequest,
    ) -> Result<Response<()>, ProviderError> {
        delegate_of(self, "ValidateListResourceConfig")?.validate_list_config(request).await
    }

    /// Lists the remote objects of a resource type, passing each to `take` until that returns
    /// `Break`.
    async fn list(
        &self,
        request: ListRequest,
        take: &mut TakeListed<'_>,
    ) -> Result<(), ProviderError> {
        delegate_of(self, "ListResource")?.list(request, take).await
    }

    /// Generates a configuration from an object's state.
    async fn generate_config(
        &self,
        ty: &str,
        object: &Value,
    ) -> Result<Response<Value>, ProviderError> {
        delegate_of(self, "GenerateResourceConfig")?.generate_config(ty, object).await
    }

    /// Calls a function. Needs no configuration.
    async fn call_function(
        &self,
        request: CallFunctionRequest,
    ) -> Result<Result<Value, FunctionError>, ProviderError> {
        delegate_of(self, "CallFunction")?.call_function(request).await
    }

    /// Checks an action's configuration, unknowns included.
    async fn validate_action_config(
        &self,
        ty: &str,
        config: &Value,
    ) -> Result<Response<()>, ProviderError> {
        delegate_of(self, "ValidateActionConfig")?.validate_action_config(ty, config).await
    }

    /// Checks whether an action could be invoked, without invoking it.
    async fn plan_action(
        &self,
        request: PlanActionRequest,
    ) -> Result<Response<PlanActionResponse>, ProviderError> {
        delegate_of(self, "PlanAction")?.plan_action(request).await
    }

    /// Invokes an action and waits for it to finish, passing its messages to `progress`.
    async fn invoke_action(
        &self,
        request: InvokeActionRequest,
        progress: &ShowProgress<'_>,
    ) -> Result<Response<()>, ProviderError> {
        delegate_of(self, "InvokeAction")?.invoke_action(request, progress).await
    }

    /// Asks the provider to end running calls as soon as it safely can. Those calls still return a
    /// response.
    async fn stop(&self) -> Result<(), ProviderError>;

    /// Shuts down this instance and waits for its process, if it has one, to end. Running calls
    /// fail. Closing twice is harmless.
    async fn close(&self);
}

/// The provider that handles a call that `provider` does not override.
fn delegate_of<'p, P: Provider + ?Sized>(
    provider: &'p P,
    call: &'static str,
) -> Result<&'p dyn Provider, ProviderError> {
    provider.beneath().ok_or_else(|| ProviderError::unsupported(provider.address(), call))
}
