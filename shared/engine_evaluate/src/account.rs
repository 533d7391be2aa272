//! Asks a configured provider for its account and region, wherever its settings come from.

use crate::evaluation::EvalContext;
use crate::evaluation::fingerprints::Fields;
use crate::provider::diagnostics::{CallFailure, accepted, not_deferred};
use engine_model::record_format::body::Coordinate;
use providers::{Provider, ReadDataSourceRequest};
use std::time::Duration;
use values::Value;
use values::address::ProviderConfigAddress;

/// How long a provider may take to report its account or region.
const MAX_READ_TIME: Duration = Duration::from_secs(20);

/// Why a provider did not report its account or region.
pub enum LookupFailure {
    Call(CallFailure),
    Late { data_source: &'static str },
}

pub struct AccountLookup<'a> {
    pub context: &'a EvalContext,
    pub provider: &'a dyn Provider,
    pub address: &'a ProviderConfigAddress,
    /// The provider's arguments, with their marks and those of its schema.
    pub config: &'a Value,
}

impl AccountLookup<'_> {
    /// `None` if the provider has no way to report an account.
    pub async fn account(&self) -> Result<Option<Coordinate>, LookupFailure> {
        let skips =
            |name| self.config.attribute(name).and_then(|setting| setting.as_bool()) == Some(true);
        match &*self.address.provider.ty {
            // With both settings, the provider never asks STS, which the endpoint may not offer.
            "aws"
                if skips("skip_credentials_validation") && skips("skip_requesting_account_id") =>
            {
                Ok(None)
            }
            "aws" => self.read("aws_caller_identity", &["account_id"]).await,
            "azurerm" => self.read("azurerm_client_config", &["subscription_id"]).await,
            _ => Ok(None),
        }
    }

    pub async fn aws_region(&self) -> Result<Option<Coordinate>, LookupFailure> {
        // The data source fails for the made-up regions of services that imitate AWS.
        match self.coordinate(self.config, "region") {
            Some(region) => Ok(Some(region)),
            None => self.read("aws_region", &["region", "name"]).await,
        }
    }

    /// The first of these attributes that a data source has.
    async fn read(
        &self,
        data_source: &'static str,
        attributes: &[&str],
    ) -> Result<Option<Coordinate>, LookupFailure> {
        let schemas = self.context.pool.schema(&self.address.provider);
        let Some(schema) =
            schemas.as_ref().and_then(|schemas| schemas.data_sources.get(data_source))
        else {
            return Ok(None);
        };
        let request = ReadDataSourceRequest {
            ty: data_source.into(),
            config: schema.block.empty_value(),
            provider_meta: None,
            deferral_allowed: false,
        };
        let response = tokio::select! {
            biased;
            response = self.provider.read_data_source(request) => response,
            () = self.context.environment.clock.sleep(MAX_READ_TIME) => {
                return Err(LookupFailure::Late { data_source });
            }
        };
        let (read, _) = accepted(response).map_err(LookupFailure::Call)?;
        not_deferred(read.deferred).map_err(LookupFailure::Call)?;
        Ok(attributes.iter().find_map(|name| self.coordinate(&read.state, name)))
    }

    fn coordinate(&self, object: &Value, attribute: &str) -> Option<Coordinate> {
        let name =
            object.attribute(attribute)?.as_str().filter(|name| !name.is_empty())?.to_owned();
        Some(Coordinate {
            digest: digest([&name]),
            name: (!is_in_secret(&name, self.config, false)).then_some(name),
        })
    }
}

/// Whether `text` is a part of a marked string in `value`, as an account is of a sensitive role.
fn is_in_secret(text: &str, value: &Value, is_below_mark: bool) -> bool {
    let is_marked = is_below_mark || !value.marks().is_empty();
    let mut found = is_marked && value.as_str().is_some_and(|string| string.contains(text));
    value.for_each_child(|_, child| found |= is_in_secret(text, child, is_marked));
    found
}

/// The digest of a part of a destination, as records and plans store it.
pub fn digest<'t>(texts: impl IntoIterator<Item = &'t String>) -> String {
    let mut fields = Fields::default();
    for text in texts {
        fields.add(text);
    }
    hex::encode(&fields.finish().0[..16])
}
