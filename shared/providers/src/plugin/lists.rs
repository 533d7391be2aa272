use super::provider::PluginProvider;
use crate::protocol::codec::{diagnostics, respond};
use crate::protocol::methods;
use crate::protocol::tfplugin6;
use crate::{ListRequest, ListedObject, ProviderError, Response, TakeListed, ValidateListRequest};
use std::ops::ControlFlow;
use values::{Type, Value};

/// Calls for list queries and configuration generation.
impl PluginProvider {
    pub(super) async fn check_list(
        &self,
        request: ValidateListRequest,
    ) -> Result<Response<()>, ProviderError> {
        let call = &methods::VALIDATE_LIST;
        let schema = self.known_schema(call).await?;
        let schema = self.lookup("list resource type", &schema.lists, &request.ty)?;
        let request = tfplugin6::validate_list_resource_config::Request {
            type_name: request.ty.to_string(),
            config: self.encode(call, &request.config, schema.ty())?,
            include_resource_object: self.encode(call, &request.include_resource, &Type::Bool)?,
            limit: self.encode(call, &request.limit, &Type::Number)?,
        };
        let answer: tfplugin6::validate_list_resource_config::Response =
            self.client.call(call, request).await?;
        Ok(respond(None, diagnostics(answer.diagnostics), || ()))
    }

    pub(super) async fn call_list(
        &self,
        request: ListRequest,
        take: &mut TakeListed<'_>,
    ) -> Result<(), ProviderError> {
        let call = &methods::LIST;
        let schema = self.known_schema(call).await?;
        let schema = self.lookup("list resource type", &schema.lists, &request.ty)?;
        let (object, identity, _) = self.resource(call, &request.ty).await?;
        let request = tfplugin6::list_resource::Request {
            type_name: request.ty.to_string(),
            config: self.encode(call, &request.config, schema.ty())?,
            include_resource_object: request.include_resource,
            limit: request.limit,
        };
        let decode =
            |event: tfplugin6::list_resource::Event| -> Result<ListedObject, ProviderError> {
                let value = event.resource_object.as_ref();
                Ok(ListedObject {
                    identity: self.decode_identity(
                        call,
                        event.identity.as_ref(),
                        identity.as_ref(),
                    )?,
                    display_name: event.display_name,
                    object: self.decode(call, value, object.ty())?,
                    diagnostics: diagnostics(event.diagnostic),
                })
            };
        let on_event = |event| match decode(event) {
            Ok(object) => take(object).map_break(Ok),
            Err(error) => ControlFlow::Break(Err(error)),
        };
        self.client.listen(call, request, on_event).await?.unwrap_or(Ok(()))
    }

    pub(super) async fn configurable(
        &self,
        ty: &str,
        object: &Value,
    ) -> Result<Response<Value>, ProviderError> {
        let call = &methods::GENERATE_CONFIG;
        let (schema, ..) = self.resource(call, ty).await?;
        let request = tfplugin6::generate_resource_config::Request {
            type_name: ty.into(),
            state: self.encode(call, object, schema.ty())?,
        };
        let answer: tfplugin6::generate_resource_config::Response =
            self.client.call(call, request).await?;
        let config = self.decode(call, answer.config.as_ref(), schema.ty())?;
        Ok(respond(config, diagnostics(answer.diagnostics), || object.clone()))
    }
}
