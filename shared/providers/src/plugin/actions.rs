use super::provider::PluginProvider;
use crate::protocol::codec::{deferred, diagnostics, respond};
use crate::protocol::methods::{self, Method};
use crate::protocol::tfplugin6;
use crate::{
    InvokeActionRequest, PlanActionRequest, PlanActionResponse, ProviderError, Response,
    ShowProgress,
};
use std::ops::ControlFlow;
use tfplugin6::invoke_action::event::Type;
use values::Value;

/// The provider calls for `action` blocks.
impl PluginProvider {
    async fn action_config(
        &self,
        call: &Method,
        ty: &str,
        config: &Value,
    ) -> Result<Option<tfplugin6::DynamicValue>, ProviderError> {
        let schema = self.known_schema(call).await?;
        self.encode(call, config, self.lookup("action", &schema.actions, ty)?.ty())
    }

    pub(super) async fn check_action(
        &self,
        ty: &str,
        config: &Value,
    ) -> Result<Response<()>, ProviderError> {
        let call = &methods::VALIDATE_ACTION;
        let request = tfplugin6::validate_action_config::Request {
            action_type: ty.into(),
            config: self.action_config(call, ty, config).await?,
        };
        let answer: tfplugin6::validate_action_config::Response =
            self.client.call(call, request).await?;
        Ok(respond(None, diagnostics(answer.diagnostics), || ()))
    }

    pub(super) async fn call_plan_action(
        &self,
        request: PlanActionRequest,
    ) -> Result<Response<PlanActionResponse>, ProviderError> {
        let call = &methods::PLAN_ACTION;
        let request = tfplugin6::plan_action::Request {
            config: self.action_config(call, &request.ty, &request.config).await?,
            action_type: request.ty.to_string(),
            client_capabilities: self.capabilities(request.deferral_allowed, true),
        };
        let answer: tfplugin6::plan_action::Response = self.client.call(call, request).await?;
        let value = PlanActionResponse { deferred: deferred(answer.deferred) };
        Ok(Response::with(value, diagnostics(answer.diagnostics)))
    }

    pub(super) async fn call_invoke_action(
        &self,
        request: InvokeActionRequest,
        progress: &ShowProgress<'_>,
    ) -> Result<Response<()>, ProviderError> {
        let call = &methods::INVOKE_ACTION;
        let request = tfplugin6::invoke_action::Request {
            config: self.action_config(call, &request.ty, &request.config).await?,
            action_type: request.ty.to_string(),
            client_capabilities: self.capabilities(false, true),
        };
        let take = |event: tfplugin6::invoke_action::Event| match event.r#type {
            Some(Type::Completed(end)) => ControlFlow::Break(diagnostics(end.diagnostics)),
            Some(Type::Progress(reported)) => {
                progress(&reported.message);
                ControlFlow::Continue(())
            }
            // An event from a later version of the protocol.
            None => ControlFlow::Continue(()),
        };
        match self.client.listen(call, request, take).await? {
            Some(reported) => Ok(respond(None, reported, || ())),
            None => Err(self.violation(call, "the action ended without reporting a result")),
        }
    }
}
