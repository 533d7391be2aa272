//! Request tokens, which make creates idempotent. They are supported only if
//! `TEST_PROVIDER_REQUEST_TOKENS` is set, so that tests can cover providers with and without them.

use crate::schemas::{attributes, plain};
use std::sync::Arc;
use values::schema::Attribute;
use values::{Type, Value};

/// The `provider_meta` attribute that shows the client that request tokens are supported.
const ATTRIBUTE: &str = "plumbline_request_token";

/// Whether request tokens are supported.
pub(crate) fn are_known() -> bool {
    std::env::var_os("TEST_PROVIDER_REQUEST_TOKENS").is_some()
}

/// The schema of the `plumbline_request_token` attribute, if request tokens are supported.
pub(crate) fn attribute() -> Option<(Arc<str>, Attribute)> {
    if !are_known() {
        return None;
    }
    attributes([(ATTRIBUTE, plain(Type::String).optional())]).into_iter().next()
}

/// The token of a request.
pub(crate) fn from_meta(meta: &Value) -> Option<String> {
    if meta.is_null() {
        return None;
    }
    meta.attribute(ATTRIBUTE)?.as_str().map(str::to_owned)
}

/// The request token in an import ID, if it has one.
pub(crate) fn from_import_id(id: &str) -> Option<&str> {
    if !are_known() {
        return None;
    }
    id.strip_prefix(ATTRIBUTE)?.strip_prefix('=')
}
