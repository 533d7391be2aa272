//! A provider's schema as the cache keeps it: the provider's own responses, of which each type is
//! decoded on first use.

use super::schema::{provider_schema, schema, with_identities};
use super::tfplugin6;
use crate::{ProviderSchema, TypedSchema};
use bytes::Bytes;
use prost::Message;
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Message)]
struct StoredSchema {
    /// The response to `GetProviderSchema`, without the types in the fields below.
    #[prost(message, required, tag = "1")]
    common: tfplugin6::get_provider_schema::Response,
    #[prost(message, required, tag = "2")]
    identities: tfplugin6::get_resource_identity_schemas::Response,
    #[prost(message, repeated, tag = "3")]
    resources: Vec<StoredType>,
    #[prost(message, repeated, tag = "4")]
    data_sources: Vec<StoredType>,
    #[prost(message, repeated, tag = "5")]
    lists: Vec<StoredType>,
}

#[derive(Message)]
struct StoredType {
    #[prost(string, tag = "1")]
    name: String,
    /// An encoded [`tfplugin6::Schema`].
    #[prost(bytes = "bytes", tag = "2")]
    schema: Bytes,
}

/// The result may be stored only once [`provider_schema`] has accepted the same responses.
pub(crate) fn encode(
    response: &tfplugin6::get_provider_schema::Response,
    identities: &tfplugin6::get_resource_identity_schemas::Response,
) -> Vec<u8> {
    let stored = |(name, schema): (&String, &tfplugin6::Schema)| StoredType {
        name: name.clone(),
        schema: schema.encode_to_vec().into(),
    };
    let common = tfplugin6::get_provider_schema::Response {
        provider: response.provider.clone(),
        provider_meta: response.provider_meta.clone(),
        server_capabilities: response.server_capabilities,
        functions: response.functions.clone(),
        ephemeral_resource_schemas: response.ephemeral_resource_schemas.clone(),
        action_schemas: response.action_schemas.clone(),
        resource_schemas: Default::default(),
        data_source_schemas: Default::default(),
        list_resource_schemas: Default::default(),
        diagnostics: Vec::new(),
    };
    let stored_schema = StoredSchema {
        common,
        identities: identities.clone(),
        resources: response.resource_schemas.iter().map(stored).collect(),
        data_sources: response.data_source_schemas.iter().map(stored).collect(),
        lists: response.list_resource_schemas.iter().map(stored).collect(),
    };
    stored_schema.encode_to_vec()
}

/// `content` must be the output of [`encode`]. The cache entry's checksum ensures that.
pub(crate) fn decode(content: Bytes) -> Option<ProviderSchema> {
    let stored = StoredSchema::decode(content).ok()?;
    let resources = on_demand(stored.resources);
    Some(ProviderSchema {
        resources: with_identities(resources, stored.identities.identity_schemas).ok()?,
        data_sources: on_demand(stored.data_sources),
        lists: on_demand(stored.lists),
        ..provider_schema(stored.common, Default::default()).ok()?
    })
}

fn on_demand(types: Vec<StoredType>) -> BTreeMap<Arc<str>, TypedSchema> {
    let mut schemas = BTreeMap::new();
    for StoredType { name, schema: encoded } in types {
        let decode = move || {
            let decoded =
                tfplugin6::Schema::decode(encoded).ok().and_then(|wire| schema(wire).ok());
            decoded.expect("a cached schema was decoded before it was stored, and is intact")
        };
        schemas.insert(Arc::from(name), TypedSchema::lazy(decode));
    }
    schemas
}
