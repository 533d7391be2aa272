use super::provider::PluginProvider;
use crate::protocol::codec::diagnostics;
use crate::protocol::methods::{self, Method};
use crate::protocol::{Version, schema, stored_schema, tfplugin5, tfplugin6};
use crate::{
    IdentitySchema, Provider, ProviderDiagnostic, ProviderError, ProviderSchema, Response,
    TypedSchema,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Fetches a plugin's schema, and looks up types in it.
impl PluginProvider {
    pub(super) async fn fetch_schema(
        &self,
    ) -> Result<Response<Arc<ProviderSchema>>, ProviderError> {
        let kept = self.shared.get();
        if let Some(kept) = &kept
            && kept.capabilities.get_provider_schema_optional
        {
            return Ok(Response::ok(kept.clone()));
        }
        let answer = self.request_schema().await?;
        if let Some(kept) = kept {
            // The provider needs the call for its own initialization. Its response is ignored,
            // because the schema is already decoded.
            return Ok(Response::ok(kept));
        }
        let mut reported = diagnostics(answer.diagnostics.clone());
        if reported.iter().any(ProviderDiagnostic::is_error) {
            return Ok(Response { value: None, diagnostics: reported });
        }
        let identities = self.request_identity_schemas().await?;
        reported.extend(diagnostics(identities.diagnostics.clone()));
        // Do not cache the schema of a provider that must be called anyway, or one with warnings,
        // which would be lost.
        let is_cacheable = reported.is_empty()
            && answer
                .server_capabilities
                .is_some_and(|capabilities| capabilities.get_provider_schema_optional);
        let to_store = match self.shared.take_missing_entry() {
            Some(entry) if is_cacheable => {
                Some((entry, stored_schema::encode(&answer, &identities)))
            }
            _ => None,
        };
        let schema = schema::provider_schema(answer, identities.identity_schemas)
            .map_err(|e| self.violation(&methods::GET_SCHEMA, e))?;
        if let Some((entry, content)) = to_store {
            entry.write(&content).await;
        }
        Ok(Response::with(self.shared.set(Arc::new(schema)), reported))
    }

    async fn request_schema(
        &self,
    ) -> Result<tfplugin6::get_provider_schema::Response, ProviderError> {
        let request = tfplugin6::get_provider_schema::Request {};
        match self.client.version {
            Version::V6 => self.client.call(&methods::GET_SCHEMA, request).await,
            Version::V5 => {
                let answer: tfplugin5::get_provider_schema::Response =
                    self.client.call(&methods::GET_SCHEMA, request).await?;
                Ok(schema::from_protocol_5(answer))
            }
        }
    }

    async fn request_identity_schemas(
        &self,
    ) -> Result<tfplugin6::get_resource_identity_schemas::Response, ProviderError> {
        let request = tfplugin6::get_resource_identity_schemas::Request {};
        match self.client.call(&methods::GET_IDENTITY_SCHEMAS, request).await {
            // Most providers predate resource identities.
            Err(ProviderError::Unsupported { .. }) => Ok(Default::default()),
            answer => answer,
        }
    }

    /// The schema, or a protocol error for `call` if the provider returned none.
    pub(super) async fn known_schema(
        &self,
        call: &Method,
    ) -> Result<Arc<ProviderSchema>, ProviderError> {
        let response = self.schema().await?;
        response.value.ok_or_else(|| {
            let errors: Vec<_> =
                response.diagnostics.into_iter().map(|diagnostic| diagnostic.summary).collect();
            self.violation(call, format!("it has no schema: {}", errors.join("; ")))
        })
    }

    pub(super) fn lookup<'s>(
        &self,
        kind: &'static str,
        of: &'s BTreeMap<Arc<str>, TypedSchema>,
        name: &str,
    ) -> Result<&'s TypedSchema, ProviderError> {
        of.get(name).ok_or_else(|| ProviderError::UnknownName {
            provider: self.client.address.clone(),
            kind,
            name: name.into(),
        })
    }

    pub(super) async fn resource(
        &self,
        call: &Method,
        ty: &str,
    ) -> Result<(TypedSchema, Option<IdentitySchema>, Option<TypedSchema>), ProviderError> {
        let schema = self.known_schema(call).await?;
        let resource = self.lookup("resource type", &schema.resources, ty)?;
        Ok((resource.clone(), resource.identity().cloned(), schema.provider_meta.clone()))
    }
}
