//! Request tokens, which make a create idempotent and let its object be found later.
//!
//! A provider supports them by declaring the string attribute `plumbline_request_token` in its
//! `provider_meta` schema. Every create then carries a unique token there. A repeated create with
//! the same token returns the object of the first call. An import with the id
//! `plumbline_request_token=TOKEN` returns that object, or no object and no error if none was
//! created.

use engine_model::environment::random::Random;
use providers::ProviderSchema;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::{Type, Value};

const ATTRIBUTE: &str = "plumbline_request_token";

/// Whether a provider supports request tokens.
pub(super) fn is_known(schema: &ProviderSchema) -> bool {
    let attributes = schema.provider_meta.as_ref().map(|meta| &meta.block.attributes);
    attributes
        .and_then(|attributes| attributes.get(ATTRIBUTE))
        .is_some_and(|attribute| attribute.implied_type() == Type::String)
}

pub(super) fn new(random: &dyn Random) -> String {
    let mut bytes = [0; 16];
    random.fill(&mut bytes);
    u128::from_be_bytes(bytes).to_string()
}

/// The `provider_meta` that carries a token.
pub(super) fn meta(schema: &ProviderSchema, token: &str) -> Option<Value> {
    let empty = schema.provider_meta.as_ref()?.block.empty_value();
    let mut attributes: BTreeMap<Arc<str>, Value> = empty.as_map().cloned().unwrap_or_default();
    attributes.insert(ATTRIBUTE.into(), Value::string(token));
    Some(Value::object(attributes))
}

/// The import id of the object that was created with a token.
pub(super) fn import_id(token: &str) -> String {
    format!("{ATTRIBUTE}={token}")
}
