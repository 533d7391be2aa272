//! A provider that is built from closures.

use async_trait::async_trait;
use futures::future::BoxFuture;
use providers::{
    ApplyResourceRequest, ApplyResourceResponse, CallFunctionRequest, ConfigureRequest,
    EphemeralHandle, FunctionError, ImportResourceRequest, ImportResourceResponse,
    OpenEphemeralRequest, OpenEphemeralResponse, PlanResourceRequest, PlanResourceResponse,
    Provider, ProviderError, ProviderSchema, ReadDataSourceRequest, ReadDataSourceResponse,
    ReadResourceRequest, ReadResourceResponse, RenewEphemeralResponse, Response,
    UpgradeIdentityRequest, UpgradeResourceStateRequest,
};
use std::sync::Arc;
use values::Value;
use values::address::ProviderAddress;

/// The result of a call to a provider.
pub type Reply<T> = Result<Response<T>, ProviderError>;

/// A closure or function of the form `async fn(state: S, request: Request) -> Reply<T>`.
pub trait Handler<S, Request, T>: Send + Sync + 'static {
    /// Calls it.
    fn handle(&self, state: S, request: Request) -> BoxFuture<'static, Reply<T>>;
}

impl<S, Request, T, F, Fut> Handler<S, Request, T> for F
where
    F: Fn(S, Request) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = Reply<T>> + Send + 'static,
{
    fn handle(&self, state: S, request: Request) -> BoxFuture<'static, Reply<T>> {
        Box::pin(self(state, request))
    }
}

type Slot<S, Request, T> = Option<Box<dyn Handler<S, Request, T>>>;
type Function<S> = fn(&S, CallFunctionRequest) -> Result<Value, FunctionError>;

/// A provider whose calls are handled by closures, each of which receives a clone of the state `S`.
///
/// It accepts every configuration, and decodes stored objects with its schema. Any other call that
/// has no handler fails with [`ProviderError::Unsupported`].
///
/// ```text
/// TestProvider::new(address, cloud.clone())
///     .with_schema(schema())
///     .on_read(Cloud::read)
///     .on_import(|_, _| async { Ok(Response::failed(access_denied())) })
/// ```
#[must_use]
pub struct TestProvider<S> {
    address: ProviderAddress,
    state: S,
    schema: Option<Arc<ProviderSchema>>,
    configure: Slot<S, ConfigureRequest, ()>,
    upgrade_state: Slot<S, UpgradeResourceStateRequest, Value>,
    upgrade_identity: Slot<S, UpgradeIdentityRequest, Value>,
    read: Slot<S, ReadResourceRequest, ReadResourceResponse>,
    plan: Slot<S, PlanResourceRequest, PlanResourceResponse>,
    apply: Slot<S, ApplyResourceRequest, ApplyResourceResponse>,
    import: Slot<S, ImportResourceRequest, ImportResourceResponse>,
    read_data_source: Slot<S, ReadDataSourceRequest, ReadDataSourceResponse>,
    open_ephemeral: Slot<S, OpenEphemeralRequest, OpenEphemeralResponse>,
    renew_ephemeral: Slot<S, EphemeralHandle, RenewEphemeralResponse>,
    close_ephemeral: Slot<S, EphemeralHandle, ()>,
    call_function: Option<Function<S>>,
    stop: fn(&S),
}

impl<S: Clone + Send + Sync + 'static> TestProvider<S> {
    /// A provider without a schema or handlers.
    pub fn new(address: &ProviderAddress, state: S) -> Self {
        Self {
            address: address.clone(),
            state,
            schema: None,
            configure: None,
            upgrade_state: None,
            upgrade_identity: None,
            read: None,
            plan: None,
            apply: None,
            import: None,
            read_data_source: None,
            open_ephemeral: None,
            renew_ephemeral: None,
            close_ephemeral: None,
            call_function: None,
            stop: |_| {},
        }
    }

    /// Sets the schema. Without one, a call that needs it panics.
    pub fn with_schema(self, schema: impl Into<Arc<ProviderSchema>>) -> Self {
        Self { schema: Some(schema.into()), ..self }
    }

    /// Handles the configuration, which is otherwise accepted.
    pub fn on_configure(self, handler: impl Handler<S, ConfigureRequest, ()>) -> Self {
        Self { configure: Some(Box::new(handler)), ..self }
    }

    /// Upgrades stored objects, which are otherwise decoded with the schema.
    pub fn on_upgrade_state(
        self,
        handler: impl Handler<S, UpgradeResourceStateRequest, Value>,
    ) -> Self {
        Self { upgrade_state: Some(Box::new(handler)), ..self }
    }

    /// Upgrades stored identities.
    pub fn on_upgrade_identity(
        self,
        handler: impl Handler<S, UpgradeIdentityRequest, Value>,
    ) -> Self {
        Self { upgrade_identity: Some(Box::new(handler)), ..self }
    }

    /// Reads managed resources.
    pub fn on_read(
        self,
        handler: impl Handler<S, ReadResourceRequest, ReadResourceResponse>,
    ) -> Self {
        Self { read: Some(Box::new(handler)), ..self }
    }

    /// Plans changes.
    pub fn on_plan(
        self,
        handler: impl Handler<S, PlanResourceRequest, PlanResourceResponse>,
    ) -> Self {
        Self { plan: Some(Box::new(handler)), ..self }
    }

    /// Applies changes.
    pub fn on_apply(
        self,
        handler: impl Handler<S, ApplyResourceRequest, ApplyResourceResponse>,
    ) -> Self {
        Self { apply: Some(Box::new(handler)), ..self }
    }

    /// Imports objects.
    pub fn on_import(
        self,
        handler: impl Handler<S, ImportResourceRequest, ImportResourceResponse>,
    ) -> Self {
        Self { import: Some(Box::new(handler)), ..self }
    }

    /// Reads data sources.
    pub fn on_read_data_source(
        self,
        handler: impl Handler<S, ReadDataSourceRequest, ReadDataSourceResponse>,
    ) -> Self {
        Self { read_data_source: Some(Box::new(handler)), ..self }
    }

    /// Opens ephemeral resources.
    pub fn on_open_ephemeral(
        self,
        handler: impl Handler<S, OpenEphemeralRequest, OpenEphemeralResponse>,
    ) -> Self {
        Self { open_ephemeral: Some(Box::new(handler)), ..self }
    }

    /// Renews ephemeral resources.
    pub fn on_renew_ephemeral(
        self,
        handler: impl Handler<S, EphemeralHandle, RenewEphemeralResponse>,
    ) -> Self {
        Self { renew_ephemeral: Some(Box::new(handler)), ..self }
    }

    /// Closes ephemeral resources.
    pub fn on_close_ephemeral(self, handler: impl Handler<S, EphemeralHandle, ()>) -> Self {
        Self { close_ephemeral: Some(Box::new(handler)), ..self }
    }

    /// Evaluates the provider's functions.
    pub fn on_call_function(self, function: Function<S>) -> Self {
        Self { call_function: Some(function), ..self }
    }

    /// Handles requests to stop, which are otherwise ignored.
    pub fn on_stop(self, stop: fn(&S)) -> Self {
        Self { stop, ..self }
    }

    fn required_schema(&self) -> &Arc<ProviderSchema> {
        self.schema.as_ref().expect("the test gave this provider no schema")
    }

    async fn call<Request: 'static, T: 'static>(
        &self,
        handler: &Slot<S, Request, T>,
        name: &'static str,
        request: Request,
    ) -> Reply<T> {
        match handler {
            Some(handler) => handler.handle(self.state.clone(), request).await,
            None => Err(ProviderError::unsupported(&self.address, name)),
        }
    }
}

#[async_trait]
impl<S: Clone + Send + Sync + 'static> Provider for TestProvider<S> {
    fn address(&self) -> &ProviderAddress {
        &self.address
    }

    async fn schema(&self) -> Reply<Arc<ProviderSchema>> {
        Ok(Response::ok(self.required_schema().clone()))
    }

    async fn validate_provider_config(&self, config: &Value) -> Reply<Value> {
        Ok(Response::ok(config.clone()))
    }

    async fn validate_resource_config(&self, _: &str, _: &Value, _: bool) -> Reply<()> {
        Ok(Response::ok(()))
    }

    async fn validate_data_config(&self, _: &str, _: &Value) -> Reply<()> {
        Ok(Response::ok(()))
    }

    async fn validate_ephemeral_config(&self, _: &str, _: &Value) -> Reply<()> {
        Ok(Response::ok(()))
    }

    async fn configure(&self, request: ConfigureRequest) -> Reply<()> {
        match &self.configure {
            Some(handler) => handler.handle(self.state.clone(), request).await,
            None => Ok(Response::ok(())),
        }
    }

    async fn upgrade_resource_state(&self, request: UpgradeResourceStateRequest) -> Reply<Value> {
        if let Some(handler) = &self.upgrade_state {
            return handler.handle(self.state.clone(), request).await;
        }
        let ty = self.required_schema().resources[&request.ty].ty();
        let object = values::json::from_json(&request.json, ty);
        Ok(Response::ok(object.expect("a stored object matches the schema")))
    }

    async fn upgrade_resource_identity(&self, request: UpgradeIdentityRequest) -> Reply<Value> {
        self.call(&self.upgrade_identity, "UpgradeResourceIdentity", request).await
    }

    async fn read_resource(&self, request: ReadResourceRequest) -> Reply<ReadResourceResponse> {
        self.call(&self.read, "ReadResource", request).await
    }

    async fn plan_resource(&self, request: PlanResourceRequest) -> Reply<PlanResourceResponse> {
        self.call(&self.plan, "PlanResourceChange", request).await
    }

    async fn apply_resource(&self, request: ApplyResourceRequest) -> Reply<ApplyResourceResponse> {
        self.call(&self.apply, "ApplyResourceChange", request).await
    }

    async fn import_resource(
        &self,
        request: ImportResourceRequest,
    ) -> Reply<ImportResourceResponse> {
        self.call(&self.import, "ImportResourceState", request).await
    }

    async fn read_data_source(
        &self,
        request: ReadDataSourceRequest,
    ) -> Reply<ReadDataSourceResponse> {
        self.call(&self.read_data_source, "ReadDataSource", request).await
    }

    async fn open_ephemeral(&self, request: OpenEphemeralRequest) -> Reply<OpenEphemeralResponse> {
        self.call(&self.open_ephemeral, "OpenEphemeralResource", request).await
    }

    async fn renew_ephemeral(&self, request: EphemeralHandle) -> Reply<RenewEphemeralResponse> {
        self.call(&self.renew_ephemeral, "RenewEphemeralResource", request).await
    }

    async fn close_ephemeral(&self, request: EphemeralHandle) -> Reply<()> {
        self.call(&self.close_ephemeral, "CloseEphemeralResource", request).await
    }

    async fn call_function(
        &self,
        request: CallFunctionRequest,
    ) -> Result<Result<Value, FunctionError>, ProviderError> {
        match self.call_function {
            Some(function) => Ok(function(&self.state, request)),
            None => Err(ProviderError::unsupported(&self.address, "CallFunction")),
        }
    }

    async fn stop(&self) -> Result<(), ProviderError> {
        (self.stop)(&self.state);
        Ok(())
    }

    async fn close(&self) {}
}
