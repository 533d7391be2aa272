//! A mock provider, which changes no remote object.

use super::DoubleValues;
use super::composition::{Composition, Missing};
use crate::change_rules::computed_blocks::with_unset_blocks_empty;
use crate::change_rules::without_write_only;
use crate::provider::schemas::resource_schema;
use async_trait::async_trait;
use providers::{
    ApplyResourceRequest, ApplyResourceResponse, ConfigureRequest, EphemeralHandle,
    ImportResourceRequest, ImportResourceResponse, ImportedResource, InvokeActionRequest,
    OpenEphemeralRequest, OpenEphemeralResponse, PlanActionRequest, PlanActionResponse,
    PlanResourceRequest, PlanResourceResponse, Provider, ProviderDiagnostic, ProviderError,
    ProviderSchema, ReadDataSourceRequest, ReadDataSourceResponse, ReadResourceRequest,
    ReadResourceResponse, RenewEphemeralResponse, Response, ShowProgress,
    UpgradeResourceStateRequest,
};
use std::sync::Arc;
use values::Value;
use values::address::{ProviderAddress, ResourceInstance, ResourceMode};

/// A mock of a provider, for all its resource instances or for one.
pub(super) struct Double {
    /// The real provider, for its schema, validation and functions.
    pub(super) real: Arc<dyn Provider>,
    pub(super) schemas: Arc<ProviderSchema>,
    pub(super) seed: [u8; 16],
    /// The instance; `None` for the provider as a whole.
    pub(super) instance: Option<ResourceInstance>,
    /// The values that the test gives.
    pub(super) own: Option<DoubleValues>,
    /// Whether the test's values override this instance, instead of being defaults for its type.
    pub(super) overrides: bool,
}

impl Double {
    /// The object with its missing attributes generated, or made unknown.
    fn composed(
        &self,
        mode: ResourceMode,
        ty: &Arc<str>,
        object: &Value,
        missing: Missing,
        known_in_plan: bool,
    ) -> Response<Value> {
        let Some(schema) = resource_schema(&self.schemas, mode, ty) else {
            let error = ProviderDiagnostic::error(
                "No such type",
                format!("The provider {} has no type {ty:?}.", self.real.address()),
            );
            return Response::failed(error);
        };
        let instance = self.instance.as_ref().map(ToString::to_string).unwrap_or_default();
        let origin = format!("{}\n{instance}\n{}\n{ty}", hex::encode(self.seed), mode.as_str());
        let mut composition = Composition::new(self.own.as_ref(), missing, known_in_plan, origin);
        let object = composition.object(&schema.block, object);
        if composition.problems.is_empty() {
            Response::ok(object)
        } else {
            Response { value: None, diagnostics: composition.problems }
        }
    }

    /// The object that an import of an overridden instance returns.
    fn imported(&self, ty: &Arc<str>) -> Response<Value> {
        let schema = resource_schema(&self.schemas, ResourceMode::Managed, ty);
        let empty =
            schema.map(|schema| schema.block.empty_value()).unwrap_or_else(Value::dynamic_null);
        self.composed(ResourceMode::Managed, ty, &empty, Missing::Null, true)
    }
}

#[async_trait]
impl Provider for Double {
    fn address(&self) -> &ProviderAddress {
        self.real.address()
    }

    /// Validation and function calls go to the real provider, since they have no remote effects.
    /// All calls that do are implemented here.
    fn beneath(&self) -> Option<&dyn Provider> {
        Some(&*self.real)
    }

    async fn schema(&self) -> Result<Response<Arc<ProviderSchema>>, ProviderError> {
        self.real.schema().await
    }

    /// A mock is not configured.
    async fn validate_provider_config(
        &self,
        config: &Value,
    ) -> Result<Response<Value>, ProviderError> {
        Ok(Response::ok(config.clone()))
    }

    async fn configure(&self, _: ConfigureRequest) -> Result<Response<()>, ProviderError> {
        Ok(Response::ok(()))
    }

    /// Decodes the state here if possible, because the real provider may need a configuration or
    /// refuse generated values.
    async fn upgrade_resource_state(
        &self,
        request: UpgradeResourceStateRequest,
    ) -> Result<Response<Value>, ProviderError> {
        let schema = self
            .schemas
            .resources
            .get(&request.ty)
            .filter(|schema| schema.version == request.version);
        match schema.and_then(|schema| values::json::from_json(&request.json, schema.ty()).ok()) {
            Some(object) => Ok(Response::ok(object)),
            None => self.real.upgrade_resource_state(request).await,
        }
    }

    async fn read_resource(
        &self,
        request: ReadResourceRequest,
    ) -> Result<Response<ReadResourceResponse>, ProviderError> {
        Ok(Response::ok(ReadResourceResponse {
            state: request.current,
            private: request.private,
            deferred: None,
            identity: request.identity,
        }))
    }

    /// Computed attributes are generated on create, and never change afterwards.
    async fn plan_resource(
        &self,
        request: PlanResourceRequest,
    ) -> Result<Response<PlanResourceResponse>, ProviderError> {
        let proposed = match self.schemas.resources.get(&request.ty) {
            Some(schema) => with_unset_blocks_empty(schema, &request.proposed_new_state),
            None => request.proposed_new_state,
        };
        let planned = if request.prior_state.is_null() && !proposed.is_null() {
            let known_in_plan = self.own.as_ref().is_some_and(|values| values.known_in_plan);
            self.composed(
                ResourceMode::Managed,
                &request.ty,
                &proposed,
                Missing::Null,
                known_in_plan,
            )
        } else {
            Response::ok(match self.schemas.resources.get(&request.ty) {
                Some(schema) => without_write_only(&schema.block, &proposed),
                None => proposed,
            })
        };
        Ok(planned.map(|planned_state| PlanResourceResponse {
            planned_state,
            requires_replace: Vec::new(),
            planned_private: Arc::default(),
            legacy_type_system: false,
            deferred: None,
            planned_identity: None,
        }))
    }

    async fn apply_resource(
        &self,
        request: ApplyResourceRequest,
    ) -> Result<Response<ApplyResourceResponse>, ProviderError> {
        let planned = request.planned_state;
        let response = if request.prior_state.is_null() && !planned.is_null() {
            self.composed(ResourceMode::Managed, &request.ty, &planned, Missing::Unknown, true)
        } else {
            Response::ok(planned)
        };
        Ok(response.map(|state| ApplyResourceResponse {
            new_state: Some(state),
            private: Arc::default(),
            legacy_type_system: false,
            identity: None,
        }))
    }

    async fn import_resource(
        &self,
        request: ImportResourceRequest,
    ) -> Result<Response<ImportResourceResponse>, ProviderError> {
        if self.overrides {
            let object = self.imported(&request.ty);
            return Ok(object.map(|state| ImportResourceResponse {
                imported: vec![ImportedResource {
                    ty: request.ty,
                    state,
                    private: Arc::default(),
                    identity: None,
                }],
                deferred: None,
            }));
        }
        Ok(Response::failed(ProviderDiagnostic::error(
            "Invalid import request",
            "Cannot import resources from mock providers. Use an `override_resource` block to targeting the specific resource being imported instead.",
        )))
    }

    async fn read_data_source(
        &self,
        request: ReadDataSourceRequest,
    ) -> Result<Response<ReadDataSourceResponse>, ProviderError> {
        let read =
            self.composed(ResourceMode::Data, &request.ty, &request.config, Missing::Null, true);
        Ok(read.map(|state| ReadDataSourceResponse { state, deferred: None }))
    }

    async fn open_ephemeral(
        &self,
        request: OpenEphemeralRequest,
    ) -> Result<Response<OpenEphemeralResponse>, ProviderError> {
        let opened = self.composed(
            ResourceMode::Ephemeral,
            &request.ty,
            &request.config,
            Missing::Null,
            true,
        );
        Ok(opened.map(|result| OpenEphemeralResponse {
            result,
            private: None,
            renew_at: None,
            deferred: None,
        }))
    }

    async fn renew_ephemeral(
        &self,
        handle: EphemeralHandle,
    ) -> Result<Response<RenewEphemeralResponse>, ProviderError> {
        Ok(Response::ok(RenewEphemeralResponse { private: handle.private, renew_at: None }))
    }

    async fn close_ephemeral(&self, _: EphemeralHandle) -> Result<Response<()>, ProviderError> {
        Ok(Response::ok(()))
    }

    async fn plan_action(
        &self,
        _: PlanActionRequest,
    ) -> Result<Response<PlanActionResponse>, ProviderError> {
        Ok(Response::ok(PlanActionResponse { deferred: None }))
    }

    async fn invoke_action(
        &self,
        _: InvokeActionRequest,
        _: &ShowProgress<'_>,
    ) -> Result<Response<()>, ProviderError> {
        Ok(Response::ok(()))
    }

    async fn stop(&self) -> Result<(), ProviderError> {
        self.real.stop().await
    }

    async fn close(&self) {
        self.real.close().await;
    }
}
