//! Keeps `tfe_outputs` current after a migration. The provider reads them from HCP Terraform, which
//! does not see Plumbline's applies.

use crate::remote_state::{StateFiles, Successor};
use crate::terraform::BackendSettings;
use async_trait::async_trait;
use engine_model::planned_upstream::StateSelector;
use providers::{
    ConfigureRequest, OpenEphemeralRequest, OpenEphemeralResponse, Provider, ProviderDiagnostic,
    ProviderError, ProviderSchema, Providers, ReadDataSourceRequest, ReadDataSourceResponse,
    Response,
};
use std::sync::{Arc, OnceLock};
use values::address::ProviderAddress;
use values::{Type, Value, withheld};

const OUTPUTS: &str = "tfe_outputs";

/// Makes the `tfe` provider return the outputs of a migrated workspace from its records, or fail if
/// they cannot be read.
pub fn redirect(providers: Arc<dyn Providers>, states: Arc<StateFiles>) -> Arc<dyn Providers> {
    Arc::new(RedirectingProviders { providers, states })
}

struct RedirectingProviders {
    providers: Arc<dyn Providers>,
    states: Arc<StateFiles>,
}

#[async_trait]
impl Providers for RedirectingProviders {
    async fn start(&self, address: &ProviderAddress) -> Result<Arc<dyn Provider>, ProviderError> {
        let provider = self.providers.start(address).await?;
        if &*address.ty != "tfe" {
            return Ok(provider);
        }
        Ok(Arc::new(Tfe { provider, states: self.states.clone(), config: OnceLock::new() }))
    }

    fn beneath(&self) -> Option<&dyn Providers> {
        Some(&*self.providers)
    }
}

struct Tfe {
    provider: Arc<dyn Provider>,
    states: Arc<StateFiles>,
    config: OnceLock<Value>,
}

enum Source {
    /// The result from the records, or the reason why they cannot be used.
    Records(Response<Value>),
    /// The provider's own result is used. The warning, if any, says that it may be out of date.
    Provider(Option<ProviderDiagnostic>),
}

fn text(object: &Value, name: &str) -> Option<String> {
    object.attribute(name)?.as_str().filter(|text| !text.is_empty()).map(str::to_owned)
}

impl Tfe {
    /// A setting of the provider, which falls back on `TFE_NAME`.
    fn setting(&self, name: &str) -> Option<String> {
        let configured = self.config.get().and_then(|config| text(config, name));
        configured.or_else(|| self.states.variable(&format!("TFE_{}", name.to_uppercase())))
    }

    async fn source(&self, ty: &str, config: &Value) -> Source {
        if ty != OUTPUTS {
            return Source::Provider(None);
        }
        let organization = text(config, "organization").or_else(|| self.setting("organization"));
        // If the organization or the workspace is missing, let the provider report that.
        let Some((organization, workspace)) = organization.zip(text(config, "workspace")) else {
            return Source::Provider(None);
        };
        let mut backend = BackendSettings::for_hcp_workspace(&organization, &workspace);
        for name in ["hostname", "token"] {
            if let Some(value) = self.setting(name) {
                backend.set(name, &value);
            }
        }
        match Box::pin(self.states.successor(&backend, StateSelector::from_tfe_outputs(config)))
            .await
        {
            Ok(Successor::Records(outputs, warning)) => {
                let output_values = |with_secrets: bool| {
                    let shown =
                        outputs.iter().filter(|(_, output)| with_secrets || !is_sensitive(output));
                    Value::object(
                        shown
                            .map(|(name, output)| (name.clone(), as_served(&output.unmark_deep()))),
                    )
                };
                let mut result = config.as_map().cloned().unwrap_or_default();
                for (name, value) in [
                    ("id", Value::string(format!("{organization}-{workspace}"))),
                    ("organization", Value::string(&organization)),
                    ("values", output_values(true)),
                    ("nonsensitive_values", output_values(false)),
                ] {
                    // Older versions of the provider lack some attributes.
                    result.entry(name.into()).and_modify(|attribute| *attribute = value);
                }
                Source::Records(Response::with(Value::object(result), Vec::from_iter(warning)))
            }
            Ok(Successor::None) => Source::Provider(None),
            Ok(Successor::Unknown(error)) => Source::Provider(Some(ProviderDiagnostic::warning(
                "The outputs may be out of date",
                format!(
                    "Plumbline could not check whether the workspace {organization}/{workspace} was migrated: {error}. If it was, declare its estate in plumb.toml. Otherwise let the token read its state."
                ),
            ))),
            Err(error) => Source::Records(Response::failed(ProviderDiagnostic::error(
                "Unable to read the outputs of a migrated workspace",
                error.to_string(),
            ))),
        }
    }
}

fn is_sensitive(output: &Value) -> bool {
    output.deep_marks().is_sensitive() || withheld::subject(output).is_some()
}

/// Gives a value the type that the provider infers from its JSON.
fn as_served(value: &Value) -> Value {
    if value.is_null() {
        return Value::null(Type::String);
    }
    if let Some(members) = value.as_map() {
        return Value::object(
            members.iter().map(|(name, member)| (name.clone(), as_served(member))),
        );
    }
    let Some(items) = value.as_slice() else { return value.clone() };
    let items: Vec<Value> = items.iter().map(as_served).collect();
    match items.first().map(Value::ty) {
        Some(ty) if items.iter().all(|item| item.ty() == ty) => Value::list(ty, items),
        _ => Value::tuple(items),
    }
}

#[async_trait]
impl Provider for Tfe {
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
        self.config.get_or_init(|| request.config.unmark_deep());
        self.provider.configure(request).await
    }

    async fn read_data_source(
        &self,
        request: ReadDataSourceRequest,
    ) -> Result<Response<ReadDataSourceResponse>, ProviderError> {
        match self.source(&request.ty, &request.config.unmark_deep()).await {
            Source::Records(read) => {
                Ok(read.map(|state| ReadDataSourceResponse { state, deferred: None }))
            }
            Source::Provider(warning) => {
                let mut response = self.provider.read_data_source(request).await?;
                response.diagnostics.extend(warning);
                Ok(response)
            }
        }
    }

    async fn open_ephemeral(
        &self,
        request: OpenEphemeralRequest,
    ) -> Result<Response<OpenEphemeralResponse>, ProviderError> {
        match self.source(&request.ty, &request.config.unmark_deep()).await {
            Source::Records(read) => Ok(read.map(|result| OpenEphemeralResponse {
                result,
                private: None,
                renew_at: None,
                deferred: None,
            })),
            Source::Provider(warning) => {
                let mut response = self.provider.open_ephemeral(request).await?;
                response.diagnostics.extend(warning);
                Ok(response)
            }
        }
    }

    async fn stop(&self) -> Result<(), ProviderError> {
        self.provider.stop().await
    }

    async fn close(&self) {
        self.provider.close().await;
    }
}
